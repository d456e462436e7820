//! The distances between regions and within them, from the RTTs that live nodes publish.

use std::collections::BTreeMap;
use std::time::Duration;

use control::State;
use follow::Peer;
use model::NodeName;
use placement::regions::{self, Distance, Outlier};
use wire::gossip::Facts;
use wire::regions::PeerRtt;

use crate::view::{RegionRtt, RegionWarning};

pub(super) fn report(
    state: &State,
    peers: &[Peer],
    facts: &BTreeMap<NodeName, (Facts, bool)>,
) -> (Vec<RegionRtt>, Vec<RegionWarning>) {
    let live = peers.iter().filter(|peer| peer.alive).filter_map(|peer| state.member(&peer.name));
    let live: BTreeMap<_, _> = live.map(|member| (PeerRtt::hash(&member.name), member)).collect();
    let mut distances = Vec::new();
    for &member in live.values() {
        let rtts = facts.get(&member.name).into_iter().flat_map(|(facts, _)| &facts.rtts);
        distances.extend(rtts.filter_map(|&PeerRtt { peer, rtt }| {
            Some(Distance { ends: [member, *live.get(&peer)?], rtt })
        }));
    }
    let rtts = regions::between(&distances).into_iter().map(|([from, to], rtt)| RegionRtt {
        from: from.to_string(),
        to: to.to_string(),
        rtt_ms: milliseconds(rtt),
    });
    let names = state.roster().map(|member| &member.region).collect();
    (rtts.collect(), regions::outliers(&distances, &names).into_iter().map(warning).collect())
}

fn warning(Outlier { node, other, rtt, destination }: Outlier<'_>) -> RegionWarning {
    RegionWarning {
        region: node.region.to_string(),
        node: node.name.to_string(),
        far_from: other.name.to_string(),
        rtt_ms: milliseconds(rtt),
        command: format!("shoal move {} --region {destination}", node.name),
    }
}

fn milliseconds(rtt: Duration) -> u64 {
    u64::try_from(rtt.as_millis()).unwrap_or(u64::MAX)
}
