//! Cache entries: a response, a part of a large one, or the fields named by a resource's `Vary`.

pub mod weight;
pub mod proof;
mod derived;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use caching::Terms;
use http::HeaderName;
use model::fields::{Common, stored};
use model::limits::CHUNK_BYTES_MAX;
use model::object::Head;
use model::position::Watermark;
use model::{Attributes, DistributionName, Moment, Object, Tags};

pub use derived::{Derived, DerivedKind};

/// What the store holds under one key.
#[derive(Debug)]
pub enum Entry {
    /// An object.
    Object(CachedResponse),
    /// The head of a large object. Its body is stored in slices, each under its own key.
    Manifest(CachedResponse),
    /// One slice of a large object, with the head of the response that it came in.
    Slice(CachedResponse),
    /// What was computed from objects.
    Derived(Box<Derived>),
    /// The fields that select a variant of a resource. The variants are stored under derived keys.
    Varies(Selectors),
}

/// The fields that select a variant of a resource.
#[derive(Debug)]
pub struct Selectors {
    /// Their names.
    pub fields: Box<[HeaderName]>,
    /// Whose share of the cache they count towards; unknown if an earlier version stored them.
    pub distribution: Option<DistributionName>,
}

/// A cached object, with values that are computed once when it is stored.
#[derive(Debug)]
pub struct CachedResponse {
    /// The response.
    pub object: Object,
    /// How long and under which conditions it may be served.
    pub terms: Terms,
    /// The log position up to which purges have been checked for it.
    pub checked: Watermark,
    /// The latest time at which the origin can have made its content, by this node's clock.
    pub born_at: Moment,
    /// When a soft purge was first found to cover it, in nanoseconds; zero if none was.
    softened_at: AtomicU64,
    /// Until when it is served stale without asking the origin, because the origin failed, and how
    /// many requests it has answered.
    excuse: Stamp,
    /// When a reader last read a part of it, and its [`Preparation`] once that is known.
    read_at: Stamp,
}

/// The `softened_at` of a copy that comes from a disk.
const RESTORED: u64 = 1;

/// The bit beside the [`Preparation`] of a copy that is known to be unrestricted.
const UNRESTRICTED: u8 = 8;
/// The number of hits that are counted: writing to popular objects at each would slow them down.
pub const HITS_MAX: u8 = 15;

/// What the stored head of an object needs in a plain hit (`respond::prepared`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Preparation {
    /// More than a patch.
    Unfit = 1,
    /// No viewer gets the body compressed here.
    Plain,
    /// Some viewers may, which its `Vary` does not say.
    Encodable,
    /// Some viewers may, and its `Vary` says so.
    EncodableWithVary,
}

/// A time in seconds that only moves forward, and in its lowest four bits a small number: fields
/// of their own would take more memory in each copy.
#[derive(Debug, Default)]
struct Stamp(AtomicU32);

impl Stamp {
    const NUMBER: u32 = 15;

    fn update(&self, how: impl Fn(u32) -> Option<u32>) -> Option<u32> {
        self.0.try_update(Ordering::Relaxed, Ordering::Relaxed, how).ok()
    }

    /// Raises the time to `moment`, rounded up to a full second.
    fn reach(&self, moment: Moment) {
        let seconds = moment.since_start().as_nanos().div_ceil(1_000_000_000);
        let until = u32::try_from(16 * seconds).unwrap_or(!Stamp::NUMBER);
        self.update(|old| (old < until).then_some(until | old & Stamp::NUMBER));
    }

    fn second(&self) -> u32 {
        self.0.load(Ordering::Relaxed) / 16
    }

    fn number(&self) -> u8 {
        (self.0.load(Ordering::Relaxed) & Stamp::NUMBER) as u8
    }

    fn set_bits(&self, bits: u8) {
        self.update(|old| Some(old | u32::from(bits)));
    }

    /// Adds one to the number, up to [`HITS_MAX`], and returns whether it was zero.
    fn count(&self) -> bool {
        self.update(|old| (old & Stamp::NUMBER < u32::from(HITS_MAX)).then(|| old + 1))
            .is_some_and(|old| old & Stamp::NUMBER == 0)
    }
}

impl Entry {
    /// The response or part of one that purges can cover.
    pub fn copy(&self) -> Option<&CachedResponse> {
        match self {
            Entry::Object(copy) | Entry::Manifest(copy) | Entry::Slice(copy) => Some(copy),
            Entry::Derived(derived) => Some(&derived.copy),
            Entry::Varies(_) => None,
        }
    }

