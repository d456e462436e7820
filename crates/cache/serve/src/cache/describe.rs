//! Describe: what operators see of the entries in a cache.

use std::iter;
use std::sync::Arc;

use control::PurgeStatus;
use http::header::ETAG;
use model::{Attributes, CacheKey, Host, Object, Path};
use ports::resolved::Resolved;
use ports::{DerivedKind, Entry};
use wire::caches::{Held, Tagged, Urls};

use crate::cache::rewritten;
use crate::world::World;

/// The number of entries read at a time.
const PAGE: usize = 1_024;

/// The URL under which the response to this one is stored.
pub fn stored_as(world: &World, host: &Host, path: Path) -> Urls {
    let state = world.ledger.state();
    let (host, path) = match state.alias_for(host) {
        None => (host.clone(), path),
        Some((_, distribution)) => {
            let path = policy::access::without_signature(distribution, path);
            let path = policy::asked(distribution, path);
            let asked =
                Attributes { distribution: distribution.name.clone(), host: host.clone(), path };
            let kept = Resolved::of(distribution.clone(), Arc::new(asked)).stored_url;
            (kept.host.clone(), kept.path.clone())
        }
    };
    Urls { host: Some(host), path: path.as_str().to_owned(), is_prefix: false }
}

/// Up to `max` entries in memory whose URL is one of `urls`.
pub fn find(world: &World, urls: &Urls, max: usize) -> Vec<Tagged> {
    entries(world).filter_map(|(_, entry)| describe(world, None, urls, &entry)).take(max).collect()
}

fn entries(world: &World) -> impl Iterator<Item = (CacheKey, Arc<Entry>)> {
    let first = Some(world.store.page(None, PAGE));
    iter::successors(first, |page| Some(world.store.page(Some(page.last()?.0), PAGE))).flatten()
}

/// The URL under which `entry` is stored, if it was fetched for one of `urls` by a rewrite.
pub fn rewritten_to(urls: &Urls, entry: &Entry) -> Option<Urls> {
    let object = &entry.copy()?.object;
    rewritten::urls(object).find(|url| urls.include(url))?;
    let Attributes { host, path, .. } = &*object.attributes;
    Some(Urls { host: Some(host.clone()), path: path.to_string(), is_prefix: false })
}

/// Calls `see` with the entries in memory, and deletes those for which it returns true.
pub fn delete_if(world: &World, mut see: impl FnMut(&Entry) -> bool) {
    for (key, entry) in entries(world).filter(|(_, entry)| see(entry)) {
        world.store.drop_if(&key, &entry);
    }
}

/// What `entry` is, which lies in `directory` or in memory, if its URL is one of `urls`.
pub fn describe(
    world: &World,
    directory: Option<&str>,
    urls: &Urls,
    entry: &Entry,
) -> Option<Tagged> {
    let copy = entry.copy()?;
    let rewritten_from = rewritten::urls(&copy.object).find(|url| urls.include(url));
    let Object { attributes, tags, head, body_bytes, .. } = &copy.object;
    let all =
        || entry.other_urls().iter().chain([attributes]).map(Arc::as_ref).chain(&rewritten_from);
    if !all().any(|url| urls.include(url)) {
        return None;
    }
    let state = world.ledger.state();
    let status = all().map(|url| state.purge_status(url, tags, head.as_of)).max()?;
    let last_purge = all().map(|url| state.last_hard_purge(url, tags)).max();
    let age = head.age_at(world.host.now());
    let kind = match entry {
        Entry::Manifest(_) => "large object",
        Entry::Slice(_) => "part",
        Entry::Derived(derived) => match derived.kind {
            DerivedKind::Compressed => "compressed",
            DerivedKind::DictionaryHash => "dictionary hash",
            DerivedKind::Delta { .. } => "delta",
            DerivedKind::Image => "image",
        },
        Entry::Object(_) | Entry::Varies(_) => "object",
    };
    let held = Held {
        directory: directory.map(str::to_owned),
        kind: kind.to_owned(),
        host: attributes.host.to_string(),
        path: attributes.path.as_str().to_owned(),
        status: head.status.as_u16(),
        bytes: *body_bytes,
        age: age.as_secs(),
        ttl: copy.terms.ttl_at(age),
        etag: String::from_utf8_lossy(head.headers.get(&ETAG).unwrap_or_default()).into_owned(),
        tags: tags.confirmed().marks().len() as u32,
        as_of: head.as_of,
        is_softened: status == PurgeStatus::Soft,
        purged: last_purge.filter(|_| status == PurgeStatus::Hard),
    };
    Some((held, caching::tag_names(&head.headers.unpack())))
}
