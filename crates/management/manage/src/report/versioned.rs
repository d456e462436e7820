//! Adds up what versioned files have brought on all nodes, and advises them where files go missing.

use std::collections::BTreeMap;

use advice::Switch;
use control::State;
use model::{Distribution, DistributionName};
use wire::report::Section;

use crate::report::advice::of_switch;
use crate::session::Session;
use crate::view::{Advised, VersionedReport, VersionedSite, silent};

/// Missing files from which `versioned_files` is advised: a single one may be a scanner's guess.
const MISSING_MIN: u64 = 3;

impl Session {
    /// The counts of the caller's sites.
    pub async fn versioned_files(&self) -> VersionedReport {
        let responses = self.section(Section::VersionedFiles, |it| it.versioned_files).await;
        let state = self.state();
        let new = |site: &Distribution| VersionedSite {
            distribution: site.name.to_string(),
            enabled: site.versioned_files.is_on(),
            ..Default::default()
        };
        let with_setting = state.distributions().filter(|site| site.versioned_files.is_on());
        let mut sites: BTreeMap<_, _> = with_setting.map(|it| (&it.name, new(it))).collect();
        for (name, counts) in responses.values().flatten().flatten() {
            let Some(known) = state.distribution(name) else { continue };
            let site = sites.entry(&known.name).or_insert_with(|| new(known));
            site.kept_responses += counts.kept_responses;
            site.delta_responses += counts.delta_responses;
            site.saved_bytes += counts.saved_bytes;
            site.deltas_computed += counts.deltas_computed;
            site.missing_responses += counts.missing_responses;
        }
        VersionedReport { sites: sites.into_values().collect(), silent: silent(&responses) }
    }

    /// The advice for each site that would gain by `versioned_files`.
    pub(super) async fn advise_versioned_files(&self) -> Vec<Advised> {
        let VersionedReport { sites, .. } = self.versioned_files().await;
        let state = self.state();
        sites.iter().filter_map(|site| advised(&state, site)).collect()
    }
}

fn advised(state: &State, counts: &VersionedSite) -> Option<Advised> {
    let name: DistributionName = counts.distribution.parse().ok()?;
    let missing = Some(counts.missing_responses).filter(|count| *count >= MISSING_MIN)?;
    state.distribution(&name).filter(|site| !site.versioned_files.is_on())?;
    Some(Advised {
        gain: format!("up to {missing} fewer missing files"),
        paths: "all".to_owned(),
        change: "keep versioned files, and after a deploy run `shoal purge --pages`".to_owned(),
        reason: format!(
            "Viewers asked {missing} times for a script, style or font with a hash in its name that \
             the origin no longer had."
        ),
        ..of_switch(state, &Switch::VersionedFiles { distribution: name })?
    })
}