    /// The content of an object or manifest under another `head`. It was made by `born_at`.
    pub fn under(&self, head: &Head, tags: Tags, terms: Terms, born_at: Moment) -> Entry {
        let old = &self.copy().expect("only copies have content").object;
        let mut object = Object::new(old.attributes.clone(), tags, head, old.body().to_vec());
        object.body_bytes = old.body_bytes;
        let copy = CachedResponse::new(object, terms).born_by(born_at);
        match self {
            Entry::Manifest(_) => Entry::Manifest(copy),
            Entry::Object(_) | Entry::Slice(_) | Entry::Derived(_) | Entry::Varies(_) => {
                Entry::Object(copy)
            }
        }
    }

    /// Bytes of body in this entry.
    pub fn content_bytes(&self) -> u64 {
        match self {
            Entry::Object(copy) | Entry::Slice(copy) => copy.object.body_bytes,
            Entry::Derived(derived) => derived.copy.object.body_bytes,
            Entry::Manifest(_) | Entry::Varies(_) => 0,
        }
    }

    /// Whether it counts as an object in statistics; slices and derived objects do not.
    pub fn is_object(&self) -> bool {
        match self {
            Entry::Object(_) | Entry::Manifest(_) => true,
            Entry::Slice(_) | Entry::Derived(_) | Entry::Varies(_) => false,
        }
    }

    /// Whether it is a versioned file that would be served after the origin has lost it.
    pub fn is_keepable(&self) -> bool {
        let Entry::Object(CachedResponse { object, .. }) = self else { return false };
        object.tags.is_versioned()
            && !caching::has_added_tag(&object.head.headers.unpack(), model::tag::CREDENTIALED)
    }

    /// Whether readers do not own it, and rely on the store to hold it for them.
    pub fn is_lent(&self) -> bool {
        self.content_bytes() > CHUNK_BYTES_MAX as u64
    }

    /// Its body, if that is lent.
    pub fn lent_body(&self) -> &[Bytes] {
        self.copy().filter(|_| self.is_lent()).map_or(&[], |copy| copy.object.pieces())
    }

    /// Whether it comes from a disk.
    pub fn is_restored(&self) -> bool {
        self.copy().is_some_and(CachedResponse::is_restored)
    }

    /// The distribution and URL that it belongs to.
    pub fn attributes(&self) -> Option<&Attributes> {
        self.copy().map(|copy| &*copy.object.attributes)
    }

    /// The URLs besides its own whose purges cover it.
    pub fn other_urls(&self) -> &[Arc<Attributes>] {
        if let Entry::Derived(derived) = self { &derived.other_urls } else { &[] }
    }

    /// The distribution that it belongs to.
    pub fn distribution(&self) -> Option<&DistributionName> {
        match self {
            Entry::Varies(selectors) => selectors.distribution.as_ref(),
            Entry::Object(_) | Entry::Manifest(_) | Entry::Slice(_) | Entry::Derived(_) => {
                self.attributes().map(|attributes| &attributes.distribution)
            }
        }
    }

    /// Notes that it answers a request, and returns whether this is the first one.
    pub fn note_hit(&self) -> bool {
        self.copy().is_some_and(|copy| copy.excuse.count())
    }

    /// How many requests it has answered from the cache, up to [`HITS_MAX`].
    pub fn hits(&self) -> u8 {
        self.copy().map_or(0, |copy| copy.excuse.number())
    }

    /// The second in which a reader last read a part of it.
    pub fn read_at(&self) -> u32 {
        self.copy().map_or(0, |copy| copy.read_at.second())
    }
}

impl CachedResponse {
    /// A copy of `object` under `terms`, not yet checked against purges.
    pub fn new(object: Object, terms: Terms) -> CachedResponse {
        let checked = Watermark::at(object.head.as_of);
        let born_at = born_at(&object.head);
        CachedResponse {
            object,
            terms,
            checked,
            born_at,
            softened_at: AtomicU64::default(),
            excuse: Stamp::default(),
            read_at: Stamp::default(),
        }
    }

    /// A copy that comes from a disk. It does not know when a soft purge was first found.
    pub fn restore(object: Object, terms: Terms, born_at: Moment) -> CachedResponse {
        let softened_at = AtomicU64::new(RESTORED);
        CachedResponse { softened_at, ..CachedResponse::new(object, terms).born_by(born_at) }
    }

