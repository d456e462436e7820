//! The addresses of origins' names: looked up when a connection is opened, and again when their TTL
//! has passed or no address answers.
//!
//! A name is looked up once for all connections that wait for it. If that fails or takes long, the
//! last known addresses stay in use (RFC 8767). What can be found only by the system's own ways,
//! such as mDNS or a machine's own name, is asked of the C library, which knows no TTL.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use aws_lc_rs::rand;
use flow::Addresses;
use futures_util::future::{self, BoxFuture};
use hickory_resolver::net::NetError;
use hickory_resolver::proto::op::Query;
use hickory_resolver::proto::rr::RecordType;
use hickory_resolver::{Hosts, TokioResolver};
use model::Moment;
use model::limits::origins::NAMES_MAX;
use parking_lot::Mutex;
use tokio::time::{self, Instant};

/// The shortest time for which addresses are used, whatever their TTL.
const TTL_MIN: Duration = Duration::from_secs(1);
/// The longest, so that a mistake in the DNS does not last.
const TTL_MAX: Duration = Duration::from_secs(60);
/// How long addresses without a TTL are used.
const TTL_UNKNOWN: Duration = Duration::from_secs(10);
/// The pause after a failed lookup.
const RETRY: Duration = Duration::from_secs(1);
/// The shortest time between two lookups while no address answers.
const DOUBT_PAUSE: Duration = Duration::from_millis(200);
/// How long one name server may take: two attempts fit into a connection timeout.
const SERVER: Duration = Duration::from_secs(3);
/// How long the answer for one family of addresses is awaited after that for the other one.
const SECOND_ANSWER: Duration = Duration::from_millis(50);
/// How long a lookup may take while the last known addresses could be used.
const STALE_AFTER: Duration = Duration::from_millis(500);

const NO_ADDRESS: &str = "its name has no address";

/// The addresses of a name, and for how long they may be used; or why there are none.
type Found = Result<(Vec<IpAddr>, Duration), String>;
/// Whoever knows the addresses of names.
type Directory = Arc<dyn Fn(String) -> BoxFuture<'static, Found> + Send + Sync>;

/// The names of all origins.
pub(crate) struct Names {
    known: Mutex<BTreeMap<String, Arc<Name>>>,
    directory: Directory,
    started: Instant,
}

/// One name, or an address that needs no lookup.
pub(crate) struct Name {
    host: String,
    directory: Directory,
    started: Instant,
    record: Mutex<Record>,
    /// Counts the changes after which open connections get no further requests.
    generation: AtomicU64,
    /// Held during a lookup.
    asking: tokio::sync::Mutex<()>,
}

struct Record {
    addresses: Addresses,
    /// When the next lookup is due; never for an address.
    due: Option<Instant>,
    /// When a failure has last brought that forward.
    doubted_at: Option<Instant>,
    /// Why the last lookup failed, if it did.
    trouble: Option<String>,
    /// Counts connections, so that each begins with another address.
    turn: u64,
}

impl Names {
    pub(crate) fn new() -> Names {
        Names::from(Arc::new(|host| {
            Box::pin(look_up(Hosts::from_system().unwrap_or_default(), host))
        }))
    }

    fn from(directory: Directory) -> Names {
        Names { known: Mutex::default(), directory, started: Instant::now() }
    }

    /// What is known of `host`, which may have the brackets of an IPv6 address.
    pub(crate) fn of(&self, host: &str) -> Arc<Name> {
        let mut known = self.known.lock();
        if let Some(name) = known.get(host) {
            return Arc::clone(name);
        }
        if known.len() >= NAMES_MAX {
            known.retain(|_, name| Arc::strong_count(name) > 1);
        }
        let name = Arc::new(Name::new(host, self.directory.clone(), self.started));
        known.insert(host.to_owned(), Arc::clone(&name));
        name
    }
}

