//! Questions about caches between nodes: how full each is, what it has of a URL, and what to erase.

mod count;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use manage::view::Verified;
use model::limits::URL_BYTES_MAX;
use model::{Host, Invalid, NodeName, Path, Scope, Url};
use serve::World;
use storage::{Condition, DiskStatus, Store};
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use transport::{Links, Refused};
use wire::caches::{
    ANSWER_BYTES_MAX, Ask, DiskStat, Eviction, Hits, SiteUsage, Stat, Tagged, Told, Urls,
};
use wire::hello::Kind;

use crate::journal::Journal;
use crate::mesh::poll::{Question, poll};

/// How long a node may take to search or erase: all of a disk may have to be read.
const PATIENCE: Duration = Duration::from_secs(60);
/// The same for what it has in memory: one slow node must not hide the state of the others.
const SHORT_PATIENCE: Duration = Duration::from_secs(2);
/// Bytes for the names of tags and entries in one answer, so that it stays within its size.
const NAMES_BYTES_MAX: usize = ANSWER_BYTES_MAX / 16;
pub(crate) const ENTRIES_MAX: usize = (ANSWER_BYTES_MAX - NAMES_BYTES_MAX) / (URL_BYTES_MAX + 1024);
const DAY: f64 = 86_400.0;

/// Knows what this node has cached.
pub(crate) struct Caches {
    /// Has the purges.
    pub(crate) world: Arc<World>,
    /// Has the entries.
    pub(crate) store: Arc<Store>,
    /// Counts the requests.
    pub(crate) journal: Arc<Journal>,
    /// Held while the disks are read for a purge, so that only one count reads them.
    counting: Arc<Mutex<()>>,
}

impl Caches {
    pub(crate) fn of(
        world: &Arc<World>,
        store: &Arc<Store>,
        journal: &Arc<Journal>,
    ) -> Arc<Caches> {
        let (world, store, journal) = (world.clone(), store.clone(), journal.clone());
        Arc::new(Caches { world, store, journal, counting: Arc::default() })
    }

    /// Answers a peer.
    pub(crate) async fn answer(&self, question: &[u8]) -> Result<Bytes, Refused> {
        let ask = Ask::decode(question).map_err(|error| Refused(error.to_string()))?;
        Ok(self.tell(ask).await.encode())
    }

    async fn tell(&self, ask: Ask) -> Told {
        match ask {
            Ask::Stat => Told::Stat(self.stat()),
            Ask::Hits => Told::Hits(self.hits()),
            Ask::Usage => Told::Usage(self.usage()),
            Ask::CountOnDisks { purge, position } => self.count_on_disks(purge, position).await,
            Ask::Find(urls, max) => {
                let found = self.find(urls, max as usize).await;
                Told::Found(found.into_iter().map(|(held, _)| held).collect())
            }
            Ask::Explain(urls, max) => {
                Told::Explained(shortened(self.find(urls, max as usize).await))
            }
            Ask::Evicted(Urls { host, path, .. }) => {
                let host = host.as_ref().map_or("", Host::as_str);
                let found = self.store.memory().evicted(host, &path);
                let evicted = found.map(|storage::Eviction { ago, hits }| Eviction {
                    seconds: ago.as_secs(),
                    hits,
                });
                Told::Evicted(evicted)
            }
            Ask::Erase(url) => {
                let world = self.world.clone();
                // Frees the memory of what was purged.
                drop(spawn_blocking(move || sweep(&world)).await);
                let erased = self.store.erase(&url).await;
                Told::Erased(erased.map_err(|error| error.to_string()))
            }
        }
    }

    fn stat(&self) -> Stat {
        let memory = self.store.memory();
        Stat {
            entries: memory.len() as u64,
            bytes: memory.bytes(),
            bytes_max: memory.bytes_max(),
            disks: self.store.disks().into_iter().map(disk).collect(),
        }
    }

    fn usage(&self) -> Vec<SiteUsage> {
        let mut all = BTreeMap::<_, [Option<u64>; 2]>::new();
        for (name, bytes) in self.store.memory().usage() {
            all.entry(name).or_default()[0] = Some(bytes);
        }
        for (name, bytes) in self.store.disk_usage() {
            all.entry(name).or_default()[1] = Some(bytes);
        }
        let all = all.into_iter().map(|(name, [memory_bytes, disk_bytes])| SiteUsage {
            distribution: name.to_string(),
            memory_bytes,
            disk_bytes,
        });
        all.collect()
    }

    fn hits(&self) -> Hits {
        let served = self.journal.served();
        let hits: u64 = served.iter().map(|tier| tier.hits).sum();
        // The store counts a hit when it begins, and the journal when it has ended.
        let disk = self.store.disk_hits().min(hits);
        Hits { requests: served.iter().map(|tier| tier.requests).sum(), memory: hits - disk, disk }
    }

    async fn find(&self, urls: Urls, max: usize) -> Vec<Tagged> {
        let (world, store, max) = (self.world.clone(), self.store.clone(), max.min(ENTRIES_MAX));
        let search = move || {
            let mut found = serve::find(&world, &urls, max);
            for (directory, entry) in store.search_disks(&urls, max - found.len()) {
                let directory = directory.display().to_string();
                found.extend(serve::describe(&world, Some(&directory), &urls, &entry));
            }
            found
        };
        spawn_blocking(search).await.unwrap_or_default()
    }

