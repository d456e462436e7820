//! Metrics about versioned files and images, which the cache counts for each site.

use std::sync::atomic::Ordering;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;

pub(super) const VERSIONED: [(&str, &str); 4] = [
    ("kept_responses", "Responses with a versioned file that the origin no longer has"),
    ("delta_responses", "Responses that were deltas"),
    ("delta_saved_bytes", "Bytes by which deltas were smaller than ordinary compression"),
    ("deltas_computed", "Deltas that this node has computed"),
];
pub(super) const IMAGES: [(&str, &str); 4] = [
    ("image_responses", "Responses with a resized or converted image"),
    ("image_saved_bytes", "Bytes by which images were smaller than their originals"),
    ("images_computed", "Images that this node has resized or converted"),
    ("image_fallbacks", "Originals sent for damaged or oversized images, or under overload"),
];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SiteLabels {
    distribution: String,
}

#[derive(Debug)]
pub(super) struct SiteCounters([Family<SiteLabels, Counter>; 4]);

impl SiteCounters {
    pub(super) fn register(registry: &mut Registry, names: [(&str, &str); 4]) -> SiteCounters {
        SiteCounters(names.map(|(name, help)| {
            let family = Family::default();
            registry.register(name, help, family.clone());
            family
        }))
    }

    pub(super) fn set(&self, site: &str, counts: [u64; 4]) {
        let labels = SiteLabels { distribution: site.to_owned() };
        for (family, count) in self.0.iter().zip(counts) {
            family.get_or_create_owned(&labels).inner().fetch_max(count, Ordering::Relaxed);
        }
    }
}
