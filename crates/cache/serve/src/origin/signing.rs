//! What the node's AWS key may sign: requests for the buckets and prefixes of a distribution's own
//! origins with `access`. Only a token for the whole mesh can set those, while a site's token can
//! change functions, policies and rules. So the request is checked as it is about to be signed.

use std::slice;

use model::{Authority, Origin, percent};
use ports::resolved::Resolved;
use ports::{OriginError, OriginRequest};

use crate::world::World;

const AMZ_PREFIX: &str = "x-amz-";
/// These name a second object, in any bucket. S3 reads them from the query too.
const SOURCES: [&str; 2] = ["x-amz-copy-source", "x-amz-rename-source"];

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
    granted.access.is_some()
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
    rest.starts_with(b"/") && !rest.split(|byte| b"/\\".contains(byte)).any(|part| part == b"..")
}

fn names_source(origin: &Origin, target: &str) -> bool {
    let is_source = |name: &[u8]| SOURCES.iter().any(|it| name.eq_ignore_ascii_case(it.as_bytes()));
    let pairs = target.split_once('?').into_iter().flat_map(|(_, query)| query.split('&'));
    let mut names = pairs.map(|pair| pair.split_once('=').map_or(pair, |(name, _)| name));
    names.any(|name| is_source(&percent::decode(name.as_bytes())))
        || origin.custom_headers.iter().any(|it| is_source(it.name.as_header().as_str().as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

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
