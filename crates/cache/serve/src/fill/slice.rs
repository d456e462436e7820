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
use super::{FillTask, Step};
use crate::buffer::cutter::Cutter;
use crate::buffer::{Absent, FillHead};
use crate::cache::gate::Judge;
use crate::manifest::Manifest;
use crate::upstream::UpstreamResponse;

impl FillTask<'_> {
    pub(super) async fn classify_slice(
        &mut self,
        manifest: &Manifest,
        number: u64,
        answer: Box<UpstreamResponse>,
    ) -> Step {
        let FillTask { world, request, .. } = *self;
        let status = answer.head.status;
        // These say nothing about the object.
        if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
            return Step::fail(Failure::Unreachable);
        }
        if request.server().may_refuse_url && caching::redirect::is_refusal(status) {
            return Step::fail(Failure::Redirect);
        }
        if status == StatusCode::OK && answer.source == Source::Origin {
            self.mark_unsliceable();
        }
        let Some(range) = range_of(world.ledger.state().secret(), manifest, number, &answer) else {
            return Step::fail(Absent::OtherVersion);
        };
        let UpstreamResponse { head, bypass, body, privacy, .. } = *answer;
        if manifest.is_dated() {
            world.ledger.reach(head.as_of.max(manifest.head.as_of), CATCH_UP).await;
            if request.has_origin_group() || !Judge::new(world, request).joins(manifest, head.as_of)
            {
                return Step::fail(Absent::OtherVersion);
            }
        }
        let is_stale = privacy == Privacy::Stale;
        let fill_head = FillHead { bypass, is_stale, ..fill_head(manifest, number, head) };
        let body = Cutter::new(body.into_stream(), range).cut(range.bytes(), None);
        self.open(fill_head, body, Some(EntryParts::Slice(manifest.copy().terms)))
    }
}

/// What is known of slice `number`, which arrives in a response with `head`.
pub(super) fn fill_head(manifest: &Manifest, number: u64, head: Head) -> FillHead {
    let tags = manifest.copy().object.tags.clone();
    FillHead::shared(manifest.slice_key(number), head, tags, Some(manifest.slice_bytes(number)))
}

/// The bytes of slice `number`, if `answer` has just these, of the right version.
fn range_of(
    secret: &Secret,
    manifest: &Manifest,
    number: u64,
    answer: &UpstreamResponse,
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
