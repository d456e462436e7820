//! Access control. A token of the mesh has its own rights on every node. Other requests need the
//! node's token, if it has one. Without one, only some accounts of this machine have access, and no
//! web pages. The others may read the metrics.
//!
//! A browser sends requests to loopback for any page. Such a request is recognized by the `Host`
//! from which the page was loaded (DNS rebinding), or by the `Origin` that browsers add to requests
//! that change something. A cache or proxy on this machine may forward anybody's requests, and adds
//! `Via` or similar fields. Probes are open to everybody.

use std::net::IpAddr;

use axum::extract::{ConnectInfo, MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http::header::{AUTHORIZATION, FORWARDED, HOST, HeaderName, ORIGIN, VIA};
use http::uri::Authority;
use http::{HeaderMap, Method};
use manage::{Caller, Manager};
use model::token::ACCESS_KEY_PREFIX;
use model::{Right, TokenSecret};
use tokio::sync::watch;

use crate::access::Access;
use crate::problem::{Fault, Problem};
use crate::rules::Rule;
use crate::{account, console, entrance};

const WRONG: &str = "the token is wrong";

/// Header fields that only proxies add.
const PROXIED: [HeaderName; 5] = [
    VIA,
    FORWARDED,
    HeaderName::from_static("cdn-loop"),
    HeaderName::from_static("x-forwarded-for"),
    HeaderName::from_static("x-forwarded-host"),
];

/// Whether `path` needs no token: load balancers have none, and probes reveal no secrets.
pub(crate) fn is_open(path: &str) -> bool {
    Rule::of(&Method::GET, path) == Some(Rule::Open)
}

impl Access {
    /// Whether a request for CloudFront's API is admitted by its signature alone. Without a token
    /// file, a key that is not Shoal's is like none: AWS clients always sign.
    fn goes_by_signature(&self, manager: &Manager, path: &str, headers: &HeaderMap) -> bool {
        let shown = only(headers, &AUTHORIZATION).and_then(|it| it.strip_prefix("AWS4-"));
        let is_ours = |shown: &str| {
            let id = shown.split_once("Credential=").and_then(|(_, rest)| rest.split('/').next());
            id.is_some_and(|id| id.starts_with(ACCESS_KEY_PREFIX) || manager.has_access_key(id))
        };
        path.starts_with(cloudfront::PREFIX)
            && shown.is_some_and(|it| matches!(self, Access::Bearer(_)) || is_ours(it))
    }

    fn admit(&self, method: &Method, headers: &HeaderMap) -> Result<Caller, Problem> {
        let shown = only(headers, &AUTHORIZATION).and_then(bearer);
        let unauthorized = |detail| Problem::new(Fault::Unauthorized, detail);
        match (self, shown) {
            (Access::Bearer(token), Some(shown)) if token.is(shown.as_bytes()) => {
                Ok(Caller::AdminToken)
            }
            (_, Some(shown)) if TokenSecret::resembles(shown) => {
                TokenSecret::parse(shown).map(Caller::Token).ok_or_else(|| unauthorized(WRONG))
            }
            // A browser that has signed in may look, and change nothing.
            (Access::Bearer(token), _)
                if method.is_safe()
                    && console::session(headers).is_some_and(|it| token.has_session(it)) =>
            {
                Ok(Caller::Browser)
            }
            (Access::Bearer(_), Some(_)) => Err(unauthorized(WRONG)),
            (Access::Bearer(_), None) => Err(unauthorized(
                "expected Authorization: Bearer and the text of this node's admin.token_file, or a \
                 token of the mesh",
            )),
            (Access::Loopback, _) if has_credential(headers) => Err(unauthorized(
                "the token is wrong: send a token of the mesh, or none, since this node has no \
                 admin.token_file",
            )),
            (Access::Loopback, _) => check_page(method, headers).map(|()| Caller::Loopback),
        }
    }
}

/// Passes a request on with its caller's session, or refuses it. Records every refusal for lack of
/// a token or a right.
pub(crate) async fn guard(
    State((manager, access)): State<(Manager, watch::Receiver<Access>)>,
    mut request: Request,
    next: Next,
) -> Response {
    let (method, path) = (request.method().clone(), request.uri().path().to_owned());
    let connection = request.extensions().get::<ConnectInfo<entrance::Caller>>();
    let address = connection.map(|ConnectInfo(connection)| connection.address());
    let owner = connection.and_then(|ConnectInfo(connection)| connection.owner());
    let is_signed = access.borrow().goes_by_signature(&manager, &path, request.headers());
    let mut actor = None;
    let mut authorize = || {
        let mut caller = access.borrow().admit(&method, request.headers())?;
        match caller {
            Caller::Loopback if path == "/metrics" => caller = Caller::LocalMonitor,
            Caller::Loopback => account::check(owner)?,
            _ => {}
        }
        let session = manager.authorize(caller, address)?;
        actor = Some(session.name().to_owned());
        // A path that does not exist gets its 404. A route without a rule is for administrators.
        // CloudFront's API checks the right of each operation.
        let route = request.extensions().get::<MatchedPath>();
        let route = route.filter(|_| !path.starts_with(cloudfront::PREFIX));
        let rule = route.map(|route| Rule::of(&method, route.as_str()));
        rule.map_or(Rule::AnyToken, |rule| rule.unwrap_or(Rule::Mesh(Right::Admin)))
            .check(&session)?;
        request.extensions_mut().insert(session);
        Ok::<(), Problem>(())
    };
    let authorized =
        if is_open(&path) || console::has(&path) || is_signed { Ok(()) } else { authorize() };
    let response = match authorized {
        Ok(()) => next.run(request).await,
        Err(problem) => problem.into_response(),
    };
    if let Some(problem) = response.extensions().get::<Problem>().filter(|it| it.is_denial()) {
        manager.record_denial(
            actor,
            address,
            format!("{method} {}", loggable(&path)),
            problem.detail.clone(),
        );
    }
    response
}

/// Somebody may have pasted a token in place of its name.
fn loggable(path: &str) -> String {
    let segments =
        path.split('/').map(|it| if TokenSecret::resembles(it) { "(not shown)" } else { it });
    segments.collect::<Vec<_>>().join("/")
}

/// AWS clients cannot leave their signature out: see [`Access::goes_by_signature`].
fn has_credential(headers: &HeaderMap) -> bool {
    headers.get_all(AUTHORIZATION).iter().any(|value| !value.as_bytes().starts_with(b"AWS4-"))
}

fn bearer(field: &str) -> Option<&str> {
    let (scheme, token) = field.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| token.trim_matches(' '))
}

