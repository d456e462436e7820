//! What rules do with the headers of a request that goes on.

use http::header::{AUTHORIZATION, COOKIE};
use http::{HeaderValue, Method};
use model::rule::Auth;
use policy::rules::headers::{self, UNKNOWN_VIEWER};
use policy::rules::{challenge, jwt};

use crate::request::ViewerRequest;

/// Removes credentials and the pass, and sets the headers of rules, for the function to see.
pub(crate) fn change_headers(request: &mut ViewerRequest) {
    let ViewerRequest { rule_effects: Some(effects), resolved, headers, method, .. } = request
    else {
        return;
    };
    let is_read = [Method::GET, Method::HEAD].contains(method);
    headers::remove_identity(&resolved.distribution, headers);
    challenge::remove_pass(headers);
    for rule in effects.applied.iter().map(|index| &resolved.distribution.rules[*index]) {
        match rule.auth() {
            Some(Auth::Basic(_)) => drop(headers.remove(AUTHORIZATION)),
            Some(Auth::Jwt(settings)) if settings.shared && is_read => {
                jwt::remove(settings, headers)
            }
            Some(Auth::Forward(settings)) if settings.shared && is_read => {
                [AUTHORIZATION, COOKIE].iter().for_each(|name| drop(headers.remove(name)));
            }
            Some(Auth::Jwt(_) | Auth::Forward(_)) | None => {}
        }
        if let Some(changes) = &rule.request_headers {
            headers::change(changes, headers);
            effects.set.extend(changes.set.keys().map(|name| name.as_header().clone()));
        }
    }
    effects.set.extend(effects.identity.keys().cloned());
    headers.extend(std::mem::take(&mut effects.identity));
}

/// Packs these headers for the way through the tiers.
pub(crate) fn pack_headers(request: &mut ViewerRequest) {
    let ViewerRequest { rule_effects: Some(effects), headers, .. } = request else { return };
    headers::pack(effects.set.iter(), effects.has_credentials, headers);
    if effects.is_unknown {
        headers.insert(UNKNOWN_VIEWER, HeaderValue::from_static("1"));
    }
}
