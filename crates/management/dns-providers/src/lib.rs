//! Reads and writes the records of a name at a DNS provider, and asks its name servers.
//!
//! Every provider has the same two calls. `read` gives all records of some types or an error, never
//! a part of them. `replace` changes what was read into other records: it fails if they have changed
//! meanwhile, as far as the provider can tell, and never leaves the name without a record in
//! between. Nothing here decides which records a name should have: `placement` and `control` do.

mod error;
mod name_servers;
mod api;
mod cloudflare;
mod route53;
mod rfc2136;
mod tsig;
mod program;
mod xml;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use model::Host;
use model::dns::{DnsRecord, NameServerReport, RecordType};
use model::dns_provider::{DnsProvider, ProviderKind};
use model::limits::routing::DNS_RECORDS_MAX;
use model::origin::SecretValue;
use parking_lot::MutexGuard;
use ports::Origins;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::Instant;

pub use error::Error;
use name_servers::NameServer;

/// Names that are read or written at once.
const CALLS_MAX: usize = 8;
/// After so long, a zone's name servers are looked up again.
const ZONE_AGE: Duration = Duration::from_secs(10 * 60);

type Call<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// One kind of provider.
trait Provider: Send + Sync {
    /// The zone that `name` is in.
    fn zone<'a>(&'a self, name: &'a str) -> Call<'a, Zone>;
    /// The records of `listing.name` with `listing.types`.
    fn read(&self, listing: Listing) -> Call<'_, Listing>;
    /// Returns the id of the change, if the provider reports on its propagation.
    fn replace<'a>(&'a self, from: &'a Listing, to: &'a [DnsRecord]) -> Call<'a, Option<String>>;
    /// Whether the change with this id has reached all its name servers.
    fn has_propagated<'a>(&'a self, _change: &'a str) -> Call<'a, bool> {
        Box::pin(async { Ok(true) })
    }
}

#[derive(Clone, Debug, Default)]
struct Zone {
    name: String,
    id: String,
    name_servers: Vec<NameServer>,
    /// Whether the provider says that the zone is not delegated to it.
    is_inactive: bool,
}

/// The records of one name, as they were read.
#[derive(Clone, Debug)]
pub struct Listing {
    zone: Arc<Zone>,
    name: String,
    types: &'static [RecordType],
    /// Each with what the provider needs to delete it.
    records: Vec<(DnsRecord, String)>,
    has_address_hints: bool,
}

impl Listing {
    /// The records, sorted.
    pub fn records(&self) -> Vec<DnsRecord> {
        model::sort::distinct(self.records.iter().map(|(record, _)| record.clone()))
    }

    /// What keeps viewers from following these records.
    pub fn warnings(&self) -> Vec<String> {
        let hints =
            "its HTTPS record has address hints, which do not follow the edges: remove them";
        let inactive = format!("the zone {} is not delegated to the provider yet", self.zone.name);
        let all = [(self.has_address_hints, hints.to_owned()), (self.zone.is_inactive, inactive)];
        all.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect()
    }

    /// Adds a record that the provider has listed, if it has one of the wanted types.
    fn add(&mut self, kind: &str, value: &str, ttl: u32, handle: &str) -> Option<&mut DnsRecord> {
        let has_hints = value.contains("ipv4hint") || value.contains("ipv6hint");
        self.has_address_hints |= kind == "HTTPS" && has_hints;
        let kind = RecordType::named(kind).filter(|kind| self.types.contains(kind))?;
        self.records.push((DnsRecord::new(kind, value, ttl), handle.to_owned()));
        self.records.last_mut().map(|(record, _)| record)
    }
}

/// The client of one provider.
pub struct Client {
    provider: Box<dyn Provider>,
    /// Replace those of each zone, unless there are none.
    name_servers: Vec<NameServer>,
    /// Each with the time until which its name servers count as current.
    zones: parking_lot::Mutex<HashMap<Host, (Arc<Zone>, Instant)>>,
    calls: Semaphore,
    /// A domain and its wildcard have their challenges under one name.
    challenges: Mutex<()>,
}

