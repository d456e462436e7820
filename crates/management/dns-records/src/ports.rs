//! The ports to the mesh and to a DNS provider, and the data that passes them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use control::dns::RecordDetails;
use control::{Command, State};
use futures_util::future::BoxFuture;
use model::dns::{DnsRecord, NameServerReport, RecordType};
use model::dns_provider::DnsProvider;
use model::{Host, LogPosition, NodeName};
use wire::gossip::Facts;

use crate::error::Error;

/// The facts of each node, and whether it is alive.
pub type AllFacts = BTreeMap<NodeName, (Facts, bool)>;

/// One result for each item of a call, in their order.
pub type Results<'a, T> = BoxFuture<'a, Vec<Result<T, Error>>>;

/// This node's log, its gossip, and its way to providers.
pub trait Mesh: Send + Sync {
    /// The state that it has applied.
    fn state(&self) -> Arc<State>;
    /// Waits until it has applied `position`.
    fn reach(&self, position: LogPosition) -> BoxFuture<'_, ()>;
    /// Logs `command`, and waits until it has applied that.
    fn commit(&self, command: Command) -> BoxFuture<'_, Result<(), String>>;
    /// Whether it leads. It does so without a quorum too.
    fn leads(&self) -> bool;
    /// Whether it has a lease.
    fn has_lease(&self) -> bool;
    /// Whether resolvers are sent to its name server.
    fn is_name_server(&self) -> bool;
    /// What gossip says.
    fn facts(&self) -> AllFacts;
    /// Tells the operator the values that `domain` has got, or why it has got none.
    fn log_write(&self, _domain: &Host, _outcome: Result<String, String>) {}
    /// A client for these settings.
    fn connect(&self, settings: &DnsProvider) -> Result<Arc<dyn Provider>, Error>;
}

/// A DNS provider. Each call takes many names, and needs few requests for those of one zone.
pub trait Provider: Send + Sync {
    /// All records of each set or an error, never a part of them. Those of a wildcard do not count.
    fn read<'a>(&'a self, sets: &'a [RecordSet]) -> Results<'a, Listing>;
    /// A replacement fails if the records have changed since they were read, as far as the provider
    /// can tell, and leaves no name empty in between. The result is the id of the change, if the
    /// provider reports on its propagation.
    fn replace<'a>(&'a self, replacements: &'a [Replacement]) -> Results<'a, Option<String>>;
    /// What each name server answers. A private zone has none.
    fn served<'a>(&'a self, sets: &'a [RecordSet]) -> Results<'a, Vec<NameServerReport>>;
    /// Whether the change with this id has reached all its name servers.
    fn has_propagated<'a>(&'a self, change: &'a str) -> BoxFuture<'a, Result<bool, Error>>;
    /// Has the name servers of its zones looked up again, before they are next asked.
    fn expire_zones(&self);
}

/// The records of one name that are read and replaced together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordSet {
    /// In lower case, without its last dot.
    pub name: String,
    /// What they are for.
    pub purpose: Purpose,
}

/// What records are for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// They lead viewers to addresses.
    Addresses,
    /// The same, and they may become a CNAME. So records of other types matter.
    Alias,
    /// They prove a domain to a CA.
    Challenges,
    /// They delegate a zone. So records of other types, and names below, matter.
    Delegation,
}

/// A record set as it was read.
#[derive(Clone, Debug)]
pub struct Listing {
    /// Which one.
    pub set: RecordSet,
    /// The name of its zone.
    pub zone: String,
    /// The records, each with what the provider needs to delete it.
    pub found: Vec<(DnsRecord, String)>,
    /// Their details, if they have any.
    pub details: RecordDetails,
    /// The other types that the name has.
    pub other_types: BTreeSet<String>,
    /// Whether there are names below it.
    pub has_children: bool,
    /// What an operator should know.
    pub warnings: Vec<String>,
}

/// Records that are to take the place of a listing.
#[derive(Clone, Debug)]
pub struct Replacement {
    /// The present records.
    pub from: Listing,
    /// The new ones.
    pub to: Vec<DnsRecord>,
    /// Their details.
    pub details: RecordDetails,
}

impl Purpose {
    /// The types of its records.
    pub fn types(self) -> &'static [RecordType] {
        match self {
            Purpose::Addresses | Purpose::Alias => RecordType::OF_ADDRESSES,
            Purpose::Challenges => &[RecordType::Cname, RecordType::Txt],
            Purpose::Delegation => &[RecordType::Ns],
        }
    }

    /// The set of `name` for this purpose.
    pub fn at(self, name: impl Into<String>) -> RecordSet {
        RecordSet { name: name.into(), purpose: self }
    }
}

impl Listing {
    /// No records yet.
    pub fn empty(set: RecordSet, zone: String) -> Listing {
        Listing {
            set,
            zone,
            found: Vec::new(),
            details: RecordDetails::new(),
            other_types: BTreeSet::new(),
            has_children: false,
            warnings: Vec::new(),
        }
    }

    /// The records, sorted.
    pub fn records(&self) -> Vec<DnsRecord> {
        model::sort::distinct(self.found.iter().map(|(record, _)| record.clone()))
    }

    /// Takes a record that the name has, and returns it if it belongs to the set.
    pub fn add(
        &mut self,
        kind: &str,
        value: &str,
        ttl: u32,
        handle: &str,
    ) -> Option<&mut DnsRecord> {
        if kind == "HTTPS" && (value.contains("ipv4hint") || value.contains("ipv6hint")) {
            let hints =
                "its HTTPS record has address hints, which do not follow the edges: remove them";
            self.warnings.push(hints.to_owned());
        }
        let own = RecordType::named(kind).filter(|it| self.set.purpose.types().contains(it));
        let Some(own) = own else {
            // These may stand beside a CNAME (RFC 4035 §2.5).
            self.other_types.extend((!["RRSIG", "NSEC"].contains(&kind)).then(|| kind.to_owned()));
            return None;
        };
        self.found.push((DnsRecord::new(own, value, ttl), handle.to_owned()));
        self.found.last_mut().map(|(record, _)| record)
    }
}

/// `name`, and then each name above it.
pub fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(name), |it| Some(it.split_once('.')?.1))
}
