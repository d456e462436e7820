//! Representation: a response to send, from the cache or from a fetch, with the permission to send
//! it.

use std::mem;
use std::sync::{Arc, OnceLock};

use caching::{ByteRange, Storability, Validators};
use control::Standing;
use futures_util::StreamExt;
use http::HeaderMap;
use model::object::Head;
use model::{LogPosition, Moment, Tags};
use ports::account::{Reading, Verdict};
use ports::body::Cut;
use ports::{Account, Body, CachedResponse, Entry, entry};

use crate::cache::gate::{Judge, ServePermit};
use crate::cache::lookup::Found;
use crate::cache_request::CacheRequest;
use crate::fill::download::Download;
use crate::fill::reader::Reader;
use crate::fill::{Opening, Sharing};
use crate::lend;
use crate::lineage::Lineage;
use crate::manifest::Manifest;
use crate::world::World;

/// A response to send: from the cache, or while it arrives.
pub(crate) enum Representation {
    /// From the cache. Its head is unpacked when it is first needed.
    Stored(Arc<Entry>, OnceLock<Head>, ServePermit),
    /// From a fetch, while it arrives.
    Filling(Arc<Opening>, Reader, ServePermit),
    /// A large object, whose slices come from the cache or from fetches.
    Sliced(Sliced, ServePermit),
}

/// What identifies content byte by byte. Few responses need it, so it is not read before.
pub(crate) enum Version {
    /// That of a cached response.
    Of(Arc<Entry>),
    /// That of a response that is arriving.
    Arriving(Arc<Opening>),
    /// These strong validators.
    Known(Validators),
}

impl Version {
    /// The strong validators.
    pub(crate) fn read(self) -> Validators {
        match self {
            Version::Of(entry) => {
                let copy = entry.copy().expect("only objects are represented");
                Validators::strong(&copy.object.head.headers.unpack())
            }
            Version::Arriving(opening) => Validators::strong(&opening.head.headers),
            Version::Known(validators) => validators,
        }
    }
}

impl Representation {
    /// The copy that was `found`, as a response.
    pub(crate) fn found(
        found: Found,
        world: &World,
        request: &CacheRequest,
        account: &mut Account,
        verdict: Verdict,
    ) -> Representation {
        let key = found.key;
        let (entry, permit) = found.admit(world, request, account, verdict);
        match Manifest::of(key, &entry) {
            Some(manifest) => Representation::Sliced(Sliced::kept(manifest), permit),
            None => Representation::Stored(entry, OnceLock::new(), permit),
        }
    }

    fn copy(entry: &Entry) -> &CachedResponse {
        entry.copy().expect("only objects are represented")
    }

    /// Status, header fields and provenance.
    pub(crate) fn head(&self) -> &Head {
        match self {
            Representation::Stored(entry, head, _) => {
                head.get_or_init(|| Representation::copy(entry).object.head.unpacked())
            }
            Representation::Filling(opening, ..) => &opening.head,
            Representation::Sliced(sliced, _) => match &sliced.opening {
                Some(opening) => &opening.head,
                None => &sliced.manifest.head,
            },
        }
    }

    /// Takes the header fields, to turn them into those sent. A cached head was unpacked for this
    /// response only, and has no fields afterwards. Other heads are shared, and are copied.
    pub(crate) fn take_headers(&mut self) -> HeaderMap {
        match self {
            Representation::Stored(entry, head, _) => {
                let stored = &Representation::copy(entry).object.head;
                let bare = OnceLock::from(stored.with(HeaderMap::new()));
                let unpacked = mem::replace(head, bare).into_inner();
                unpacked.map_or_else(|| stored.headers.unpack(), |head| head.headers)
            }
            Representation::Filling(..) | Representation::Sliced(..) => self.head().headers.clone(),
        }
    }

    /// The size of the whole body in bytes, if known.
    pub(crate) fn body_bytes(&self) -> Option<u64> {
        match self {
            Representation::Stored(entry, ..) => {
                Some(Representation::copy(entry).object.body_bytes)
            }
            Representation::Filling(opening, ..) => opening.body_bytes,
            Representation::Sliced(sliced, _) => Some(sliced.manifest.length()),
        }
    }