    /// Asks this node and `others`. `None` for nodes that do not answer.
    pub(crate) async fn ask_all(
        &self,
        links: &Links,
        others: Vec<NodeName>,
        ask: Ask,
    ) -> Vec<(NodeName, Option<Told>)> {
        let (mut told, own) =
            futures_util::join!(ask_others(links, others, &ask), self.tell(ask.clone()));
        if let Ask::Explain(urls, max) = ask {
            // Earlier versions do not know this question.
            let silent =
                told.extract_if(.., |(_, told)| told.is_none()).map(|(name, _)| name).collect();
            told.extend(ask_others(links, silent, &Ask::Find(urls, max)).await);
        }
        told.push((self.world.name.clone(), Some(own)));
        told.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        told
    }
}

async fn ask_others(
    links: &Links,
    others: Vec<NodeName>,
    ask: &Ask,
) -> Vec<(NodeName, Option<Told>)> {
    let patience = match ask {
        Ask::Stat | Ask::Hits | Ask::Usage | Ask::Evicted(_) => SHORT_PATIENCE,
        Ask::CountOnDisks { position, .. } => count::timeout(*position) + count::GRACE,
        Ask::Find(..) | Ask::Erase(_) => PATIENCE,
        Ask::Explain(..) => PATIENCE / 3,
    };
    let question = Question { kind: Kind::Caches, message: ask.encode(), patience };
    poll(links, others, &question, Told::decode).await
}

/// Leaves out the names for which an answer has no room.
fn shortened(mut found: Vec<Tagged>) -> Vec<Tagged> {
    let mut bytes = 0;
    for (_, names) in &mut found {
        names.retain(|name| {
            bytes += size_of::<u64>() + name.len();
            bytes <= NAMES_BYTES_MAX
        });
    }
    found
}

fn sweep(world: &World) {
    let mut after = None;
    while let Some(next) = serve::sweep(world, after).next {
        after = Some(next);
    }
}

/// What is stored under `url`, or all that begins with it: first as a browser sends it, then as it
/// was typed if that differs.
pub(crate) fn urls(world: &World, url: &str, is_prefix: bool) -> Result<Vec<Urls>, Invalid> {
    if url.is_empty() && is_prefix {
        return Ok(vec![Urls { host: None, path: String::new(), is_prefix }]);
    }
    let Url { authority, path, target, .. } = Url::parse(url)?;
    // At the end of a prefix, a dot starts a name.
    let dot = if url.ends_with("/.") && path.query().is_none() { "." } else { "" };
    let mut all = Vec::from([Path::parse(&target)?, path].map(|path| match is_prefix {
        true => {
            Urls { host: Some(authority.host.clone()), path: format!("{path}{dot}"), is_prefix }
        }
        false => serve::stored_as(world, &authority.host, path),
    }));
    all.dedup();
    Ok(all)
}

/// What is stored under `url` in every spelling that a purge covers.
pub(crate) fn spellings(world: &World, url: &str) -> Result<Vec<Urls>, Invalid> {
    let Url { authority, path, .. } = Url::parse(url)?;
    let scope = Scope::Url { host: None, path };
    let all = scope.implied().into_iter().chain([scope]).filter_map(|scope| match scope {
        Scope::Url { path, .. } => Some(serve::stored_as(world, &authority.host, path)),
        _ => None,
    });
    let distinct: BTreeMap<_, _> = all.map(|urls| (urls.path.clone(), urls)).collect();
    Ok(distinct.into_values().collect())
}

/// Reads part `part` of disk number `disk` of this node.
pub(crate) fn verify(store: &Store, disk: u64, part: u64) -> Result<Verified, String> {
    let place = usize::try_from(disk).unwrap_or(usize::MAX);
    let read = store.verify(place, part).map_err(|error| error.to_string())?;
    Ok(match read {
        Some(storage::Verified { intact, damaged, segments: parts }) => {
            let next = if part + 1 < parts { [disk, part + 1] } else { [disk + 1, 0] };
            let next = Some(next).filter(|next| next[0] < store.disks().len() as u64);
            Verified { intact, damaged, next, parts }
        }
        None => Verified { intact: 0, damaged: 0, next: None, parts: 0 },
    })
}

fn disk(status: DiskStatus) -> DiskStat {
    let DiskStatus { directory, condition, bytes, entries, reads, written_bytes, uptime, dropped } =
        status;
    let per_day = written_bytes as f64 * DAY / uptime.as_secs_f64().max(3_600.0);
    DiskStat {
        directory: directory.display().to_string(),
        is_loading: condition == Condition::Loading,
        problem: match condition {
            Condition::Resting(problem) => Some(problem),
            Condition::Loading | Condition::Ready => None,
        },
        entries,
        bytes_max: bytes,
        reads,
        written_bytes,
        written_bytes_per_day: per_day as u64,
        dropped,
    }
}
