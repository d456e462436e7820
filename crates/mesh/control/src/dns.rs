//! Which DNS records are the mesh's own.
//!
//! The leader logs each write before it sends it to the provider. So it has a quorum when it
//! writes, and its successor recognizes a write that was interrupted. The log, and no marker in the
//! zone, says who owns a name: a marker would hide that name from a wildcard record.

use std::collections::{BTreeMap, BTreeSet};

use model::dns::DnsRecord;
use model::dns_provider::DnsProvider;
use model::{DefinitionName, Host, LogPosition, Zone};
use serde::{Deserialize, Serialize};

/// Writes with an unknown outcome that are remembered.
const PENDING_MAX: usize = 4;
/// The names in the `NS` set of a delegated zone. With fewer machines, some have several names.
pub const NAME_SERVERS: usize = 4;
/// The TTL of answers in a delegated zone, unless the provider has a shorter one.
const ZONE_TTL_SECONDS: u32 = 20;

/// What a provider stores with records besides their content, such as comments, by their values.
pub type RecordDetails = BTreeMap<String, String>;

/// What the log knows about the records of one domain.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedName {
    /// The position of its last change; zero before the first.
    pub version: LogPosition,
    /// The provider that has the records.
    pub provider: DefinitionName,
    /// The records as they were last read, or as an operator has agreed to replace them. Sorted.
    pub own: Vec<DnsRecord>,
    /// The targets of writes that may or may not have taken effect.
    pub pending: Vec<Vec<DnsRecord>>,
    /// The TTL with which the mesh has written `own`, if it has. The provider may have another.
    pub written_ttl: Option<u32>,
    /// The records of others that can be put back.
    pub replaced: Vec<DnsRecord>,
    /// The values of ACME challenges that the zone may have, each with the time at which it is to
    /// be removed, in seconds since 1970.
    pub challenges: Vec<(String, u64)>,
    /// Until when resolvers may have each address of earlier records, in seconds since 1970.
    pub cached_until: Vec<(String, u64)>,
}

/// Replaces what the log knows about a domain, unless that has changed since `known`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// The domain.
    pub host: Host,
    /// The version on which the change is based.
    pub known: LogPosition,
    /// `None` once the replaced records are back.
    pub name: Option<ManagedName>,
    /// Whether the audit trail lists it. The leader's own changes would crowd others out.
    pub is_by_operator: bool,
}

/// A zone that a provider delegates to the mesh. It outlasts the provider's key `delegate` until no
/// CNAME leads into it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delegation {
    /// The zone.
    pub zone: Zone,
    /// The provider of its parent.
    pub provider: DefinitionName,
    /// The domains that an operator has agreed to make CNAMEs.
    pub agreed: BTreeSet<Host>,
}

/// The other changes of what the log knows about records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Update {
    /// An operator agrees that these domains become CNAMEs into the delegated zone.
    Agree(Vec<Host>),
    /// The leader has deleted the delegation of this zone at its provider.
    EndDelegation(Host),
    /// The leader is about to replace the records of a domain that have these details.
    KeepDetails(Host, RecordDetails),
}

impl Delegation {
    /// The one that `provider` asks for, if any.
    pub fn of(provider: &DnsProvider) -> Option<Delegation> {
        let ttl_seconds = provider.ttl().min(ZONE_TTL_SECONDS);
        let zone = Zone { name: provider.delegate.clone()?, ttl_seconds };
        Some(Delegation { zone, provider: provider.name.clone(), agreed: BTreeSet::new() })
    }

    /// The names of its servers. They are beside the zone, so they need no glue.
    pub fn name_servers(&self) -> impl Iterator<Item = Host> {
        (1..=NAME_SERVERS).flat_map(|it| Host::parse(&format!("ns{it}-{}", self.zone.name)))
    }

    /// All names that it has at the provider, the zone's first.
    pub fn hosts(&self) -> impl Iterator<Item = Host> {
        std::iter::once(self.zone.name.clone()).chain(self.name_servers())
    }

    /// Whether `records` are the `NS` set that a mesh writes for this zone.
    pub fn is_ns_set(&self, records: &[DnsRecord]) -> bool {
        DnsRecord::values(records).eq(Vec::from_iter(self.name_servers()).iter().map(Host::as_str))
    }

    /// Whether the value of a record is a name in the zone.
    pub fn contains(&self, value: &str) -> bool {
        value.strip_suffix(self.zone.name.as_str()).is_some_and(|it| it.ends_with('.'))
    }
}

impl ManagedName {
    /// The values that the provider may have now.
    pub fn values(&self) -> impl Iterator<Item = &str> {
        self.pending.iter().chain([&self.own]).flat_map(|it| DnsRecord::values(it))
    }

    /// The same with those that resolvers may still have.
    pub fn cached_values(&self) -> impl Iterator<Item = &str> {
        self.values().chain(self.cached_until.iter().map(|(value, _)| value.as_str()))
    }

    /// A domain for which the mesh owns no records.
    pub fn new(provider: DefinitionName) -> ManagedName {
        ManagedName {
            version: LogPosition::ZERO,
            provider,
            own: Vec::new(),
            pending: Vec::new(),
            written_ttl: None,
            replaced: Vec::new(),
            challenges: Vec::new(),
            cached_until: Vec::new(),
        }
    }