impl Name {
    fn new(host: &str, directory: Directory, started: Instant) -> Name {
        let host = host.trim_matches(['[', ']']).to_owned();
        let mut addresses = Addresses::default();
        let fixed = host.parse::<IpAddr>().ok();
        addresses.renew(fixed);
        // Nodes that start together should not all begin with the same address.
        let mut turn = [0; 8];
        rand::fill(&mut turn).expect("the system has random bytes");
        let due = fixed.is_none().then(Instant::now);
        let turn = u64::from_le_bytes(turn);
        let record = Mutex::new(Record { addresses, due, doubted_at: None, trouble: None, turn });
        Name {
            host,
            directory,
            started,
            record,
            generation: AtomicU64::new(1),
            asking: tokio::sync::Mutex::default(),
        }
    }

    /// The addresses in the order in which a connection should try them; none if `until` comes
    /// first. An error says why there are none.
    pub(crate) async fn addresses(
        self: &Arc<Self>,
        until: Instant,
    ) -> Result<Option<Vec<IpAddr>>, String> {
        if self.is_due() {
            // A task of its own, since it also helps others, and those who come later.
            let looked = tokio::spawn(Arc::clone(self).look());
            match self.patience(until) {
                Some(patience) if time::timeout_at(patience, looked).await.is_err() => {
                    let mut record = self.record.lock();
                    if record.addresses.is_empty() {
                        return Ok(None);
                    }
                    record.trouble = Some("its name lookup takes long".to_owned());
                }
                Some(_) | None => {}
            }
        }
        let now = self.now();
        let mut record = self.record.lock();
        record.turn = record.turn.wrapping_add(1);
        match (&record.trouble, record.addresses.is_empty()) {
            (Some(trouble), true) => Err(trouble.clone()),
            (None | Some(_), _) => Ok(Some(record.addresses.order(now, record.turn))),
        }
    }

    /// The addresses after a lookup ahead of their TTL, since none of them answers.
    pub(crate) async fn addresses_anew(self: &Arc<Self>, until: Instant) -> Vec<IpAddr> {
        self.record.lock().doubt(Instant::now());
        self.addresses(until).await.ok().flatten().unwrap_or_default()
    }

    /// The lookup that is due for a name whose connections stay open.
    pub(crate) fn renewal(self: &Arc<Self>) -> Option<impl Future<Output = ()> + use<>> {
        let is_used = !self.record.lock().addresses.is_empty();
        (is_used && self.is_due() && self.asking.try_lock().is_ok()).then(|| self.clone().look())
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Relaxed)
    }

    /// That of a new connection to `address`, which the name may have lost meanwhile.
    pub(crate) fn generation_of(&self, address: IpAddr) -> u64 {
        let record = self.record.lock();
        self.generation() - u64::from(!record.addresses.contains(address))
    }

    /// Lets no further requests use the connections that are open.
    pub(crate) fn retire_connections(&self) {
        self.generation.fetch_add(1, Ordering::Relaxed);
    }

    /// Notes that a connection to `address` was opened.
    pub(crate) fn worked(&self, address: IpAddr) {
        self.record.lock().addresses.worked(address);
    }

    /// Notes that there was no connection to `address`, or not soon enough.
    pub(crate) fn failed(&self, address: IpAddr) {
        let now = self.now();
        self.record.lock().addresses.failed(now, address);
    }

    /// Until when a lookup is awaited; not at all if the last one had trouble and there are older
    /// addresses.
    fn patience(&self, until: Instant) -> Option<Instant> {
        let record = self.record.lock();
        match (record.addresses.is_empty(), &record.trouble) {
            (true, _) => Some(until),
            (false, None) => Some(until.min(Instant::now() + STALE_AFTER)),
            (false, Some(_)) => None,
        }
    }

    fn now(&self) -> Moment {
        Moment::at(self.started.elapsed())
    }

    fn is_due(&self) -> bool {
        self.record.lock().due.is_some_and(|due| due <= Instant::now())
    }

    async fn look(self: Arc<Self>) {
        let _turn = self.asking.lock().await;
        if !self.is_due() {
            return;
        }
        let found = (self.directory)(self.host.clone()).await;
        let mut record = self.record.lock();
        match found {
            Ok((addresses, ttl)) => {
                if record.addresses.renew(addresses) {
                    self.retire_connections();
                }
                record.trouble = None;
                record.due = Some(Instant::now() + ttl.clamp(TTL_MIN, TTL_MAX));
            }
            Err(trouble) => {
                tracing::debug!(name = self.host, trouble, "name lookup failed");
                record.trouble = Some(trouble);
                record.due = Some(Instant::now() + RETRY);
            }
        }
    }
}

