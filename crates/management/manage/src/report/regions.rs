//! The distances between regions and within them, from the RTTs that live nodes publish.

use std::collections::BTreeMap;
use std::time::Duration;

use control::State;
use follow::Peer;
use model::NodeName;
use model::sort;
use placement::regions::{self, Distance, Outlier};
use wire::gossip::Facts;
use wire::regions::PeerRtt;

use crate::view::{RegionRtt, RegionWarning};

/// The RTT between possible voters above which `raft.distance = "lan"` does harm.
const LAN_RTT_MAX: Duration = Duration::from_millis(30);

type AllFacts = BTreeMap<NodeName, (Facts, bool)>;

pub(super) fn distances<'a>(
    state: &'a State,
    peers: &[Peer],
    facts: &AllFacts,
) -> Vec<Distance<'a>> {
    let live = peers.iter().filter(|peer| peer.alive).filter_map(|peer| state.member(&peer.name));
    let live: BTreeMap<_, _> = live.map(|member| (PeerRtt::hash(&member.name), member)).collect();
    let mut distances = Vec::new();
    for &member in live.values() {
        let rtts = facts.get(&member.name).into_iter().flat_map(|(facts, _)| &facts.rtts);
        distances.extend(rtts.filter_map(|&PeerRtt { peer, rtt }| {
            Some(Distance { ends: [member, *live.get(&peer)?], rtt })
        }));
    }
    distances
}

/// Names the nodes that may vote, and are too far from another such node for their timings.
pub(super) fn timing_warning(distances: &[Distance<'_>], facts: &AllFacts) -> Option<String> {
    let far = distances.iter().filter(|it| it.rtt > LAN_RTT_MAX);
    let far = far.filter(|it| it.ends.iter().all(|end| end.tiers.may_vote()));
    let names = far.flat_map(|it| it.ends).map(|end| &end.name);
    let names = names.filter(|name| facts.get(*name).is_some_and(|(it, _)| it.has_lan_timings));
    let names = sort::distinct(names.map(NodeName::as_str)).join(", ");
    (!names.is_empty()).then(|| {
        format!(
            "raft.distance = \"lan\" risks needless elections, since nodes are over {} ms apart. \
         Remove that setting and restart: {names}",
            LAN_RTT_MAX.as_millis()
        )
    })
}

pub(super) fn report(
    state: &State,
    distances: &[Distance<'_>],
) -> (Vec<RegionRtt>, Vec<RegionWarning>) {
    let rtts = regions::between(distances).into_iter().map(|([from, to], rtt)| RegionRtt {
        from: from.to_string(),
        to: to.to_string(),
        rtt_ms: milliseconds(rtt),
    });
    let names = state.roster().map(|member| &member.region).collect();
    (rtts.collect(), regions::outliers(distances, &names).into_iter().map(warning).collect())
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
