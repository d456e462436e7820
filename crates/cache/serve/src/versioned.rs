//! Versioned files have a hash in their name. The mesh holds two copies of each, and goes on serving
//! one that the origin has lost, which is then *kept* (rule R31).
//!
//! A fill has its [`VersionedFile`] replace the answer that the file is missing (`lost`), and make
//! further copies (`copies`). `repair` restores those. The gate knows what purges mean for a kept
//! file, and `dictionary` sends deltas between two releases.

mod copies;
mod lost;
mod repair;
mod transcode;

use std::sync::Arc;

use caching::Storability;
use http::header::ORIGIN;
use http::{HeaderMap, HeaderName, StatusCode};
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::object::Head;
use model::tag::{CREDENTIALED, VERSIONED};
use model::{CacheKey, Object, Origin};
use policy::versioned::{is_fallback_page, is_missing, is_versioned, may_be_versioned};
use ports::resolved::Resolved;
use ports::{Entry, OriginAnswer};

use crate::cache_request::CacheRequest;
use crate::transfer::may_mean_missing;
use crate::world::World;

pub(crate) use copies::before_signpost;
pub(crate) use lost::Replacement;
pub use repair::prepare_stop;
pub(crate) use repair::repair;

/// The target of a fill, which may be a versioned file.
#[derive(Clone, Copy)]
pub(crate) struct VersionedFile<'a> {
    pub(crate) world: &'a Arc<World>,
    pub(crate) request: &'a CacheRequest,
    /// The key of the fill, and the copy that it replaces there.
    pub(crate) key: CacheKey,
    pub(crate) stale: Option<&'a Arc<Entry>>,
}

impl VersionedFile<'_> {
    /// Whether another node's `entry` may be a 404 that was cached without knowing of the file.
    pub(crate) fn may_be_hidden_by(&self, entry: &Entry) -> bool {
        self.request.may_be_versioned() && may_mean_missing(entry)
    }

    fn is_missing(&self, status: StatusCode, response: &HeaderMap) -> bool {
        let resolved = &self.request.resolved;
        is_missing(status, response, resolved.distribution.origin_of(resolved.behavior()))
    }
}

/// Tags the origin's `head` if it is that of a public, versioned file, and returns whether it is.
/// A file that all origins may read is not selected by `Origin`, which leaves `selecting`.
pub(crate) fn tag(
    request: &CacheRequest,
    head: &mut Head,
    storability: &Storability,
    selecting: &mut Vec<HeaderName>,
) -> bool {
    let Resolved { distribution, stored_url, .. } = &request.resolved;
    let files = &distribution.versioned_files;
    let Ok(terms) = storability.anonymous else { return false };
    let is_content = matches!(head.status, StatusCode::OK | StatusCode::PARTIAL_CONTENT);
    if !is_content || !is_versioned(files, &stored_url.path, &head.headers, terms.lifetime) {
        return false;
    }
    caching::add_tag(&mut head.headers, VERSIONED);
    if caching::kept::allows_any_origin(&head.headers) {
        selecting.retain(|name| name != ORIGIN);
    }
    if request.has_credentials() {
        caching::add_tag(&mut head.headers, CREDENTIALED);
    }
    true
}

/// Gives the `headers` that a 304 has updated the tags of the `stored` file.
pub(crate) fn copy_tags(stored: &Object, headers: &mut HeaderMap) {
    if stored.tags.is_versioned() {
        caching::add_tag(headers, VERSIONED);
        if is_credentialed(stored) {
            caching::add_tag(headers, CREDENTIALED);
        }
    }
}

/// A 304 would leave the copy a tag that it must lose: if the origin has a kept file again, or gives
/// a file to a request without credentials.
pub(crate) fn may_revalidate(request: &CacheRequest, copy: &Object) -> bool {
    !copy.tags.is_kept() && (request.has_credentials() || !is_credentialed(copy))
}

/// Only a whole file can be kept, or be sent as a delta.
pub(crate) fn must_stay_whole(response: &HeaderMap, length: u64) -> bool {
    length <= DICTIONARY_BYTES_MAX as u64 && caching::has_added_tag(response, VERSIONED)
}

/// Whether `answer` says that `origin` lacks a versioned file: by an error, or by a fallback page.
pub(crate) fn lacks_file(resolved: &Resolved, origin: &Origin, answer: &OriginAnswer) -> bool {
    let files = &resolved.distribution.versioned_files;
    let path = &resolved.stored_url.path;
    if !files.is_on() || !is_missing(answer.status, &answer.headers, Some(origin)) {
        false
    } else if answer.status.is_success() {
        is_fallback_page(files, path, &answer.headers)
    } else {
        may_be_versioned(files, path)
    }
}

fn is_credentialed(copy: &Object) -> bool {
    copy.tags.is_versioned() && caching::has_added_tag(&copy.head.headers.unpack(), CREDENTIALED)
}
