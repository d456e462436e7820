use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use control::{Command, CommandId, Envelope, PurgeStatus, Times};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join, poll_fn, ready};
use model::limits::{CHANGES_INTERVAL, CHANGES_TOTAL_MAX, CHANGES_WAIT, PURGE_WAIT};
use model::{Distribution, Effect, Instance, Member, Moment, Path, Scope, Secret, Tiers};
use parking_lot::Mutex;
use wire::codec;
use wire::log::Entry;

use super::commit::USUAL_INTERVAL;
use super::*;
use crate::tests::in_group;
use crate::{Group, Host, ProposeError, Replica, Role, batch, has_only_viewer_changes};

const TICK: Duration = Duration::from_millis(10);

/// A clock that the test moves. Whoever sleeps is polled again without being woken.
#[derive(Clone, Default)]
struct Clock(Arc<Mutex<Duration>>, Arc<AtomicU64>);

impl Host for Clock {
    fn now(&self) -> Moment {
        Moment::at(*self.0.lock())
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        let (clock, until) = (self.clone(), self.now().plus(time));
        poll_fn(move |_| if clock.now() >= until { Poll::Ready(()) } else { Poll::Pending }).boxed()
    }

    fn dice(&self) -> u128 {
        self.1.fetch_add(1, Ordering::Relaxed).into()
    }
}

/// The voters, of which the node is the leader. It applies what they commit, unless it lags.
#[derive(Clone, Default)]
struct Voters {
    log: Arc<Replica>,
    entries: Arc<Mutex<Vec<Bytes>>>,
    are_down: Arc<AtomicBool>,
}

impl Voters {
    fn commit(&self, entry: Bytes) -> (LogPosition, Bytes) {
        let mut entries = self.entries.lock();
        entries.push(entry.clone());
        let position = LogPosition::new(0, entries.len() as u64);
        (position, self.log.apply(position, &[entry]).unwrap().remove(0))
    }
}

impl Group for Voters {
    fn role(&self) -> Role {
        Role { leads: true, ..Role::default() }
    }

