//! The distances between regions and within them, from the RTTs that live nodes publish.

use std::collections::BTreeMap;
use std::time::Duration;

use control::State;
use follow::Peer;
use model::{Member, NodeName, sort};
use placement::regions::{self, Distance, Outlier};
use placement::routing::Place;
use wire::gossip::Facts;
use wire::regions::PeerRtt;

use crate::view::{RegionRtt, RegionWarning, Trouble};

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

/// The edges whose locations cannot be true, given their RTTs. Of two that contradict each other, it is
/// the one that contradicts more.
pub(super) fn location_problems(state: &State, peers: &[Peer], facts: &AllFacts) -> Vec<Trouble> {
    if state.dns_ttl_seconds().is_none() {
        return Vec::new();
    }
    let place = |it: &Member| Place::of_tenths(facts.get(&it.name)?.0.front.as_ref()?.place?);
    let mut contradictions = BTreeMap::<_, BTreeMap<_, _>>::new();
    for Distance { ends: [one, other], rtt } in distances(state, peers, facts) {
        if let Some((here, there)) = place(one).zip(place(other))
            && here.contradicts(there, rtt.as_secs_f32() * 1_000.0)
        {
            contradictions.entry(&one.name).or_default().insert(&other.name, rtt);
            contradictions.entry(&other.name).or_default().insert(&one.name, rtt);
        }
    }
    let problem = |(edge, others): (&&NodeName, &BTreeMap<&NodeName, Duration>)| {
        let (other, rtt) =
            others.iter().find(|(it, _)| contradictions[*it].len() <= others.len())?;
        let what = format!(
            "the location of {edge} does not fit its RTT of {} ms to {other}, so viewers may get a far \
             edge: set routing.location on the node that is wrong",
            rtt.as_millis()
        );
        Some(Trouble::new(format!("location/{edge}"), what))
    };
    contradictions.iter().filter_map(problem).collect()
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