impl Record {
    fn doubt(&mut self, now: Instant) {
        if self.trouble.is_none() && self.doubted_at.is_none_or(|at| now - at >= DOUBT_PAUSE) {
            self.doubted_at = Some(now);
            self.due = self.due.and(Some(now));
        }
    }
}

/// Asks `/etc/hosts` first, and nobody else if it has the name, as the C library does. hickory
/// would still ask the DNS for the other address family, and for the search list before that.
async fn look_up(hosts: Hosts, host: String) -> Found {
    let listed = listed_in(&hosts, &host);
    if !listed.is_empty() {
        return Ok((listed, TTL_UNKNOWN));
    }
    // RFC 6761 §6.4.
    if host.trim_end_matches('.').to_ascii_lowercase().ends_with(".invalid") {
        return Err(NO_ADDRESS.to_owned());
    }
    let trouble = match ask_dns(&host).await {
        Ok((addresses, until)) => {
            return Ok((addresses, Instant::from_std(until).duration_since(Instant::now())));
        }
        Err(error) if error.is_no_records_found() => NO_ADDRESS.to_owned(),
        Err(error) => format!("its name cannot be looked up: {error}"),
    };
    match tokio::net::lookup_host((host.as_str(), 0)).await {
        Ok(found) => Ok((found.map(|address| address.ip()).collect(), TTL_UNKNOWN)),
        Err(_) => Err(trouble),
    }
}

fn listed_in(hosts: &Hosts, host: &str) -> Vec<IpAddr> {
    let Ok(name) = host.parse::<hickory_resolver::proto::rr::Name>() else { return Vec::new() };
    let queries = [RecordType::A, RecordType::AAAA].map(|kind| Query::query(name.clone(), kind));
    let found: Vec<_> =
        queries.iter().filter_map(|query| hosts.lookup_static_host(query)).collect();
    found.iter().flat_map(|one| one.answers()).filter_map(|record| record.data.ip_addr()).collect()
}

/// Asks for IPv4 and IPv6 addresses at once. Some servers never answer one of the two questions, so
/// that the second answer is only awaited for a moment (RFC 8305 §3).
async fn ask_dns(host: &str) -> Result<(Vec<IpAddr>, std::time::Instant), NetError> {
    let resolver = resolver()?;
    let questions = [RecordType::A, RecordType::AAAA].map(|kind| resolver.lookup(host, kind));
    let [four, six] = questions.map(Box::pin);
    let (first, other) = future::select(four, six).await.factor_first();
    let (one, two) = match first {
        Ok(first) => (first, time::timeout(SECOND_ANSWER, other).await.ok().and_then(Result::ok)),
        Err(_) => (other.await?, None),
    };
    let until =
        two.as_ref().map_or(one.valid_until(), |two| two.valid_until().min(one.valid_until()));
    let answers = one.answers().iter().chain(two.iter().flat_map(|two| two.answers()));
    Ok((answers.filter_map(|record| record.data.ip_addr()).collect(), until))
}

