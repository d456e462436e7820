//! The steps of a response as a patch of its stored head. Each returns `None` if it needs more.
//!
//! What a stored head needs is decided once, at its first hit, since most objects never get one.

use std::time::Duration;

use caching::Encoding;
use http::header::{IF_MATCH, IF_NONE_MATCH, IF_UNMODIFIED_SINCE};
use http::{HeaderMap, StatusCode};
use model::fields::{Common, Patched, stored};
use model::object::Head;
use model::{Fields, Object, RequestHeaders};
use policy::dictionary::USE_AS_DICTIONARY;
use ports::entry::Preparation;
use ports::{Account, CachedResponse};

use crate::cache_request::CacheRequest;
use crate::cache_status;
use crate::origin;
use crate::representation::Representation;
use crate::respond::encode;
use crate::world::World;

const ACCEPT_RANGES: Common = Common::named("accept-ranges");
const AGE: Common = Common::named("age");
const CACHE_STATUS: Common = Common::named("cache-status");
const CONTENT_TYPE: Common = Common::named("content-type");
const DATE: Common = Common::named("date");
const ETAG: Common = Common::named("etag");
/// The stored fields of a 304 with an entity tag, as in [`caching::not_modified_fields`].
const OF_A_304: [Common; 8] = [
    Common::named("cache-control"),
    Common::named("cache-groups"),
    Common::named("cdn-cache-control"),
    Common::named("content-location"),
    DATE,
    ETAG,
    Common::named("expires"),
    VARY,
];
const TAGS: [Common; caching::TAG_FIELDS.len()] =
    [Common::named("surrogate-key"), Common::named("cache-tag")];
const VARY: Common = Common::named("vary");
const VIA: Common = Common::named("via");
const X_CACHE: Common = Common::named("x-cache");

/// The head of a hit while the steps work on it.
pub(super) struct Prepared<'a> {
    world: &'a World,
    request: &'a CacheRequest,
    account: &'a Account,
    copy: &'a CachedResponse,
    preparation: Preparation,
    age: Duration,
    pub(super) status: StatusCode,
    pub(super) head: Patched,
}

impl<'a> Prepared<'a> {
    #[inline]
    pub(super) fn new(
        world: &'a World,
        request: &'a CacheRequest,
        representation: &'a Representation,
        account: &'a Account,
    ) -> Option<Prepared<'a>> {
        let copy = representation.stored()?;
        let head = &copy.object.head;
        let preparation = copy.preparation(|| prepare(&copy.object));
        let age = head.age_at(world.host.now());
        let head = Patched::of(head.headers.clone());
        Some(Prepared {
            world,
            request,
            account,
            copy,
            preparation,
            age,
            status: StatusCode::OK,
            head,
        })
    }

    pub(super) fn internal(&mut self) -> Option<()> {
        (self.preparation != Preparation::Unfit).then_some(())
    }

    pub(super) fn tags(&mut self) -> Option<()> {
        if !self.request.resolved.distribution.purging.expose_tags {
            TAGS.into_iter().for_each(|name| self.head.hide(name));
        }
        Some(())
    }

    pub(super) fn age(&mut self) -> Option<()> {
        self.head.set_number(AGE, self.age.as_secs());
        Some(())
    }

    pub(super) fn browser_ttl(&mut self) -> Option<()> {
        (!self.request.resolved.origin_rules().has_browser_ttl()).then_some(())
    }

    pub(super) fn compression(&mut self) -> Option<()> {
        if self.preparation == Preparation::Plain || !encode::is_enabled(self.world, self.request) {
            return Some(());
        }
        if self.preparation == Preparation::Encodable {
            self.head.append(VARY, "Accept-Encoding");
        }
        self.request.coding_for(true).is_none().then_some(())
    }

    pub(super) fn versioned(&mut self) -> Option<()> {
        let Object { tags, head, .. } = &self.copy.object;
        let may_be_dictionary = self.request.resolved.distribution.versioned_files.is_on()
            && (tags.is_versioned() || head.headers.get(&USE_AS_DICTIONARY).is_some());
        (!may_be_dictionary).then_some(())
    }

    /// Any other condition, or a range, needs a map.
    pub(super) fn conditions(&mut self) -> Option<()> {
        if !has_same_tag(&self.request.headers, &self.copy.object.head.headers) {
            return (!self.request.speaks_of_a_copy()).then_some(());
        }
        self.status = StatusCode::NOT_MODIFIED;
        self.head.keep_only(&OF_A_304);
        Some(())
    }

    pub(super) fn cache_status(&mut self) -> Option<()> {
        let ttl = Some(self.copy.terms.ttl_at(self.age));
        self.head.append(VIA, &origin::via_text(self.world));
        self.head.replace(X_CACHE, cache_status::x_cache(self.account, self.status));
        self.head.append(CACHE_STATUS, &cache_status::of_hit(self.world, self.account, ttl)?);
        Some(())
    }

    pub(super) fn ranges(&mut self) -> Option<()> {
        if self.status == StatusCode::OK {
            self.head.set_length(self.copy.object.body_bytes);
            self.head.replace(ACCEPT_RANGES, "bytes");
        }
        Some(())
    }
}

/// Whether the `request` has the entity tag of the `stored` response, and no condition before that.
fn has_same_tag(request: &RequestHeaders, stored: &Fields) -> bool {
    request.may_have(&IF_NONE_MATCH)
        && !request.contains_key(IF_MATCH)
        && !request.contains_key(IF_UNMODIFIED_SINCE)
        && stored.first(ETAG).is_some_and(|etag| caching::has_tag(request, etag))
}

fn prepare(object: &Object) -> Preparation {
    let Head { status, headers, .. } = &object.head;
    let is_never_sent = |name| caching::is_hop_by_hop(&name) || stored::is_internal(&name);
    let is_complete = headers.first(DATE).is_some() && !headers.uncommon_names().any(is_never_sent);
    if *status != StatusCode::OK || !is_complete || headers.count_of(ETAG) > 1 {
        return Preparation::Unfit;
    }
    // Most hits from a disk are first hits, and most of them are no text.
    if !headers.first(CONTENT_TYPE).is_some_and(caching::is_text) {
        return Preparation::Plain;
    }
    let head = object.head.unpacked();
    match caching::encoding(&HeaderMap::new(), None, &head, Some(object.body_bytes)) {
        Encoding::Never(_) => Preparation::Plain,
        _ if caching::varies_by_coding(&head.headers) => Preparation::EncodableWithVary,
        Encoding::Plain | Encoding::As(_) => Preparation::Encodable,
    }
}
