//! Copies entries ahead of demand: versioned files to a second node, and all that a retiring node
//! has to the next owners.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use http::header::{ETAG, LAST_MODIFIED};
use model::{CacheKey, Moment, NodeName, Object};
use ports::{DerivedKind, Entry, Page};
use wire::transfer::{Cursor, Filter, HandOver, HandedOver, Offer, Pass, Request, Response};

use super::targets::{COPIES, holders, origin_of, successors};
use super::{Timeouts, before, get, is_intact, may_mean_missing, passes, stored};
use crate::cache::keep;
use crate::world::World;

/// The entries that are read at a time, and those that are offered at a time.
const PAGE: usize = 256;
const PARALLEL_OFFERS: usize = 8;
/// A step ends after so many entries or this time, so that its caller can pause and show progress.
const STEP_ENTRIES: u64 = 20_000;
const STEP_TIME: Duration = Duration::from_secs(1);

/// Why a node goes through its cache.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reason {
    /// Versioned files may have lost their second copy with a node.
    Repair,
    /// Those in memory may have, and are about to lose this one.
    Stop,
    /// Second copies get no hits, so those of files in demand may have been evicted. The others
    /// are left to that.
    Refresh,
    Retirement,
}

/// Gives another node the versioned file that was just stored, and what selects it, under `keys`.
pub(crate) fn replicate(world: &Arc<World>, keys: Vec<CacheKey>) {
    let own = world.clone();
    world.host.spawn(Box::pin(async move {
        for key in keys {
            let Some(entry) = own.store.find(&key) else { continue };
            let peer = holders(&own, &key, origin_of(&own, &entry).as_ref())
                .into_iter()
                .find(|it| *it != own.name);
            let Some(peer) = peer else { continue };
            if send(&own, &peer, offer(&own, key, &entry, false), &entry).await == Response::Missing
            {
                own.fills.needs_repair.store(true, Ordering::Relaxed);
            }
        }
    }));
}

/// One step of the hand-over of a drained node.
pub fn hand_over(world: &World, request: HandOver) -> BoxFuture<'_, HandedOver> {
    Box::pin(async move {
        let mut done = step(world, request, Reason::Retirement).await;
        let next = match request.cursor.pass {
            Pass::All => has_versioned_files(world).then_some(Pass::Versioned),
            Pass::Versioned => Some(Pass::Verify),
            Pass::Verify => None,
        };
        done.next = done.next.or(next.map(|pass| Cursor { pass, ..Cursor::default() }));
        done.checked *= u64::from(request.cursor.pass == Pass::All);
        done
    })
}

pub(crate) fn has_versioned_files(world: &World) -> bool {
    world.ledger.state().distributions().any(|site| site.versioned_files.is_on())
}

/// Offers the entries after the cursor.
pub(crate) async fn step(world: &World, request: HandOver, reason: Reason) -> HandedOver {
    let HandOver { mut cursor, bytes_max } = request;
    let deadline = world.host.now().plus(STEP_TIME);
    let mut done = HandedOver::default();
    let mut page = Page::new();
    // Also of what a peer has already, since it may read that from its disk.
    let mut offered_bytes = 0;
    while world.tiers.may_vote() {
        if offered_bytes >= bytes_max || done.checked >= STEP_ENTRIES || world.host.now() > deadline
        {
            return HandedOver { next: Some(cursor), ..done };
        }
        if page.is_empty() {
            page = match cursor.segment {
                None => world.store.page(cursor.after, PAGE),
                Some(_) if matches!(reason, Reason::Stop | Reason::Refresh) => break,
                Some(segment) => match world.store.disk_page(segment, cursor.after, PAGE).await {
                    Ok(Some(page)) => page,
                    Ok(None) => break,
                    Err(_) => return HandedOver { failed: done.failed + 1, ..done },
                },
            };
        }
        if page.is_empty() {
            cursor = Cursor {
                segment: Some(cursor.segment.map_or(0, |it| it + 1)),
                after: None,
                ..cursor
            };
        }
        let mut offers = Vec::new();
        let mut bytes = offered_bytes;
        while offers.len() < PARALLEL_OFFERS && bytes < bytes_max && !page.is_empty() {
            let (key, entry) = page.remove(0);
            cursor.after = Some(key);
            bytes += entry.content_bytes();
            offers.push(place(world, key, entry, reason, cursor.pass));
        }
        done.checked += offers.len() as u64;
        for (response, bytes) in join_all(offers).await.into_iter().flatten() {
            offered_bytes += bytes;
            match response {
                Response::Present => {}
                Response::NoRoom => done.skipped += 1,
                Response::Stored => {
                    done.copied += 1;
                    done.copied_bytes += bytes;
                }
                _ => done.failed += 1,
            }
        }
    }
    done
}

