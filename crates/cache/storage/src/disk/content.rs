//! Entries as they are written to disk.
//!
//! A copy remembers its ages. If it was written since the machine was started, they are exact; else
//! the wall clock says how much time has passed, and if that has gone backwards, the copy counts as
//! old. No proof of validation survives: nobody knows what was purged after the process had ended.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use caching::Terms;
use http::{HeaderName, StatusCode};
use model::fields::Fields;
use model::object::Head;
use model::{
    Attributes, CacheKey, DistributionName, Host, LogPosition, Moment, Object, Path, Secret, Tags,
};
use ports::{CachedResponse, Derived, DerivedKind, Entry, Selectors};
use serde::{Deserialize, Serialize};
use wire::caches::Urls;

use crate::disk::record::Record;

/// Longer than any lifetime and any lease.
const AGES: Duration = Duration::from_secs(100 * 365 * 86_400);

/// The bytes of the fields and the small body of one entry, with all names.
const ABOUT_BYTES_MAX: usize = 1024 * 1024;

/// The same without the fields and the body, for most entries.
const ABOUT_BYTES_USUAL: usize = 320;

/// A record is found by one URL. That of a derived object with several has this path instead, and
/// is read to learn them.
pub(crate) const SEVERAL_PATHS: &str = "";

/// What is the same for all entries: the mesh, and the clocks.
pub struct Context {
    /// The clocks.
    pub host: Arc<dyn ports::Host>,
    /// The secret of the mesh that this node belongs to at the moment. What another mesh wrote has
    /// positions in another log.
    pub secret: Arc<dyn Fn() -> Secret + Send + Sync>,
    /// A hash of the machine's present boot.
    pub boot: u64,
}

/// When something was written.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Stamp {
    boot: u64,
    moment: Duration,
    since_1970: Duration,
}

#[derive(Debug, Serialize, Deserialize)]
struct About {
    mesh: u64,
    written: Stamp,
    content: Content,
}

#[derive(Debug, Serialize, Deserialize)]
enum Content {
    Varies(Vec<String>),
    Object(Copied),
    Manifest(Copied),
    Slice(Copied),
    VariesIn(DistributionName, Vec<String>),
    Derived(Copied, #[serde(with = "StoredKind")] DerivedKind, Vec<(Host, Path)>),
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "DerivedKind")]
enum StoredKind {
    Compressed,
    DictionaryHash,
    Delta { ordinary_bytes: u64 },
    Image,
}

#[derive(Debug, Serialize, Deserialize)]
struct Copied {
    distribution: DistributionName,
    host: Host,
    path: Path,
    tags: Vec<u64>,
    status: u16,
    fields: Bytes,
    body_bytes: u64,
    as_of: LogPosition,
    /// Moments, as time since the clock's start.
    requested_at: Duration,
    received_at: Duration,
    born_at: Duration,
    initial_age: Duration,
    lifetime: Duration,
    stale_while_revalidate: Option<Duration>,
    stale_if_error: Option<Duration>,
    must_revalidate: bool,
    no_cache: bool,
}

impl Context {
    fn mesh(&self) -> u64 {
        (self.secret)().mark("cache")
    }

    fn stamp(&self) -> Stamp {
        let since_1970 = self.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default();
        Stamp { boot: self.boot, moment: self.host.now().since_start(), since_1970 }
    }

    /// The record for `entry`; `None` if it is not worth the space.
    pub fn write(&self, key: CacheKey, entry: &Entry) -> Option<Record> {
        let (content, url, body) = match entry {
            Entry::Object(copy) => (Content::Object(Copied::of(copy)), self.url(copy), body(copy)),
            Entry::Slice(copy) => (Content::Slice(Copied::of(copy)), self.url(copy), body(copy)),
            Entry::Manifest(copy) => {
                (Content::Manifest(Copied::of(copy)), self.url(copy), Vec::new())
            }
            Entry::Varies(Selectors { fields, distribution }) => {
                let names = fields.iter().map(|name| name.as_str().to_owned()).collect();
                let content = match distribution {
                    Some(distribution) => Content::VariesIn(distribution.clone(), names),
                    None => Content::Varies(names),
                };
                (content, 0, Vec::new())
            }
            Entry::Derived(derived) if !derived.is_persistent => return None,
            Entry::Derived(derived) => {
                let Derived { copy, kind, other_urls, .. } = &**derived;
                let host = copy.object.attributes.host.as_str();
                let url = match other_urls.is_empty() {
                    true => self.url(copy),
                    false => url_mark(&(self.secret)(), host, SEVERAL_PATHS),
                };
                let others = other_urls.iter().map(|url| (url.host.clone(), url.path.clone()));
                (Content::Derived(Copied::of(copy), *kind, others.collect()), url, body(copy))
            }
        };
        let bytes = ABOUT_BYTES_USUAL + entry.copy().map_or(0, |it| it.object.head.headers.bytes());
        let about = About { mesh: self.mesh(), written: self.stamp(), content };
        Some(Record { key, url, about: wire::codec::encode_within(bytes, &about), body })
    }

    fn url(&self, copy: &CachedResponse) -> u64 {
        let Attributes { host, path, .. } = &*copy.object.attributes;
        url_mark(&(self.secret)(), host.as_str(), path.as_str())
    }

