//! Warns of settings of origins that do not fit the mesh: small limits, and shields that it lacks.

use std::collections::BTreeSet;

use manage::view::Status;
use model::origin::ShieldChoice;
use model::{Distribution, Origin};

/// The origins of `sites` whose `requests_max` leaves some edges without a share, or whose `shield`
/// is a region without shields.
pub(super) fn warnings(sites: &[Distribution], status: &Status) -> Vec<String> {
    let shields = status.nodes.iter().filter(|node| node.tiers.iter().any(|it| it == "shield"));
    let regions = shields.map(|node| node.region.as_str()).collect();
    let of_site = |site| [too_small(site, status.nodes.len()), unshielded(site, &regions)].concat();
    sites.iter().flat_map(of_site).collect()
}

fn region(origin: &Origin) -> Option<&str> {
    match &origin.shield {
        Some(ShieldChoice::In(region)) => Some(region.as_str()),
        Some(ShieldChoice::Auto | ShieldChoice::Off | ShieldChoice::All) | None => None,
    }
}

fn unshielded(site: &Distribution, regions: &BTreeSet<&str>) -> Vec<String> {
    let warning = |origin: &Origin| {
        let region = region(origin).filter(|region| !regions.contains(region))?;
        let choices: Vec<&str> = regions.iter().copied().chain(["auto", "off"]).collect();
        Some(format!(
            "{}: shield = \"{region}\" of the origin {} has no effect, since that region has no \
             shield: write one of {}",
            site.name,
            origin.id,
            choices.join(", ")
        ))
    };
    site.origins.iter().filter_map(warning).collect()
}

fn too_small(site: &Distribution, nodes: usize) -> Vec<String> {
    // A node alone has the whole limit.
    let enough = if nodes > 1 { 2 * nodes } else { 0 };
    let limits = site.origins.iter().filter_map(|origin| Some((&origin.id, origin.requests_max?)));
    let small = limits.filter(|(_, most)| usize::try_from(*most).is_ok_and(|most| most < enough));
    let warning = |(id, most)| {
        format!(
            "{}: requests_max = {most} of the origin {id} is little for {nodes} nodes. Some edges \
             may answer POST with 503: set {enough} or more",
            site.name
        )
    };
    small.map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shield_in_a_region_without_shields_gets_a_warning() {
        let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
        site.origins[0].shield = Some(ShieldChoice::In("eu".parse().unwrap()));
        assert!(unshielded(&site, &["eu", "us"].into()).is_empty());
        assert!(unshielded(&site, &["us"].into())[0].ends_with("write one of us, auto, off"));
    }

    #[test]
    fn a_limit_below_two_for_each_node_is_pointed_out() {
        let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
        assert!(too_small(&site, 9).is_empty());
        site.origins[0].requests_max = Some(17);
        assert!(too_small(&site, 9)[0].ends_with("set 18 or more"));
        assert!(too_small(&site, 8).is_empty());
        site.origins[0].requests_max = Some(1);
        assert!(too_small(&site, 1).is_empty());
    }
}
