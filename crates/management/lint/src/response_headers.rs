//! Keys of a response headers policy that never reach a browser, or that browsers ignore.

use model::ResponseHeadersPolicy;
use model::policy::response_headers::{Cors, SecurityHeaders};

use crate::{Warnings, repeated};

/// The shortest `max-age` that the browsers' HSTS preload list accepts: a year.
const PRELOAD_SECONDS_MIN: u32 = 31_536_000;

pub(crate) fn check(behavior: &str, policy: &ResponseHeadersPolicy, warnings: &mut Warnings) {
    let at = format!("{behavior}.response_headers_policy");
    if let Some(given) = &policy.cors {
        cors(&format!("{at}.cors"), given, warnings);
    }
    security(&format!("{at}.security_headers"), &policy.security_headers, warnings);
    for index in repeated(policy.custom_headers.iter().map(|custom| &custom.header)) {
        let name = &policy.custom_headers[index].header;
        let message =
            format!("\"{name}\" is listed twice, and only one is sent: join the values in one");
        warnings.add(format!("{at}.custom_headers[{index}]"), message);
    }
    for (index, custom) in policy.custom_headers.iter().enumerate() {
        if is_set_by(&policy.security_headers, custom.header.as_str()) {
            let message = format!(
                "security_headers sets \"{}\" too, and only one is sent: remove one of them",
                custom.header
            );
            warnings.add(format!("{at}.custom_headers[{index}]"), message);
        }
    }
}

fn cors(at: &str, cors: &Cors, warnings: &mut Warnings) {
    let is_for_all = cors.allow_origins.iter().any(|allowed| allowed.as_str() == "*");
    for (index, allowed) in cors.allow_origins.iter().enumerate() {
        let message = match allowed.as_str() {
            "*" => None,
            given if is_for_all => {
                Some(format!("\"{given}\" has no effect, since \"*\" allows all: remove one"))
            }
            given => unmatched(given).map(|why| format!("\"{given}\" never matches, since {why}")),
        };
        if let Some(message) = message {
            warnings.add(format!("{at}.allow_origins[{index}]"), message);
        }
    }
    for (key, list) in
        [("allow_headers", &cors.allow_headers), ("expose_headers", &cors.expose_headers)]
    {
        for given in list.iter().map(|name| name.as_str()) {
            if given != "*" && given.contains('*') {
                let message = format!(
                    "\"{given}\" never matches, since * is a wildcard only by itself: list names"
                );
                warnings.add(format!("{at}.{key}"), message);
            }
        }
    }
}

/// Why no browser sends an `Origin` that `allowed` covers.
fn unmatched(allowed: &str) -> Option<String> {
    if allowed.contains([',', ' ']) {
        return Some("it is more than one origin: list each by itself".to_owned());
    }
    let (scheme, host, target) = model::url::split(allowed);
    let Some(scheme) = scheme else {
        let message = format!("browsers send a scheme: write \"https://{host}\"");
        return (allowed != "null").then_some(message);
    };
    if !target.is_empty() {
        return Some(format!("browsers send no path: write \"{scheme}://{host}\""));
    }
    let message = "only one * is a wildcard: list each scheme or port by itself";
    (allowed.matches('*').count() > 1).then(|| message.to_owned())
}

fn security(at: &str, given: &SecurityHeaders, warnings: &mut Warnings) {
    if let Some(hsts) = given.strict_transport_security
        && hsts.preload
        && (!hsts.include_subdomains || hsts.max_age_seconds < PRELOAD_SECONDS_MIN)
    {
        let message = format!(
            "has no effect, since the preload list requires more: write include_subdomains = true \
             and max_age_seconds = {PRELOAD_SECONDS_MIN}"
        );
        warnings.add(format!("{at}.strict_transport_security.preload"), message);
    }
    if let Some(xss) = given.xss_protection.as_ref().filter(|xss| !xss.protection) {
        let keys = [("mode_block", xss.mode_block), ("report_uri", xss.report_uri.is_some())];
        let message = "has no effect, since protection is false: remove it";
        warnings.add_each(&format!("{at}.xss_protection"), &keys, message);
    }
}

fn is_set_by(security: &SecurityHeaders, header: &str) -> bool {
    match header {
        "strict-transport-security" => security.strict_transport_security.is_some(),
        "x-content-type-options" => security.content_type_options.is_some(),
        "x-frame-options" => security.frame_options.is_some(),
        "referrer-policy" => security.referrer_policy.is_some(),
        "content-security-policy" => security.content_security_policy.is_some(),
        "x-xss-protection" => security.xss_protection.is_some(),
        _ => false,
    }
}
