//! The regions whose shields ask the origins that name none.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::origin::ShieldChoice;
use model::{Distribution, Region};

use crate::shields::{DEFAULT_KEY, nearest_key, standby_key};
use crate::state::State;

impl State {
    /// The region under one of the keys of [`crate::shields`].
    pub fn nearest(&self, key: &str) -> Option<&Region> {
        self.nearest.get(key)
    }

    /// The distributions, and then the candidates of their rollouts.
    pub fn served_distributions(&self) -> impl Iterator<Item = &Arc<Distribution>> {
        let candidates =
            self.distributions().filter_map(|site| Some(self.candidate(&site.name)?.1));
        self.distributions().chain(candidates)
    }

    /// Also forgets the keys that no origin has any more, which bounds their number.
    pub(super) fn place_shields(&mut self, key: &str, region: &Region) {
        let origins = self.distributions().flat_map(|distribution| &distribution.origins);
        let automatic = origins.filter(|origin| origin.shield == Some(ShieldChoice::Auto));
        let mut kept: BTreeSet<String> = automatic.filter_map(nearest_key).collect();
        if key != DEFAULT_KEY {
            let origins = self.served_distributions().flat_map(|site| &site.origins);
            let unnamed = origins.filter(|origin| origin.shield.is_none());
            kept.extend(unnamed.flat_map(|it| [nearest_key(it), standby_key(it)]).flatten());
        }
        self.nearest.insert(key.to_owned(), region.clone());
        self.nearest = std::mem::take(&mut self.nearest)
            .into_iter()
            .filter(|(key, _)| key == DEFAULT_KEY || kept.contains(key))
            .collect();
    }
}
