//! Queries to nodes in memory, and the exact bytes of the translation for older protocols.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::pending;
use model::evidence::{Counts, Evidence, Obstacle, Outcome, Sample, ShelfLife};
use model::traffic::Rank;
use model::{Effect, Invalidation, LogPosition, Scope};
use wire::caches::{
    CountPurge, DiskStat, Erase, Explain, Find, Found, GetEviction, GetHits, GetStat, GetUsage,
    PlanPurge, Stat, Urls,
};
use wire::hello::Kind;
use wire::log::{Ask, Told};
use wire::origins::{GetOrigins, TimeOrigin, Warm};
use wire::routing::{GetDistances, GetRoute};
use wire::traffic::{
    GetEnded, GetEvidence, GetFigures, GetFunctionCalls, GetHealth, GetHops, Wanted,
};

use super::*;

/// Nodes whose names say how they respond.
struct Mesh(Handlers);

impl Nodes for Mesh {
    fn members(&self) -> BTreeMap<NodeName, bool> {
        ["dead", "garbled", "good", "slow"].map(|one| (one.parse().unwrap(), one != "dead")).into()
    }

    fn call(&self, node: &NodeName, request: Request) -> BoxFuture<'_, Result<Bytes, QueryError>> {
        match node.as_str() {
            "slow" => ready(Err(QueryError::Timeout)).boxed(),
            "garbled" => ready(Ok(Bytes::from_static(&[1, 9]))).boxed(),
            _ => self.0.answer(request.name, &request.body),
        }
    }
}

/// Many nodes that never respond.
struct Stalled(AtomicUsize);

impl Nodes for Stalled {
    fn members(&self) -> BTreeMap<NodeName, bool> {
        (0..=CONCURRENCY).map(|number| (format!("n{number}").parse().unwrap(), true)).collect()
    }

    fn call(&self, _: &NodeName, _: Request) -> BoxFuture<'_, Result<Bytes, QueryError>> {
        self.0.fetch_add(1, Ordering::Relaxed);
        pending().boxed()
    }
}

fn handlers() -> Handlers {
    let mut handlers = Handlers::default();
    handlers.add(&Arc::new(3), |records, Erase(_)| ready(Ok(Ok(*records))));
    handlers.add(&Arc::new(()), |_, GetStat| ready(Err(QueryError::Busy)));
    handlers
}

fn urls() -> Urls {
    Urls { host: None, path: "/".into(), is_prefix: true }
}

/// The fields of [`urls`].
const URLS: &[u8] = b"\0\x01\0\0\0\0\0\0\0/\x01";

fn now<T>(future: impl Future<Output = T>) -> T {
    future.now_or_never().unwrap()
}

#[test]
fn every_member_has_a_response_or_a_reason() {
    let nodes: &dyn Nodes = &Mesh(handlers());
    let responses: Vec<_> = now(nodes.ask_all(&Erase(urls()))).into_values().collect();
    let errors = [QueryError::Down, QueryError::Malformed, QueryError::Timeout].map(Err);
    let [dead, garbled, slow] = errors;
    assert_eq!(responses, [dead, garbled, Ok(Ok(3)), slow]);
    let good = "good".parse().unwrap();
    assert_eq!(now(nodes.ask(&good, &GetStat)), Err(QueryError::Busy));
    assert_eq!(now(nodes.ask(&good, &GetHits)), Err(QueryError::Unsupported));
}

#[test]
fn the_number_of_concurrent_queries_is_limited() {
    let stalled = Stalled(AtomicUsize::new(0));
    assert!((&stalled as &dyn Nodes).ask_all(&GetStat).now_or_never().is_none());
    assert_eq!(stalled.0.into_inner(), CONCURRENCY);
}

#[test]
fn a_query_above_its_size_limit_is_refused() {
    let answer = |bytes: usize| {
        let path = "/".repeat(bytes - URLS.len());
        now(handlers().answer(Erase::NAME, &codec::encode(&Erase(Urls { path, ..urls() }))))
    };
    assert!(answer(Erase::LIMITS.request_bytes).is_ok());
    assert_eq!(answer(Erase::LIMITS.request_bytes + 1), Err(QueryError::Malformed));
}

/// What an older peer receives for `query`.
fn sent(query: impl Query) -> Option<(u8, Vec<u8>)> {
    let sent = Mutex::new(None);
    let response = now(legacy::ask(&Request::of(&query), |kind, message| {
        *sent.lock().unwrap() = Some((kind.byte(), message.to_vec()));
        ready(Err(QueryError::Timeout))
    }));
    let sent = sent.into_inner().unwrap();
    assert_eq!(response == Err(QueryError::Unsupported), sent.is_none());
    sent
}

