//! Reads and changes the entries of address sets.

use control::addresses::AddressChange;
use control::{Batch, Refusal, State};
use model::resource::{Document, Key, Kind};
use model::{DefinitionName, Prefix};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    AddressEntry, AddressSetContent, AddressSetStatus, AddressSets, AddressesReceipt,
    AddressesRequest, WaitQuery,
};

const WARNINGS_MAX: usize = 20;

impl Session {
    /// The sizes of all address sets.
    pub fn address_sets(&self) -> AddressSets {
        let (state, now) = (self.state(), self.process.date().as_secs());
        let status = |set: &Document| AddressSetStatus {
            name: set.name().to_owned(),
            fixed: fixed(set).len(),
            entries: state.address_entries(set.name()).map_or(0, |entries| entries.count(now)),
        };
        AddressSets { address_sets: state.documents(Kind::AddressSet).map(status).collect() }
    }

    /// The content of an address set.
    pub fn address_set(&self, name: &DefinitionName) -> Result<AddressSetContent, Error> {
        let (state, key) = (self.state(), Key::new(Kind::AddressSet, name.as_str())?);
        let set = state.document(Kind::AddressSet, name.as_str()).ok_or(Refusal::missing(key))?;
        let entries = entries(&state, name.as_str(), self.process.date().as_secs());
        Ok(AddressSetContent { fixed: fixed(set).to_vec(), entries })
    }

    /// Adds and removes entries. Adding creates the set if it does not exist.
    pub async fn change_addresses(
        &self,
        name: DefinitionName,
        AddressesRequest { add, expires, remove }: AddressesRequest,
        query: WaitQuery,
    ) -> Result<AddressesReceipt, Error> {
        let (before, now) = (self.state(), self.process.date().as_secs());
        let (added, removed) = (parse("add", &add)?, parse("remove", &remove)?);
        if expires.is_some_and(|expires| expires <= now || expires >= u32::MAX.into()) {
            let problem =
                format!("expected seconds since 1970, after {now} and before the year 2106");
            return Err(Error::Invalid(format!("expires: {problem}")));
        }
        let removals = removed.iter().map(|prefix| AddressChange::Remove(*prefix));
        let changes = removals.chain(added.iter().map(|it| AddressChange::Add(*it, expires)));
        let batch =
            Batch { addresses: [(name.clone(), changes.collect())].into(), ..Batch::default() };
        self.log.state().authorize_batch(&self.token, &batch)?;
        if added.is_empty() && before.document(Kind::AddressSet, name.as_str()).is_none() {
            return Err(Refusal::missing(Key::new(Kind::AddressSet, name.as_str())?).into());
        }
        let receipt = self.commit(batch, &WriteOptions::of(query)?).await?;
        let (after, name) = (self.state(), name.as_str());
        let warning = |prefix: &Prefix| match after.find_address(name, prefix.address(), now) {
            Some(other) if other.length() < prefix.length() => {
                Some(format!("{prefix} is still in {name}, as a part of {other}: remove that"))
            }
            _ if before.address_entries(name).is_some_and(|it| it.has(*prefix, now)) => None,
            _ => Some(format!("{prefix} was no entry of {name}: see `shoal addresses get {name}`")),
        };
        let warnings = removed.iter().filter_map(warning).take(WARNINGS_MAX).collect();
        Ok(AddressesReceipt { receipt, warnings })
    }
}

/// The entries of the set `name` at the time `now`.
pub(crate) fn entries(state: &State, name: &str, now: u64) -> Vec<AddressEntry> {
    let all = state.address_entries(name).into_iter().flat_map(|entries| entries.iter(now));
    all.map(|(address, expires)| AddressEntry { address, expires }).collect()
}

fn fixed(set: &Document) -> &[Prefix] {
    if let Document::AddressSet(set) = set { &set.addresses } else { &[] }
}

fn parse(key: &str, given: &[String]) -> Result<Vec<Prefix>, Error> {
    let parse = |(at, text): (usize, &String)| {
        let invalid = |error| Error::Invalid(format!("{key}[{at}]: \"{text:.60}\" given, {error}"));
        Prefix::parse_or_address(text).map_err(invalid)
    };
    given.iter().enumerate().map(parse).collect()
}