    /// How long ago `record` was first written.
    pub(crate) fn age_of(&self, record: &Record) -> Option<Duration> {
        let about: About = wire::codec::decode(&record.about, ABOUT_BYTES_MAX).ok()?;
        self.stamp().since_1970.checked_sub(about.written.since_1970)
    }

    /// The entry in `record`; `None` if another mesh or another version of the program wrote it.
    pub fn read(&self, record: Record) -> Option<Entry> {
        let about: About = wire::codec::decode(&record.about, ABOUT_BYTES_MAX).ok()?;
        if about.mesh != self.mesh() {
            return None;
        }
        let copy = |copied: Copied| copied.restore(about.written, self.stamp(), record.body);
        Some(match about.content {
            Content::Varies(names) => varies(&names, None)?,
            Content::VariesIn(distribution, names) => varies(&names, Some(distribution))?,
            Content::Object(copied) => Entry::Object(copy(copied)?),
            Content::Manifest(copied) => Entry::Manifest(copy(copied)?),
            Content::Slice(copied) => Entry::Slice(copy(copied)?),
            Content::Derived(copied, kind, others) => {
                let url = |(host, path)| {
                    Arc::new(Attributes { distribution: copied.distribution.clone(), host, path })
                };
                let other_urls = others.into_iter().map(url).collect();
                let copy = copy(copied)?;
                Entry::Derived(Box::new(Derived { copy, kind, other_urls, is_persistent: true }))
            }
        })
    }
}

fn varies(names: &[String], distribution: Option<DistributionName>) -> Option<Entry> {
    let names = names.iter().map(|name| HeaderName::from_lowercase(name.as_bytes()).ok());
    Some(Entry::Varies(Selectors { fields: names.collect::<Option<_>>()?, distribution }))
}

/// The distribution of the entry in `record`, which needs no body.
pub(crate) fn distribution_of(record: &Record) -> Option<DistributionName> {
    let about: About = wire::codec::decode(&record.about, ABOUT_BYTES_MAX).ok()?;
    match about.content {
        Content::Varies(_) => None,
        Content::VariesIn(distribution, _) => Some(distribution),
        Content::Object(copied)
        | Content::Manifest(copied)
        | Content::Slice(copied)
        | Content::Derived(copied, ..) => Some(copied.distribution),
    }
}

/// Whether one of `urls` is that of `entry`, or of one of its inputs.
pub(crate) fn has_url(entry: &Entry, urls: &Urls) -> bool {
    entry.other_urls().iter().map(Arc::as_ref).chain(entry.attributes()).any(|it| urls.include(it))
}

/// The mark by which all records of a URL are found.
pub(crate) fn url_mark(secret: &Secret, host: &str, path: &str) -> u64 {
    let mut marker = secret.marker();
    marker.read(host);
    marker.read(path);
    marker.mark()
}

/// The body, unless it lies with the fields.
fn body(copy: &CachedResponse) -> Vec<Bytes> {
    copy.object.pieces().to_vec()
}

impl Copied {
    fn of(copy: &CachedResponse) -> Copied {
        let CachedResponse { object, terms, born_at, .. } = copy;
        let Attributes { distribution, host, path } = object.attributes.as_ref().clone();
        let head = &object.head;
        Copied {
            distribution,
            host,
            path,
            tags: object.tags.to_stored(),
            status: head.status.as_u16(),
            fields: head.headers.packed().clone(),
            body_bytes: object.body_bytes,
            as_of: head.as_of,
            requested_at: head.requested_at.since_start(),
            received_at: head.received_at.since_start(),
            born_at: born_at.since_start(),
            initial_age: head.initial_age,
            lifetime: terms.lifetime,
            stale_while_revalidate: terms.stale_while_revalidate,
            stale_if_error: terms.stale_if_error,
            must_revalidate: terms.must_revalidate,
            no_cache: terms.no_cache,
        }
    }

    fn restore(self, written: Stamp, now: Stamp, body: Vec<Bytes>) -> Option<CachedResponse> {
        let (received_at, initial_age) = match written.boot == now.boot {
            true => (self.received_at, self.initial_age),
            false => {
                let stored = written.moment.saturating_sub(self.received_at);
                let then = stored.saturating_add(self.initial_age);
                let passed = now.since_1970.checked_sub(written.since_1970);
                (now.moment, passed.map_or(AGES, |passed| then.saturating_add(passed)))
            }
        };
        let (requested_at, born_at) = match written.boot == now.boot {
            true => (self.requested_at, self.born_at),
            false => (now.moment, Duration::ZERO),
        };
        let head = Head {
            status: StatusCode::from_u16(self.status).ok()?,
            headers: Fields::restore(self.fields)?,
            as_of: self.as_of,
            requested_at: Moment::at(requested_at),
            received_at: Moment::at(received_at),
            initial_age,
            proof_age: AGES,
        };
        let terms = Terms {
            lifetime: self.lifetime,
            stale_while_revalidate: self.stale_while_revalidate,
            stale_if_error: self.stale_if_error,
            must_revalidate: self.must_revalidate,
            no_cache: self.no_cache,
        };
        let (distribution, host, path) = (self.distribution, self.host, self.path);
        let attributes = Arc::new(Attributes { distribution, host, path });
        let tags = Tags::from_stored(self.tags);
        let object = Object::restore(attributes, tags, head, body, self.body_bytes);
        Some(CachedResponse::restore(object, terms, Moment::at(born_at)))
    }
}