fn check_page(method: &Method, headers: &HeaderMap) -> Result<(), Problem> {
    if let Some(sign) = PROXIED.iter().find(|name| headers.contains_key(*name)) {
        let detail = format!(
            "the request has the header {sign}, so it came through a proxy: \
             set admin.token_file on this node, and send the token"
        );
        return Err(Problem::new(Fault::Proxied, detail));
    }
    let host = only(headers, &HOST).filter(|host| is_loopback(host));
    let Some(host) = host else {
        let detail = "expected a Host that is localhost, 127.x.x.x or [::1]: \
            without an admin.token_file this node answers only its own machine";
        return Err(Problem::new(Fault::ForeignHost, detail));
    };
    let is_ours = |origin: &str| {
        ["http", "https"]
            .iter()
            .any(|scheme| origin.eq_ignore_ascii_case(&format!("{scheme}://{host}")))
    };
    let is_foreign = headers.contains_key(ORIGIN) && !only(headers, &ORIGIN).is_some_and(is_ours);
    if is_foreign && !method.is_safe() {
        let detail =
            format!("{method} comes from a web page with another origin than http://{host}");
        return Err(Problem::new(Fault::ForeignOrigin, detail));
    }
    Ok(())
}

fn is_loopback(host: &str) -> bool {
    let Ok(authority) = host.parse::<Authority>() else { return false };
    let name = authority.host();
    let address = name.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    let has_no_user = !host.contains('@');
    has_no_user
        && (name.eq_ignore_ascii_case("localhost")
            || address.is_ok_and(|address| address.to_canonical().is_loopback()))
}

