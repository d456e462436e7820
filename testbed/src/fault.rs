//! The kinds of faults, and their effect on the network.
//!
//! The link matrix is computed from all active faults whenever these change, so overlapping faults
//! can end independently.

use std::time::Duration;

use local::{Bottleneck, Matrix, Shape};
use model::NodeName;
use serde::{Deserialize, Serialize};

use crate::disk::Pace;
use crate::link_change::LinkChange;

/// Which direction of a node is cut.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Direction {
    /// Nothing gets in or out.
    #[default]
    Both,
    /// Nothing gets in.
    In,
    /// Nothing gets out.
    Out,
}

/// A fault.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub(crate) enum Fault {
    /// SIGKILL; at the end the node starts again with its disk.
    Kill,
    /// SIGSTOP, or freezing its container; it continues at the end.
    Pause,
    /// Disconnects the targets from all others.
    Partition,
    /// Disconnects each target from everybody.
    Isolate { direction: Direction },
    /// Adds delay to and limits the bandwidth of everything that the targets send and receive.
    Slow { delay_ms: u64 },
    /// Loses some of the packets to and from the targets.
    Loss { percent: f64 },
    /// Changes the links between the regions of the targets, or all links of one region.
    Link {
        #[serde(flatten)]
        change: LinkChange,
    },
    /// SIGKILL, and immediately a new process.
    Restart,
    /// Stops each target normally and starts it again, one after the other, each ready before the
    /// next.
    Rolling,
    /// The same, but starts another build of the program.
    Upgrade { program: std::path::PathBuf },
    /// Each target hands its cache over, stops, is removed from the mesh, and joins again.
    Retire,
    /// SIGKILL for all targets, and new processes at new addresses for peers.
    Move,
    /// SIGKILL, and a new process whose Raft log was cut short or deleted.
    DamageLog { delete: bool },
    /// Fills the disk.
    DiskFull,
    /// Freezes the file system of the disk, and lets the folder hang.
    Hangs,
    /// Slows down the disk.
    SlowDisk {
        #[serde(flatten)]
        pace: Pace,
    },
    /// Restarts the node with clocks that run at another rate.
    Clock { rate: f64 },
    /// The origin answers 503.
    OriginError,
    /// The origin answers this much later.
    OriginSlow { delay_ms: u64 },
    /// SIGKILL for the oldest connector of the origin's tunnel, and a new one.
    ConnectorKill,
}

/// The names of faults that last until they are healed.
pub(crate) const LASTING: [&str; 13] = [
    "kill",
    "pause",
    "partition",
    "isolate",
    "slow",
    "loss",
    "link",
    "disk-full",
    "hangs",
    "slow-disk",
    "clock",
    "origin-error",
    "origin-slow",
];

/// The bandwidth of a slow node.
const SLOW: Bottleneck = Bottleneck { bytes_per_second: 1_000_000, buffer: Duration::from_secs(1) };

