//! Metrics about versioned files.

use std::sync::atomic::Ordering;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use wire::versioned::Counts;

const NAMES: [(&str, &str); 4] = [
    ("kept_responses", "Responses with a versioned file that the origin no longer has"),
    ("delta_responses", "Responses that were deltas"),
    ("delta_saved_bytes", "Bytes by which deltas were smaller than ordinary compression"),
    ("deltas_computed", "Deltas that this node has computed"),
];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SiteLabels {
    distribution: String,
}

#[derive(Debug)]
pub(super) struct Versioned([Family<SiteLabels, Counter>; NAMES.len()]);

impl Versioned {
    pub(super) fn register(registry: &mut Registry) -> Versioned {
        Versioned(NAMES.map(|(name, help)| {
            let family = Family::default();
            registry.register(name, help, family.clone());
            family
        }))
    }

    pub(super) fn set(&self, site: &str, counts: Counts) {
        let Counts { kept, deltas, saved_bytes, computed, missing: _ } = counts;
        let labels = SiteLabels { distribution: site.to_owned() };
        for (family, count) in self.0.iter().zip([kept, deltas, saved_bytes, computed]) {
            family.get_or_create_owned(&labels).inner().fetch_max(count, Ordering::Relaxed);
        }
    }
}
