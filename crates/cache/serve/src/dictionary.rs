//! Dictionaries and deltas (RFC 9842).
//!
//! An edge hashes each response that it or the origin offers as a dictionary, and stores the URL
//! under that hash. So a hash that a viewer makes up costs one look-up. For a known one, the edge
//! gets the delta from the shield that owns the new file, which computes it once. No viewer waits
//! for any of that.

mod delta;
mod file;

use std::sync::Arc;

use futures_util::FutureExt;
use http::header::{CONTENT_LOCATION, RANGE};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::{Attributes, CacheKey, Path, RequestHeaders};
use policy::dictionary::{self, Available, Hash, USE_AS_DICTIONARY};
use policy::versioned::Hashed;
use ports::resolved::Resolved;
use ports::{Body, DerivedKind, Entry};

use crate::cache::gate;
use crate::cache_request::CacheRequest;
use crate::derived::{self, DICTIONARY_HASH, input};
use crate::fill::sources::Computed;
use crate::offered::Dictionary;
use crate::representation::Representation;
use crate::world::World;

pub(crate) use delta::{answer, saved_bytes};

/// What dictionaries change in a response to a viewer.
#[derive(Default)]
pub(crate) struct Plan {
    /// The `Use-As-Dictionary` to add.
    pub(crate) offer: Option<HeaderValue>,
    /// The `dcz` body to send instead.
    pub(crate) delta: Option<Arc<Entry>>,
}

/// Removes what a viewer says about its dictionary from `headers`. Returns that if this edge has
/// offered it, and if the viewer may have it.
pub fn take(
    world: &World,
    resolved: &Resolved,
    headers: &mut RequestHeaders,
) -> Option<Arc<Dictionary>> {
    let available = Available::take(headers)?;
    let key = index_key(&resolved.requested_url, &available.hash);
    derived::restore(world, &key);
    let entry = world.store.find(&key)?;
    let copy = entry.copy()?;
    let mut noted = copy.object.head.headers.unpack();
    let path = Path::parse(noted.get(CONTENT_LOCATION)?.to_str().ok()?).ok()?;
    let url = Arc::new(Attributes { path, ..Attributes::clone(&resolved.requested_url) });
    let old = Resolved::of(resolved.distribution.clone(), url);
    let origin_offer = noted.remove(USE_AS_DICTIONARY);
    let is_usable = match origin_offer {
        // The origin cannot judge the later requests that its response is cached for.
        Some(_) => available.cors_origin.is_none(),
        None => available.has_dcz && is_predecessor(&old, resolved),
    };
    (is_usable && gate::vouches_for(world, &old, &entry)).then(|| {
        Arc::new(Dictionary { available, resolved: old, entry: entry.clone(), origin_offer })
    })
}

/// Decides about the response to a viewer, and starts what later ones need.
pub(crate) fn plan(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: &Representation,
) -> Plan {
    let head = representation.head();
    let is_small = representation.body_bytes().is_none_or(|it| it <= DICTIONARY_BYTES_MAX as u64);
    let is_public = head.status == StatusCode::OK && representation.is_shared();
    if !is_public || !is_small || representation.is_sliced() || world.encoders.is_none() {
        return Plan::default();
    }
    if head.headers.contains_key(USE_AS_DICTIONARY) {
        index(world, request, representation);
        return Plan::default();
    }
    let has_deltas = representation.tags().is_versioned()
        && is_plain(&request.resolved)
        && !caching::forbids_transform(&head.headers);
    let Some(offer) =
        has_deltas.then(|| dictionary::offer(&request.resolved.requested_url.path)).flatten()
    else {
        return Plan::default();
    };
    index(world, request, representation);
    let old = request.dictionary.as_ref().filter(|old| {
        old.origin_offer.is_none()
            && !request.headers.contains_key(RANGE)
            && may_read(request, old, &head.headers)
            && gate::vouches_for(world, &old.resolved, &old.entry)
    });
    let delta = old.and_then(|old| delta::find(world, request, representation, old));
    Plan { offer: Some(offer), delta }
}

/// Whether `representation` is a versioned file that neither the site nor the origin guards.
pub(crate) fn is_public_file(request: &CacheRequest, representation: &Representation) -> bool {
    let resolved = &request.resolved;
    representation.tags().is_versioned()
        && representation.is_shared()
        && is_plain(resolved)
        && !policy::rules::may_guard(&resolved.distribution, &resolved.requested_url.path)
        && !caching::has_added_tag(&representation.head().headers, model::tag::CREDENTIALED)
}

/// The site's CORS policy may add the header, and replace the origin's.
fn may_read(request: &CacheRequest, old: &Dictionary, stored: &HeaderMap) -> bool {
    let policy = &request.behavior().response_headers_policy;
    let Some(origin) = old.available.cors_origin.as_ref().filter(|_| !policy.changes_nothing())
    else {
        return old.available.may_read(stored);
    };
    let sent = RequestHeaders::from(HeaderMap::from_iter([(http::header::ORIGIN, origin.clone())]));
    let asked = policy::Asked::of(&request.method, &sent);
    let mut headers = stored.clone();
    policy::dress(policy, &policy::Dressing { asked: &asked, timing: None }, &mut headers);
    old.available.may_read(&headers)
}

/// Whether the URL alone decides what a viewer gets for it, beside the site's rules.
fn is_plain(resolved: &Resolved) -> bool {
    resolved.viewer_path().is_none()
        && resolved.detour().is_none()
        && resolved.behavior().request_function().is_none()
        && resolved.guards().is_empty()
}

/// Whether `old` is an earlier release of `new`, which a viewer who gets `new` would get too.
fn is_predecessor(old: &Resolved, new: &Resolved) -> bool {
    let [old_path, new_path] = [&old.requested_url.path, &new.requested_url.path];
    let names = Hashed::of(old_path).zip(Hashed::of(new_path));
    names.is_some_and(|(old, new)| old.is_same_file(&new))
        && old_path != new_path
        && old.target().place == new.target().place
        && is_plain(old)
        && policy::rules::treats_alike(&new.distribution, old_path, new_path)
}

fn index_key(url: &Attributes, hash: &Hash) -> CacheKey {
    let parts = ["dictionary", url.distribution.as_str(), url.host.as_str()].map(str::as_bytes);
    CacheKey::of(&[parts[0], parts[1], parts[2], hash])
}

/// Has the URL of `representation` stored under the hash of its content.
fn index(world: &Arc<World>, request: &CacheRequest, representation: &Representation) {
    let head = representation.head();
    let host = request.resolved.requested_url.host.as_str().as_bytes();
    let as_of = head.as_of.packed().to_le_bytes();
    let job = CacheKey::of(&[b"index", request.key.as_bytes(), host, &as_of]);
    let compute = || hash(world.clone(), input::request_for(request, head)).boxed();
    DICTIONARY_HASH.fill(world, request, job, None, compute);
}

async fn hash(world: Arc<World>, request: CacheRequest) -> Option<Computed> {
    let mut file = file::read(&world, &request).await?;
    let url = &request.resolved.requested_url;
    let noted = &mut file.lineage.head.headers;
    noted.insert(CONTENT_LOCATION, HeaderValue::from_str(url.path.as_str()).ok()?);
    noted.extend(file.head.headers.remove(USE_AS_DICTIONARY).map(|it| (USE_AS_DICTIONARY, it)));
    let key = index_key(url, &file.hash(&world).await?);
    let kind = DerivedKind::DictionaryHash;
    Some(Computed { key, kind, lineage: file.lineage, body: Body::Empty })
}
