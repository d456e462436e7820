//! The fill of one slice. The response must be the requested slice, of the manifest's version. Any
//! other response is discarded, and the waiting requests start over.

use caching::{ByteRange, Part};
use http::StatusCode;
use model::Secret;
use model::limits::CATCH_UP;
use model::object::Head;
use ports::account::Source;
use wire::exchange::{Failure, Privacy};

use super::stream::EntryParts;
use super::{Fetch, Step};
use crate::cache::gate::Judge;
use crate::fill::cutter::Cutter;
use crate::fill::{Absent, Opening};
use crate::manifest::Manifest;
use crate::origin::Answered;

impl Fetch<'_> {
    pub(super) async fn classify_slice(
        &mut self,
        manifest: &Manifest,
        number: u64,
        answer: Box<Answered>,
    ) -> Step {
        let Fetch { world, request, .. } = *self;
        let status = answer.head.status;
        // These say nothing about the object.
        if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
            return Step::fail(Failure::Unreachable);
        }
        if status == StatusCode::OK && answer.source == Source::Origin {
            self.mark_unsliceable();
        }
        let Some(range) = range_of(world.ledger.state().secret(), manifest, number, &answer) else {
            return Step::fail(Absent::OtherVersion);
        };
        let Answered { head, bypass, body, privacy, .. } = *answer;
        if manifest.is_dated() {
            world.ledger.reach(head.as_of.max(manifest.head.as_of), CATCH_UP).await;
            if request.has_origin_group() || !Judge::new(world, request).joins(manifest, head.as_of)
            {
                return Step::fail(Absent::OtherVersion);
            }
        }
        let is_stale = privacy == Privacy::Stale;
        let opening = Opening { bypass, is_stale, ..opening(manifest, number, head) };
        let body = Cutter::new(body.into_stream(), range).cut(range.bytes(), None);
        self.open(opening, body, Some(EntryParts::Slice(manifest.copy().terms)))
    }
}

/// What is known of slice `number`, which arrives in a response with `head`.
pub(super) fn opening(manifest: &Manifest, number: u64, head: Head) -> Opening {
    let tags = manifest.copy().object.tags.clone();
    Opening::shared(manifest.slice_key(number), head, tags, Some(manifest.slice_bytes(number)))
}

/// The bytes of slice `number`, if `answer` has just these, of the right version.
fn range_of(
    secret: &Secret,
    manifest: &Manifest,
    number: u64,
    answer: &Answered,
) -> Option<ByteRange> {
    let object = &manifest.copy().object;
    let Head { status, headers, .. } = &answer.head;
    let length = manifest.length();
    let range = caching::slice_range(number, length)?;
    let tags = caching::tags(secret, &object.attributes.host, headers).ok()?;
    let is_ours = *status == StatusCode::PARTIAL_CONTENT
        && caching::part(headers, answer.body_bytes) == Some(Part { range, length })
        && caching::is_same_version(&manifest.head.headers, headers)
        // Rule R3: purges find the body by the manifest's tags, so the slice may have no others.
        && object.tags.union(&tags) == object.tags;
    is_ours.then_some(range)
}
