//! Applies the response headers policy, the last step before a response is sent to a viewer. First
//! fields are removed, then those for CORS, for security and the custom ones are set.
//!
//! A field without `override` is set only if the response does not have it, or if it was removed.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::ResponseHeadersPolicy;
use model::fields::{Common, Patched};
use model::policy::response_headers::{
    Framing, ReferrerPolicy, SecurityHeaders, TransportSecurity, XssProtection,
};

use crate::cors::{self, Asked};
use crate::timing::{self, Timing};

const CONTENT_SECURITY_POLICY: Common = Common::named("content-security-policy");
const REFERRER_POLICY: Common = Common::named("referrer-policy");
const STRICT_TRANSPORT_SECURITY: Common = Common::named("strict-transport-security");
const X_CONTENT_TYPE_OPTIONS: Common = Common::named("x-content-type-options");
const X_FRAME_OPTIONS: Common = Common::named("x-frame-options");
const X_XSS_PROTECTION: Common = Common::named("x-xss-protection");

/// What the policy depends on besides the response.
#[derive(Clone, Debug)]
pub struct Dressing<'a> {
    /// The web origin of the request.
    pub asked: &'a Asked,
    /// The content of `Server-Timing`, if the response gets one.
    pub timing: Option<Timing<'a>>,
}

/// Removes and sets fields of a response as the policy says.
pub fn dress(policy: &ResponseHeadersPolicy, dressing: &Dressing<'_>, headers: &mut HeaderMap) {
    for name in &policy.remove_headers {
        headers.remove(name.as_header());
    }
    if let Some(cors) = &policy.cors {
        cors::answer(cors, dressing.asked, headers);
    }
    secure(&policy.security_headers, headers);
    for custom in &policy.custom_headers {
        set(headers, custom.header.as_header(), custom.value.as_header().clone(), custom.wins);
    }
    if let Some(timing) = &dressing.timing {
        timing::tell(timing, headers);
    }
}

/// Applies only what protects a response: the removals, and the security headers.
pub fn protect(policy: &ResponseHeadersPolicy, headers: &mut HeaderMap) {
    for name in &policy.remove_headers {
        headers.remove(name.as_header());
    }
    secure(&policy.security_headers, headers);
}

/// Sets the security headers in the head of a hit, as [`dress`] does in a map.
pub fn secure_hit(security: &SecurityHeaders, head: &mut Patched) {
    each_security_header(security, &mut |name, value, wins| {
        if wins || head.get(name).is_none() {
            head.set_value(name, &value);
        }
    });
}

fn set(headers: &mut HeaderMap, name: &HeaderName, value: HeaderValue, wins: bool) {
    if wins || !headers.contains_key(name) {
        headers.insert(name, value);
    }
}

fn secure(security: &SecurityHeaders, headers: &mut HeaderMap) {
    each_security_header(security, &mut |name, value, wins| {
        set(headers, name.as_header(), value, wins)
    });
}

/// Calls `set` with each name and value, and with whether it overrides the response's own.
fn each_security_header(
    security: &SecurityHeaders,
    set: &mut dyn FnMut(Common, HeaderValue, bool),
) {
    let plain = HeaderValue::from_static;
    if let Some(given) = &security.strict_transport_security
        && let Some(value) = transport_security(given)
    {
        set(STRICT_TRANSPORT_SECURITY, value, given.wins);
    }
    if let Some(given) = security.content_type_options {
        set(X_CONTENT_TYPE_OPTIONS, plain("nosniff"), given.wins);
    }
    if let Some(given) = security.frame_options {
        set(X_FRAME_OPTIONS, plain(framing(given.frame_option)), given.wins);
    }
    if let Some(given) = security.referrer_policy {
        set(REFERRER_POLICY, plain(referrer(given.referrer_policy)), given.wins);
    }
    if let Some(given) = &security.content_security_policy {
        set(CONTENT_SECURITY_POLICY, given.content_security_policy.as_header().clone(), given.wins);
    }
    if let Some(given) = &security.xss_protection
        && let Some(value) = xss(given)
    {
        set(X_XSS_PROTECTION, value, given.wins);
    }
}

const fn framing(option: Framing) -> &'static str {
    match option {
        Framing::Deny => "DENY",
        Framing::SameOrigin => "SAMEORIGIN",
    }
}

/// RFC 6797 §6.1.
fn transport_security(given: &TransportSecurity) -> Option<HeaderValue> {
    let subdomains = if given.include_subdomains { "; includeSubDomains" } else { "" };
    let preload = if given.preload { "; preload" } else { "" };
    let mut seconds = itoa::Buffer::new();
    let seconds = seconds.format(given.max_age_seconds);
    // Without spare capacity, the value needs no second allocation.
    let bytes = "max-age=".len() + seconds.len() + subdomains.len() + preload.len();
    let text = String::with_capacity(bytes) + "max-age=" + seconds + subdomains + preload;
    HeaderValue::try_from(text).ok()
}

fn xss(given: &XssProtection) -> Option<HeaderValue> {
    let text = match (given.protection, given.mode_block, &given.report_uri) {
        (false, _, _) => "0".to_owned(),
        (true, true, _) => "1; mode=block".to_owned(),
        (true, false, Some(uri)) => format!("1; report={}", uri.as_str()),
        (true, false, None) => "1".to_owned(),
    };
    HeaderValue::try_from(text).ok()
}