    /// Whether the mesh may replace `found`, the sorted records that `provider` has.
    pub fn owns(&self, provider: &DefinitionName, found: &[DnsRecord]) -> bool {
        // Not every provider changes all records at once.
        let is_on_the_way_to = |target: &Vec<DnsRecord>| {
            let mut staying = self.own.iter().filter(|it| it.is_among(target));
            found.iter().all(|it| it.is_among(&self.own) || it.is_among(target))
                && staying.all(|it| it.is_among(found))
        };
        found == self.own
            || self.pending.iter().any(is_on_the_way_to)
            || (found.is_empty() && *provider != self.provider)
    }

    /// Whether the mesh has written `target` with this TTL, and knows of no later change.
    pub fn has_written(&self, target: &[DnsRecord], ttl_seconds: u32) -> bool {
        self.written_ttl == Some(ttl_seconds) && DnsRecord::are_alike(&self.own, target)
    }

    /// The same before `found` is replaced by `target`.
    pub fn before_write(mut self, found: &[DnsRecord], target: &[DnsRecord]) -> ManagedName {
        self.pending.retain(|it| it != target);
        self.pending.insert(0, target.to_vec());
        self.pending.truncate(PENDING_MAX);
        ManagedName { own: found.to_vec(), ..self }
    }

    /// The same if resolvers could get `records` until `now`, in seconds since 1970.
    pub fn served_until(mut self, records: &[DnsRecord], now: u64) -> ManagedName {
        self.cached_until.retain(|(_, until)| *until > now);
        for record in records {
            let until = now + u64::from(record.ttl_seconds);
            match self.cached_until.iter_mut().find(|(value, _)| *value == record.value) {
                Some((_, known)) => *known = until.max(*known),
                None => self.cached_until.push((record.value.clone(), until)),
            }
        }
        self
    }

    /// The same after a write has been read back as `found`.
    pub fn after_write(self, found: Vec<DnsRecord>, written_ttl: Option<u32>) -> ManagedName {
        ManagedName { own: found, pending: Vec::new(), written_ttl, ..self }
    }

    /// The same after an operator has agreed that exactly `shown` is replaced.
    pub fn agreed(self, shown: Vec<DnsRecord>) -> ManagedName {
        // A change to the mesh's records must not displace those from before the mesh.
        let is_variation =
            shown.iter().any(|it| it.is_among(&self.own)) && !self.replaced.is_empty();
        let replaced = if is_variation || shown.is_empty() { self.replaced } else { shown.clone() };
        ManagedName { own: shown, pending: Vec::new(), written_ttl: None, replaced, ..self }
    }
}

#[cfg(test)]
mod tests {
    use model::dns::RecordType;

    use super::*;

    fn records(hosts: &[u8]) -> Vec<DnsRecord> {
        hosts.iter().map(|it| DnsRecord::new(RecordType::A, &format!("192.0.2.{it}"), 60)).collect()
    }

    fn main() -> DefinitionName {
        "main".parse().unwrap()
    }

    fn written(hosts: &[u8]) -> ManagedName {
        ManagedName::new(main()).after_write(records(hosts), Some(60))
    }

    #[test]
    fn a_new_name_is_owned_only_while_it_is_empty() {
        let name = ManagedName::new(main());
        assert!(name.owns(&main(), &[]));
        assert!(!name.owns(&main(), &records(&[1])));
    }

    #[test]
    fn any_change_by_others_ends_the_ownership() {
        let name = written(&[1, 2]);
        assert!(name.owns(&main(), &records(&[1, 2])));
        let mut longer = records(&[1, 2]);
        longer[0].ttl_seconds = 300;
        for found in [records(&[]), records(&[1]), records(&[1, 2, 3]), longer] {
            assert!(!name.owns(&main(), &found), "{found:?}");
        }
    }

    #[test]
    fn every_step_of_an_interrupted_write_is_owned() {
        let name = written(&[1, 2]).before_write(&records(&[1, 2]), &records(&[2, 3]));
        for found in [&[1, 2][..], &[1, 2, 3], &[2, 3]] {
            assert!(name.owns(&main(), &records(found)), "{found:?}");
        }
        for found in [&[][..], &[1, 3], &[2, 4]] {
            assert!(!name.owns(&main(), &records(found)), "{found:?}");
        }
    }

    #[test]
    fn a_shorter_ttl_does_not_end_the_wait_for_a_longer_one() {
        let long = [DnsRecord::new(RecordType::A, "192.0.2.1", 600)];
        let name = written(&[1, 2]).served_until(&long, 0).served_until(&records(&[1, 2]), 10);
        assert_eq!(name.cached_until, [("192.0.2.1".into(), 600), ("192.0.2.2".into(), 70)]);
        assert_eq!(name.served_until(&[], 70).cached_until, [("192.0.2.1".into(), 600)]);
    }

    #[test]
    fn an_agreement_holds_for_the_shown_values_only() {
        let name = ManagedName::new(main()).agreed(records(&[9]));
        assert!(name.owns(&main(), &records(&[9])));
        assert!(!name.owns(&main(), &records(&[8])));
        assert_eq!(name.replaced, records(&[9]));
    }

    #[test]
    fn a_change_to_the_meshs_records_does_not_displace_the_original_ones() {
        let name = ManagedName::new(main()).agreed(records(&[9]));
        let name = name.after_write(records(&[1, 2]), Some(60));
        for (shown, replaced) in [(&[][..], 9), (&[1], 9), (&[1, 2, 7], 9), (&[7], 7)] {
            assert_eq!(name.clone().agreed(records(shown)).replaced, records(&[replaced]));
        }
    }
}
