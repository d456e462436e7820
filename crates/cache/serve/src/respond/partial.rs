//! A 206 that could not be stored in slices. The origin was asked for whole slices, so it may have
//! more than the viewer's ranges, and is cut down to them.

use caching::{ByteRange, Part, Ranged};
use http::StatusCode;

use crate::cache_request::CacheRequest;
use crate::representation::Representation;

/// What to send of a 206.
pub(super) enum Narrowed {
    /// All that it has.
    AsItIs,
    /// These bytes of the whole, of which it has this part.
    To(Ranged, Part),
    /// It does not have what the viewer wants.
    Insufficient,
}

/// Whether the representation has what the viewer wants.
pub(crate) fn suffices(request: &CacheRequest, representation: &Representation) -> bool {
    !representation.is_arriving()
        || !matches!(narrow(request, representation), Narrowed::Insufficient)
}

/// What the viewer of `request` gets of the representation.
pub(super) fn narrow(request: &CacheRequest, representation: &Representation) -> Narrowed {
    let head = representation.head();
    let is_unasked = !request.has_range() && representation.permit.is_private();
    if head.status != StatusCode::PARTIAL_CONTENT || is_unasked {
        return Narrowed::AsItIs;
    }
    let Some(part) = caching::stated_part(&head.headers) else { return Narrowed::AsItIs };
    let ByteRange { first, last } = part.range;
    let CacheRequest { method, headers, .. } = request;
    let wanted = caching::resolve(method, headers, StatusCode::OK, &head.headers, part.length);
    if caching::part(&head.headers, representation.body_bytes()).is_none() {
        // Its bytes cannot be counted, so it must be the answer to the viewer's own range.
        let is_own = wanted == Ranged::Part(part.range);
        return if is_own { Narrowed::AsItIs } else { Narrowed::Insufficient };
    }
    match wanted {
        // An origin may send less than it was method for, and the viewer then asks for the rest.
        Ranged::Part(range) if (first..=last).contains(&range.first) => {
            Narrowed::To(Ranged::Part(ByteRange { last: range.last.min(last), ..range }), part)
        }
        Ranged::Parts(ranges) if ranges.iter().all(|it| first <= it.first && it.last <= last) => {
            Narrowed::To(Ranged::Parts(ranges), part)
        }
        Ranged::Unsatisfiable => Narrowed::To(Ranged::Unsatisfiable, part),
        Ranged::Whole | Ranged::Part(_) | Ranged::Parts(_) => Narrowed::Insufficient,
    }
}
