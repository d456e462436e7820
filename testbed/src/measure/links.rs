//! Measurements of the links between regions and to mobile viewers, beside plain TCP over the same
//! links.

mod path;
mod download;
mod tcp;
mod throughput;
mod saturation;
mod fairness;
mod outage;
mod mobile;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Bench, Section};
use crate::scene::Scene;
use path::Path;

pub(crate) use fairness::Fairness;
pub(crate) use mobile::Mobile;
pub(crate) use outage::Outage;
pub(crate) use saturation::Saturation;
pub(crate) use throughput::{Downloads, Throughput};

/// How much to measure.
#[derive(Clone, Debug)]
pub(crate) struct LinkEffort {
    /// How often each throughput is measured.
    pub(crate) rounds: u32,
    pub(crate) downloads: Vec<Downloads>,
    /// The number of small misses and of purges for each median.
    pub(crate) repeats: usize,
    /// The duration of each case, and the limit for each transfer.
    pub(crate) duration: Duration,
}

/// The results for one mesh. Sections that were not measured are empty.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LinkResults {
    /// The topology, backend and build.
    pub(crate) mesh: String,
    /// Why nothing could be measured.
    pub(crate) skipped: Option<String>,
    pub(crate) throughput: Vec<Throughput>,
    pub(crate) saturation: Vec<Saturation>,
    pub(crate) fairness: Vec<Fairness>,
    pub(crate) outage: Vec<Outage>,
    pub(crate) mobile: Vec<Mobile>,
}

/// The sections that are measured here.
pub(crate) const SECTIONS: [Section; 5] =
    [Section::Throughput, Section::Saturation, Section::Fairness, Section::Outage, Section::Mobile];

/// Why `section` cannot be measured on this mesh.
pub(crate) fn obstacle(scene: &Scene, section: Section) -> Option<&'static str> {
    if !scene.is_tunnelled() {
        return Some(
            "Links are measured beside TCP, which the backend process does not emulate: start the \
             mesh with `testbed up --backend netns` or `docker`.",
        );
    }
    (section != Section::Mobile && path::ends(scene).is_empty()).then_some(
        "No edge is in another region than a shield: use a topology such as two-regions.",
    )
}

/// About how long `section` takes.
pub(crate) fn expected(scene: &Scene, section: Section, effort: &LinkEffort) -> Duration {
    let cases = u32::try_from(path::ends(scene).len() * effort.downloads.len()).unwrap_or(1);
    match section {
        Section::Throughput => effort.duration * cases * (effort.rounds + 1),
        Section::Saturation => Duration::from_secs(30 + 3 * effort.repeats as u64),
        Section::Fairness => effort.duration * 9,
        Section::Outage => effort.duration * 4,
        _ => effort.duration,
    }
}

impl LinkResults {
    /// Measures `section`, and replaces its results.
    pub(crate) async fn measure(
        &mut self,
        bench: &Bench,
        section: Section,
        effort: &LinkEffort,
    ) -> anyhow::Result<()> {
        let paths = Path::all(bench).await?;
        match (section, paths.first()) {
            (Section::Throughput, _) => {
                self.throughput = throughput::measure(&paths, effort).await?
            }
            (Section::Saturation, Some(path)) => {
                self.saturation = saturation::measure(path, effort).await?;
            }
            (Section::Fairness, Some(path)) => {
                self.fairness = fairness::measure(path, effort).await?
            }
            (Section::Outage, Some(path)) => self.outage = outage::measure(path, effort).await?,
            (Section::Mobile, _) => self.mobile = vec![mobile::measure(bench, effort).await?],
            _ => anyhow::bail!("{section:?} is no measurement of this mesh's links"),
        }
        Ok(())
    }
}

/// The median; the lower one of an even number.
fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values.get(values.len().saturating_sub(1) / 2).copied().unwrap_or(0.0)
}

fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1_000.0
}

fn megabytes_per_second(bytes: u64, time: Duration) -> f64 {
    bytes as f64 / 1e6 / time.as_secs_f64()
}
