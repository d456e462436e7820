//! The port `dns_records::Provider` for Cloudflare, Route 53, RFC 2136 and a program.
//!
//! [`Client`] sorts the names of a call by zone, and each kind of provider reads and writes those of
//! one zone in few requests. Nothing here decides which records a name should have.

mod name_servers;
mod api;
mod batches;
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

use dns_records::{Error, Listing, Provider, Purpose, RecordSet, Replacement, Results};
use follow::join_all;
use futures_util::future::BoxFuture;
use model::Host;
use model::dns::NameServerReport;
use model::dns_provider::{DnsProvider, ProviderKind};
use model::limits::routing::DNS_RECORDS_MAX;
use model::origin::SecretValue;
use parking_lot::Mutex;
use ports::Origins;
use tokio::time::Instant;

use name_servers::NameServer;

/// After so long, a zone's name servers are looked up again.
const ZONE_AGE: Duration = Duration::from_secs(10 * 60);

type Call<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// One kind of provider. Calls with several items have a result for each.
trait Backend: Send + Sync {
    /// The zone that each name is in.
    fn zones<'a>(&'a self, names: &'a [&'a str]) -> Results<'a, Arc<Zone>>;
    /// Fills these empty listings.
    fn read<'a>(&'a self, zone: &'a Zone, listings: Vec<Listing>) -> Results<'a, Listing>;
    /// Returns the ids of the changes, if the provider reports on their propagation.
    fn replace<'a>(
        &'a self,
        zone: &'a Zone,
        all: Vec<&'a Replacement>,
    ) -> Results<'a, Option<String>>;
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

/// The client of one provider.
pub struct Client {
    backend: Box<dyn Backend>,
    /// Replace those of each zone, unless there are none.
    name_servers: Vec<NameServer>,
    /// By the names in them, each with the time until which its name servers count as current.
    zones: Mutex<HashMap<String, (Arc<Zone>, Instant)>>,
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
        let backend: Box<dyn Backend> = match settings.kind {
            ProviderKind::Cloudflare => {
                Box::new(cloudflare::Cloudflare::new(settings, secret?, origins)?)
            }
            ProviderKind::Route53 => Box::new(route53::Route53::new(settings, secret?, origins)?),
            ProviderKind::Rfc2136 => Box::new(rfc2136::Primary::new(settings, secret?)?),
            ProviderKind::Program => {
                Box::new(program::Program::new(program.ok_or(Error::NoProgram)?))
            }
        };
        let name_servers = settings.name_servers.iter().map(|it| NameServer::new(it)).collect();
        Ok(Client { backend, name_servers, zones: Mutex::default() })
    }

    /// The zone of each set. No write waits for a known one to be looked up again, and while the
    /// provider fails, its last name servers stay.
    async fn zones(
        &self,
        sets: &[&RecordSet],
        must_be_current: bool,
    ) -> Vec<Result<Arc<Zone>, Error>> {
        let names = Vec::from_iter(sets.iter().map(|it| name_in_zone(it)));
        let is_known = |name: &str| {
            self.zones
                .lock()
                .get(name)
                .is_some_and(|(_, until)| !must_be_current || Instant::now() < *until)
        };
        let unknown = model::sort::distinct(names.iter().copied().filter(|it| !is_known(it)));
        let found = HashMap::<_, _>::from_iter(
            unknown.iter().copied().zip(self.backend.zones(&unknown).await),
        );
        let mut known = self.zones.lock();
        let zone = |name: &str| match (found.get(name), known.get(name)) {
            (Some(Ok(zone)), _) => {
                let mut zone = Zone::clone(zone);
                if !self.name_servers.is_empty() {
                    zone.name_servers.clone_from(&self.name_servers);
                }
                let zone = Arc::new(zone);
                known.insert(name.to_owned(), (zone.clone(), Instant::now() + ZONE_AGE));
                Ok(zone)
            }
            (_, Some((zone, _))) => Ok(zone.clone()),
            (Some(Err(error)), None) => Err(error.clone()),
            (None, None) => Err(Error::Unanswered("its zone is being looked up again".to_owned())),
        };
        names.into_iter().map(zone).collect()
    }

    /// Calls `each` once for each zone, with the places of its sets.
    fn by_zone<'a, T: Clone + Send + 'a>(
        &'a self,
        sets: Vec<&'a RecordSet>,
        must_be_current: bool,
        each: impl Fn(Arc<Zone>, Vec<usize>) -> Results<'a, T> + Send + Sync + 'a,
    ) -> Results<'a, T> {
        Box::pin(async move {
            let zones = self.zones(&sets, must_be_current).await;
            let groups = group(&zones);
            let calls = Vec::from_iter(
                groups.iter().map(|(zone, places)| each(zone.clone(), places.clone())),
            );
            let mut results = Vec::from_iter(zones.into_iter().map(|it| it.err().map(Err)));
            for ((_, places), own) in groups.iter().zip(join_all(calls).await) {
                places.iter().zip(own).for_each(|(at, result)| results[*at] = Some(result));
            }
            results.into_iter().flatten().collect()
        })
    }

    async fn read_in(&self, zone: &Zone, sets: Vec<RecordSet>) -> Vec<Result<Listing, Error>> {
        let empty = sets.iter().map(|it| Listing::empty(it.clone(), zone.name.clone()));
        let mut listings = self.backend.read(zone, empty.collect()).await;
        for (set, result) in sets.iter().zip(&mut listings) {
            match result {
                Ok(listing) if listing.found.len() > DNS_RECORDS_MAX => {
                    *result = Err(Error::TooMany("records of one name", DNS_RECORDS_MAX));
                }
                Ok(listing) => listing.warnings.extend(warnings(zone, set.purpose).await),
                // The zone may have been created anew.
                Err(Error::Refused(_)) => drop(self.zones.lock().remove(name_in_zone(set))),
                Err(_) => {}
            }
        }
        listings
    }
}

