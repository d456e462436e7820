//! Keys of a whole site that are advised from counts and measurements, without a replay.

use model::origin::Prefer;
use model::{Distribution, DistributionName, Images, VersionedFiles};
use serde::{Deserialize, Serialize};

/// A key to turn on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Switch {
    /// `images = true`.
    Images {
        /// The site.
        distribution: DistributionName,
    },
    /// `versioned_files = true`.
    VersionedFiles {
        /// The site.
        distribution: DistributionName,
    },
    /// `prefer = "nearest"`.
    PreferNearest {
        /// The site.
        distribution: DistributionName,
    },
}

impl Switch {
    /// The site that it is for.
    pub fn distribution(&self) -> &DistributionName {
        match self {
            Switch::Images { distribution }
            | Switch::VersionedFiles { distribution }
            | Switch::PreferNearest { distribution } => distribution,
        }
    }

    /// `site` with this key; none if it is another site.
    pub fn apply(&self, site: &Distribution) -> Option<Distribution> {
        let mut changed = (site.name == *self.distribution()).then(|| site.clone())?;
        match self {
            Switch::Images { .. } => changed.images = Images::Enabled(true),
            Switch::VersionedFiles { .. } => changed.versioned_files = VersionedFiles::Hashed(true),
            Switch::PreferNearest { .. } => changed.prefer = Some(Prefer::Nearest),
        }
        Some(changed)
    }
}
