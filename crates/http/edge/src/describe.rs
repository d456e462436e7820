//! Describes a request once: reads it into canonical form, and finds its distribution and behavior.

use std::sync::Arc;

use http::header::{HOST, MAX_FORWARDS};
use http::{HeaderValue, Method, StatusCode};
use model::{Attributes, Authority, Distribution, Host, Path, Tier};
use policy::TlsTerms;
use ports::Account;
use ports::resolved::Resolved;
use serve::{Consistency, Request, Response, World};
use wire::exchange::internal::remove_internal;

use crate::access::signed;
use crate::refusal::{Refusal, RuleAnswer};
use crate::request::{Io, Kind, SentUrl, SignatureSource, ViewerRequest};
use crate::{Edge, acme};

/// A request that has been read.
pub(crate) enum Described {
    /// It is for a distribution, and takes the steps.
    Request(Box<ViewerRequest>),
    /// It is a challenge of a CA, which is answered whatever the distribution allows.
    Answer(Box<Response>),
}

/// Describes `request`, which has no parent.
#[inline]
pub(crate) fn describe(
    edge: &Edge,
    mut request: Request,
    kind: Kind,
    account: &mut Account,
) -> Result<Described, Refusal> {
    let world = &*edge.world;
    if !world.tiers.contains(Tier::Edge) {
        return Err(Refusal::NotAnEdge);
    }
    if request.method == Method::CONNECT || request.method == Method::TRACE {
        return Err(Refusal::Method);
    }
    let state = world.ledger.state();
    // Most viewers spell an alias as it is stored, and then it need not be parsed.
    let exact = state.with_alias(&request.host);
    let host = match exact {
        Some((alias, _)) => alias.clone(),
        None => Host::parse(&request.host).map_err(|_| Refusal::Host)?,
    };
    let found = exact.or_else(|| state.alias_for(&host));
    let mut signature = match found.is_some_and(|(_, site)| site.signature_in_path) {
        true => signed::take_from_path(&mut request, account)?,
        false => SignatureSource::QueryOrCookies,
    };
    if kind == Kind::Own && request.headers.metadata.is_background {
        signature = SignatureSource::Waived;
    }
    let is_about_us = request.method == Method::OPTIONS && request.target == "*";
    let target = if is_about_us { "/" } else { &request.target };
    let path = Path::parse(target).map_err(|_| Refusal::Target)?;
    if let Some(answer) = acme::answer(world, &request.method, &host, &path, account) {
        return Ok(Described::Answer(Box::new(answer)));
    }
    let headers = &mut request.headers;
    let head_size = headers.sent_size();
    let removed = caching::strip_request_hop_by_hop(headers);
    headers.remove(HOST);
    remove_internal(headers);
    if is_about_us {
        // RFC 9110 §9.3.7: `*` asks about the server itself, which for viewers is this node.
        headers.insert(MAX_FORWARDS, HeaderValue::from(0));
    }
    let expectation = caching::meet_expectation(headers);
    if edge.rehearsals.has_any() && !matches!(signature, SignatureSource::Waived) {
        account.observation = edge.rehearsals.observe(world, &host, &request, &signature);
    }
    let resolved = resolve(found, &host, path, account)?;
    if state.first_site_bypasses_guards()
        && state.alias_for(&host).is_some_and(|(alias, _)| alias.as_str() == "*")
    {
        let reason = "another site guards this origin: ask for its domain, or give this site one";
        let status = StatusCode::MISDIRECTED_REQUEST;
        return Err(RuleAnswer::new(status, "guarded-origin", reason).into());
    }
    Ok(Described::Request(Box::new(ViewerRequest {
        kind,
        allowed_io: Io::ALL,
        may_meet_rollout: state.has_rollouts(),
        may_be_blocked: state.has_blocked(),
        version: request.version,
        method: request.method,
        scheme: request.scheme,
        port: Authority::port_in(&request.host),
        handshake: request.handshake,
        channel: request.channel,
        viewer: Some(request.viewer),
        hides_forwarding: removed.iter().any(policy::purge::is_forwarding_header),
        sent: SentUrl { host: request.host, target: request.target, signature },
        head_size,
        expectation,
        resolved,
        headers: request.headers,
        body: request.body,
        websocket: request.websocket,
        interim: request.interim,
        rule_effects: None,
        other_behaviors: Vec::new(),
        nextjs_url: None,
        passed_image: None,
        dictionary: None,
        consistency: Consistency::Leased,
    })))
}

/// The terms for TLS connections to `host`; none if this node has no content for it.
pub fn tls_terms(world: &World, host: &Host) -> Option<TlsTerms> {
    let state = world.ledger.state();
    let found = state.distribution_for(host).filter(|_| world.tiers.contains(Tier::Edge));
    found.map(|distribution| policy::tls_terms(distribution))
}

/// `found` is the distribution for `host`, with the alias that covers it.
fn resolve(
    found: Option<(&Host, &Arc<Distribution>)>,
    host: &Host,
    path: Path,
    account: &mut Account,
) -> Result<Resolved, Refusal> {
    let Some((alias, distribution)) = found else {
        account.host = Some(host.clone());
        account.path = Some(path);
        return Err(Refusal::UnknownHost);
    };
    // All cached responses of an alias share one copy of its name.
    let resolved = url_in(distribution, if alias == host { alias } else { host }, path);
    account.note(&resolved);
    Ok(resolved)
}

/// The URL with this `host` and `path` in one version of a `site`.
#[inline]
pub(crate) fn url_in(site: &Arc<Distribution>, host: &Host, path: Path) -> Resolved {
    let path = policy::asked(site, path);
    let url = Attributes { distribution: site.name.clone(), host: host.clone(), path };
    Resolved::of(site.clone(), Arc::new(url))
}