    fn propose(
        &self,
        entry: Bytes,
        _: Duration,
    ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>> {
        ready(match self.are_down.load(Ordering::Relaxed) {
            true => Err(ProposeError::NoQuorum("down".into())),
            false => Ok(self.commit(entry)),
        })
        .boxed()
    }

    fn confirm(&self, _: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>> {
        ready(Err(ProposeError::NotLeader)).boxed()
    }
}

struct Edge {
    node: Arc<Follow>,
    clock: Clock,
    voters: Voters,
    lags: bool,
    tasks: BoxFuture<'static, ()>,
}

impl Edge {
    /// An edge of a mesh with `shop` and so many other distributions, each with one change.
    fn with_sites(others: usize) -> Edge {
        let (clock, voters) = (Clock::default(), Voters::default());
        let founder = Member {
            name: "quiet".parse().unwrap(),
            instance: Instance(1),
            region: "eu".parse().unwrap(),
            tiers: Tiers::ALL,
            capacity: 100,
            address: ([127, 0, 0, 1], 7000).into(),
        };
        let (times, secret) = (Times { lease_ms: 10_000, recheck_ms: 1_000 }, Secret::new(1));
        let others: Vec<String> = (0..others).map(|number| format!("site{number}")).collect();
        let sites = others.iter().map(String::as_str).chain(["shop"]).map(|name| {
            let site = Distribution::of_origin(name.parse().unwrap(), "http://origin").unwrap();
            Command::put(Distribution { aliases: vec![url(name, "/").host], ..site })
        });
        let form = Command::Form { mesh: "lab".into(), founder, times, secret };
        let commands = (1..).zip([form].into_iter().chain(sites));
        let encode = |(id, command)| codec::encode(&Envelope::new(CommandId(id), command));
        voters.commit(Entry(commands.map(encode).collect()).encode());
        let node = in_group(clock.clone(), voters.clone());
        let own = node.clone();
        let tasks = async move { join(gather(&own), batch::clerk(&own)).await.0 }.boxed();
        let mut edge = Edge { node, clock, voters, lags: false, tasks };
        edge.pass(TICK);
        for name in &others {
            edge.change(name, "/");
        }
        edge.pass(USUAL_INTERVAL * 2);
        edge
    }

    fn change(&self, site: &str, path: &str) -> Queued {
        let Attributes { distribution, host, path } = url(site, path);
        let scopes = vec![Scope::Url { host: Some(host), path }];
        change(&self.node, &Invalidation { distribution, scopes, effect: Effect::Hard }, &[])
    }

    /// Runs the node for `time`.
    fn pass(&mut self, time: Duration) {
        for _ in 0..time.as_millis() / TICK.as_millis() {
            for _ in 0..4 {
                assert!(poll(&mut self.tasks).is_pending());
                if !self.lags {
                    let (entries, replica) = (self.voters.entries.lock(), &self.node.replica);
                    let applied = replica.applied().index();
                    let rest = &entries[applied as usize..];
                    replica.apply(LogPosition::new(0, applied + 1), rest).unwrap();
                }
            }
            *self.clock.0.lock() += TICK;
        }
    }

    fn end(&self) -> LogPosition {
        self.voters.log.applied()
    }

    /// Whether the log invalidates a copy of this URL from the position `as_of`.
    fn is_old(&self, site: &str, path: &str, as_of: LogPosition) -> bool {
        self.voters.log.state().purge_status(&url(site, path), &Tags::NONE, as_of)
            == PurgeStatus::Hard
    }

    fn pending(&self, path: &str) -> Option<Ticket> {
        self.node.pending_change(&url("shop", path), None)
    }
}

fn url(site: &str, path: &str) -> Attributes {
    let (host, path) = (model::Host::parse(site).unwrap(), Path::parse(path).unwrap());
    Attributes { distribution: site.parse().unwrap(), host, path }
}

fn poll<F: Future + Unpin>(future: &mut F) -> Poll<F::Output> {
    future.poll_unpin(&mut Context::from_waker(Waker::noop()))
}

#[test]
fn change_is_pending_until_this_node_has_applied_it() {
    let mut edge = Edge::with_sites(0);
    let (before, node) = (edge.end(), edge.node.clone());
    assert!(!node.has_pending_changes());
    edge.lags = true;
    let ticket = edge.change("shop", "/a").ticket;
    assert_eq!((edge.pending("/a"), edge.pending("/b")), (Some(ticket), None));
    let mut wait = pin!(node.await_change(ticket, CHANGES_WAIT));
    edge.pass(CHANGES_INTERVAL);
    assert!(edge.is_old("shop", "/a", before), "it is committed");
    assert!(node.has_pending_changes() && poll(&mut wait).is_pending());
    edge.lags = false;
    edge.pass(TICK);
    assert_eq!((poll(&mut wait), node.has_pending_changes()), (Poll::Ready(true), false));
    let noted = node.noted(ticket, &"shop".parse().unwrap());
    assert_eq!(noted, Some(Noted { position: edge.end(), is_alone: true }));
}

#[test]
fn steady_changes_make_one_log_entry_per_interval() {
    let mut edge = Edge::with_sites(0);
    let before = edge.end();
    for number in 0..1_000 {
        edge.change("shop", &format!("/{number}"));
        edge.pass(TICK);
    }
    edge.pass(TICK);
    assert_eq!(edge.end().index() - before.index(), 11, "in ten seconds");
    assert!((0..1_000).all(|number| edge.is_old("shop", &format!("/{number}"), before)));
}

#[test]
fn first_change_is_logged_at_once_and_the_next_within_a_second() {
    let mut edge = Edge::with_sites(0);
    let before = edge.end();
    edge.change("shop", "/a");
    edge.pass(TICK);
    assert!(edge.is_old("shop", "/a", before));
    edge.change("shop", "/b");
    edge.pass(Duration::from_secs(1) - TICK);
    assert!(!edge.is_old("shop", "/b", before) && edge.pending("/b").is_some());
    edge.pass(TICK);
    assert!(edge.is_old("shop", "/b", before) && !edge.node.has_pending_changes());
}

#[test]
fn awaited_changes_are_logged_at_once_up_to_ten_times_a_second() {
    let mut edge = Edge::with_sites(0);
    let node = edge.node.clone();
    edge.change("shop", "/a");
    edge.pass(TICK);
    let ticket = edge.change("shop", "/b").ticket;
    edge.pass(CHANGES_INTERVAL * 2);
    let mut wait = pin!(node.await_change(ticket, CHANGES_WAIT));
    assert!(poll(&mut wait).is_pending());
    edge.pass(TICK);
    assert_eq!(poll(&mut wait), Poll::Ready(true));

    let mut wait = pin!(node.await_change(edge.change("shop", "/c").ticket, CHANGES_WAIT));
    assert!(poll(&mut wait).is_pending());
    edge.pass(CHANGES_INTERVAL - TICK);
    assert!(poll(&mut wait).is_pending());
    edge.pass(TICK);
    assert_eq!(poll(&mut wait), Poll::Ready(true));

    edge.change("shop", "/d");
    edge.pass(CHANGES_INTERVAL * 2);
    assert!(edge.pending("/d").is_some(), "nobody waits for it");
}

#[test]
fn delay_of_a_batch_does_not_count_as_a_stalled_log() {
    let mut edge = Edge::with_sites(0);
    let node = edge.node.clone();
    edge.change("shop", "/a");
    edge.pass(TICK);
    edge.lags = true;
    let ticket = edge.change("shop", "/b").ticket;
    edge.pass(USUAL_INTERVAL + CHANGES_INTERVAL);
    let mut wait = pin!(node.await_change(ticket, CHANGES_WAIT));
    assert!(poll(&mut wait).is_pending());
    edge.lags = false;
    edge.pass(TICK);
    assert_eq!(poll(&mut wait), Poll::Ready(true));
}

#[test]
fn purge_of_a_tag_is_not_delayed() {
    let mut edge = Edge::with_sites(0);
    edge.change("shop", "/a");
    edge.pass(CHANGES_INTERVAL);
    let before = edge.end();
    let scopes = vec![Scope::Tag(model::Tag::parse("pages").unwrap())];
    let distribution = "shop".parse().unwrap();
    change(&edge.node, &Invalidation { distribution, scopes, effect: Effect::Hard }, &[]);
    edge.pass(TICK);
    assert!(edge.end() > before && !edge.node.has_pending_changes());
}

#[test]
fn entry_with_any_other_command_is_not_one_of_viewer_changes() {
    // The leader adds a command of its own to its first entry.
    let mut edge = Edge::with_sites(1);
    edge.change("shop", "/a");
    edge.pass(TICK);
    let entries = edge.voters.entries.lock();
    let [configuration, _, change] = &entries[..] else { panic!("{} entries", entries.len()) };
    let both = [change, configuration].map(|it| Entry::decode(it).unwrap().0).concat();
    assert!(has_only_viewer_changes(change));
    for other in [configuration, &Entry(both).encode(), &Bytes::from("unreadable")] {
        assert!(!has_only_viewer_changes(other));
    }
}

#[test]
fn changes_outlast_a_lost_quorum_and_nobody_waits_for_them_meanwhile() {
    let mut edge = Edge::with_sites(0);
    let (before, node) = (edge.end(), edge.node.clone());
    edge.voters.are_down.store(true, Ordering::Relaxed);
    let mut first = pin!(node.await_change(edge.change("shop", "/a").ticket, CHANGES_WAIT));
    assert!(poll(&mut first).is_pending());
    edge.pass(PURGE_WAIT * 3);
    assert_eq!(poll(&mut first), Poll::Ready(false));
    let later = node.await_change(edge.change("shop", "/b").ticket, CHANGES_WAIT);
    assert_eq!(later.now_or_never(), Some(false));
    assert!(edge.pending("/a").is_some() && edge.pending("/b").is_some());
    edge.voters.are_down.store(false, Ordering::Relaxed);
    edge.pass(Duration::from_secs(2));
    assert!(edge.is_old("shop", "/a", before) && edge.is_old("shop", "/b", before));
    assert!(!node.has_pending_changes() && !edge.is_old("shop", "/c", before));
}

#[test]
fn node_that_cannot_apply_the_log_still_logs_its_changes() {
    let mut edge = Edge::with_sites(0);
    let before = edge.end();
    edge.lags = true;
    for path in ["/a", "/b"] {
        edge.change("shop", path);
        edge.pass(Duration::from_secs(6));
        assert!(edge.is_old("shop", path, before) && edge.pending("/a").is_some(), "{path}");
    }
    edge.lags = false;
    edge.pass(TICK);
    assert!(!edge.node.has_pending_changes());
}

#[test]
fn polling_in_a_mesh_of_many_sites_costs_only_its_own_path() {
    let mut edge = Edge::with_sites(998);
    let (before, mut widenings) = (edge.end(), BTreeSet::new());
    let capacity = CHANGES_TOTAL_MAX / 2 / 1_000;
    for number in 0..10 * capacity {
        let queued = edge.change("shop", &format!("/socket.io/?t={number}"));
        widenings.extend(queued.widenings.iter().map(|widening| format!("{widening:?}")));
        edge.pass(TICK);
    }
    assert_eq!((edge.node.widenings(), widenings.len()), ([1, 0, 0], 1), "{widenings:?}");
    let last = edge.end();
    edge.change("shop", "/socket.io/?t=last");
    assert!(edge.pending("/socket.io/?t=last").is_some());
    assert!(edge.pending("/socket.io/?t=next").is_none(), "other polls do not wait");
    edge.change("shop", "/form");
    edge.pass(Duration::from_secs(2));
    assert!(edge.is_old("shop", "/socket.io/?t=last", last) && edge.is_old("shop", "/form", last));
    for (site, path) in [("shop", "/"), ("shop", "/socket.io/a.js"), ("site0", "/socket.io/?t=1")] {
        assert!(!edge.is_old(site, path, before), "{site}{path}");
    }
    let state = edge.voters.log.state();
    assert!(state.epochs_total() < 998 + capacity / 4, "{}", state.epochs_total());
    assert!(edge.end().index() - before.index() < 130, "one entry a second: {}", edge.end());
    assert_eq!(state.invalidations().count(), 0, "the list is for operators");
    let heard = edge.node.tentative();
    let polled = url("shop", "/socket.io/?t=1");
    assert_eq!(heard.purge_status(&polled, &Tags::NONE, Moment::START), PurgeStatus::None);
}

#[test]
fn urls_with_nothing_in_common_cost_their_site_its_oldest_copies() {
    let mut edge = Edge::with_sites(998);
    let before = edge.end();
    for number in 0..CHANGES_TOTAL_MAX / 1_000 + 100 {
        edge.change("shop", &format!("/{number}"));
        edge.pass(TICK);
    }
    assert_eq!(edge.node.widenings(), [0, 0, 1]);
    let recent = LogPosition::new(0, edge.end().index() - 5);
    assert!(edge.is_old("shop", "/page", before) && !edge.is_old("shop", "/page", recent));
    assert!(!edge.is_old("site0", "/page", before));
}

#[test]
fn node_that_stops_logs_its_changes_without_a_pause() {
    let mut edge = Edge::with_sites(0);
    let (before, node) = (edge.end(), edge.node.clone());
    edge.change("shop", "/a");
    edge.pass(TICK);
    edge.change("shop", "/b");
    node.retire();
    let mut flushed = pin!(flush(&node, CHANGES_WAIT));
    assert!(poll(&mut flushed).is_pending());
    edge.pass(TICK);
    assert_eq!((poll(&mut flushed), edge.is_old("shop", "/b", before)), (Poll::Ready(true), true));
}