impl Client {
    /// Requests to APIs go through `origins`. `program` is that of this node.
    pub fn new(
        settings: &DnsProvider,
        credential: Option<&SecretValue>,
        origins: Arc<dyn Origins>,
        program: Option<PathBuf>,
    ) -> Result<Client, Error> {
        let secret = credential.map(|it| it.reveal().as_str()).ok_or(Error::NoCredential);
        let provider: Box<dyn Provider> = match settings.kind {
            ProviderKind::Cloudflare => {
                Box::new(cloudflare::Cloudflare::new(settings, secret?, origins)?)
            }
            ProviderKind::Route53 => Box::new(route53::Route53::new(settings, secret?, origins)?),
            ProviderKind::Rfc2136 => Box::new(rfc2136::Primary::new(settings, secret?)?),
            ProviderKind::Program => Box::new(program::Program(program.ok_or(Error::NoProgram)?)),
        };
        Ok(Client {
            provider,
            name_servers: settings.name_servers.iter().map(|it| NameServer::new(it)).collect(),
            zones: parking_lot::Mutex::default(),
            calls: Semaphore::new(CALLS_MAX),
            challenges: Mutex::default(),
        })
    }

    /// The `A`, `AAAA` and `CNAME` records of `host` itself, without those of a wildcard.
    pub async fn read(&self, host: &Host) -> Result<Listing, Error> {
        self.list(host, host.as_str(), RecordType::OF_ADDRESSES).await
    }

    /// Those of the nearest wildcard above `host`.
    pub async fn read_wildcard(&self, host: &Host) -> Result<Vec<DnsRecord>, Error> {
        let zone = self.zone(host).await?;
        for parent in ancestors(host.as_str()).skip(1).filter(|it| it.len() >= zone.name.len()) {
            let wildcard = format!("*.{parent}");
            let records = self.list(host, &wildcard, RecordType::OF_ADDRESSES).await?.records();
            if !records.is_empty() {
                return Ok(records);
            }
        }
        Ok(Vec::new())
    }

    /// A name between `host` and its zone that has no records, and gets addresses from a wildcard.
    pub async fn parent_under_wildcard(&self, host: &Host) -> Result<Option<String>, Error> {
        let zone = self.zone(host).await?;
        for parent in ancestors(host.as_str()).skip(1).filter(|it| it.len() > zone.name.len()) {
            let served = name_servers::ask(&zone, parent, &[RecordType::A, RecordType::Aaaa]).await;
            if served.iter().any(|it| !it.values.is_empty())
                && self.list(host, parent, RecordType::OF_ADDRESSES).await?.records.is_empty()
            {
                return Ok(Some(parent.to_owned()));
            }
        }
        Ok(None)
    }

    /// Has the name servers of its zone looked up again, before they are next asked.
    pub fn expire_zone(&self, host: &Host) {
        self.zones().entry(host.clone()).and_modify(|(_, until)| *until = Instant::now());
    }

    /// Replaces the records of `from`. Returns the id of the change, if it has one.
    pub async fn replace(&self, from: &Listing, to: &[DnsRecord]) -> Result<Option<String>, Error> {
        let _turn = self.calls.acquire().await;
        self.provider.replace(from, to).await
    }

    /// Adds or removes one value of the ACME challenges for `host`, and leaves the others. Returns
    /// the id of the change, if there was one with an id.
    pub async fn set_challenge(
        &self,
        host: &Host,
        (value, ttl_seconds): (&str, u32),
        is_wanted: bool,
    ) -> Result<Option<String>, Error> {
        let _turn = self.challenges.lock().await;
        let name = challenge_name(host);
        let listing = self.list(host, &name, &[RecordType::Cname, RecordType::Txt]).await?;
        let mut records = listing.records();
        // All values of a name have one TTL (RFC 2181 §5.2).
        let ttl_seconds = records.first().map_or(ttl_seconds, |it| it.ttl_seconds);
        let own = DnsRecord::new(RecordType::Txt, value, ttl_seconds);
        if own.is_among(&records) == is_wanted {
            return Ok(None);
        }
        if records.iter().any(|it| it.kind == RecordType::Cname) {
            return Err(Error::Delegated(name));
        }
        records.retain(|it| it.value != own.value);
        records.extend(is_wanted.then_some(own));
        self.replace(&listing, &records).await
    }

