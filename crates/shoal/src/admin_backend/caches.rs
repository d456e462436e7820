//! Answers questions about the caches of all nodes.

use admin::view::{Cache, CachedEntries, Caches, Erased, ErasedOnNode, Verified};
use futures_util::future::{BoxFuture, OptionFuture, ready};
use futures_util::{FutureExt, join};
use model::NodeName;
use tokio::task::spawn_blocking;
use wire::caches::{Ask, Told};

use crate::admin_backend::{AdminBackend, Answer};
use crate::mesh::caches::{self, urls};

/// How many entries one node lists.
const ENTRIES_MAX: u32 = 1_000;

/// Asks all live nodes.
fn ask(backend: &AdminBackend, ask: Ask) -> BoxFuture<'static, Vec<(NodeName, Option<Told>)>> {
    let (links, caches) = (backend.links.clone(), backend.caches.clone());
    let peers = backend.follow.members.peers().into_iter();
    let others = peers.filter(|peer| peer.alive && peer.name != backend.me.name);
    let others = others.map(|peer| peer.name).collect();
    async move { caches.ask_all(&links, others, ask).await }.boxed()
}

pub(super) fn stat(backend: &AdminBackend) -> BoxFuture<'static, Caches> {
    let (stats, hits) = (ask(backend, Ask::Stat), ask(backend, Ask::Hits));
    async move {
        let (stats, hits) = join!(stats, hits);
        let cache = |(name, stat): (NodeName, _)| {
            let told = hits.iter().find(|(of, _)| *of == name).and_then(|(_, told)| told.as_ref());
            Cache::of(name.to_string(), stat).with_hits(told)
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
        Err(mistake) => return ready(Err(mistake)).boxed(),
    };
    let evicted = (!is_prefix).then(|| ask(backend, Ask::Evicted(urls.clone())));
    let question = if is_prefix { Ask::Find } else { Ask::Explain };
    let told = ask(backend, question(urls, ENTRIES_MAX));
    let named = |told: Vec<(NodeName, _)>| {
        told.into_iter().map(|(name, told)| (name.to_string(), told)).collect()
    };
    async move {
        let (told, evicted) = join!(told, OptionFuture::from(evicted));
        Ok(CachedEntries::of(named(told)).with_evictions(named(evicted.unwrap_or_default())))
    }
    .boxed()
}

pub(super) fn erase(backend: &AdminBackend, url: &str) -> BoxFuture<'static, Answer<Erased>> {
    let url = match urls(&backend.world, url, false) {
        Ok(url) => url,
        Err(mistake) => return ready(Err(mistake)).boxed(),
    };
    let told = ask(backend, Ask::Erase(url));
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
