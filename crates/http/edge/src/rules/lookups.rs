//! What rules look up in the replicated state and the table of countries.

use std::net::IpAddr;

use control::State;
use model::{Country, DefinitionName, RedirectList};

use crate::Edge;

/// The look-ups of one node, in one state.
pub(super) struct Lookups<'a> {
    edge: &'a Edge,
    state: &'a State,
}

impl<'a> Lookups<'a> {
    pub(super) fn of(edge: &'a Edge, state: &'a State) -> Lookups<'a> {
        Lookups { edge, state }
    }
}

impl policy::rules::Lookups for Lookups<'_> {
    fn has_address(&self, name: &DefinitionName, address: IpAddr) -> bool {
        self.state.find_address(name.as_str(), address, self.edge.world.date()).is_some()
    }

    fn country(&self, address: IpAddr) -> Option<Country> {
        self.edge.ports.countries.of(address)
    }

    fn has_countries(&self) -> bool {
        self.edge.ports.countries.are_known()
    }

    fn redirect_list(&self, name: &DefinitionName) -> Option<&RedirectList> {
        self.state.redirect_list(name.as_str())
    }
}
