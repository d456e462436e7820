//! Whether a viewer's request is allowed, by its method and scheme.
//!
//! CloudFront answers 403 to a method that a behavior does not allow. We answer 405 with `Allow`,
//! as RFC 9110 §15.5.6 says, so that a client learns which methods are allowed.

use http::{Method, StatusCode};
use model::behavior::{Methods, ViewerProtocolPolicy};
pub use model::url::Scheme;
use model::{CacheBehavior, Distribution, Host, Path};

/// Why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Denied {
    /// The behavior allows only these methods.
    Method(Methods),
    /// The viewer is redirected to the same URL with `https`, with this status.
    Redirect(StatusCode),
    /// The behavior requires TLS.
    HttpsOnly,
    /// CloudFront refuses the method, or a body with it.
    LikeCloudFront,
}

/// Whether `behavior` allows a request.
pub fn admit(behavior: &CacheBehavior, scheme: Scheme, method: &Method) -> Result<(), Denied> {
    match (behavior.viewer_protocol_policy, scheme) {
        (ViewerProtocolPolicy::AllowAll, _) | (_, Scheme::Https) => {}
        (ViewerProtocolPolicy::HttpsOnly, Scheme::Http) => return Err(Denied::HttpsOnly),
        (ViewerProtocolPolicy::RedirectToHttps, Scheme::Http) => {
            return Err(Denied::Redirect(redirect_status(method)));
        }
    }
    allow(behavior.allowed_methods, method)
}

fn allow(allowed: Methods, method: &Method) -> Result<(), Denied> {
    // The seven methods of `All` are all that CloudFront knows. HTTP has more, which are allowed
    // too.
    match matches!(allowed, Methods::All | Methods::Unlisted) || allowed.has(method) {
        true => Ok(()),
        false => Err(Denied::Method(allowed)),
    }
}

/// With `cloudfront_statuses`: whether CloudFront would take the request.
pub fn admit_like_cloudfront(
    behavior: &CacheBehavior,
    method: &Method,
    has_body: bool,
) -> Result<(), Denied> {
    let is_allowed = behavior.allowed_methods.has(method) && !(has_body && method == Method::GET);
    is_allowed.then_some(()).ok_or(Denied::LikeCloudFront)
}

/// Whether `behavior` allows `method` for the origin that it targets in the end, after functions.
pub fn admit_to_origin(
    distribution: &Distribution,
    behavior: &CacheBehavior,
    method: &Method,
) -> Result<(), Denied> {
    allow(distribution.methods_of(behavior), method)
}

/// The URL with `https` of what was requested without.
pub fn https_url(host: &Host, port: u16, path: &Path) -> String {
    match port {
        443 => format!("https://{host}{path}"),
        port => format!("https://{host}:{port}{path}"),
    }
}

/// The status of a redirect. A client may change other methods than GET and HEAD into GET when it
/// follows a 301; a 307 forbids that (RFC 9110 §15.4.8).
pub fn redirect_status(method: &Method) -> StatusCode {
    match *method == Method::GET || *method == Method::HEAD {
        true => StatusCode::MOVED_PERMANENTLY,
        false => StatusCode::TEMPORARY_REDIRECT,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admitted(
        viewer_protocol_policy: ViewerProtocolPolicy,
        allowed_methods: Methods,
        scheme: Scheme,
        method: Method,
    ) -> Result<(), Denied> {
        let behavior = CacheBehavior {
            viewer_protocol_policy,
            allowed_methods,
            ..CacheBehavior::to_origin("main")
        };
        admit(&behavior, scheme, &method)
    }

    #[test]
    fn a_redirect_names_the_port_unless_it_is_the_usual_one() {
        let (host, path) = (Host::parse("[::1]:80").unwrap(), Path::parse("/a?b").unwrap());
        assert_eq!(https_url(&host, 443, &path), "https://[::1]/a?b");
        assert_eq!(https_url(&host, 8443, &path), "https://[::1]:8443/a?b");
    }

    #[test]
    fn a_method_that_is_not_allowed_gets_the_list_of_those_that_are() {
        for (allowed, method, expect) in [
            (Methods::Reading, Method::HEAD, true),
            (Methods::Reading, Method::OPTIONS, false),
            (Methods::ReadingAndOptions, Method::OPTIONS, true),
            (Methods::ReadingAndOptions, Method::POST, false),
            (Methods::All, Method::DELETE, true),
            (Methods::All, Method::from_bytes(b"PROPFIND").unwrap(), true),
        ] {
            let found =
                admitted(ViewerProtocolPolicy::AllowAll, allowed, Scheme::Http, method.clone());
            let expect = if expect { Ok(()) } else { Err(Denied::Method(allowed)) };
            assert_eq!(found, expect, "{allowed:?} {method}");
        }
    }

    #[test]
    fn viewers_without_tls_are_allowed_redirected_or_refused() {
        let of = |policy, scheme, method| admitted(policy, Methods::All, scheme, method);
        let (open, way, shut) = (
            ViewerProtocolPolicy::AllowAll,
            ViewerProtocolPolicy::RedirectToHttps,
            ViewerProtocolPolicy::HttpsOnly,
        );
        for (policy, method, expect) in [
            (open, Method::GET, Ok(())),
            (way, Method::GET, Err(Denied::Redirect(StatusCode::MOVED_PERMANENTLY))),
            (way, Method::HEAD, Err(Denied::Redirect(StatusCode::MOVED_PERMANENTLY))),
            (way, Method::POST, Err(Denied::Redirect(StatusCode::TEMPORARY_REDIRECT))),
            (shut, Method::GET, Err(Denied::HttpsOnly)),
        ] {
            assert_eq!(of(policy, Scheme::Http, method.clone()), expect, "{policy:?} {method}");
            assert_eq!(of(policy, Scheme::Https, method), Ok(()));
        }
    }
}
