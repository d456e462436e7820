//! Makes a request of this node's own for another one, its parent.
//!
//! [`inherited`] is the one table of what each kind gets from its parent. A subrequest that lacked
//! the viewer would skip a guard, and one with too much would share what is private.

use std::sync::Arc;

use caching::Expectation;
use http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, IF_MATCH,
    IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE, IF_UNMODIFIED_SINCE, PRAGMA, RANGE,
};
use http::{HeaderName, Method, Version};
use model::fields::folder::TARGET;
use model::{RequestHeaders, Viewer};
use policy::Scheme;
use ports::resolved::Resolved;
use ports::{Body, Channel, Handshake};
use serve::Consistency;

use crate::request::{Io, Kind, SentUrl, ViewerRequest};

/// Request headers that are about a page or its request's body, and not about its fragments.
static OF_THE_PAGE: [HeaderName; 10] = [
    ACCEPT_ENCODING,
    CONTENT_ENCODING,
    CONTENT_LENGTH,
    CONTENT_TYPE,
    IF_MATCH,
    IF_MODIFIED_SINCE,
    IF_NONE_MATCH,
    IF_RANGE,
    IF_UNMODIFIED_SINCE,
    RANGE,
];
static OF_A_RELOAD: [HeaderName; 2] = [CACHE_CONTROL, PRAGMA];
static OF_A_FOLDER: [HeaderName; 1] = [TARGET];

/// The request that causes a subrequest, as its viewer has sent it.
#[derive(Clone)]
pub(crate) struct Parent {
    pub(crate) method: Method,
    pub(crate) scheme: Scheme,
    pub(crate) port: Option<u16>,
    pub(crate) url: SentUrl,
    pub(crate) viewer: Option<Viewer>,
    pub(crate) handshake: Option<Arc<Handshake>>,
    pub(crate) channel: Channel,
    pub(crate) headers: RequestHeaders,
    pub(crate) allowed_io: &'static [Io],
    pub(crate) consistency: Consistency,
}

/// What a subrequest gets from its parent. All get its scheme, without which an origin might redirect
/// to HTTPS, its port, and its allowed I/O.
struct Inherited {
    /// The methods that it keeps; otherwise it is a `GET`.
    keeps_method: fn(&Method) -> bool,
    /// The viewer's address and TLS handshake, which guards need.
    viewer: bool,
    /// The viewer's connection, which an origin may have authenticated.
    channel: bool,
    /// The headers but for these; `None` for none at all.
    headers_without: Option<&'static [HeaderName]>,
    /// What the voters have confirmed.
    consistency: bool,
}

fn inherited(kind: Kind) -> Inherited {
    let row = |keeps_method: fn(&Method) -> bool,
               [viewer, channel, consistency]: [bool; 3],
               headers_without: Option<&'static [HeaderName]>| Inherited {
        keeps_method,
        viewer,
        channel,
        headers_without,
        consistency,
    };
    match kind {
        // Each row: method; viewer, channel and consistency; headers.
        Kind::Fragment => row(|_| false, [true, false, false], Some(&OF_THE_PAGE)),
        Kind::FolderTarget => row(|_| true, [true, false, false], Some(&OF_A_FOLDER)),
        Kind::ImageSource => row(|_| false, [true, true, false], Some(&[])),
        Kind::Prefetch => row(|_| false, [false, false, true], Some(&OF_A_RELOAD)),
        // One copy serves all viewers. The step `page-credentials` checks each of them.
        Kind::ErrorPage => row(|it| it == Method::HEAD, [false, false, false], None),
        Kind::Viewer | Kind::Own => unreachable!("{kind:?} has no parent"),
    }
}

/// The request of this `kind` for `resolved`. Signatures are checked against `parent.url`.
pub(crate) fn subrequest(parent: Parent, kind: Kind, resolved: Resolved) -> Box<ViewerRequest> {
    let Parent {
        method,
        scheme,
        port,
        url,
        viewer,
        handshake,
        channel,
        mut headers,
        allowed_io,
        consistency,
    } = parent;
    let inherited = inherited(kind);
    match inherited.headers_without {
        Some(names) => names.iter().for_each(|name| drop(headers.remove(name))),
        None => headers = RequestHeaders::default(),
    }
    // The limits on headers are for those that a fragment's request has.
    if kind == Kind::Fragment {
        headers = headers.shared().into();
    }
    Box::new(ViewerRequest {
        kind,
        allowed_io,
        may_meet_rollout: true,
        may_be_blocked: true,
        version: Version::HTTP_11,
        method: if (inherited.keeps_method)(&method) { method } else { Method::GET },
        scheme,
        port,
        handshake: handshake.filter(|_| inherited.viewer),
        channel: if inherited.channel { channel } else { Channel::default() },
        viewer: viewer.filter(|_| inherited.viewer),
        hides_forwarding: false,
        sent: url,
        head_size: headers.sent_size(),
        expectation: Expectation::Met,
        resolved,
        headers,
        body: Body::Empty,
        websocket: None,
        interim: None,
        rule_effects: None,
        other_behaviors: Vec::new(),
        nextjs_url: None,
        passed_image: None,
        dictionary: None,
        consistency: if inherited.consistency { consistency } else { Consistency::Leased },
    })
}

impl Parent {
    pub(crate) fn of(request: &ViewerRequest) -> Parent {
        Parent {
            method: request.method.clone(),
            scheme: request.scheme,
            port: request.port,
            url: request.sent.clone(),
            viewer: request.viewer,
            handshake: request.handshake.clone(),
            channel: request.channel,
            headers: request.headers.clone(),
            allowed_io: request.allowed_io,
            consistency: request.consistency,
        }
    }

    /// A `GET` without a viewer or headers.
    pub(crate) fn anonymous(
        scheme: Scheme,
        port: Option<u16>,
        allowed_io: &'static [Io],
    ) -> Parent {
        Parent {
            method: Method::GET,
            scheme,
            port,
            url: SentUrl::default(),
            viewer: None,
            handshake: None,
            channel: Channel::default(),
            headers: RequestHeaders::default(),
            allowed_io,
            consistency: Consistency::Leased,
        }
    }
}