/// Offers `entry` to the nodes that should have it. Returns their responses, each with its size.
async fn place(
    world: &World,
    key: CacheKey,
    entry: Arc<Entry>,
    reason: Reason,
    pass: Pass,
) -> Vec<(Response, u64)> {
    let is_local = matches!(&*entry, Entry::Derived(derived) if !matches!(derived.kind, DerivedKind::Delta { .. }));
    let is_needed = needs_two_copies(world, &entry);
    let is_wanted = match reason {
        Reason::Retirement if pass == Pass::All => !is_local,
        Reason::Retirement | Reason::Repair | Reason::Stop => is_needed,
        Reason::Refresh => is_needed && (entry.hits() > 0 || is_renewed(&entry, world.host.now())),
    };
    if !is_wanted || !passes(world, &entry, Filter::Any) {
        return Vec::new();
    }
    let targets = if is_needed { holders } else { successors };
    let mut peers = targets(world, &key, origin_of(world, &entry).as_ref());
    peers.retain(|it| *it != world.name || reason != Reason::Retirement);
    peers.truncate(if is_needed { COPIES } else { 1 });
    let needs_room = !is_needed && entry.hits() == 0 && entry.content_bytes() > 0;
    let mut responses = Vec::new();
    if peers.is_empty() && is_needed {
        responses.push((Response::Missing, 0));
    }
    for peer in peers.iter().filter(|it| **it != world.name) {
        let request = match pass {
            Pass::All | Pass::Versioned => offer(world, key, &entry, needs_room),
            Pass::Verify => Request::Has(key, Filter::Any),
        };
        let response = match send(world, peer, request, &entry).await {
            Response::NoRoom if is_needed => Response::Missing,
            // It was evicted or purged meanwhile.
            Response::Missing if stored(world, &key, Filter::Any).await.is_none() => continue,
            response => response,
        };
        responses.push((response, entry.content_bytes()));
    }
    let has_later_pass = is_needed && reason == Reason::Retirement && pass != Pass::Verify;
    responses.retain(|(response, _)| !has_later_pass || *response != Response::Missing);
    responses
}

/// Whether a request has lately renewed a kept file, which resets its hits.
fn is_renewed(entry: &Entry, now: Moment) -> bool {
    entry.copy().is_some_and(|it| it.object.tags.is_kept())
        && age(entry, now) < Duration::from_secs(3_600)
}

/// Whether `entry` is a versioned file, or may be needed to find one.
fn needs_two_copies(world: &World, entry: &Entry) -> bool {
    let state = world.ledger.state();
    let site = entry.distribution().and_then(|name| state.distribution(name));
    site.is_some_and(|site| site.versioned_files.is_on())
        && (matches!(entry, Entry::Varies(_)) || entry.is_keepable())
}

fn offer(world: &World, key: CacheKey, entry: &Entry, needs_room: bool) -> Request {
    let is_keepable = is_intact(world, entry);
    let age = age(entry, world.host.now());
    Request::Offer(Offer { key, needs_room, is_keepable, version: version(entry), age })
}

async fn send(world: &World, peer: &NodeName, request: Request, entry: &Entry) -> Response {
    let timeout = Timeouts::LONG.of(world, peer, entry.content_bytes()) * 3;
    let answer = before(world, timeout, world.peers.transfer(peer, request)).await;
    answer.map_or(Response::Missing, |(response, _)| response)
}

/// Gets what the node `from` offers, unless this one has the same or something newer.
pub(super) async fn accept(world: &World, from: &NodeName, offer: Offer) -> Response {
    let Offer { key, needs_room, .. } = offer;
    let is_as_good = |own: &Arc<Entry>| {
        let is_newer = age(own, world.host.now()) < offer.age;
        let is_same = version(own) == offer.version;
        match (is_intact(world, own), offer.is_keepable) {
            (true, true) => is_newer || is_same,
            (true, false) => true,
            (false, true) => is_newer && !own.is_keepable() && !may_mean_missing(own),
            (false, false) => is_newer || is_same && passes(world, own, Filter::Fresh),
        }
    };
    if let Some(own) = stored(world, &key, Filter::Any).await.filter(is_as_good) {
        keep::own(world, key, own);
        return Response::Present;
    }
    if needs_room && !world.store.has_room(&key) {
        return Response::NoRoom;
    }
    let Some(entry) = get(world, from, key, Filter::Any, Timeouts::LONG).await else {
        return Response::Missing;
    };
    keep::moved(world, key, entry, !needs_room);
    if world.store.find(&key).is_some() { Response::Stored } else { Response::NoRoom }
}

fn age(entry: &Entry, now: Moment) -> Duration {
    entry.copy().map_or(Duration::ZERO, |copy| copy.object.head.age_at(now))
}

fn version(entry: &Entry) -> u64 {
    let Some(Object { head, tags, body_bytes, .. }) = entry.copy().map(|it| &it.object) else {
        return 0;
    };
    let [etag, date] =
        [ETAG, LAST_MODIFIED].map(|name| head.headers.get(&name).unwrap_or_default());
    CacheKey::of(&[etag, date, &body_bytes.to_le_bytes(), &[tags.is_kept().into()]]).ring_point()
}
