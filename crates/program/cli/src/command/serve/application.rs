//! `--preset`, `--domain` and `--purge-from` of `shoal serve`. Like `--origin`, each new value is
//! written once.

use std::path::Path;

use model::{Distribution, Host, Prefix};
use serde::{Deserialize, Serialize};
use sitefile::Preset;

use super::domains;
use super::record::Record;

/// The last values of these flags.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Application {
    pub(super) preset: Option<Preset>,
    /// Whether the preset still has to be written to the mesh.
    pub(super) is_preset_pending: bool,
    /// What the preset expanded to when it was written, which a later release may not repeat.
    pub(super) expanded: Option<Distribution>,
    pub(super) purge_from: Vec<Prefix>,
    /// Whether those addresses still have to be written to the mesh.
    pub(super) is_purge_from_pending: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) domains: Vec<Host>,
    /// Whether those domains still have to be written to the mesh.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_domain_pending: bool,
}

impl Application {
    /// Whether none of the flags was ever given.
    pub(super) fn is_unused(&self) -> bool {
        *self == Application::default()
    }

    /// `plain`, the site of `--origin`, with the preset as it was written, and the domains.
    pub(super) fn written(&self, plain: Distribution) -> Distribution {
        let expanded = self.expanded.clone();
        let mut site =
            expanded.map_or(plain.clone(), |site| Distribution { origins: plain.origins, ..site });
        domains::apply(&self.domains, &mut site);
        site
    }
}

/// Records the flags, to be written to the mesh if they are not the last ones again.
pub(super) fn record(
    preset: Option<Preset>,
    purge_from: &[Prefix],
    domains: &[Host],
    data_dir: &Path,
) -> anyhow::Result<()> {
    Record::update(data_dir, |Record { application: last, .. }| {
        if preset.is_some() && preset != last.preset {
            (last.preset, last.is_preset_pending) = (preset, true);
        }
        if !domains.is_empty() && domains != last.domains {
            last.domains = domains.to_vec();
            last.is_domain_pending = true;
        }
        if !purge_from.is_empty() && purge_from != last.purge_from {
            (last.purge_from, last.is_purge_from_pending) = (purge_from.to_vec(), true);
        }
    })
}