    /// Has the body hashed while it is read, if it is arriving as a whole.
    pub(crate) fn read_along(&mut self) -> Option<Arc<Reading>> {
        match self {
            Representation::Filling(_, reader, _) => Some(reader.along()),
            Representation::Stored(..) | Representation::Sliced(..) => None,
        }
    }

    /// Whether its body can only be read once, from the first byte to the last.
    pub(crate) fn is_arriving(&self) -> bool {
        match self {
            Representation::Stored(..) | Representation::Sliced(..) => false,
            Representation::Filling(..) => true,
        }
    }

    fn opening(&self) -> Option<&Opening> {
        match self {
            Representation::Stored(..) => None,
            Representation::Filling(opening, ..) => Some(opening),
            Representation::Sliced(sliced, _) => sliced.opening.as_deref(),
        }
    }

    /// What identifies the content byte by byte.
    pub(crate) fn version(&self) -> Version {
        match self {
            Representation::Stored(entry, ..) => Version::Of(entry.clone()),
            Representation::Filling(opening, ..) => Version::Arriving(opening.clone()),
            Representation::Sliced(..) => Version::Known(Validators::strong(&self.head().headers)),
        }
    }

    /// The cached response, if its body is stored with it.
    pub(crate) fn stored(&self) -> Option<&CachedResponse> {
        match self {
            Representation::Stored(entry, ..) => entry.copy(),
            Representation::Filling(..) | Representation::Sliced(..) => None,
        }
    }

    /// The cached entry, if it was in the cache before the request.
    pub(crate) fn kept(&self) -> Option<&Entry> {
        match self {
            Representation::Stored(entry, ..) => Some(entry),
            Representation::Sliced(sliced, _) if sliced.opening.is_none() => {
                Some(sliced.manifest.entry())
            }
            Representation::Filling(..) | Representation::Sliced(..) => None,
        }
    }

    /// For which requests it may be stored, if its fetch has found that.
    pub(crate) fn storability(&self) -> Option<Storability> {
        self.opening()?.storability
    }

    /// The `Cache-Status` members of the tiers above.
    pub(crate) fn trail(&self) -> &str {
        self.opening().map_or("", |opening| &opening.trail)
    }

    /// For how many seconds a cached response stays fresh.
    pub(crate) fn ttl(&self, now: Moment) -> Option<i64> {
        let copy = Representation::copy(self.kept()?);
        Some(copy.terms.ttl_at(copy.object.head.age_at(now)))
    }

    /// Whether other requests may get it too.
    pub(crate) fn is_shared(&self) -> bool {
        match self.opening().map(|opening| opening.sharing) {
            None | Some(Sharing::Variant(_)) => true,
            Some(Sharing::Nobody(_) | Sharing::Private(_)) => false,
        }
    }

    /// What an object that is derived from it inherits.
    pub(crate) fn lineage(&self, request: &CacheRequest) -> Lineage {
        let head = self.head();
        let terms = request.shared_terms(&request.storability(head.status, &head.headers));
        let copy = self.kept().and_then(Entry::copy);
        Lineage {
            url: request.resolved.kept.clone(),
            other_urls: request.resolved.other_urls().cloned().collect(),
            tags: self.tags().clone(),
            head: head.with(HeaderMap::new()),
            born_at: copy.map_or_else(|| entry::born_at(head), |copy| copy.born_at),
            terms: terms.ok().filter(|_| self.is_shared()),
        }
    }

    /// Whether it needs no fetch to begin.
    pub(crate) fn is_cached(&self) -> bool {
        let is_coming = |sliced: &Sliced| matches!(sliced.start, Some((_, Opened::Coming(..))));
        self.kept().is_some() && !matches!(self, Representation::Sliced(it, _) if is_coming(it))
    }

    /// Whether this tier or a higher one serves it stale.
    pub(crate) fn is_stale(&self) -> bool {
        self.permit().is_stale || self.opening().is_some_and(|opening| opening.is_stale)
    }

