//! Copies entries ahead of demand: versioned files to a second node, and all that a retiring node
//! has to the next owners.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use http::header::{ETAG, LAST_MODIFIED};
use model::{CacheKey, Moment, NodeName, Object};
use ports::{Entry, Page};
use wire::transfer::{Cursor, Filter, HandOver, HandedOver, Offer, Request, Response};

use super::targets::{COPIES, holders, origin_of, successors};
use super::{Timeouts, before, get, is_intact, is_keepable, may_mean_missing, passes, stored};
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
    /// Versioned files may have lost their second copy.
    Repair,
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
            if send(&own, &peer, key, &entry, false).await == Response::Missing {
                own.fills.needs_repair.store(true, Ordering::Relaxed);
            }
        }
    }));
}

/// One step of the hand-over of a drained node.
pub fn hand_over(world: &World, request: HandOver) -> BoxFuture<'_, HandedOver> {
    Box::pin(step(world, request, Reason::Retirement))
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
                Some(segment) => match world.store.disk_page(segment, cursor.after, PAGE).await {
                    Ok(Some(page)) => page,
                    Ok(None) => break,
                    Err(_) => return HandedOver { failed: done.failed + 1, ..done },
                },
            };
        }
        if page.is_empty() {
            cursor = Cursor { segment: Some(cursor.segment.map_or(0, |it| it + 1)), after: None };
        }
        let mut offers = Vec::new();
        let mut bytes = offered_bytes;
        while offers.len() < PARALLEL_OFFERS && bytes < bytes_max && !page.is_empty() {
            let (key, entry) = page.remove(0);
            cursor.after = Some(key);
            bytes += entry.content_bytes();
            offers.push(place(world, key, entry, reason));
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
) -> Vec<(Response, u64)> {
    let is_local = matches!(&*entry, Entry::Derived(derived) if !derived.is_persistent);
    let is_needed = needs_two_copies(world, &entry);
    if is_local || reason == Reason::Repair && !is_needed || !passes(world, &entry, Filter::Any) {
        return Vec::new();
    }
    let targets = if is_needed { holders } else { successors };
    let mut peers = targets(world, &key, origin_of(world, &entry).as_ref());
    peers.retain(|it| *it != world.name || reason == Reason::Repair);
    peers.truncate(if is_needed { COPIES } else { 1 });
    let needs_room = !is_needed && entry.hits() == 0 && entry.content_bytes() > 0;
    let mut responses = Vec::new();
    if peers.is_empty() && is_needed {
        responses.push((Response::Missing, 0));
    }
    for peer in peers.iter().filter(|it| **it != world.name) {
        let response = match send(world, peer, key, &entry, needs_room).await {
            Response::NoRoom if is_needed => Response::Missing,
            // It was evicted or purged meanwhile.
            Response::Missing if stored(world, &key, Filter::Any).await.is_none() => continue,
            response => response,
        };
        responses.push((response, entry.content_bytes()));
    }
    responses
}

/// Whether `entry` is a versioned file, or may be needed to find one.
fn needs_two_copies(world: &World, entry: &Entry) -> bool {
    let state = world.ledger.state();
    let site = entry.distribution().and_then(|name| state.distribution(name));
    site.is_some_and(|site| site.versioned_files.is_on())
        && (matches!(entry, Entry::Varies(_)) || is_keepable(entry))
}

async fn send(
    world: &World,
    peer: &NodeName,
    key: CacheKey,
    entry: &Entry,
    needs_room: bool,
) -> Response {
    let offer = Offer {
        key,
        needs_room,
        is_keepable: is_intact(world, entry),
        version: version(entry),
        age: age(entry, world.host.now()),
    };
    let timeout = Timeouts::LONG.of(world, peer, entry.content_bytes()) * 3;
    let answer = before(world, timeout, world.peers.transfer(peer, Request::Offer(offer))).await;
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
            (false, true) => is_newer && !is_keepable(own) && !may_mean_missing(own),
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
