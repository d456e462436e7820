//! Adds the scopes that a purge implies, and splits it into log entries.
//!
//! Nodes of every version refuse an entry with more than [`SCOPES_MAX`] scopes. Implied scopes that
//! do not fit get entries of their own. These are committed first, so the level that the purge
//! itself reaches holds for them too.

use std::collections::BTreeSet;

use control::State;
use model::limits::{COMMAND_BYTES_MAX, SCOPES_MAX};
use model::{Distribution, DistributionName, Invalidation, Scope};
use policy::rules::purges;

/// The size up to which an entry is filled with implied scopes.
const ENTRY_BYTES_MAX: usize = COMMAND_BYTES_MAX / 2;

/// The log entries of one purge.
pub(crate) struct Expansion {
    /// Implied scopes that do not fit into `main`; usually none.
    pub(crate) overflow: Vec<Invalidation>,
    /// All given scopes, and the implied ones that fit.
    pub(crate) main: Invalidation,
}

impl Expansion {
    /// The same purge always gives the same entries, so that it can be retried with its key.
    /// `versions` are the site, and the candidate of its rollout.
    pub(crate) fn of(mut purge: Invalidation, versions: &[&Distribution]) -> Expansion {
        let implied = expand(&mut purge.scopes, versions);
        let mut bytes: usize = purge.scopes.iter().map(size).sum();
        let mut expansion = Expansion { overflow: Vec::new(), main: purge };
        for scope in implied {
            let entry = expansion.overflow.last_mut().unwrap_or(&mut expansion.main);
            bytes += size(&scope);
            if entry.scopes.len() < SCOPES_MAX && bytes <= ENTRY_BYTES_MAX {
                entry.scopes.push(scope);
            } else {
                bytes = size(&scope);
                let (distribution, effect) = (entry.distribution.clone(), entry.effect);
                expansion.overflow.push(Invalidation { distribution, scopes: vec![scope], effect });
            }
        }
        expansion
    }
}

/// Widens the `given` scopes, and returns the others that they imply in any of a site's `versions`.
pub(crate) fn expand(given: &mut [Scope], versions: &[&Distribution]) -> BTreeSet<Scope> {
    let mut implied = BTreeSet::new();
    for scope in given.iter_mut() {
        implied.extend(purges::implied(versions.first().copied(), scope));
        implied.extend(versions.iter().skip(1).flat_map(|site| purges::implied(Some(site), scope)));
        *scope = versions.iter().fold(scope.clone(), |it, site| purges::widened(Some(site), it));
    }
    for scope in given {
        implied.remove(scope);
    }
    implied
}

/// The site `name`, and the candidate of its rollout.
pub(crate) fn versions<'a>(state: &'a State, name: &DistributionName) -> Vec<&'a Distribution> {
    let candidate = state.candidate(name).map(|(_, candidate)| candidate);
    state.distribution(name).into_iter().chain(candidate).map(AsRef::as_ref).collect()
}

fn size(scope: &Scope) -> usize {
    scope.to_string().len()
}

#[cfg(test)]
mod tests {
    use model::Effect;

    use super::*;

    fn scopes_per_entry(count: usize, name: &str) -> Vec<usize> {
        let scopes = (0..count).map(|at| Scope::parse(&format!("/{at:04}{name}")).unwrap());
        let (distribution, effect) = ("shop".parse().unwrap(), Effect::Soft);
        let purge = Invalidation { distribution, scopes: scopes.collect(), effect };
        let expansion = Expansion::of(purge.clone(), &[]);
        assert!(expansion.main.scopes.starts_with(&purge.scopes));
        assert!(expansion.overflow.iter().all(|entry| entry.effect == effect));
        expansion.overflow.iter().chain([&expansion.main]).map(|entry| entry.scopes.len()).collect()
    }

    #[test]
    fn entries_stay_within_their_limits() {
        assert_eq!(scopes_per_entry(3_000, ""), [3_000]);
        assert_eq!(scopes_per_entry(1_500, "@"), [3_000]);
        assert_eq!(scopes_per_entry(1_501, "@"), [2, 3_000]);
        assert_eq!(scopes_per_entry(3_000, "@("), [3_000; 4]);
        assert_eq!(scopes_per_entry(200, &format!("{}@", "a".repeat(8_000))), [139, 261]);
    }
}
