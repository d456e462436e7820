//! Representation: a response to send, from the cache or from a fetch, with the permission to send
//! it.

use std::borrow::Cow;
use std::mem;
use std::sync::{Arc, OnceLock};

use caching::{ByteRange, Storability, Terms, Validators};
use control::PurgeStatus;
use futures_util::StreamExt;
use http::HeaderMap;
use model::fields::Common;
use model::object::Head;
use model::{LogPosition, Moment, Tags};
use ports::account::{Reading, Verdict};
use ports::body::Cut;
use ports::{Account, Body, CachedResponse, Entry, entry};
use wire::exchange::Privacy;

use crate::buffer::download::Download;
use crate::buffer::reader::Reader;
use crate::buffer::{FillHead, Sharing};
use crate::cache::gate::{Judge, ServePermit};
use crate::cache::lookup::Found;
use crate::cache_request::CacheRequest;
use crate::lend;
use crate::lineage::Lineage;
use crate::manifest::Manifest;
use crate::world::World;

/// The common fields that select a variant or state a lifetime.
const ABOUT_CACHING: [Common; 6] = [
    Common::named("cache-control"),
    Common::named("cdn-cache-control"),
    Common::named("edge-control"),
    Common::named("expires"),
    Common::named("surrogate-control"),
    Common::named("vary"),
];

/// A response to send: from the cache, or while it arrives.
pub struct Representation {
    pub(crate) form: Form,
    pub(crate) permit: ServePermit,
}

/// Where its head and body are.
pub(crate) enum Form {
    /// From the cache. Its head is unpacked when it is first needed.
    Stored(Arc<Entry>, OnceLock<Head>),
    /// From a fetch, while it arrives.
    Filling(Arc<FillHead>, Reader),
    /// A large object, whose slices come from the cache or from fetches.
    Sliced(Sliced),
}

/// What identifies content byte by byte. Few responses need it, so it is not read before.
pub(crate) enum Version {
    /// That of a cached response.
    Of(Arc<Entry>),
    /// That of a response that is arriving.
    Arriving(Arc<FillHead>),
    /// None that a cache could confirm.
    Unknown,
}

impl Version {
    pub(crate) fn read(self) -> Validators {
        match self {
            Version::Of(entry) => Validators::strong(&copy(&entry).object.head.headers.unpack()),
            Version::Arriving(fill_head) => Validators::strong(&fill_head.head.headers),
            Version::Unknown => Validators::default(),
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
        let form = match Manifest::of(key, &entry) {
            Some(manifest) => Form::Sliced(Sliced::stored(manifest)),
            None => Form::Stored(entry, OnceLock::new()),
        };
        Representation { form, permit }
    }

    pub fn head(&self) -> &Head {
        match &self.form {
            Form::Stored(entry, head) => head.get_or_init(|| copy(entry).object.head.unpacked()),
            Form::Filling(fill_head, ..) => &fill_head.head,
            Form::Sliced(sliced) => match &sliced.fill_head {
                Some(fill_head) => &fill_head.head,
                None => &sliced.manifest.head,
            },
        }
    }

    /// The head, or only its fields that select a variant or state a lifetime, which are unpacked sooner.
    pub fn partial_head(&self) -> Cow<'_, Head> {
        match &self.form {
            Form::Stored(entry, head) if head.get().is_none() => {
                let stored = &copy(entry).object.head;
                Cow::Owned(stored.with(stored.headers.unpack_only(&ABOUT_CACHING)))
            }
            Form::Stored(..) | Form::Filling(..) | Form::Sliced(..) => Cow::Borrowed(self.head()),
        }
    }

    /// Whether it is a redirect. This unpacks no head.
    #[inline]
    pub fn is_redirect(&self) -> bool {
        policy::follow::is_redirect(match &self.form {
            Form::Stored(entry, _) => copy(entry).object.head.status,
            Form::Filling(fill_head, _) => fill_head.head.status,
            Form::Sliced(_) => return false,
        })
    }

