//! Adds the scopes that a purge implies, and splits it into log entries.
//!
//! Nodes of every version refuse an entry with more than [`SCOPES_MAX`] scopes. Implied scopes that
//! do not fit get entries of their own. These are committed first, so the level that the purge
//! itself reaches holds for them too.

use std::collections::BTreeSet;

use model::limits::{COMMAND_BYTES_MAX, SCOPES_MAX};
use model::sort::CollectTree;
use model::{Distribution, Invalidation, Scope};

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
    pub(crate) fn of(purge: Invalidation, site: Option<&Distribution>) -> Expansion {
        let given: BTreeSet<&Scope> = purge.scopes.iter().collect_tree();
        let implied = given.iter().flat_map(|scope| policy::rules::purges::implied(site, scope));
        let implied: BTreeSet<Scope> =
            implied.filter(|scope| !given.contains(scope)).collect_tree();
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
        let expansion = Expansion::of(purge.clone(), None);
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