    /// Whether the provider says that a change has reached all its name servers.
    pub async fn has_propagated(&self, change: &str) -> Result<bool, Error> {
        self.provider.has_propagated(change).await
    }

    /// The addresses or the CNAME with which each name server answers for `host`.
    pub async fn served_addresses(&self, host: &Host) -> Result<Vec<NameServerReport>, Error> {
        let zone = self.current_zone(host).await?;
        Ok(name_servers::ask(&zone, host.as_str(), &[RecordType::A, RecordType::Aaaa]).await)
    }

    /// The values of its challenges that each name server has, in quotes.
    pub async fn served_challenges(&self, host: &Host) -> Result<Vec<NameServerReport>, Error> {
        let zone = self.current_zone(host).await?;
        Ok(name_servers::ask(&zone, &challenge_name(host), &[RecordType::Txt]).await)
    }

    async fn list(
        &self,
        host: &Host,
        name: &str,
        types: &'static [RecordType],
    ) -> Result<Listing, Error> {
        let zone = self.zone(host).await?;
        let _turn = self.calls.acquire().await;
        let name = name.to_owned();
        let empty = Listing { zone, name, types, records: Vec::new(), has_address_hints: false };
        let listing = self.provider.read(empty).await;
        // The zone may have been created anew.
        if matches!(listing, Err(Error::Refused(_))) {
            self.zones().remove(host);
        }
        let listing = listing?;
        if listing.records.len() > DNS_RECORDS_MAX {
            return Err(Error::TooMany("records of one name", DNS_RECORDS_MAX));
        }
        Ok(listing)
    }

    fn zones(&self) -> MutexGuard<'_, HashMap<Host, (Arc<Zone>, Instant)>> {
        self.zones.lock()
    }

    /// Of any age, so that no write waits for it.
    async fn zone(&self, host: &Host) -> Result<Arc<Zone>, Error> {
        let known = self.zones().get(host).cloned();
        match known {
            Some((zone, _)) => Ok(zone),
            None => self.find_zone(host).await,
        }
    }

    /// With its present name servers, or with the last ones while the provider fails.
    async fn current_zone(&self, host: &Host) -> Result<Arc<Zone>, Error> {
        let known = self.zones().get(host).cloned();
        match known {
            Some((zone, until)) if Instant::now() < until => Ok(zone),
            Some((zone, _)) => Ok(self.find_zone(host).await.unwrap_or(zone)),
            None => self.find_zone(host).await,
        }
    }

    async fn find_zone(&self, host: &Host) -> Result<Arc<Zone>, Error> {
        let _turn = self.calls.acquire().await;
        let mut zone = self.provider.zone(host.as_str().trim_start_matches("*.")).await?;
        if !self.name_servers.is_empty() {
            zone.name_servers.clone_from(&self.name_servers);
        }
        let zone = Arc::new(zone);
        self.zones().insert(host.clone(), (zone.clone(), Instant::now() + ZONE_AGE));
        Ok(zone)
    }
}

/// The name of the records that prove `host` (RFC 8555 §8.4).
fn challenge_name(host: &Host) -> String {
    format!("_acme-challenge.{}", host.as_str().trim_start_matches("*."))
}

/// `name`, and then each name above it.
fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(name), |it| Some(it.split_once('.')?.1))
}

/// A name as providers list it, in the form of a `Host`.
fn canonical(name: &str) -> String {
    name.trim_end_matches('.').replace("\\052", "*").to_ascii_lowercase()
}