    /// Takes the header fields, to turn them into those sent. A cached head was unpacked for this
    /// response only, and has no fields afterwards. Other heads are shared, and are copied.
    pub(crate) fn take_headers(&mut self) -> HeaderMap {
        match &mut self.form {
            Form::Stored(entry, head) => {
                let stored = &copy(entry).object.head;
                let bare = OnceLock::from(stored.with(HeaderMap::new()));
                let unpacked = mem::replace(head, bare).into_inner();
                unpacked.map_or_else(|| stored.headers.unpack(), |head| head.headers)
            }
            Form::Filling(..) | Form::Sliced(..) => self.head().headers.clone(),
        }
    }

    pub fn body_bytes(&self) -> Option<u64> {
        match &self.form {
            Form::Stored(entry, ..) => Some(copy(entry).object.body_bytes),
            Form::Filling(fill_head, ..) => fill_head.body_bytes,
            Form::Sliced(sliced) => Some(sliced.manifest.length()),
        }
    }

    /// Has the body hashed while it is read, if it is arriving as a whole.
    pub fn read_along(&mut self) -> Option<Arc<Reading>> {
        match &mut self.form {
            Form::Filling(_, reader) => Some(reader.along()),
            Form::Stored(..) | Form::Sliced(..) => None,
        }
    }

    /// Whether its body can only be read once, from the first byte to the last.
    pub(crate) fn is_arriving(&self) -> bool {
        matches!(self.form, Form::Filling(..))
    }

    fn fill_head(&self) -> Option<&FillHead> {
        match &self.form {
            Form::Stored(..) => None,
            Form::Filling(fill_head, ..) => Some(fill_head),
            Form::Sliced(sliced) => sliced.fill_head.as_deref(),
        }
    }

    pub(crate) fn version(&self) -> Version {
        match &self.form {
            Form::Stored(entry, ..) => Version::Of(entry.clone()),
            Form::Filling(fill_head, ..) => Version::Arriving(fill_head.clone()),
            Form::Sliced(sliced) => Version::Of(sliced.manifest.entry().clone()),
        }
    }

    /// The cached response, if its body is stored with it.
    pub fn stored(&self) -> Option<&CachedResponse> {
        match &self.form {
            Form::Stored(entry, ..) => entry.copy(),
            Form::Filling(..) | Form::Sliced(..) => None,
        }
    }

    /// The cached entry, if it was in the cache before the request.
    pub(crate) fn cached(&self) -> Option<&Entry> {
        match &self.form {
            Form::Stored(entry, ..) => Some(entry),
            Form::Sliced(sliced) if sliced.fill_head.is_none() => Some(sliced.manifest.entry()),
            Form::Filling(..) | Form::Sliced(..) => None,
        }
    }

    /// The terms of its copy, if that was in the cache before the request.
    pub fn cached_terms(&self) -> Option<Terms> {
        self.cached().map(|entry| copy(entry).terms)
    }

    /// For which requests it may be stored.
    pub fn storability(&self, request: &CacheRequest) -> Storability {
        let judge = || request.storability(self.head().status, &self.head().headers);
        self.fill_head().and_then(|fill_head| fill_head.storability).unwrap_or_else(judge)
    }

    /// The `Cache-Status` members of the tiers above.
    pub(crate) fn trail(&self) -> &str {
        self.fill_head().map_or("", |fill_head| &fill_head.trail)
    }

    /// For how many seconds a cached response stays fresh.
    pub(crate) fn ttl(&self, now: Moment) -> Option<i64> {
        let copy = copy(self.cached()?);
        Some(copy.terms.ttl_at(copy.object.head.age_at(now)))
    }

    /// Whether other requests may get it too.
    pub fn is_shared(&self) -> bool {
        match self.fill_head().map(|fill_head| fill_head.sharing) {
            None | Some(Sharing::Variant(_)) => true,
            Some(Sharing::Nobody(_) | Sharing::Private(_)) => false,
        }
    }