/// Reads `/etc/resolv.conf`. Lookups are rare, so it is made anew for each: then a change of the
/// file needs no restart.
fn resolver() -> Result<TokioResolver, NetError> {
    let mut builder = TokioResolver::builder_tokio()?;
    let options = builder.options_mut();
    options.timeout = options.timeout.min(SERVER);
    options.cache_size = 0;
    builder.build()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use super::*;

    const TTL: Duration = Duration::from_secs(30);

    async fn first(name: &Arc<Name>) -> Result<String, String> {
        let found = name.addresses(Instant::now() + Duration::from_secs(10)).await?;
        Ok(found.map_or("late".to_owned(), |found| found[0].to_string()))
    }

    /// A directory that answers each lookup with the next of `answers`; `None` is silence.
    fn answering(answers: Vec<Option<Found>>) -> (Names, Arc<AtomicUsize>) {
        let asked = Arc::new(AtomicUsize::new(0));
        let counted = Arc::clone(&asked);
        let directory = Arc::new(move |_| -> BoxFuture<'static, Found> {
            match answers[counted.fetch_add(1, SeqCst)].clone() {
                Some(found) => Box::pin(future::ready(found)),
                None => Box::pin(future::pending()),
            }
        });
        (Names::from(directory), asked)
    }

    fn is_at(address: &str) -> Option<Found> {
        Some(Ok((vec![address.parse().unwrap()], TTL)))
    }

    #[tokio::test(start_paused = true)]
    async fn a_name_is_looked_up_once_for_all_and_again_after_its_ttl() {
        let (names, asked) = answering(vec![is_at("1.1.1.1"), is_at("2.2.2.2")]);
        let name = names.of("shop.example");
        let all = future::join_all((0..9).map(|_| first(&name))).await;
        assert!(all.iter().all(|one| one.as_deref() == Ok("1.1.1.1")), "{all:?}");
        time::advance(TTL).await;
        assert_eq!(first(&names.of("shop.example")).await.as_deref(), Ok("2.2.2.2"));
        assert_eq!(asked.load(SeqCst), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn old_addresses_are_used_while_the_dns_is_out_of_order() {
        let dead = || Some(Err("dead".to_owned()));
        let answers = vec![dead(), is_at("1.1.1.1"), dead(), None];
        let name = answering(answers).0.of("shop.example");
        assert_eq!(first(&name).await, Err("dead".to_owned()));
        time::advance(RETRY).await;
        for _ in 0..3 {
            assert_eq!(first(&name).await.as_deref(), Ok("1.1.1.1"));
            time::advance(TTL).await;
        }
        // Only the first one waits for a server that says nothing.
        let began = Instant::now();
        assert_eq!(first(&name).await.as_deref(), Ok("1.1.1.1"));
        assert!(began.elapsed() <= STALE_AFTER);
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_name_without_an_answer_is_late() {
        let name = answering(vec![None]).0.of("shop.example");
        assert_eq!(first(&name).await.as_deref(), Ok("late"));
    }

    /// Without a reactor, a lookup that reached for the network would panic.
    #[test]
    fn the_hosts_file_answers_alone() {
        let look = |host: &str| {
            let mut hosts = Hosts::default();
            let file = "10.0.0.1 Shop.example # pinned\n10.0.0.2 both\nfd00::2 both\n";
            hosts.read_hosts_conf(file.as_bytes()).unwrap();
            let found = futures_util::FutureExt::now_or_never(look_up(hosts, host.to_owned()));
            found.unwrap().map(|(addresses, _)| format!("{addresses:?}"))
        };
        assert_eq!(look("shop.example").unwrap(), "[10.0.0.1]");
        assert_eq!(look("SHOP.example.").unwrap(), "[10.0.0.1]");
        assert_eq!(look("both").unwrap(), "[10.0.0.2, fd00::2]");
        assert_eq!(look("other.invalid").unwrap_err(), NO_ADDRESS);
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_needs_no_lookup() {
        let names = answering(Vec::new()).0;
        for (host, expect) in [("192.0.2.1", "192.0.2.1"), ("[::1]", "::1")] {
            assert_eq!(first(&names.of(host)).await.as_deref(), Ok(expect));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn open_connections_are_retired_only_if_the_addresses_change() {
        let answers = vec![is_at("1.1.1.1"), is_at("1.1.1.1"), is_at("2.2.2.2")];
        let name = answering(answers).0.of("shop.example");
        let opened = name.generation_of(first(&name).await.unwrap().parse().unwrap());
        for is_valid in [true, false] {
            assert!(name.renewal().is_none());
            time::advance(TTL).await;
            name.renewal().unwrap().await;
            assert_eq!(name.generation() == opened, is_valid);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn dead_address_causes_one_lookup_before_the_ttl() {
        let (names, asked) = answering(vec![is_at("1.1.1.1"), is_at("2.2.2.2")]);
        let name = names.of("shop.example");
        first(&name).await.unwrap();
        for _ in 0..3 {
            assert_eq!(name.addresses_anew(Instant::now() + TTL).await, [IpAddr::from([2; 4])]);
        }
        assert_eq!(asked.load(SeqCst), 2);
    }
}
