//! Adds up the counts of images on all nodes, and advises `images` for sites with large ones.

use std::collections::BTreeMap;

use advice::Switch;
use control::State;
use model::{Distribution, DistributionName};
use wire::report::Section;

use crate::report::advice::of_switch;
use crate::session::Session;
use crate::view::{Advised, ImageReport, ImageSite, silent};

/// The bytes of large images from which `images` is advised.
const CONVERTIBLE_BYTES_MIN: u64 = 2_000_000;

impl Session {
    /// The counts of the caller's sites.
    pub async fn images(&self) -> ImageReport {
        let responses = self.section(Section::Images, |it| it.images).await;
        let state = self.state();
        let new = |site: &Distribution| ImageSite {
            distribution: site.name.to_string(),
            enabled: !site.images.is_off(),
            ..Default::default()
        };
        let enabled = state.distributions().filter(|site| !site.images.is_off());
        let mut sites: BTreeMap<_, _> = enabled.map(|it| (&it.name, new(it))).collect();
        for (name, counts) in responses.values().flatten().flatten() {
            let Some(known) = state.distribution(name) else { continue };
            let site = sites.entry(&known.name).or_insert_with(|| new(known));
            site.responses += counts.responses;
            site.saved_bytes += counts.saved_bytes;
            site.computed += counts.computed;
            site.fallbacks += counts.fallbacks;
            site.convertible_bytes += counts.convertible_bytes;
        }
        ImageReport { sites: sites.into_values().collect(), silent: silent(&responses) }
    }

    /// The advice for each site that would gain by `images`.
    pub(super) async fn advise_images(&self) -> Vec<Advised> {
        let mut sites = self.images().await.sites;
        sites.retain(|site| !site.enabled && site.convertible_bytes >= CONVERTIBLE_BYTES_MIN);
        sites.iter().filter_map(|site| advised(&self.state(), site)).collect()
    }
}

fn advised(state: &State, counts: &ImageSite) -> Option<Advised> {
    let name: DistributionName = counts.distribution.parse().ok()?;
    Some(Advised {
        gain: "smaller images".to_owned(),
        paths: "*.jpg, *.png".to_owned(),
        change: "send images as WebP, and resize them by `?w=`".to_owned(),
        reason: format!(
            "The origin has sent {} MB in JPEG and PNG files above 100 kB. It would no longer get \
             the parameters w, h, fit, q, dpr, fm and auto for them.",
            counts.convertible_bytes / 1_000_000
        ),
        ..of_switch(state, &Switch::Images { distribution: name })?
    })
}
