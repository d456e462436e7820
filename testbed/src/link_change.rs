//! A change of links between regions while the mesh runs: bandwidth, buffer and loss.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::ensure;
use local::{Bottleneck, Matrix};
use model::{NodeName, Region};
use serde::{Deserialize, Serialize};

use crate::topology::{BUFFER, BYTES_PER_MEGABIT};

/// New properties for both directions. Those that are `None` stay as they are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct LinkChange {
    pub(crate) megabits_per_second: Option<u64>,
    pub(crate) buffer_ms: Option<u64>,
    pub(crate) loss_percent: Option<f64>,
}

impl LinkChange {
    /// Its options on the command line.
    pub(crate) fn options(&self) -> String {
        let options = [
            self.megabits_per_second.map(|megabits| format!("--megabits {megabits}")),
            self.buffer_ms.map(|ms| format!("--buffer {ms}ms")),
            self.loss_percent.map(|percent| format!("--percent {percent:.1}")),
        ];
        options.into_iter().flatten().collect::<Vec<_>>().join(" ")
    }

    /// Checks that all of it has an effect on the links of `whom`.
    pub(crate) fn check(&self, matrix: &Matrix, whom: &[NodeName]) -> anyhow::Result<()> {
        let links = links_of(matrix, whom);
        ensure!(!links.is_empty(), "this mesh has one region and no link: use slow or loss");
        let is_limited = links.iter().all(|pair| matrix.links[pair].shape.bottleneck.is_some());
        ensure!(
            self.buffer_ms.is_none() || self.megabits_per_second.is_some() || is_limited,
            "--buffer has no effect on a link without a bandwidth: add --megabits"
        );
        Ok(())
    }

    pub(crate) fn apply(&self, matrix: &mut Matrix, whom: &[NodeName]) {
        for pair in links_of(matrix, whom) {
            let Some(link) = matrix.links.get_mut(&pair) else { continue };
            let old = link.shape.bottleneck;
            let buffer = self.buffer_ms.map(Duration::from_millis).or(old.map(|old| old.buffer));
            let rate = self.megabits_per_second.map(|megabits| megabits * BYTES_PER_MEGABIT);
            let rate = rate.or(old.map(|old| old.bytes_per_second));
            let buffer = buffer.unwrap_or(BUFFER);
            link.shape.bottleneck =
                rate.map(|bytes_per_second| Bottleneck { bytes_per_second, buffer });
            link.shape.loss = self.loss_percent.map_or(link.shape.loss, |percent| percent / 100.0);
        }
    }
}

/// The links between the regions of `whom`; if that is one region, all its links.
fn links_of(matrix: &Matrix, whom: &[NodeName]) -> Vec<(Region, Region)> {
    let regions: BTreeSet<&Region> = whom.iter().filter_map(|it| matrix.regions.get(it)).collect();
    let is_chosen = |(from, to): &&(Region, Region)| match regions.len() {
        1 => regions.contains(from) || regions.contains(to),
        _ => regions.contains(from) && regions.contains(to),
    };
    matrix.links.keys().filter(is_chosen).cloned().collect()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::topology::Topology;

    #[test]
    fn two_regions_name_their_link_and_one_region_all_its_links() {
        let usual = Topology::load(Path::new("three-regions")).unwrap().matrix(&[]);
        let whom = ["edge-ap-1", "origin"].map(|name| name.parse().unwrap());
        let change = LinkChange { megabits_per_second: Some(8), ..LinkChange::default() };
        let narrow = Some(Bottleneck { bytes_per_second: 1_000_000, buffer: BUFFER });
        for (regions, directions) in [(2, 2), (1, 4)] {
            let mut matrix = usual.clone();
            change.apply(&mut matrix, &whom[..regions]);
            let changed = matrix.links.values().filter(|link| link.shape.bottleneck == narrow);
            assert_eq!(changed.count(), directions);
        }
        let buffer = LinkChange { buffer_ms: Some(5), ..LinkChange::default() };
        assert!(buffer.check(&usual, &whom).is_err() && change.check(&usual, &whom).is_ok());
    }
}