impl Fault {
    /// Its name on the command line.
    pub(crate) fn word(&self) -> &'static str {
        match self {
            Fault::Kill => "kill",
            Fault::Pause => "pause",
            Fault::Partition => "partition",
            Fault::Isolate { .. } => "isolate",
            Fault::Slow { .. } => "slow",
            Fault::Loss { .. } => "loss",
            Fault::Link { .. } => "link",
            Fault::Restart => "restart",
            Fault::Rolling => "rolling",
            Fault::Retire => "retire",
            Fault::Upgrade { .. } => "upgrade",
            Fault::Move => "move",
            Fault::DamageLog { .. } => "damage-log",
            Fault::DiskFull => "disk-full",
            Fault::Hangs => "hangs",
            Fault::SlowDisk { .. } => "slow-disk",
            Fault::Clock { .. } => "clock",
            Fault::OriginError => "origin-error",
            Fault::OriginSlow { .. } => "origin-slow",
            Fault::ConnectorKill => "connector-kill",
        }
    }

    /// Its options on the command line, if any.
    pub(crate) fn options(&self) -> String {
        match self {
            Fault::Isolate { direction: Direction::In } => "--direction in".into(),
            Fault::Isolate { direction: Direction::Out } => "--direction out".into(),
            Fault::Slow { delay_ms } | Fault::OriginSlow { delay_ms } => {
                format!("--delay {delay_ms}ms")
            }
            Fault::Loss { percent } => format!("--percent {percent:.1}"),
            Fault::Link { change } => change.options(),
            Fault::SlowDisk { pace: Pace { operations: Some(operations), .. } } => {
                format!("--delay {}ms", 1_000 / operations.max(&1))
            }
            Fault::SlowDisk { pace: Pace { bytes, .. } } => {
                format!("--rate {}", bytes.unwrap_or(0))
            }
            Fault::Clock { rate } => format!("--rate {rate:.3}"),
            Fault::Upgrade { program } => format!("--program {}", program.display()),
            Fault::DamageLog { delete: true } => "--delete".into(),
            Fault::Isolate { direction: Direction::Both }
            | Fault::DamageLog { delete: false }
            | Fault::Move
            | Fault::Kill
            | Fault::Pause
            | Fault::Partition
            | Fault::Restart
            | Fault::Rolling
            | Fault::Retire
            | Fault::DiskFull
            | Fault::Hangs
            | Fault::ConnectorKill
            | Fault::OriginError => String::new(),
        }
    }

    /// Whether nodes can be targets, and whether origins can.
    pub(crate) fn suits(&self) -> (bool, bool) {
        match self {
            Fault::Kill
            | Fault::Partition
            | Fault::Isolate { .. }
            | Fault::Slow { .. }
            | Fault::Loss { .. }
            | Fault::Link { .. } => (true, true),
            Fault::OriginError | Fault::OriginSlow { .. } | Fault::ConnectorKill => (false, true),
            Fault::Pause
            | Fault::Restart
            | Fault::Rolling
            | Fault::Retire
            | Fault::Upgrade { .. }
            | Fault::Move
            | Fault::DamageLog { .. }
            | Fault::DiskFull
            | Fault::Hangs
            | Fault::SlowDisk { .. }
            | Fault::Clock { .. } => (true, false),
        }
    }

    /// Whether it only changes the network.
    pub(crate) fn is_network(&self) -> bool {
        matches!(
            self,
            Fault::Partition
                | Fault::Isolate { .. }
                | Fault::Slow { .. }
                | Fault::Loss { .. }
                | Fault::Link { .. }
        )
    }

    /// Whether it lasts until it is healed.
    pub(crate) fn lasts(&self) -> bool {
        match self {
            Fault::Restart
            | Fault::Rolling
            | Fault::Retire
            | Fault::Upgrade { .. }
            | Fault::Move
            | Fault::ConnectorKill
            | Fault::DamageLog { .. } => false,
            Fault::Kill
            | Fault::Pause
            | Fault::Partition
            | Fault::Isolate { .. }
            | Fault::Slow { .. }
            | Fault::Loss { .. }
            | Fault::Link { .. }
            | Fault::DiskFull
            | Fault::Hangs
            | Fault::SlowDisk { .. }
            | Fault::Clock { .. }
            | Fault::OriginError
            | Fault::OriginSlow { .. } => true,
        }
    }

    /// Applies its effect to the link matrix. `members` are all nodes and origins.
    pub(crate) fn draw(&self, matrix: &mut Matrix, whom: &[NodeName], members: &[NodeName]) {
        match self {
            Fault::Partition => {
                for one in whom {
                    for other in members.iter().filter(|other| !whom.contains(other)) {
                        matrix.cut.insert((one.clone(), other.clone()));
                        matrix.cut.insert((other.clone(), one.clone()));
                    }
                }
            }
            Fault::Isolate { direction } => {
                if matches!(direction, Direction::Both | Direction::Out) {
                    matrix.mute.extend(whom.iter().cloned());
                }
                if matches!(direction, Direction::Both | Direction::In) {
                    matrix.deaf.extend(whom.iter().cloned());
                }
            }
            Fault::Slow { delay_ms } => {
                let delay = Duration::from_millis(*delay_ms);
                burden(matrix, whom, Shape { bottleneck: Some(SLOW), ..Shape::delay(delay) });
            }
            Fault::Loss { percent } => {
                burden(matrix, whom, Shape { loss: percent / 100.0, ..Shape::default() });
            }
            Fault::Link { change } => change.apply(matrix, whom),
            Fault::Kill
            | Fault::Pause
            | Fault::Restart
            | Fault::Rolling
            | Fault::Retire
            | Fault::Upgrade { .. }
            | Fault::Move
            | Fault::DamageLog { .. }
            | Fault::DiskFull
            | Fault::Hangs
            | Fault::SlowDisk { .. }
            | Fault::Clock { .. }
            | Fault::OriginError
            | Fault::OriginSlow { .. }
            | Fault::ConnectorKill => {}
        }
    }
}

