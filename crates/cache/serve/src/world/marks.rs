//! Marks: all that a node remembers about some keys for a short while.

mod table;

use caching::Unstorable;
use flow::Reloads;
use model::image::ImageFailure;
use model::{CacheKey, LogPosition, Moment, Tier};

use crate::world::comparison::{Comparison, Subject};

use table::MarkTable;

/// The marks of a node, by their meaning.
#[derive(Default)]
pub(crate) struct Marks {
    /// The keys whose responses cannot be shared.
    pub(crate) uncacheable: MarkTable<(CacheKey, Credentials), Uncacheable>,
    /// The resources that the origin does not serve in slices.
    pub(crate) unsliceable: MarkTable<CacheKey>,
    /// The versions of large objects that the origin has replaced. Other nodes may still have them.
    pub(crate) replaced: MarkTable<CacheKey>,
    /// The versioned files that were purged after a 410.
    pub(crate) gone: MarkTable<CacheKey>,
    /// The keys whose last body of unknown length was too large to be stored.
    pub(crate) too_large: MarkTable<CacheKey>,
    /// The keys whose responses may not depend on credentials or on headers.
    pub(crate) comparisons: MarkTable<(CacheKey, Subject), Comparison>,
    /// The viewers' addresses under which comparisons run, with their number and its last change.
    pub(crate) comparing: MarkTable<CacheKey, (u8, Moment)>,
    /// The addresses and directories for which the origin has refused a comparison.
    pub(crate) refused: MarkTable<CacheKey>,
    /// The top directories below which it has just answered one.
    pub(crate) accepted: MarkTable<CacheKey>,
    /// The `hedge_id`s of the requests that the origin was asked for.
    pub(crate) hedged: MarkTable<(CacheKey, u64)>,
    /// The segments that were prefetched, and that no viewer has had from the cache yet.
    pub(crate) prefetched: MarkTable<CacheKey>,
    /// By tier, since one reload may pass this node twice.
    pub(crate) reloads: MarkTable<(CacheKey, Tier), Reloads>,
    /// The kinds of paths that an origin has answered, and whether any was slow and cacheable.
    pub(crate) costly: MarkTable<CacheKey, bool>,
    /// The derived objects that were just computed in the background, or tried.
    pub(crate) derived: MarkTable<CacheKey>,
    /// The signed URLs for which a redirect's target has confirmed the `ETag` of a copy.
    pub(crate) confirmed: MarkTable<CacheKey>,
    /// The servers that the log has named since redirects to them are not followed, and their number
    /// for each site.
    pub(crate) unfollowed: MarkTable<CacheKey, u8>,
    /// The viewers of each site who have sent a login that is bound to its connection to the origin.
    pub(crate) logins: MarkTable<(CacheKey, model::Party)>,
    /// The images that a worker has refused, by the key of their content.
    pub(crate) bad_images: MarkTable<CacheKey, ImageFailure>,
    /// The sizes of images that this edge has not got. Any new entry of the log ends such a mark.
    pub(crate) missing_images: MarkTable<(CacheKey, LogPosition), ImageFailure>,
}

/// The mark of a key whose last response could not be stored.
#[derive(Clone, Copy)]
pub(crate) struct Uncacheable {
    pub(crate) reason: Unstorable,
    /// With a hash of credentials, it only holds for that viewer: the next one is to start a
    /// comparison.
    pub(crate) only_for: Option<CacheKey>,
}

/// Requests that share a mark. A page may be private only for those who are logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Credentials {
    None,
    Cookie,
    /// Those with `Authorization`, which has rules of its own (RFC 9111 §3.5).
    Authorization,
}
