//! What rules look up in the state: address sets and redirect lists.

use std::net::IpAddr;
use std::sync::Arc;

use model::limits::rules::{
    ADDRESS_ENTRIES_MAX, ALL_ADDRESS_ENTRIES_MAX, REDIRECT_LISTS_BYTES_MAX,
};
use model::resource::{Document, Kind};
use model::{AddressSet, DefinitionName, Prefix, RedirectList};

use crate::addresses::{AddressChange, Entries};
use crate::command::{Change, Refusal};
use crate::state::State;
use crate::state::table::Source;

impl State {
    /// Whether the mesh has the address set of blocked viewers. Every request asks.
    #[inline]
    pub fn has_blocked(&self) -> bool {
        self.has_blocked
    }

    /// A prefix by which the set `name` has `address`, at `now` in seconds since 1970.
    pub fn find_address(&self, name: &str, address: IpAddr, now: u64) -> Option<Prefix> {
        let Document::AddressSet(set) = self.document(Kind::AddressSet, name)? else { return None };
        let fixed = set.addresses.iter().copied().find(|prefix| prefix.holds(address));
        fixed.or_else(|| self.address_entries(name)?.find(address, now))
    }

    /// The entries of the address set `name`, if it has had any.
    pub fn address_entries(&self, name: &str) -> Option<&Arc<Entries>> {
        self.addresses.get(name)
    }

    /// The redirect list `name`.
    pub fn redirect_list(&self, name: &str) -> Option<&RedirectList> {
        let found = self.document(Kind::RedirectList, name)?;
        if let Document::RedirectList(list) = found { Some(list) } else { None }
    }

    /// Changes entries of a set, which is created if necessary. After an error, the state is
    /// unusable.
    pub(super) fn write_addresses(
        &mut self,
        name: &DefinitionName,
        changes: &[AddressChange],
        by: Source<'_>,
    ) -> Result<(), Refusal> {
        if self.document(Kind::AddressSet, name.as_str()).is_none() {
            let set = AddressSet { name: name.clone(), addresses: Vec::new() };
            *self = self.written(&[Change::put(set)], Source { batch: None, ..by })?;
        }
        let entries = Arc::make_mut(self.addresses.entry(name.to_string()).or_default());
        entries.change(changes, by.time());
        let problem = if entries.stored() > ADDRESS_ENTRIES_MAX {
            "it would have more than 2,000,000 entries"
        } else if self.addresses.values().map(|it| it.stored()).sum::<usize>()
            > ALL_ADDRESS_ENTRIES_MAX
        {
            "all sets together would have more than 4,000,000 entries"
        } else {
            return Ok(());
        };
        Err(Refusal::misfit(format!("address set {name}"), problem))
    }

    pub(super) fn index_blocked(&mut self) {
        self.has_blocked = self.document(Kind::AddressSet, model::address_set::BLOCKED).is_some();
    }

    pub(super) fn check_redirect_lists(&self) -> Result<(), Refusal> {
        let lists =
            self.documents(Kind::RedirectList).filter_map(|it| self.redirect_list(it.name()));
        match lists.map(RedirectList::bytes).sum::<usize>() <= REDIRECT_LISTS_BYTES_MAX {
            true => Ok(()),
            false => {
                Err(Refusal::misfit(Kind::RedirectList, "all together would be above 128 MiB"))
            }
        }
    }
}
