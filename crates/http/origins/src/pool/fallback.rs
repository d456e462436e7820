//! Connects through another node while this one cannot connect to an origin.
//!
//! That happens before a request is sent, so it works for all methods. The node keeps its keys, its
//! cache and its share of the origin's limits. [`Reachability`] has the rules.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use flow::Reachability;
use futures_util::future::join;
use model::Moment;
use parking_lot::{Mutex, MutexGuard};
use ports::OriginError;
use tokio::net::TcpStream;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::either::Either;

use crate::pool::{Lane, dial};
use crate::stream::Plain;

/// How long a connection is tried alone. Longer than any RTT: a firewall may drop its packets.
const SEARCH_AFTER: Duration = Duration::from_millis(500);
/// The timeout of a connection that carries no request. It allows for one lost SYN.
const PROBE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// How the connections of a lane have fared.
pub(crate) struct History {
    started: Instant,
    known: Mutex<Reachability>,
    /// Held during a search.
    searching: tokio::sync::Mutex<()>,
    /// Whether this node's own settings forbid the address. No other node is asked then.
    pub(super) is_forbidden: AtomicBool,
}

impl History {
    pub(super) fn new() -> History {
        History {
            started: Instant::now(),
            known: Mutex::default(),
            searching: tokio::sync::Mutex::default(),
            is_forbidden: AtomicBool::new(false),
        }
    }

    pub(super) fn now(&self) -> Moment {
        Moment::at(self.started.elapsed())
    }

    pub(super) fn known(&self) -> MutexGuard<'_, Reachability> {
        self.known.lock()
    }
}

/// A connection from this node with the address that has accepted it, or one through its fallback.
pub(crate) async fn connect(
    lane: &Lane,
    due: Instant,
    limit: Duration,
) -> Result<(Option<IpAddr>, Plain), OriginError> {
    if let Ok(Some(relayed)) = timeout_at(due, through_fallback(lane)).await {
        return Ok((None, relayed));
    }
    let began = lane.history.now();
    let mut own = pin!(direct(lane, due, limit));
    let mut other = pin!(async {
        search(lane, began)?.await.ok()?;
        through_fallback(lane).await
    });
    let outcome = match timeout(SEARCH_AFTER, &mut own).await {
        Ok(outcome) => outcome,
        Err(_) => tokio::select! {
            biased;
            outcome = &mut own => outcome,
            relayed = &mut other => return match relayed {
                Some(relayed) => Ok((None, relayed)),
                None => own.await.map(|(address, tcp)| (Some(address), Either::Left(tcp))),
            },
        },
    };
    match outcome {
        Ok((address, tcp)) => Ok((Some(address), Either::Left(tcp))),
        Err(error) => Ok((None, timeout_at(due, other).await.ok().flatten().ok_or(error)?)),
    }
}

/// A connection from this node, whose outcome is noted.
pub(crate) async fn direct(
    lane: &Lane,
    due: Instant,
    limit: Duration,
) -> Result<(IpAddr, TcpStream), OriginError> {
    let outcome = dial::direct(lane, due, limit).await;
    let history = &lane.history;
    if outcome.is_err() {
        history.known().note_failed(history.now());
        return outcome;
    }
    let had_fallback = history.known().fallback().is_some();
    history.known().note_connected(history.now());
    history.is_forbidden.store(false, Ordering::Relaxed);
    if had_fallback {
        tracing::info!(origin = lane.address, "this node connects to the origin again");
    }
    outcome
}

/// The time of a TCP handshake; `None` if it fails, or another one just has.
pub(crate) async fn probe(lane: &Lane) -> Option<Duration> {
    if lane.history.known().is_failing(lane.history.now()) {
        return None;
    }
    let due = Instant::now() + PROBE_TIMEOUT;
    lane.name.addresses(due).await.ok()?;
    let began = Instant::now();
    direct(lane, due, PROBE_TIMEOUT).await.ok().map(|_| began.elapsed())
}

/// The faster of two probes, since a packet may be lost. If both fail, a fallback is looked for.
pub(crate) async fn rtt(lane: &Lane) -> Option<Duration> {
    let began = lane.history.now();
    lane.history.known().use_fallback(began);
    let (one, other) = join(probe(lane), probe(lane)).await;
    let fastest = one.into_iter().chain(other).min();
    if fastest.is_none() {
        drop(search(lane, began));
    }
    fastest
}

/// Finds out whether the fallback is still needed.
pub(super) async fn recheck(lane: Arc<Lane>) {
    drop(direct(&lane, Instant::now() + PROBE_TIMEOUT, PROBE_TIMEOUT).await);
}

async fn through_fallback(lane: &Lane) -> Option<Plain> {
    let node = lane.history.known().use_fallback(lane.history.now())?;
    let opened = lane.ways.relay.as_ref()?.open_fallback(node.clone(), lane.to.endpoint()).await;
    if opened.is_none() {
        lane.history.known().note_lost(&node);
    }
    opened.map(Either::Right)
}

/// Looks for a fallback. It is a task of its own, since it also serves later connections.
fn search(lane: &Lane, began: Moment) -> Option<JoinHandle<()>> {
    let history = lane.history.clone();
    let relay =
        lane.ways.relay.clone().filter(|_| !history.is_forbidden.load(Ordering::Relaxed))?;
    let endpoint = lane.to.endpoint();
    let origin = lane.address.clone();
    Some(tokio::spawn(async move {
        let _turn = history.searching.lock().await;
        if !history.known().needs_search(began, history.now()) {
            return;
        }
        let found = relay.find_fallback(endpoint).await;
        let mut known = history.known();
        known.note_search(began, history.now(), found);
        if let Some(through) = known.fallback() {
            tracing::warn!(origin, %through, "this node cannot connect to the origin: check its firewall");
        }
    }))
}
