//! A dictionary that a viewer has, and that this edge knows.

use std::sync::Arc;

use http::{HeaderName, HeaderValue};
use model::RequestHeaders;
use policy::dictionary::Available;
use ports::Entry;
use ports::resolved::Resolved;

/// In the answer and the entry with a delta: the size of the new file with ordinary compression.
pub(crate) const ORDINARY_BYTES: HeaderName =
    HeaderName::from_static("x-forwarded-shoal-delta-instead");

/// A dictionary that a viewer has, and that this edge knows.
pub struct Dictionary {
    pub(crate) available: Available,
    /// The URL of its response.
    pub(crate) resolved: Resolved,
    /// Stands for that response towards purges.
    pub(crate) entry: Arc<Entry>,
    /// The origin's `Use-As-Dictionary`, unless this edge has made the offer.
    pub(crate) origin_offer: Option<HeaderValue>,
}

impl Dictionary {
    /// Adds it to the `headers` for the origin, if that has offered it.
    pub fn forward(&self, headers: &mut RequestHeaders) {
        if let Some(offer) = &self.origin_offer {
            self.available.forward(offer, headers);
        }
    }
}
