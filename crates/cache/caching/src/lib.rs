//! The HTTP caching RFCs, as functions that return a decision and its reason.
//!
//! They answer: may this response be stored, and for how long? May it be served to this viewer?
//! What must the origin be asked? What does the viewer get? What does an unsafe request invalidate?
//! The rules are RFC 9110, 9111, 5861, 8586, 9211, 9213 and 9875 for a shared cache, and
//! CloudFront's TTL policy; where the two differ, the RFC wins. Nothing here reads a clock, waits,
//! logs or touches a body.

pub mod directive;
pub mod storable;
mod unstorable;
pub mod freshness;
mod endless;
pub mod plan;
pub mod variant;
pub mod slot;
pub mod tags;
pub mod groups;
pub mod invalidate;
pub mod forward;
pub mod revalidate;
pub mod confirm;
pub mod range;
pub mod multipart;
pub mod slice;
mod rest;
pub mod encode;
mod downstream;
pub mod status;
pub mod hop;
pub mod kept;
pub mod unfinished;
pub mod redirect;

mod etag;
mod field;
#[cfg(test)]
mod testing;

pub use directive::{CacheControl, RequestDirectives, Seconds, targeted};
pub use downstream::{
    DIGEST_FIELDS, demands_revalidation, set_assembled, set_browser_ttl, set_least_lifetime,
    set_shared_lifetime,
};
pub use encode::{
    Coding, Encoding, Unencodable, encodable, encode_fields, encode_fields_as, encoded_key,
    encoding, forbids_transform, is_cross_site, is_text, negotiate, strong_if_match,
};
pub use endless::{ENDLESS_AFTER, may_be_endless};
pub use forward::{CDN_LOOP, Expectation, Passage, Reach, count_forward, meet_expectation};
pub use freshness::{
    Rules, ensure_date, heuristic_lifetime, initial_age, may_be_unfinished, said_age,
    states_lifetime,
};
pub use hop::{
    is_hop_by_hop, set_length, stated_length, strip_hop_by_hop, strip_request_hop_by_hop,
};
pub use invalidate::{Write, invalidated, is_safe};
pub use multipart::Multipart;
pub use plan::{Plan, Stored, Validity, Why, is_failure, is_reload, may_serve_on_error, plan};
pub use range::{
    ByteRange, Ranged, content_range, first_byte, has_ordered_ranges, resolve, unsatisfied_range,
    widened_range,
};
pub use rest::Missing;
pub use revalidate::{
    Condition, Validators, confirms, evaluate, freshen, has_tag, matches, matches_strongly,
    not_modified_fields,
};
pub use slice::{
    Part, ask_for_slice, fields_of_whole, is_better_sliced, is_same_version, part, slice_key,
    slice_of, slice_range, stated_part, version,
};
pub use status::{CacheStatus, Handling};
pub use storable::{
    Obstacles, Storability, Terms, is_public, is_shareable_error, reusable, storable, storable_post,
};
pub use tags::{
    TAG_FIELDS, add_tag, add_tag_list, has_added_tag, is_tag_field, remove_tag, tag_list,
    tag_names, tags,
};
pub use unstorable::Unstorable;
pub use variant::{Vary, add_vary, implicit_vary, selectors, variant_key, varies_by_coding, vary};
