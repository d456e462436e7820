//! Which copies two versions of a distribution share.
//!
//! A behavior of a candidate gets a salt for its cache keys if the origin could answer it
//! differently, or the answer be stored differently. The salt stays when the candidate is promoted,
//! so that its copies do.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::RolloutId;
use crate::classification::fetches_alike;
use crate::definition_name::DefinitionName;
use crate::distribution::Distribution;
use crate::site::transitions::{in_order, pattern, predecessors};

/// What rollouts add to the document of a distribution.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The rollout from which the version came.
    pub version: RolloutId,
    /// By path pattern, which is empty for the default behavior.
    salts: BTreeMap<String, RolloutId>,
}

impl Lineage {
    /// That of `candidate` in rollout `id`. `is_changed` says which functions get other code.
    pub fn of_candidate(
        id: RolloutId,
        (current, candidate): (&Distribution, &Distribution),
        has_owners: bool,
        is_changed: impl Fn(&DefinitionName) -> bool,
    ) -> Lineage {
        let (before, after) = (in_order(current), in_order(candidate));
        let salt_at = |at: usize| {
            let new = after[at];
            let salts = predecessors(&before, &after, at).map(|old| {
                let is_same = fetches_alike((current, old), (candidate, new), has_owners)
                    && !new.request_function().is_some_and(&is_changed);
                if is_same { old.salt } else { id }
            });
            salts.reduce(|one, other| if one == other { one } else { id }).unwrap_or(id)
        };
        let salts = (0..after.len()).map(|at| (pattern(after[at]).to_owned(), salt_at(at)));
        Lineage { version: id, salts: salts.collect() }
    }

    /// The one that [`Lineage::stamp`] has put into `site`.
    pub fn of(site: &Distribution) -> Lineage {
        let salts = in_order(site).into_iter().map(|it| (pattern(it).to_owned(), it.salt));
        Lineage { version: site.version, salts: salts.collect() }
    }

    /// Puts it into `site`. A behavior that came later gets the salt of the default one.
    pub fn stamp(&self, site: &mut Distribution) {
        site.version = self.version;
        for behavior in site.cache_behaviors.iter_mut().chain([&mut site.default_cache_behavior]) {
            let salt = self.salts.get(pattern(behavior)).or(self.salts.get(""));
            behavior.salt = salt.copied().unwrap_or_default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::behavior::{CacheBehavior, PathPattern};
    use crate::origin::Origin;

    const ID: RolloutId = RolloutId(7);

    /// A site with a behavior for each pattern and default TTL.
    fn site(behaviors: &[(&str, u32)]) -> Distribution {
        let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
        for (pattern, ttl) in behaviors {
            let path_pattern = Some(PathPattern::parse(pattern).unwrap());
            let mut behavior = CacheBehavior { path_pattern, ..CacheBehavior::default() };
            behavior.cache_policy.default_ttl_seconds = *ttl;
            site.cache_behaviors.push(behavior);
        }
        site
    }

    /// The patterns that get copies of their own.
    fn salted(current: &Distribution, candidate: &Distribution) -> Vec<String> {
        let salts = Lineage::of_candidate(ID, (current, candidate), true, |_| false).salts;
        salts.into_iter().filter(|(_, salt)| *salt == ID).map(|(pattern, _)| pattern).collect()
    }

    #[test]
    fn only_behaviors_whose_paths_are_fetched_differently_get_a_salt() {
        let current = site(&[("/api/*", 1), ("*.png", 2)]);
        assert_eq!(salted(&current, &site(&[("/api/*", 9), ("*.png", 2)])), ["/api/*"]);
        assert_eq!(salted(&current, &site(&[("/api/*", 1)])), [""]);
        assert_eq!(salted(&current, &site(&[("*.png", 2), ("/api/*", 1)])), ["*.png"]);
        let added = site(&[("/api/*", 1), ("*.png", 2), ("*.css", 3)]);
        assert_eq!(salted(&current, &added), ["*.css"]);
    }

    #[test]
    fn timeouts_and_viewer_settings_share_copies_and_another_origin_does_not() {
        let (current, mut candidate) = (site(&[]), site(&[]));
        candidate.origins[0].response_timeout_seconds += 1;
        candidate.default_cache_behavior.compress = true;
        assert!(salted(&current, &candidate).is_empty());
        candidate.origins[0].http_port = 81;
        assert_eq!(salted(&current, &candidate), [""]);
    }

    #[test]
    fn another_target_gets_a_salt_also_behind_a_function() {
        let mut current = site(&[]);
        current.origins.push(Origin { id: "new".into(), ..Origin::at("http://new").unwrap() });
        let viewer_request = Some("route".parse().unwrap());
        let functions = crate::EdgeFunctions { viewer_request, viewer_response: None };
        current.default_cache_behavior.functions = Some(functions);
        let mut candidate = current.clone();
        candidate.default_cache_behavior.target_origin_id = "new".into();
        assert_eq!(salted(&current, &candidate), [""]);
    }

    #[test]
    fn a_later_candidate_inherits_the_salts() {
        let mut current = site(&[("/api/*", 9)]);
        Lineage::of_candidate(ID, (&site(&[("/api/*", 1)]), &current), true, |_| false)
            .stamp(&mut current);
        let next = Lineage::of_candidate(RolloutId(8), (&current, &current), true, |_| false);
        assert_eq!(next, Lineage { version: RolloutId(8), ..Lineage::of(&current) });
    }
}
