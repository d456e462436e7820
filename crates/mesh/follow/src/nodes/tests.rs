//! Queries to nodes in memory.

use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::pending;
use wire::caches::{Erase, Urls};
use wire::members::IsRelayPaused;
use wire::origins::GetFallbacks;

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
    handlers.add(&Arc::new(()), |_, IsRelayPaused| ready(Err(QueryError::Busy)));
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
    assert_eq!(now(nodes.ask(&good, &IsRelayPaused)), Err(QueryError::Busy));
    assert_eq!(now(nodes.ask(&good, &GetFallbacks)), Err(QueryError::Unsupported));
}

#[test]
fn the_number_of_concurrent_queries_is_limited() {
    let stalled = Stalled(AtomicUsize::new(0));
    assert!((&stalled as &dyn Nodes).ask_all(&IsRelayPaused).now_or_never().is_none());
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
