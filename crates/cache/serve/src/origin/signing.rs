//! What an AWS key may sign: requests for the buckets and prefixes of a distribution's own
//! origins with `access`. Only a token for the whole mesh can set those, while a site's token can
//! change functions, policies and rules. So the request is checked as it is about to be signed.
//!
//! There, a viewer only reads objects, unless the behavior allows writes or names parameters.

use std::slice;

use http::header::{CONTENT_LENGTH, CONTENT_TYPE, ETAG, LAST_MODIFIED};
use http::{HeaderMap, Method, StatusCode};
use model::behavior::Methods;
use model::policy::Names;
use model::policy::origin_request::ForwardedQueries;
use model::{Authority, CacheBehavior, Distribution, Origin, Wildcard, percent};
use ports::resolved::Resolved;
use ports::{Body, OriginAnswer, OriginError, OriginRequest};

use crate::world::World;

const AMZ_PREFIX: &str = "x-amz-";
/// These name a second object, in any bucket. S3 reads them from the query too.
const SOURCES: [&str; 2] = ["x-amz-copy-source", "x-amz-rename-source"];
/// A behavior that names one of these parameters offers listings.
const OF_LISTINGS: [&str; 3] = ["list-type", "prefix", "delimiter"];

/// What a viewer's request asks of an origin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Operation {
    /// What the site offers.
    Allowed,
    /// An object, or else the store's API: `/a` is a bucket at a path-style endpoint. Only the
    /// response shows which.
    Ambiguous,
    /// The bucket itself.
    Refused,
}

impl Operation {
    /// `answer`, unless it is one of the store's API. That has XML or JSON without the validators
    /// which every object has.
    pub(crate) fn screen(self, answer: OriginAnswer) -> OriginAnswer {
        let headers = &answer.headers;
        let is_of_api = || {
            let media_type = headers.get(CONTENT_TYPE).and_then(|it| it.to_str().ok());
            media_type.is_some_and(|it| it.contains("/xml") || it.contains("/json"))
                && !headers.contains_key(ETAG)
                && !headers.contains_key(LAST_MODIFIED)
        };
        let is_refused = self == Operation::Ambiguous && answer.status.is_success() && is_of_api();
        if is_refused { refusal() } else { answer }
    }
}

/// The status that the store would send if the key could only read objects, so that error pages and
/// failover treat both alike.
pub(super) fn refusal() -> OriginAnswer {
    let headers = HeaderMap::from_iter([(CONTENT_LENGTH, 0.into())]);
    OriginAnswer { status: StatusCode::FORBIDDEN, headers, body: Body::Empty }
}

/// Removes the parameters that `behavior` does not name from a viewer's `target` at a signed
/// `origin`: to S3, they select operations, versions and response headers.
pub(super) fn narrow(behavior: &CacheBehavior, origin: &Origin, target: &mut String) -> Operation {
    if origin.access.is_none() || behavior.allowed_methods == Methods::All {
        return Operation::Allowed;
    }
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let named = Vec::from_iter(query.split('&').filter(|pair| is_named(behavior, name_of(pair))));
    let query = named.join("&");
    let prefix = origin.origin_path.as_ref().map_or("", |it| it.as_str());
    let key = percent::decode(path.strip_prefix(prefix).unwrap_or(path).as_bytes());
    let parts = Vec::from_iter(segments(&key).filter(|part| !matches!(*part, b"" | b".")));
    let may_be_bucket = prefix.is_empty() && parts.len() == 1;
    let operation = if OF_LISTINGS.iter().any(|name| is_named(behavior, name)) {
        Operation::Allowed
    } else if parts.is_empty() || parts.iter().any(|part| part == b"..") {
        Operation::Refused
    } else if query.is_empty() || may_be_bucket {
        Operation::Ambiguous
    } else {
        Operation::Allowed
    };
    *target = if query.is_empty() { path.to_owned() } else { format!("{path}?{query}") };
    operation
}

/// Whether a whitelist of `behavior` has the parameter `name`.
fn is_named(behavior: &CacheBehavior, name: &str) -> bool {
    let has = |listed: &[String]| listed.iter().any(|it| Wildcard::Star.matches(it, name));
    let forwarded = &behavior.origin_request_policy.query_strings;
    matches!(&behavior.cache_policy.query_strings, Names::Whitelist(listed) if has(listed))
        || matches!(forwarded, ForwardedQueries::Whitelist(listed) if has(listed))
}

/// Gives `request` for the signed `origin` that origin's `Host`, and checks that the key may sign
/// it. The viewer has `requested` that host.
pub(super) fn confine(
    world: &World,
    resolved: &Resolved,
    origin: &Origin,
    requested: &Authority,
    request: &mut OriginRequest,
) -> Result<(), OriginError> {
    // `Host` names the bucket, so `forward_host` does not apply.
    request.host = origin.host_for(requested);
    let state = world.ledger.state();
    let site = &resolved.distribution;
    // The request's copy of the distribution also has the origin that its function has made up.
    let configured = match resolved.detour() {
        None => slice::from_ref(origin),
        Some(_) => {
            let stored = state.distribution_in(&site.name, site.version);
            stored.or(state.distribution(&site.name)).map_or(&[][..], |stored| &stored.origins)
        }
    };
    let problem = if names_source(origin, &request.target) {
        "it names a second object to copy or rename"
    } else if configured.iter().any(|granted| grants(granted, origin, requested, request)) {
        return Ok(());
    } else {
        "no origin with `access` has its address, host, path and x-amz-* headers: add one to the \
         site"
    };
    let host = &request.host;
    Err(OriginError::Misnamed(format!("a request for {host} is not signed, since {problem}")))
}

