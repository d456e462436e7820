//! A node that has cached a site, and what its viewers request.

use control::Command;
use futures_util::FutureExt;
use http::{HeaderMap, HeaderValue, Method, Version};
use lab::{Lab, Reply};
use model::limits::URL_BYTES_MAX;
use ports::{Body, Scheme};
use serve::{Request, Response};

use crate::OBJECTS;

pub(crate) const NODE: &str = "n1";
const HEADERS: &str = "cache-control:max-age=3600|content-type:text/css|etag:\"v1\"|\
                       last-modified:Sat, 01 Jan 1994 00:00:00 GMT";

/// A node that has fetched all objects, and then heard of `purges` purges of other URLs.
pub(crate) fn lab(purges: u64) -> Lab {
    let lab = Lab::alone();
    lab.stop_recording();
    lab.origin.otherwise(|_| Reply::new(HEADERS, &"7".repeat(1024)));
    for target in (0..OBJECTS).map(target).chain([deep()]) {
        assert_eq!(lab.get(NODE, &target).header("x-cache"), "Miss from shoal");
    }
    for purge in 0..purges {
        lab.log_purge(&other(purge));
    }
    lab.catch_up_all();
    assert_eq!(hit(&lab, request(&target(0))).headers.into_map()["x-cache"], "Hit from shoal");
    lab
}

/// Applies `command`.
pub(crate) fn apply(lab: &Lab, command: Command) {
    lab.log(command);
    lab.catch_up_all();
}

/// A path that nobody asks for.
pub(crate) fn other(number: u64) -> String {
    format!("/other/{number}")
}

pub(crate) fn hit(lab: &Lab, request: Request) -> Response {
    edge::handle(lab.edge(NODE), request).now_or_never().expect("an answer at once")
}

pub(crate) fn target(object: u64) -> String {
    format!("/assets/{object}/site.css?v=42")
}

/// The deepest path that is taken.
pub(crate) fn deep() -> String {
    "/".repeat(URL_BYTES_MAX)
}

pub(crate) fn request(target: &str) -> Request {
    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("host", "shop.example"),
        ("accept", "*/*"),
        ("user-agent", "bench/1"),
        ("accept-encoding", "gzip"),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
    Request {
        version: Version::HTTP_11,
        method: Method::GET,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host: lab::ALIAS.to_owned(),
        target: target.to_owned(),
        headers: headers.into(),
        body: Body::Empty,
        websocket: None,
        viewer: model::Viewer::at([127, 0, 0, 1].into()),
        interim: None,
    }
}
