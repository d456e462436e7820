//! Answers questions about the caches of all nodes.

use std::collections::BTreeMap;

use follow::{Found, Purpose};
use futures_util::future::{BoxFuture, OptionFuture, join_all, ready};
use futures_util::{FutureExt, join};
use manage::view::{Cache, CachedEntries, Caches, Erased, ErasedOnNode, Verified};
use model::{Invalidation, NodeName};
use tokio::task::spawn_blocking;
use wire::caches::{Ask, Told};

use crate::admin_backend::{AdminBackend, Answer};
use crate::mesh::caches::{self, spellings, urls};

/// How many entries one node lists. It is asked for one more, which shows that the list is cut.
const LISTED_MAX: usize = caches::ENTRIES_MAX - 1;

/// Asks all live nodes. Those that seem dead do not answer.
fn ask(backend: &AdminBackend, ask: Ask) -> BoxFuture<'static, Vec<(NodeName, Option<Told>)>> {
    let (links, caches) = (backend.links.clone(), backend.caches.clone());
    let (alive, dead) = others(backend);
    async move {
        let mut told = caches.ask_all(&links, alive, ask).await;
        told.extend(dead.into_iter().map(|name| (name, None)));
        told.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        told
    }
    .boxed()
}

/// Asks the same about several URLs, and merges the answers of each node.
fn ask_each(
    backend: &AdminBackend,
    asks: impl Iterator<Item = Ask>,
) -> BoxFuture<'static, Vec<(NodeName, Option<Told>)>> {
    let answers = join_all(asks.map(|one| ask(backend, one)));
    async move {
        let mut nodes = BTreeMap::<_, Vec<_>>::new();
        for (name, told) in answers.await.into_iter().flatten() {
            nodes.entry(name).or_default().push(told);
        }
        let merged = |all: Vec<_>| all.into_iter().reduce(|one, other| merge(one?, other?))?;
        nodes.into_iter().map(|(name, all)| (name, merged(all))).collect()
    }
    .boxed()
}

fn merge(one: Told, other: Told) -> Option<Told> {
    match (one, other) {
        (Told::Found(one), Told::Found(other)) => Some(Told::Found([one, other].concat())),
        (Told::Explained(one), Told::Explained(other)) => {
            Some(Told::Explained([one, other].concat()))
        }
        (Told::Erased(one), Told::Erased(other)) => {
            Some(Told::Erased(one.and_then(|records| Ok(records.saturating_add(other?)))))
        }
        (_, _) => None,
    }
}

/// The other nodes that seem alive, and those that seem dead.
fn others(backend: &AdminBackend) -> (Vec<NodeName>, Vec<NodeName>) {
    let peers = backend.follow.members.peers();
    let names = |alive: bool| {
        let some = peers.iter().filter(|peer| peer.alive == alive && peer.name != backend.me.name);
        some.map(|peer| peer.name.clone()).collect()
    };
    (names(true), names(false))
}

/// Counts what `purge` covers in the memory and on the disks of all nodes.
pub(super) fn search(
    backend: &AdminBackend,
    purge: Invalidation,
    purpose: Purpose,
) -> BoxFuture<'static, Vec<(NodeName, Option<Found>)>> {
    let (follow, links) = (backend.follow.clone(), backend.links.clone());
    let (caches, (_, mut dead)) = (backend.caches.clone(), others(backend));
    async move {
        let mut found = follow::search(&follow, purge.clone(), purpose).await;
        caches.add_disk_counts(&links, (purge, purpose), &mut found).await;
        dead.retain(|name| found.iter().all(|(asked, _)| asked != name));
        found.extend(dead.into_iter().map(|name| (name, None)));
        found
    }
    .boxed()
}

pub(super) fn stat(backend: &AdminBackend) -> BoxFuture<'static, Caches> {
    let [stats, hits, usage] = [Ask::Stat, Ask::Hits, Ask::Usage].map(|one| ask(backend, one));
    async move {
        let (stats, hits, usage) = join!(stats, hits, usage);
        let cache = |(name, stat): (NodeName, _)| {
            let [hits, usage] = [&hits, &usage].map(|all| {
                all.iter().find(|(of, _)| *of == name).and_then(|(_, told)| told.as_ref())
            });
            Cache::of(name.to_string(), stat).with_hits(hits).with_usage(usage)
        };
        Caches { nodes: stats.into_iter().map(cache).collect() }
    }
    .boxed()
}

pub(super) fn entries(
    backend: &AdminBackend,
    url: &str,
    is_prefix: bool,
) -> BoxFuture<'static, Answer<CachedEntries>> {
    let urls = match urls(&backend.world, url, is_prefix) {
        Ok(urls) => urls,
        Err(invalid) => return ready(Err(invalid.to_string())).boxed(),
    };
    let evicted = (!is_prefix).then(|| ask(backend, Ask::Evicted(urls[0].clone())));
    let question = if is_prefix { Ask::Find } else { Ask::Explain };
    let told = ask_each(backend, urls.into_iter().map(|one| question(one, LISTED_MAX as u32 + 1)));
    let stats = ask(backend, Ask::Stat);
    let named = |told: Vec<(NodeName, _)>| {
        told.into_iter().map(|(name, told)| (name.to_string(), told)).collect()
    };
    async move {
        let (told, stats, evicted) = join!(told, stats, OptionFuture::from(evicted));
        let entries = CachedEntries::of(named(told), LISTED_MAX).with_disks(named(stats));
        Ok(entries.with_evictions(named(evicted.unwrap_or_default())))
    }
    .boxed()
}

pub(super) fn erase(backend: &AdminBackend, url: &str) -> BoxFuture<'static, Answer<Erased>> {
    let urls = match spellings(&backend.world, url) {
        Ok(urls) => urls,
        Err(invalid) => return ready(Err(invalid.to_string())).boxed(),
    };
    let told = ask_each(backend, urls.into_iter().map(Ask::Erase));
    let node = |(name, told): (NodeName, _)| ErasedOnNode::of(name.to_string(), told);
    async move { Ok(Erased { nodes: told.await.into_iter().map(node).collect() }) }.boxed()
}

pub(super) fn verify(
    backend: &AdminBackend,
    disk: u64,
    part: u64,
) -> BoxFuture<'static, Answer<Verified>> {
    let store = backend.store.clone();
    let read = spawn_blocking(move || caches::verify(&store, disk, part));
    async move { read.await.map_err(|error| error.to_string())? }.boxed()
}
