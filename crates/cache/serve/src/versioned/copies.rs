//! A versioned file apart from its variants: where its copies are, and whom they can answer once the
//! origin has lost it.
//!
//! Most are under the key of their URL or in the slot of their coding. If other headers select them
//! too, no other request can tell their keys. Then a *spare* is stored under a key of its own.

use std::sync::Arc;

use caching::kept::{allows_any_origin, is_one_file};
use caching::slot::{OF_BROWSERS, Slot};
use http::header::{ACCEPT_ENCODING, ACCESS_CONTROL_ALLOW_ORIGIN, ORIGIN};
use http::{HeaderMap, HeaderValue};
use model::CacheKey;
use ports::account::Source;
use ports::{CachedResponse, Entry};

use super::VersionedFile;
use crate::buffer::FillHead;
use crate::cache::gate::Judge;
use crate::cache::{keep, lookup};
use crate::cache_request::CacheRequest;
use crate::transfer::offer;
use crate::world::World;

impl VersionedFile<'_> {
    /// Whether `entry` says that the file is missing, and must not replace its copy: this node would
    /// go on serving that if it had a lease.
    pub(crate) fn awaits_lease(&self, entry: &Entry) -> bool {
        let VersionedFile { world, request, .. } = *self;
        let Entry::Object(CachedResponse { object, .. }) = entry else { return false };
        request.resolved.distribution.versioned_files.is_on()
            && !Judge::new(world, request).is_vouched_for()
            && lookup::find(world, request).copy().is_some_and(|it| it.object.tags.is_versioned())
            && self.is_missing(object.head.status, &object.head.headers.unpack())
    }

    /// Makes the further copies that are due, now that a fill has stored `entry` under `key`.
    pub(crate) fn after_store(&self, key: CacheKey, entry: &Entry, fill_head: &FillHead) {
        let VersionedFile { world, request, .. } = *self;
        if !entry.copy().is_some_and(|it| it.object.tags.is_versioned()) {
            return;
        }
        // A copy that was fetched with credentials cannot be kept, so the one that it replaces stays.
        if !entry.is_keepable() {
            if let Some(old) = self.stale.filter(|it| it.is_keepable())
                && keys(request).contains(&self.key)
            {
                store_spare(world, request, old);
            }
            return;
        }
        // The node that has asked the origin gives a second one a file that is new, is kept from now
        // on, or is good again after a soft purge.
        if fill_head.source != Source::Origin || !world.tiers.may_vote() || self.is_same(fill_head)
        {
            return;
        }
        let mut offered = vec![key, request.key];
        offered.dedup();
        if !keys(request).contains(&key) {
            if may_be_spare(request, &fill_head.head.headers) {
                store_spare(world, request, entry);
            }
            offered.push(spare_key(request));
        }
        offer::replicate(world, offered);
    }

    fn is_same(&self, new: &FillHead) -> bool {
        self.stale.and_then(|it| it.copy()).is_some_and(|old| {
            let is_renewed = new.revalidated || old.object.tags.is_kept() && new.tags.is_kept();
            is_renewed && old.object.head.as_of == new.head.as_of
        })
    }
}

/// Saves the file under the key of `request`, which a list of `Vary` fields is about to replace.
pub(crate) fn before_signpost(world: &World, request: &CacheRequest) {
    if let Some(replaced) = world.store.find(&request.key).filter(|it| it.is_keepable()) {
        store_spare(world, request, &replaced);
    }
}

fn store_spare(world: &World, request: &CacheRequest, entry: &Entry) {
    let Some(CachedResponse { object, terms, born_at, .. }) = entry.copy() else { return };
    let spare = entry.under(&object.head.unpacked(), object.tags.clone(), *terms, *born_at);
    if keep::may_keep(world, request, &spare, false) {
        keep::moved(world, spare_key(request), Arc::new(spare), true);
    }
}

/// The keys of the copies that belong to no single client.
pub(super) fn keys(request: &CacheRequest) -> Vec<CacheKey> {
    // Where 0.4 has stored the copies of browsers, with zstd and without.
    let earlier = [OF_BROWSERS, HeaderValue::from_static("gzip, deflate, br")].map(|value| {
        caching::variant_key(
            &request.key,
            &[ACCEPT_ENCODING],
            &HeaderMap::from_iter([(ACCEPT_ENCODING, value)]),
        )
    });
    let slots = Slot::ALL.map(|slot| slot.key(&request.key));
    [&[request.key][..], &slots, &earlier, &[spare_key(request)]].concat()
}

fn spare_key(request: &CacheRequest) -> CacheKey {
    CacheKey::of(&[b"spare", request.key.as_bytes()])
}

/// Whether the `response` to `request` has nothing that is for this client alone.
fn may_be_spare(request: &CacheRequest, response: &HeaderMap) -> bool {
    let is_for_one_origin = request.headers.contains_key(ORIGIN)
        && response.contains_key(ACCESS_CONTROL_ALLOW_ORIGIN)
        && !allows_any_origin(response);
    is_one_file(response) && !is_for_one_origin && !request.shared().has_credentials()
}

/// Whether `entry`, which is under one of the [`keys`], may answer `request` in some coding.
pub(super) fn suits(request: &CacheRequest, entry: &Entry) -> bool {
    let Entry::Object(CachedResponse { object, .. }) = entry else { return false };
    let response = object.head.headers.unpack();
    let lacks_cors = request.headers.contains_key(ORIGIN)
        && caching::vary(&response).into_fields().contains(&ORIGIN)
        && !allows_any_origin(&response);
    *object.attributes == *request.resolved.stored_url && !lacks_cors
}