/// The field's value, if there is exactly one.
fn only<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    let mut values = headers.get_all(name).iter();
    match (values.next(), values.next()) {
        (Some(value), None) => value.to_str().ok(),
        (Some(_), Some(_)) | (None, _) => None,
    }
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    fn headers(given: &[(HeaderName, &str)]) -> HeaderMap {
        let value = |text: &str| HeaderValue::from_bytes(text.as_bytes()).unwrap();
        given.iter().map(|(name, text)| (name.clone(), value(text))).collect()
    }

    #[test]
    fn only_loopback_hosts_are_ours() {
        for host in
            ["localhost", "LocalHost:9000", "127.0.0.1", "127.9.9.9:1", "[::1]:9000", "[::1]"]
        {
            assert!(is_loopback(host), "{host}");
        }
        for host in [
            "",
            "evil.example",
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "10.0.0.1",
            "[::2]",
            "::1]",
            "localhost@evil.example",
            "evil.example@localhost",
            "0.0.0.0",
        ] {
            assert!(!is_loopback(host), "{host}");
        }
    }

    #[test]
    fn a_page_of_another_origin_changes_nothing() {
        let at = |origin| headers(&[(HOST, "localhost:9000"), (ORIGIN, origin)]);
        for method in [Method::PUT, Method::POST, Method::DELETE] {
            for foreign in ["http://evil.example", "null", "http://localhost:3000"] {
                let refused = check_page(&method, &at(foreign)).unwrap_err();
                assert_eq!(refused.code(), "foreign-origin", "{foreign}");
            }
            assert!(check_page(&method, &at("http://localhost:9000")).is_ok());
            assert!(check_page(&method, &at("https://localhost:9000")).is_ok());
            assert!(check_page(&method, &headers(&[(HOST, "localhost:9000")])).is_ok());
        }
        assert!(check_page(&Method::GET, &at("http://evil.example")).is_ok());
        let twice = [(HOST, "[::1]"), (ORIGIN, "http://[::1]"), (ORIGIN, "http://evil.example")];
        let mut two = HeaderMap::new();
        for (name, value) in twice {
            two.append(name, HeaderValue::from_static(value));
        }
        assert!(check_page(&Method::POST, &two).is_err());
    }

    #[test]
    fn a_proxy_asks_for_anybody_and_so_for_nobody() {
        for sign in PROXIED {
            let proxied = headers(&[(HOST, "localhost:9000"), (sign, "1.1 n1.shoal")]);
            assert_eq!(check_page(&Method::GET, &proxied).unwrap_err().code(), "proxied");
        }
    }

    #[test]
    fn a_request_without_one_host_is_nobodys() {
        let mut two = headers(&[(HOST, "localhost")]);
        two.append(HOST, HeaderValue::from_static("localhost"));
        for headers in [HeaderMap::new(), two, headers(&[(HOST, "rebound.example:9000")])] {
            let refused = check_page(&Method::GET, &headers).unwrap_err();
            assert_eq!(refused.code(), "foreign-host");
        }
    }

    #[test]
    fn the_scheme_has_any_case_and_the_token_its_own() {
        assert_eq!(bearer("Bearer abc"), Some("abc"));
        assert_eq!(bearer("bEARER  abc "), Some("abc"));
        for other in ["abc", "Basic abc", "Bearerabc"] {
            assert_eq!(bearer(other), None, "{other}");
        }
    }

    #[test]
    fn wrong_credential_does_not_get_the_rights_of_loopback() {
        for wrong in ["Bearer null", "Bearer ", "Bearer", "Basic YTpi", "shoal_x", ""] {
            let shown = headers(&[(HOST, "localhost"), (AUTHORIZATION, wrong)]);
            assert!(Access::Loopback.admit(&Method::GET, &shown).is_err(), "{wrong}");
        }
        assert!(Access::Loopback.admit(&Method::GET, &headers(&[(HOST, "localhost")])).is_ok());
    }
}