    /// Whether its body consists of slices.
    pub(crate) fn is_sliced(&self) -> bool {
        matches!(self, Representation::Sliced(..))
    }

    /// The tags that the origin gave it.
    pub(crate) fn tags(&self) -> &Tags {
        match self {
            Representation::Stored(entry, ..) => &Representation::copy(entry).object.tags,
            Representation::Filling(opening, ..) => &opening.tags,
            Representation::Sliced(sliced, _) => &sliced.manifest.copy().object.tags,
        }
    }

    /// The permission to send it.
    pub(crate) fn permit(&self) -> &ServePermit {
        match self {
            Representation::Stored(_, _, permit)
            | Representation::Filling(_, _, permit)
            | Representation::Sliced(_, permit) => permit,
        }
    }

    /// The body for a peer, which judges it on arrival. Of a large object, this is the open slice.
    pub(crate) fn into_body(self, world: &World) -> Body {
        match self {
            Representation::Stored(entry, ..) => lend::body(&world.host, &entry, Cut::Whole),
            Representation::Filling(opening, reader, _) => reader.into_body(opening.body_bytes),
            Representation::Sliced(Sliced { manifest, start, .. }, _) => match start {
                Some((_, Opened::Kept(slice))) => lend::body(&world.host, &slice, Cut::Whole),
                Some((number, Opened::Coming(reader, _))) => {
                    let bytes = Some(manifest.slice_bytes(number));
                    Body::Stream { stream: reader.boxed(), bytes }
                }
                None => Body::Empty,
            },
        }
    }

    /// The permission to send it, without the response.
    pub(crate) fn into_permit(self) -> ServePermit {
        match self {
            Representation::Stored(_, _, permit)
            | Representation::Filling(_, _, permit)
            | Representation::Sliced(_, permit) => permit,
        }
    }
}

/// A large object as a response.
#[derive(Debug)]
pub(crate) struct Sliced {
    /// The object's head, length and slices.
    pub(crate) manifest: Manifest,
    /// What is known of the fetch that brought it; `None` if the manifest was in the cache.
    pub(crate) opening: Option<Arc<Opening>>,
    /// Whether the request has started that fetch.
    pub(crate) is_own_fetch: bool,
    /// The response that is arriving with slices that the request needs, if there is one.
    pub(crate) download: Option<Arc<Download>>,
    /// The slice with which the response begins, if it has any content; it is already open.
    pub(crate) start: Option<(u64, Opened)>,
}

impl Sliced {
    /// An object whose manifest was in the cache.
    pub(crate) fn kept(manifest: Manifest) -> Sliced {
        Sliced { manifest, opening: None, is_own_fetch: false, download: None, start: None }
    }

    /// The byte range of the open slice.
    pub(crate) fn range_at_hand(&self) -> Option<ByteRange> {
        let (number, _) = self.start.as_ref()?;
        caching::slice_range(*number, self.manifest.length())
    }

    /// The log position that both the manifest and the open slice reflect (rule R3). If a soft
    /// purge covers the slice, that of the manifest counts: it was confirmed since, by the strong
    /// `ETag` that they share (rule R14).
    pub(crate) fn as_of(&self, world: &World, request: &CacheRequest) -> LogPosition {
        let as_of = self.manifest.copy().object.head.as_of;
        match &self.start {
            Some((_, Opened::Coming(_, slice))) => as_of.min(*slice),
            Some((_, Opened::Kept(entry))) => {
                let slice = entry.copy().expect("a slice is a copy");
                match Judge::new(world, request).slice(slice) {
                    Standing::Softened => as_of,
                    Standing::Good | Standing::Old => as_of.min(slice.object.head.as_of),
                }
            }
            None => as_of,
        }
    }
}

/// A slice that can be read.
#[derive(Debug)]
pub(crate) enum Opened {
    /// It is in the cache.
    Kept(Arc<Entry>),
    /// It is arriving, and reflects this log position.
    Coming(Reader, LogPosition),
}