/// What another node's `request` asks of `origin`; `None` if this node must not sign it. It signs the
/// reads that a behavior of `site` could have made.
pub(crate) fn check_relayed(
    site: &Distribution,
    origin: &Origin,
    request: &OriginRequest,
) -> Option<Operation> {
    if origin.access.is_none() {
        return Some(Operation::Allowed);
    }
    let is_read = [Method::GET, Method::HEAD].contains(&request.method);
    let is_confined =
        !names_source(origin, &request.target) && grants(origin, origin, &request.host, request);
    let operations = site.behaviors().filter_map(|(_, behavior)| {
        site.origins_of(behavior).find(|it| it.id == origin.id)?;
        let mut target = request.target.clone();
        let operation = narrow(behavior, origin, &mut target);
        (target == request.target).then_some(operation)
    });
    operations.min().filter(|it| is_read && is_confined && *it != Operation::Refused)
}

/// Whether the configured origin `granted` covers `request`, which goes to `origin`.
fn grants(
    granted: &Origin,
    origin: &Origin,
    requested: &Authority,
    request: &OriginRequest,
) -> bool {
    let port = |origin: &Origin| if request.tls { origin.https_port } else { origin.http_port };
    let headers = origin.custom_headers.iter();
    let mut signed = headers.filter(|it| it.name.as_header().as_str().starts_with(AMZ_PREFIX));
    granted.access.as_ref().zip(origin.access.as_ref()).is_some_and(|(a, b)| a.key == b.key)
        && granted.domain_name == origin.domain_name
        && port(granted) == port(origin)
        && granted.host_for(requested) == request.host
        && granted.origin_path.as_ref().is_none_or(|it| is_below(it.as_str(), &request.target))
        && signed.all(|header| granted.custom_headers.contains(header))
}

/// The path is decoded for the signature, and a store or a proxy before it may resolve `..`.
fn is_below(prefix: &str, target: &str) -> bool {
    let path = target.split_once('?').map_or(target, |(path, _)| path);
    let Some(rest) = path.strip_prefix(prefix) else { return false };
    let rest = percent::decode(rest.as_bytes());
    rest.starts_with(b"/") && !segments(&rest).any(|part| part == b"..")
}

fn segments(path: &[u8]) -> impl Iterator<Item = &[u8]> {
    path.split(|byte| b"/\\".contains(byte))
}

fn name_of(pair: &str) -> &str {
    pair.split_once('=').map_or(pair, |(name, _)| name)
}

fn names_source(origin: &Origin, target: &str) -> bool {
    let is_source = |name: &[u8]| SOURCES.iter().any(|it| name.eq_ignore_ascii_case(it.as_bytes()));
    let pairs = target.split_once('?').into_iter().flat_map(|(_, query)| query.split('&'));
    pairs.map(name_of).any(|name| is_source(&percent::decode(name.as_bytes())))
        || origin.custom_headers.iter().any(|it| is_source(it.name.as_header().as_str().as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_relay_signs_only_reads_of_objects_below_the_prefix() {
        let access = serde_json::json!({ "kind": "s3", "region": "eu", "credentials": "env" });
        let origin = serde_json::json!({ "domain_name": "s3.test", "host": "s3.test", "origin_path": "/site", "access": access });
        let site = serde_json::json!({ "name": "shop", "origins": [origin] });
        let site: Distribution = serde_json::from_value(site).unwrap();
        for (method, host, target, is_signed) in [
            (Method::GET, "s3.test", "/site/a", true),
            (Method::HEAD, "s3.test", "/site/a", true),
            (Method::DELETE, "s3.test", "/site/a", false),
            (Method::GET, "theirs.s3.test", "/site/a", false),
            (Method::GET, "s3.test", "/site/../other/a", false),
            (Method::GET, "s3.test", "/site/a?acl", false),
            (Method::GET, "s3.test", "/site/?list-type=2", false),
        ] {
            let request = OriginRequest {
                method,
                tls: false,
                host: Authority::parse(host).unwrap(),
                forwarded_host: None,
                target: target.into(),
                headers: HeaderMap::new().into(),
                body: Body::Empty,
                websocket: None,
                interim: None,
                party: Default::default(),
                site: None,
                connection: None,
            };
            let operation = check_relayed(&site, &site.origins[0], &request);
            assert_eq!(operation.is_some(), is_signed, "{} {host}{target}", request.method);
        }
    }

    #[test]
    fn no_spelling_of_a_path_leaves_the_prefix() {
        for (target, expect) in [
            ("/site/a", true),
            ("/site/a..b/c?up=/../", true),
            ("/site-2/a", false),
            ("/other/a", false),
            ("/site/../other/a", false),
            ("/site/a%2F%2e%2E%2f..%2fother", false),
            ("/site/..%5Cother", false),
        ] {
            assert_eq!(is_below("/site", target), expect, "{target}");
        }
    }
}