fn burden(matrix: &mut Matrix, whom: &[NodeName], more: Shape) {
    for name in whom {
        let burden = matrix.burdens.entry(name.clone()).or_default();
        *burden = burden.and(more);
    }
}

#[cfg(test)]
mod tests {
    use local::Way;

    use super::*;

    #[test]
    fn faults_are_written_as_they_are_typed() {
        let pace = Pace { operations: Some(5), bytes: None };
        let faults = [
            (Fault::Kill, ""),
            (Fault::Restart, ""),
            (Fault::DiskFull, ""),
            (Fault::Hangs, ""),
            (Fault::Move, ""),
            (Fault::DamageLog { delete: true }, "--delete"),
            (Fault::Isolate { direction: Direction::In }, "--direction in"),
            (Fault::OriginSlow { delay_ms: 7 }, "--delay 7ms"),
            (Fault::Loss { percent: 2.5 }, "--percent 2.5"),
            (Fault::SlowDisk { pace }, "--delay 200ms"),
            (Fault::Clock { rate: 1.05 }, "--rate 1.050"),
        ];
        for (fault, options) in faults {
            let text = serde_json::to_value(&fault).unwrap();
            assert_eq!(text["kind"], fault.word());
            assert_eq!(LASTING.contains(&fault.word()), fault.lasts(), "{}", fault.word());
            assert_eq!(fault.options(), options);
            assert_eq!(serde_json::from_value::<Fault>(text).unwrap(), fault);
        }
    }

    #[test]
    fn a_partition_cuts_between_the_sides_and_not_within() {
        let members = ["a", "b", "c", "o"].map(|name| name.parse::<NodeName>().unwrap());
        let mut matrix = Matrix::default();
        Fault::Partition.draw(&mut matrix, &members[..2], &members);
        let open = |from: usize, to: usize| {
            let way = Way { from: Some(members[from].clone()), to: Some(members[to].clone()) };
            matrix.shape(&way).is_some()
        };
        assert!(open(0, 1) && open(2, 3) && !open(0, 2) && !open(3, 1));
    }

    #[test]
    fn an_asymmetric_cut_leaves_one_direction() {
        let [a, b] = ["a", "b"].map(|name| name.parse::<NodeName>().unwrap());
        let mut matrix = Matrix::default();
        let fault = Fault::Isolate { direction: Direction::In };
        fault.draw(&mut matrix, std::slice::from_ref(&a), &[a.clone(), b.clone()]);
        let there = matrix.shape(&Way { from: Some(b.clone()), to: Some(a.clone()) });
        let back = matrix.shape(&Way { from: Some(a), to: Some(b) });
        assert!(there.is_none() && back.is_some());
    }
}
