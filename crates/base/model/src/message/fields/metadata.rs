//! What the edge has found out about a request, and every tier needs.

use std::sync::Arc;

use http::{HeaderName, HeaderValue};

use crate::image::Transform;
use crate::redirect::RedirectTarget;

/// Has the id of a request, for its origin and in errors.
pub static REQUEST_ID: HeaderName = HeaderName::from_static("shoal-request-id");

/// Travels with the headers of a request, where no viewer, function or origin can reach it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestMetadata {
    /// The viewer's port, unless it is the default of its scheme.
    pub port: Option<u16>,
    /// Whether the viewer sent its query with raw UTF-8.
    pub has_raw_query: bool,
    /// Whether it is a prefetch, whose errors no tier may remember.
    pub is_prefetch: bool,
    /// Whether no viewer waits for it, so that it is the last at an overloaded origin.
    pub is_background: bool,
    /// Whether its viewer is refused beyond the origin's budget.
    pub is_unknown_viewer: bool,
    /// Whether the edge has admitted its viewer, by a signature or a rule with `shared`.
    pub is_admitted: bool,
    /// The member of a pool that its viewer or its object is from, as `policy::pool::mark` names it.
    pub pool_member: Option<u64>,
    /// The headers that rules have set, as `policy::rules::headers` packs them for the cache key.
    pub rule_headers: Option<Arc<HeaderValue>>,
    /// Set if it wants another size or format of the image at its URL.
    pub image: Option<Transform>,
    /// Set if an edge asks the origin's optimizer for an image, or follows a redirect. The response
    /// gets these tags of the image or the redirect, which are separated by spaces, and is stored
    /// apart from responses that lack them.
    pub source_tags: Option<Arc<HeaderValue>>,
    /// Set if it follows the origin's redirect.
    pub redirect_target: Option<Arc<RedirectTarget>>,
    /// The id that its edge has given it, which the origin gets.
    pub request_id: Option<Arc<HeaderValue>>,
}
