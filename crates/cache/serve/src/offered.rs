//! A dictionary that a viewer has, and that this edge knows.

use std::sync::Arc;

use http::HeaderValue;
use model::RequestHeaders;
use policy::dictionary::Available;
use ports::Entry;
use ports::resolved::Resolved;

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