#[test]
fn older_peers_receive_their_released_requests() {
    let (name, name_bytes) = (|| "a".parse().unwrap(), b"\x01\0\0\0\0\0\0\0a".as_slice());
    let viewer = [192, 0, 2, 1].into();
    let cases: [(_, u8, u8, &[&[u8]]); 16] = [
        (sent(GetOrigins), 10, 0, &[]),
        (
            sent(TimeOrigin { distribution: name(), origin: String::new() }),
            10,
            1,
            &[name_bytes, &[0; 8]],
        ),
        (sent(Warm("a".into())), 10, 2, &[name_bytes]),
        (sent(GetStat), 11, 0, &[]),
        (sent(Find { urls: urls(), max: 9 }), 11, 1, &[URLS, &[9, 0, 0, 0]]),
        (sent(Erase(urls())), 11, 2, &[URLS]),
        (sent(GetEviction(urls())), 11, 3, &[URLS]),
        (sent(GetHits), 11, 4, &[]),
        (sent(Explain { urls: urls(), max: 9 }), 11, 5, &[URLS, &[9, 0, 0, 0]]),
        (sent(GetFigures { minutes: 5, by: Rank::Misses }), 12, 0, &[&[5, 0, 0, 0, 1, 0, 0, 0]]),
        (sent(GetEnded { watch: 7, wanted: Wanted::default() }), 12, 1, &[&[7], &[0; 7 + 14]]),
        (sent(GetHops(7)), 12, 2, &[&[7], &[0; 15]]),
        (sent(GetFunctionCalls), 12, 3, &[]),
        (sent(GetEvidence { after: None, all_max: 9 }), 12, 4, &[&[0, 9, 0, 0, 0]]),
        (sent(GetDistances { since: 7, paths: Vec::new() }), 13, 0, &[&[7], &[0; 3 + 8]]),
        (
            sent(GetRoute { viewer, distribution: name() }),
            13,
            1,
            &[&[0, 0, 0, 0, 192, 0, 2, 1], name_bytes],
        ),
    ];
    for (sent, kind, index, fields) in cases {
        assert_eq!(sent, Some((kind, [vec![1, index, 0, 0, 0], fields.concat()].concat())));
    }
    assert_eq!((sent(GetUsage), sent(GetHealth { minutes: 5 })), (None, None));
}

#[test]
fn only_the_matching_variant_is_a_response() {
    let time = Request::of(&TimeOrigin { distribution: "a".parse().unwrap(), origin: "b".into() });
    let ask = |message: Bytes| now(legacy::ask(&time, |_, _| ready(Ok(message.clone()))));
    let took = Some(Duration::from_millis(9));
    assert_eq!(ask(codec::encode(&(1_u32, took))), Ok(codec::encode(&took)));
    for message in [&[1, 0, 0, 0, 0, 0][..], &[2, 1, 0, 0, 0, 0], &[1, 1], &[]] {
        assert_eq!(ask(Bytes::copy_from_slice(message)), Err(QueryError::Malformed));
    }
}

#[test]
fn older_peers_receive_their_released_responses() {
    let answer = |kind, index| {
        now(legacy::answer(&handlers(), kind, &[&[1, index, 0, 0, 0], URLS].concat()))
    };
    let erased = [1, 2, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0];
    assert_eq!(*answer(Kind::Caches, 2).unwrap(), erased);
    assert_eq!(answer(Kind::Caches, 0), Err(QueryError::Malformed));
    assert_eq!(answer(Kind::Caches, 6), Err(QueryError::Unsupported));
    assert_eq!(answer(Kind::Raft, 2), Err(QueryError::Unsupported));
}

#[test]
fn older_peers_receive_only_obstacles_that_they_know() {
    let evidence = |obstacle| {
        let sample = Sample {
            at_ms: 1,
            number: 1,
            before: Counts::default(),
            stem: 1,
            area: 1,
            values: Box::default(),
            viewer: 1,
            outcome: Outcome::Miss,
            repeated: 0,
            content: None,
            bytes: 1,
            age_ms: 0,
            shelf_life: ShelfLife { obstacle: Some(obstacle), ..ShelfLife::default() },
        };
        Evidence { samples: vec![sample], ..Evidence::default() }
    };
    let (mut handlers, own) = (Handlers::default(), Arc::new(evidence(Obstacle::SetCookie)));
    handlers.add(&own, |own, _: GetEvidence| ready(Ok(Evidence::clone(&own))));
    let response = now(legacy::answer(&handlers, Kind::Traffic, &[1, 4, 0, 0, 0, 0, 9, 0, 0, 0]));
    assert_eq!(response, Ok(codec::encode(&(4_u32, evidence(Obstacle::Other)))));
}

#[test]
fn the_count_of_an_older_peer_is_whole_only_if_it_has_no_disks() {
    let distribution = "shop".parse().unwrap();
    let purge = Invalidation { distribution, scopes: vec![Scope::All], effect: Effect::Hard };
    // An id, and the index of `Command::Invalidate`.
    let (command, position) = (codec::encode(&(0_u128, 5_u32, &purge)), LogPosition::new(1, 7));
    let plan = (
        Request::of(&PlanPurge(purge.clone())),
        Ask::Plan(command.clone()),
        Told::Planned { copies: 1, bytes: 10 },
    );
    let count = (
        Request::of(&CountPurge { purge, position }),
        Ask::Count { purge: command, position },
        Told::Counted { copies: 1, bytes: 10, whole: true },
    );
    for (request, ask, told) in [plan, count] {
        for (disks, whole) in [(Some(0), true), (Some(1), false), (None, false)] {
            let found = now(legacy::ask(&request, |kind, message| {
                if kind == Kind::Ask {
                    assert_eq!(message, ask.encode());
                    return ready(Ok(told.encode()));
                }
                let stat = |n| Stat { disks: vec![DiskStat::default(); n], ..Stat::default() };
                ready(disks.map(|n| codec::encode(&(0_u32, stat(n)))).ok_or(QueryError::Timeout))
            }));
            assert_eq!(found, Ok(codec::encode(&Found { copies: 1, bytes: 10, whole })));
        }
    }
}
