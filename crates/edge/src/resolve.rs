//! Resolve: finds the distribution and the cache behavior of a URL, and the URL under which its
//! response is stored.
//!
//! Every node resolves URLs itself, with this function. A node that receives another's request
//! knows at least the same log (rule R2), but may have a newer version of the distribution, for
//! which the sender's result would be wrong.

use std::sync::Arc;

use control::State;
use model::{Attributes, Host, Path, Tier};
use policy::TlsTerms;
use ports::Account;
use ports::resolved::Resolved;
use serve::World;
use serve::refusal::Refusal;

/// Resolves a viewer's URL; the requested host selects the distribution.
pub(crate) fn url(
    state: &State,
    host: &Host,
    path: Path,
    account: &mut Account,
) -> Result<Resolved, Refusal> {
    let found = state.alias_for(host);
    let path = match found {
        Some((_, distribution)) => policy::asked(distribution, path),
        None => path,
    };
    // All cached responses of an alias share one copy of its name.
    let host = found.map(|(alias, _)| alias).filter(|alias| *alias == host).unwrap_or(host);
    account.host = Some(host.clone());
    account.path = Some(path.clone());
    let (_, distribution) = found.ok_or(Refusal::UnknownHost)?;
    let name = distribution.name.clone();
    account.distribution = Some(name.clone());
    let asked = Attributes { distribution: name, host: host.clone(), path };
    let resolved = Resolved::of(distribution.clone(), Arc::new(asked));
    account.target = Some(resolved.target());
    Ok(resolved)
}

/// The terms for TLS connections to `host`; none if this node has no content for it.
pub fn tls_terms(world: &World, host: &Host) -> Option<TlsTerms> {
    let state = world.ledger.state();
    let found = state.distribution_for(host).filter(|_| world.tiers.contains(Tier::Edge));
    found.map(|distribution| policy::tls_terms(distribution))
}
