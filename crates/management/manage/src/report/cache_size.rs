//! Advice on the size of the caches, from what nodes have fetched again after evicting it.

use advice::Change;
use model::evidence::Room;
use wire::caches::{Occupancy, Refetched};

use crate::view::{Advised, NodeSettings};

/// Sampled fetches without which nothing is said.
const SAMPLES_MIN: u64 = 200;
/// Percent of the fetched bytes that a larger cache must save. Estimates are rounded to it.
const GAIN_MIN: f64 = 5.0;

/// What larger caches would save, if that is worth saying. The largest node has `room`.
pub(super) fn advised(nodes: &[(Occupancy, Refetched)], room: Room) -> Option<Advised> {
    let sum =
        |of: &dyn Fn(&Refetched) -> u64| nodes.iter().map(|(_, it)| of(it) as f64).sum::<f64>();
    if sum(&|it| it.samples) < SAMPLES_MIN as f64 {
        return None;
    }
    let gains = (0..).zip(Refetched::FACTORS).map(|(at, times): (usize, _)| {
        (times, 100.0 * sum(&|it| it.avoidable_bytes[at]) / sum(&|it| it.bytes))
    });
    let mut gains = gains
        .filter(|(_, percent)| *percent >= GAIN_MIN)
        .map(|(times, percent)| (times, (percent / GAIN_MIN).round() * GAIN_MIN));
    let (times, percent) = gains.next()?;
    let further = gains.find(|(_, more)| *more > percent);
    let further = further.map(|(times, percent)| format!("; {times} times would save {percent} %"));
    let is_disk = room.disk_bytes > 0;
    let change = Change::Room { times, is_disk };
    let means = if is_disk { "larger disks" } else { "a disk, more memory," };
    Some(Advised {
        gain: format!("about -{percent} % origin bytes"),
        hit_ratio_points: 0.0,
        distribution: None,
        paths: "all".to_owned(),
        change: format!("{times} times the cache: {means} or more nodes"),
        details: serde_json::to_value(&change).unwrap_or_default(),
        reason: format!(
            "cacheable objects are fetched again before they expire{}",
            further.unwrap_or_default()
        ),
        settings: None,
        version: None,
        differences: Vec::new(),
        node_settings: node_settings(room, &change),
    })
}

/// The sizes after `change`, if it is one for nodes.
pub(super) fn node_settings(room: Room, change: &Change) -> Option<NodeSettings> {
    let Change::Room { times, is_disk } = change else { return None };
    let times = u64::from(*times);
    Some(match is_disk {
        true => NodeSettings {
            memory_mib: None,
            disk_gib: Some((room.disk_bytes * times).div_ceil(1 << 30)),
        },
        false => {
            NodeSettings { memory_mib: Some((room.memory_bytes * times) >> 20), disk_gib: None }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn smallest_cache_that_helps_is_advised() {
        let said = |samples, avoidable_bytes| {
            let node = (Occupancy::default(), Refetched { samples, bytes: 100, avoidable_bytes });
            advised(&[node; 2], Room::default())
                .map(|it| format!("{} {}", it.gain, &it.change[..7]))
        };
        assert_eq!(said(100, [41, 60]).unwrap(), "about -40 % origin bytes 2 times");
        assert_eq!(said(100, [4, 60]).unwrap(), "about -60 % origin bytes 4 times");
        assert_eq!((said(99, [41, 60]), said(100, [0, 4])), (None, None));
    }
}
