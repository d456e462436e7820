//! Paths and credentials as rules read them. The input is a request target.

use http::{HeaderMap, HeaderValue, Method};
use model::{Country, DefinitionName, Distribution, Host, Path, RedirectList};
use policy::rules::{Destination, Lookups, Match, Request, basic, jwt};
use serde_json::json;

/// It knows no address.
struct OneList(RedirectList);

impl Lookups for OneList {
    fn has_address(&self, _: &DefinitionName, _: std::net::IpAddr) -> bool {
        false
    }

    fn country(&self, _: std::net::IpAddr) -> Option<Country> {
        None
    }

    fn redirect_list(&self, _: &DefinitionName) -> Option<&RedirectList> {
        Some(&self.0)
    }
}

/// A rewrite stays in its directory, and a redirect to a path stays on its host.
pub fn check(input: &[u8]) {
    let rules = json!([
        { "when": { "path": "/f*" }, "rewrite": "/files/$1" },
        { "when": { "path_regex": "^/r(.*)$" }, "redirect": { "to": "/$1" } },
        { "redirect_list": "moved" },
        { "when": { "not": { "path": "/public/*" } }, "block": true },
    ]);
    let site = Distribution::of_origin("shop".parse().expect("a name"), "http://origin.example");
    let rules = serde_json::from_value(rules).expect("rules");
    let distribution = &Distribution { rules, ..site.expect("a site") };
    let token = json!({ "algorithm": "RS256", "jwks_url": "http://a.example/", "cookie": "t" });
    let mut headers = HeaderMap::new();
    if let Ok(value) = HeaderValue::from_bytes(input) {
        headers.insert("authorization", value.clone());
        headers.insert("cookie", value);
    }
    basic::credentials(&headers);
    jwt::read(&serde_json::from_value(token).expect("settings"), (&headers, None), 0).ok();
    let Ok(path) = Path::parse(String::from_utf8_lossy(input).trim_end()) else { return };
    let request = Request {
        distribution,
        method: &Method::GET,
        scheme: ports::Scheme::Http,
        host: &Host::parse("shop.example").expect("a host"),
        port: None,
        path: &path,
        headers: &headers,
        viewer: model::Viewer::at([192, 0, 2, 1].into()),
        is_fragment: false,
        variables: None,
    };
    let list = json!({ "name": "moved", "redirects": [
        { "from": "/l/*", "to": "/:splat" },
        { "from": "/l/:a/b*c?d=:e", "to": "/:a/:e?f=:splat" },
    ] });
    let list = OneList(serde_json::from_value(list).expect("a list"));
    for Match { destination, .. } in request.matches(&list) {
        match destination {
            Some(Destination::Rewrite(Some(to))) => assert!(to.as_str().starts_with("/files/")),
            Some(Destination::Redirect(_, to)) => {
                assert!(!to.starts_with("//") && !to.starts_with("/\\"), "{to}");
                assert!(HeaderValue::try_from(&to).is_ok(), "{to}");
            }
            Some(Destination::Rewrite(None) | Destination::Error(_)) | None => {}
        }
    }
}
