//! The peers that a node avoids because they are slow. Others only show them to operators.

use std::fmt;

use model::NodeName;

/// So many of the longest names fit into one value of gossip.
const SLOW_PEERS_MAX: usize = 3;

/// What a node has measured of a slow peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slowness {
    /// It accepts requests so many milliseconds later than its RTT explains.
    Latency(u32),
    /// Its bodies arrive with so many kbit/s.
    Throughput(u32),
}

impl fmt::Display for Slowness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Slowness::Latency(ms) => write!(f, "{ms} ms of latency beyond its RTT"),
            Slowness::Throughput(kbps) => write!(f, "bodies arrive at {kbps} kbit/s"),
        }
    }
}

pub(super) fn write(peers: &[(NodeName, Slowness)]) -> String {
    let words = peers.iter().take(SLOW_PEERS_MAX).map(|(name, slowness)| match slowness {
        Slowness::Latency(ms) => format!("{name}:{ms}ms"),
        Slowness::Throughput(kbps) => format!("{name}:{kbps}kbps"),
    });
    words.collect::<Vec<_>>().join(" ")
}

pub(super) fn read(value: &str) -> Vec<(NodeName, Slowness)> {
    let one = |word: &str| {
        let (name, measured) = word.split_once(':')?;
        let slowness = match measured.strip_suffix("ms") {
            Some(ms) => Slowness::Latency(ms.parse().ok()?),
            None => Slowness::Throughput(measured.strip_suffix("kbps")?.parse().ok()?),
        };
        Some((name.parse().ok()?, slowness))
    };
    value.split(' ').filter_map(one).take(SLOW_PEERS_MAX).collect()
}
