//! What rules do with the headers and the origin of a request that goes on.

use http::Method;
use http::header::{AUTHORIZATION, COOKIE};
use model::rule::Auth;
use policy::rules::{challenge, headers, jwt};
use ports::Account;
use ports::resolved::Resolved;
use wire::exchange::Failure;

use crate::refusal::Refusal;
use crate::request::ViewerRequest;

/// Removes credentials and the pass, and sets the headers of rules, for the function to see.
pub(crate) fn change_headers(request: &mut ViewerRequest) {
    if request.rule_effects.is_some() {
        headers::remove_forged(&request.resolved.distribution, &mut request.headers);
        challenge::remove_pass(&mut request.headers);
        apply_to_headers(request, 0);
    }
}

/// What the applied rules do to the headers, without the first `skipped` of them.
pub(crate) fn apply_to_headers(request: &mut ViewerRequest, skipped: usize) {
    let ViewerRequest { rule_effects: Some(effects), resolved, headers, method, .. } = request
    else {
        return;
    };
    let is_read = [Method::GET, Method::HEAD].contains(method);
    for rule in effects.applied[skipped..].iter().map(|index| &resolved.distribution.rules[*index])
    {
        if let Some(name) = rule.jwt.as_ref().and_then(|jwt| jwt.header.as_ref()) {
            headers.remove(name.as_header());
        }
        match rule.auth() {
            Some(Auth::Basic(_)) => drop(headers.remove(AUTHORIZATION)),
            Some(Auth::Jwt(settings)) if settings.shared && is_read => {
                jwt::remove(settings, headers)
            }
            Some(Auth::Forward(settings)) if settings.shared && is_read => {
                [AUTHORIZATION, COOKIE].iter().for_each(|name| drop(headers.remove(name)));
            }
            Some(Auth::Jwt(_) | Auth::Forward(_) | Auth::Certificate(_)) | None => {}
        }
        if let Some(changes) = &rule.request_headers {
            effects.set.change(changes, effects.variables.as_deref(), headers);
        }
    }
    effects.set.identify(std::mem::take(&mut effects.identity), headers);
}

/// Removes the query parameters in which the `applied` rules look for a token.
pub(super) fn remove_token_parameters(applied: &[usize], resolved: &mut Resolved) {
    let site = resolved.distribution.clone();
    let tokens = applied.iter().filter_map(|index| site.rules[*index].jwt.as_ref());
    for name in tokens.filter_map(|jwt| jwt.query.as_ref()) {
        *resolved = resolved.with_queries(&|path| path.without_parameter(name));
    }
}

/// Gives `request` the origin that a rule has chosen. Until now it had the distribution as it is
/// stored, from which error pages, fragments and functions begin.
pub(crate) fn choose_origin(
    request: &mut ViewerRequest,
    account: &mut Account,
) -> Result<(), Refusal> {
    let Some(id) = request.chosen_origin() else { return Ok(()) };
    let resolved = request.resolved.at_origin(id);
    request.resolved = resolved.map_err(|_| Refusal::Failed(Failure::Misdirected))?;
    account.target = Some(request.resolved.target());
    Ok(())
}

/// Packs the headers of rules for the way through the tiers.
pub(crate) fn pack_headers(request: &mut ViewerRequest) {
    let ViewerRequest { rule_effects: Some(effects), headers, .. } = request else { return };
    effects.set.pack(effects.has_credentials, headers);
    headers.metadata.is_unknown_viewer = effects.is_unknown;
    headers.metadata.is_admitted |= effects.is_authenticated && !effects.has_credentials;
}