    /// Who may get it, for the fill that takes it.
    pub(crate) fn privacy(&self) -> Privacy {
        if self.permit.is_private() {
            Privacy::Private
        } else if !self.is_shared() {
            Privacy::Unshared
        } else if self.is_stale() {
            Privacy::Stale
        } else {
            Privacy::Shared
        }
    }

    /// What an object that is derived from it inherits.
    pub(crate) fn lineage(&self, request: &CacheRequest) -> Lineage {
        let head = self.head();
        let terms = request.shared_terms(&self.storability(request));
        let copy = self.cached().and_then(Entry::copy);
        Lineage {
            url: request.resolved.stored_url.clone(),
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
        self.cached().is_some() && !matches!(&self.form, Form::Sliced(it) if is_coming(it))
    }

    /// Whether this tier or a higher one serves it stale.
    pub(crate) fn is_stale(&self) -> bool {
        self.permit.is_stale || self.fill_head().is_some_and(|fill_head| fill_head.is_stale)
    }

    pub(crate) fn is_sliced(&self) -> bool {
        matches!(&self.form, Form::Sliced(..))
    }

    /// The tags that the origin gave it.
    pub(crate) fn tags(&self) -> &Tags {
        match &self.form {
            Form::Stored(entry, ..) => &copy(entry).object.tags,
            Form::Filling(fill_head, ..) => &fill_head.tags,
            Form::Sliced(sliced) => &sliced.manifest.copy().object.tags,
        }
    }

    /// The body for a peer, which judges it on arrival. Of a large object, this is the open slice.
    pub(crate) fn into_body(self, world: &World) -> Body {
        match self.form {
            Form::Stored(entry, ..) => lend::body(&world.host, &entry, Cut::Whole),
            Form::Filling(fill_head, reader) => reader.into_body(fill_head.body_bytes),
            Form::Sliced(Sliced { manifest, start, .. }) => match start {
                Some((_, Opened::Stored(slice))) => lend::body(&world.host, &slice, Cut::Whole),
                Some((number, Opened::Coming(reader, _))) => {
                    let bytes = Some(manifest.slice_bytes(number));
                    Body::Stream { stream: reader.boxed(), bytes }
                }
                None => Body::Empty,
            },
        }
    }
}

fn copy(entry: &Entry) -> &CachedResponse {
    entry.copy().expect("only objects are represented")
}

/// A large object as a response.
#[derive(Debug)]
pub(crate) struct Sliced {
    pub(crate) manifest: Manifest,
    /// What is known of the fetch that brought it; `None` if the manifest was in the cache.
    pub(crate) fill_head: Option<Arc<FillHead>>,
    /// Whether the request has started that fetch.
    pub(crate) is_own_fetch: bool,
    /// The response that is arriving with slices that the request needs, if there is one.
    pub(crate) download: Option<Arc<Download>>,
    /// The slice with which the response begins, if it has any content; it is already open.
    pub(crate) start: Option<(u64, Opened)>,
}

impl Sliced {
    /// An object whose manifest was in the cache.
    pub(crate) fn stored(manifest: Manifest) -> Sliced {
        Sliced { manifest, fill_head: None, is_own_fetch: false, download: None, start: None }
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
            Some((_, Opened::Stored(entry))) => {
                let slice = entry.copy().expect("a slice is a copy");
                match Judge::new(world, request).slice(slice) {
                    PurgeStatus::Soft => as_of,
                    PurgeStatus::None | PurgeStatus::Hard => as_of.min(slice.object.head.as_of),
                }
            }
            None => as_of,
        }
    }
}

#[derive(Debug)]
pub(crate) enum Opened {
    Stored(Arc<Entry>),
    /// It is arriving, and reflects this log position.
    Coming(Reader, LogPosition),
}