impl Provider for Client {
    fn read<'a>(&'a self, sets: &'a [RecordSet]) -> Results<'a, Listing> {
        self.by_zone(sets.iter().collect(), false, move |zone, places| {
            Box::pin(async move {
                self.read_in(&zone, places.iter().map(|at| sets[*at].clone()).collect()).await
            })
        })
    }

    fn replace<'a>(&'a self, all: &'a [Replacement]) -> Results<'a, Option<String>> {
        self.by_zone(all.iter().map(|it| &it.from.set).collect(), false, move |zone, places| {
            Box::pin(async move {
                self.backend.replace(&zone, places.iter().map(|at| &all[*at]).collect()).await
            })
        })
    }

    fn served<'a>(&'a self, sets: &'a [RecordSet]) -> Results<'a, Vec<NameServerReport>> {
        self.by_zone(sets.iter().collect(), true, move |zone, places| {
            Box::pin(async move {
                let sets = Vec::from_iter(places.iter().map(|at| &sets[*at]));
                name_servers::ask(&zone, &sets).await.into_iter().map(Ok).collect()
            })
        })
    }

    fn has_propagated<'a>(&'a self, change: &'a str) -> Call<'a, bool> {
        self.backend.has_propagated(change)
    }

    fn expire_zones(&self) {
        let now = Instant::now();
        self.zones.lock().values_mut().for_each(|(_, until)| *until = now);
    }
}

/// The zones, each with the places at which `zones` has it.
fn group(zones: &[Result<Arc<Zone>, Error>]) -> Vec<(Arc<Zone>, Vec<usize>)> {
    let mut groups = Vec::<(Arc<Zone>, Vec<usize>)>::new();
    for (at, zone) in zones.iter().enumerate() {
        let Ok(zone) = zone else { continue };
        match groups.iter_mut().find(|(it, _)| (&it.name, &it.id) == (&zone.name, &zone.id)) {
            Some((_, places)) => places.push(at),
            None => groups.push((zone.clone(), vec![at])),
        }
    }
    groups
}

async fn warnings(zone: &Zone, purpose: Purpose) -> Vec<String> {
    let mut warnings = Vec::new();
    if zone.is_inactive {
        warnings.push(format!("the zone {} is not delegated to the provider yet", zone.name));
    }
    if purpose == Purpose::Delegation && name_servers::is_signed(zone).await {
        warnings.push(format!(
            "{} is signed, and the mesh's zone is not: DNSSEC does not cover the addresses of \
             domains that are CNAMEs into it",
            zone.name
        ));
    }
    warnings
}

/// A name by which the zone of `set` is found. A delegation belongs to the parent, and no name of a
/// challenge is looked for in a zone of its own.
fn name_in_zone(set: &RecordSet) -> &str {
    match set.name.split_once('.') {
        Some(("*", parent)) => parent,
        Some((_, parent)) if matches!(set.purpose, Purpose::Delegation | Purpose::Challenges) => {
            parent
        }
        _ => &set.name,
    }
}

/// A name as providers list it, in the form of a `Host`. Cloudflare lists names in Unicode.
fn canonical(name: &str) -> String {
    let name = name.trim_end_matches('.').replace("\\052", "*");
    Host::parse(&name).map_or_else(|_| name.to_ascii_lowercase(), |it| it.to_string())
}