    /// Whether it comes from a disk.
    pub fn is_restored(&self) -> bool {
        self.softened_at.load(Ordering::Relaxed) == RESTORED
    }

    /// When a soft purge was first found to cover it. The caller has found one at `now`.
    pub fn softened_since(&self, now: Moment) -> Moment {
        let nanos = |moment: Moment| moment.since_start().as_nanos() as u64;
        let first = self.softened_at.compare_exchange(
            0,
            nanos(now).max(RESTORED + 1),
            Ordering::Relaxed,
            Ordering::Relaxed,
        );
        first.map_or_else(|since| Moment::at(Duration::from_nanos(since)), |_| now)
    }

    /// Allows serving it stale until `moment` without asking the origin.
    pub fn excuse_until(&self, moment: Moment) {
        self.excuse.reach(moment);
    }

    /// Whether it may be served stale at `now` without asking the origin.
    pub fn is_excused_at(&self, now: Moment) -> bool {
        now.since_start().as_secs() < u64::from(self.excuse.second())
    }

    /// Notes that a reader reads a part of it at `now`.
    pub fn note_reading(&self, now: Moment) {
        self.read_at.reach(now);
    }

    /// What its head needs in a plain hit; `find` is only asked the first time.
    pub fn preparation(&self, find: impl FnOnce() -> Preparation) -> Preparation {
        use Preparation::{Encodable, EncodableWithVary, Plain, Unfit};
        let number = self.read_at.number() & !UNRESTRICTED;
        let mut all = [Unfit, Plain, Encodable, EncodableWithVary].into_iter();
        all.find(|known| *known as u8 == number).unwrap_or_else(|| {
            let found = find();
            self.read_at.set_bits(found as u8);
            found
        })
    }

    /// Whether it has a `Set-Cookie`.
    pub fn sets_cookie(&self) -> bool {
        self.object.head.headers.first(const { Common::named("set-cookie") }).is_some()
    }

    /// Whether it sets a cookie, or is only for anonymous requests. If not, its fields are only read
    /// the first time.
    pub fn is_restricted(&self) -> bool {
        if self.read_at.number() & UNRESTRICTED != 0 {
            return false;
        }
        let is_restricted =
            self.sets_cookie() || stored::anonymous_copy(&self.object.head.headers).is_some();
        self.read_at.set_bits(if is_restricted { 0 } else { UNRESTRICTED });
        is_restricted
    }

    /// Sets the time when its content was made to `born_at`, if that is earlier.
    pub fn born_by(self, born_at: Moment) -> CachedResponse {
        CachedResponse { born_at: self.born_at.min(born_at), ..self }
    }
}

/// When the origin made a response, by this node's clock; tentative purges are compared with it. A
/// `Date` has whole seconds, so the response may be up to a second younger than it says, but not
/// younger than the request for it.
pub fn born_at<F>(head: &Head<F>) -> Moment {
    let received = head.received_at.since_start().saturating_add(Duration::from_secs(1));
    Moment::at(received.saturating_sub(head.initial_age)).min(head.requested_at)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, StatusCode};
    use model::LogPosition;

    use super::*;

    #[test]
    fn hits_are_counted_up_to_a_limit_whatever_else_happens() {
        let excuse = Stamp::default();
        let first = (0..20).filter(|_| excuse.count()).count();
        let at = |seconds| Moment::at(Duration::from_secs(seconds));
        excuse.reach(at(7));
        excuse.reach(at(5));
        assert_eq!((first, excuse.number(), excuse.second()), (1, HITS_MAX, 7));
        let read_at = Stamp::default();
        read_at.reach(at(7));
        read_at.set_bits(2);
        read_at.set_bits(UNRESTRICTED);
        assert_eq!((read_at.number(), read_at.second()), (10, 7));
    }

    #[test]
    fn content_is_as_young_as_its_question_unless_it_says_more_than_a_date_s_second() {
        let ms = |millis| Moment::at(Duration::from_millis(millis));
        for (initial_age_ms, expect_ms) in
            [(0, 5_000), (900, 5_000), (1_200, 5_000), (4_000, 2_200)]
        {
            let head = Head {
                status: StatusCode::OK,
                headers: HeaderMap::new(),
                as_of: LogPosition::ZERO,
                requested_at: ms(5_000),
                received_at: ms(5_200),
                initial_age: Duration::from_millis(initial_age_ms),
                proof_age: Duration::ZERO,
            };
            assert_eq!(born_at(&head), ms(expect_ms), "{initial_age_ms}");
        }
    }
}
