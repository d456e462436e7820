//! What rules look up in the replicated state and the table of countries.

use std::net::IpAddr;

use control::State;
use model::{Country, DefinitionName, RedirectList};
use serve::World;

/// The look-ups of one node, in one state.
pub(super) struct Lookups<'a> {
    world: &'a World,
    state: &'a State,
}

impl<'a> Lookups<'a> {
    pub(super) fn of(world: &'a World, state: &'a State) -> Lookups<'a> {
        Lookups { world, state }
    }
}

impl policy::rules::Lookups for Lookups<'_> {
    fn has_address(&self, name: &DefinitionName, address: IpAddr) -> bool {
        self.state.find_address(name.as_str(), address, self.world.date()).is_some()
    }

    fn country(&self, address: IpAddr) -> Option<Country> {
        self.world.countries.of(address)
    }

    fn redirect_list(&self, name: &DefinitionName) -> Option<&RedirectList> {
        self.state.redirect_list(name.as_str())
    }
}