const fn referrer(policy: ReferrerPolicy) -> &'static str {
    match policy {
        ReferrerPolicy::NoReferrer => "no-referrer",
        ReferrerPolicy::NoReferrerWhenDowngrade => "no-referrer-when-downgrade",
        ReferrerPolicy::Origin => "origin",
        ReferrerPolicy::OriginWhenCrossOrigin => "origin-when-cross-origin",
        ReferrerPolicy::SameOrigin => "same-origin",
        ReferrerPolicy::StrictOrigin => "strict-origin",
        ReferrerPolicy::StrictOriginWhenCrossOrigin => "strict-origin-when-cross-origin",
        ReferrerPolicy::UnsafeUrl => "unsafe-url",
    }
}

#[cfg(test)]
mod tests {
    use http::Method;
    use model::policy::response_headers::{
        ContentSecurity, CustomHeader, FrameOptions, Plain, Referrer,
    };
    use model::{FieldName, FieldValue};

    use super::*;
    use crate::testing::{fields, names};

    fn dressed(policy: &ResponseHeadersPolicy, response: &str) -> HeaderMap {
        let asked = Asked::of(&Method::GET, &HeaderMap::new().into());
        let mut headers = fields(response);
        dress(policy, &Dressing { asked: &asked, timing: None }, &mut headers);
        headers
    }

    fn custom(header: &str, value: &str, wins: bool) -> CustomHeader {
        let header = FieldName::parse(header).unwrap();
        CustomHeader { header, value: FieldValue::parse(value).unwrap(), wins }
    }

    #[test]
    fn a_default_policy_changes_nothing() {
        let response = "server:x|set-cookie:a=1|set-cookie:b=2|access-control-allow-origin:*";
        assert_eq!(dressed(&ResponseHeadersPolicy::default(), response), fields(response));
    }

    #[test]
    fn fields_are_removed_before_any_are_set() {
        let policy = ResponseHeadersPolicy {
            remove_headers: names(&["Server", "X-Powered-By"]),
            custom_headers: vec![custom("server", "ours", false)],
            ..ResponseHeadersPolicy::default()
        };
        let headers = dressed(&policy, "server:theirs|x-powered-by:a|x-powered-by:b|a:b");
        assert_eq!(headers, fields("server:ours|a:b"));
    }

    #[test]
    fn the_origins_field_is_kept_unless_it_is_overridden() {
        let policy = ResponseHeadersPolicy {
            custom_headers: vec![custom("x-a", "ours", false), custom("x-b", "ours", true)],
            ..ResponseHeadersPolicy::default()
        };
        let headers = dressed(&policy, "x-a:theirs|x-b:theirs|x-b:again");
        assert_eq!(headers, fields("x-a:theirs|x-b:ours"));
        assert_eq!(dressed(&policy, ""), fields("x-a:ours|x-b:ours"));
    }

    #[test]
    fn security_fields_are_set_as_configured() {
        let strict_transport_security = Some(TransportSecurity {
            max_age_seconds: 60,
            include_subdomains: true,
            preload: true,
            wins: false,
        });
        let frame_option = Framing::SameOrigin;
        let referrer_policy = ReferrerPolicy::StrictOriginWhenCrossOrigin;
        let content_security_policy = FieldValue::parse("default-src 'self'").unwrap();
        let policy = ResponseHeadersPolicy {
            security_headers: SecurityHeaders {
                strict_transport_security,
                content_type_options: Some(Plain { wins: true }),
                frame_options: Some(FrameOptions { frame_option, wins: true }),
                referrer_policy: Some(Referrer { referrer_policy, wins: false }),
                content_security_policy: Some(ContentSecurity {
                    content_security_policy,
                    wins: false,
                }),
                xss_protection: Some(XssProtection {
                    protection: true,
                    mode_block: true,
                    report_uri: None,
                    wins: false,
                }),
            },
            ..ResponseHeadersPolicy::default()
        };
        let expect = "strict-transport-security:max-age=60; includeSubDomains; preload\
                      |x-content-type-options:nosniff|x-frame-options:SAMEORIGIN\
                      |referrer-policy:strict-origin-when-cross-origin\
                      |content-security-policy:default-src 'self'|x-xss-protection:1; mode=block";
        assert_eq!(dressed(&policy, "x-frame-options:DENY"), fields(expect));
        for stored in ["", "x-frame-options:a|x-frame-options:b|referrer-policy:c|x-own:d"] {
            let mut hit = Patched::of(model::Fields::pack(&fields(stored)));
            secure_hit(&policy.security_headers, &mut hit);
            assert_eq!(hit.unpack(), dressed(&policy, stored));
        }
    }

    #[test]
    fn old_browsers_filter_report_or_do_nothing() {
        let given = |protection, report: &str| XssProtection {
            protection,
            mode_block: false,
            report_uri: (!report.is_empty()).then(|| FieldValue::parse(report).unwrap()),
            wins: false,
        };
        for (given, expect) in
            [(given(false, ""), "0"), (given(true, ""), "1"), (given(true, "/r"), "1; report=/r")]
        {
            assert_eq!(xss(&given).unwrap(), expect);
        }
    }
}
