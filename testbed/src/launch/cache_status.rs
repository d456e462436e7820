//! Finds in `Cache-Status` (RFC 9211) which tier answered a request, and whether the request left
//! the player's region.

use crate::load::Source;
use crate::scene::Place;

/// Where a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Answerer {
    pub(super) tier: Source,
    pub(super) within_region: bool,
    /// It joined the fetch of another request there.
    pub(super) collapsed: bool,
}

/// The first node from the player that had a hit or collapsed the request, or else the origin.
pub(super) fn answerer(field: &str, region: &str, nodes: &[Place]) -> Answerer {
    let mut within_region = true;
    for (hop, member) in field.rsplit(',').enumerate() {
        let mut parts = member.split(';').map(str::trim);
        let name = parts.next().unwrap_or("").trim_matches('"');
        let node = nodes.iter().find(|node| node.name.as_str() == name);
        within_region &= node.is_some_and(|node| node.region == region);
        let Some(end) = parts.find(|part| matches!(*part, "hit" | "collapsed")) else { continue };
        let is_regional = node.is_some_and(|node| node.tiers.contains("regional"));
        let tier = match hop {
            0 => Source::Edge,
            1 if within_region && is_regional => Source::Regional,
            _ => Source::Shield,
        };
        return Answerer { tier, within_region, collapsed: end == "collapsed" };
    }
    Answerer { tier: Source::Origin, within_region: false, collapsed: false }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_hit_or_collapse_answers() {
        let address = ([127, 0, 0, 1], 1).into();
        let nodes = [("e", "ap", "edge"), ("r", "ap", "regional"), ("s", "eu", "regional,shield")];
        let nodes = nodes.map(|(name, region, tiers)| Place {
            name: name.parse().unwrap(),
            region: region.into(),
            tiers: tiers.into(),
            listen: address,
            mesh: address,
            http: address,
            admin: address,
            admin_namespace: None,
        });
        for (field, tier, within_region, collapsed) in [
            (r#""e"; hit; ttl=3"#, Source::Edge, true, false),
            (r#""r"; hit, "e"; fwd=uri-miss"#, Source::Regional, true, false),
            (r#""s"; hit, "r"; fwd=uri-miss, "e"; fwd=uri-miss"#, Source::Shield, false, false),
            (r#""s"; hit, "e"; fwd=uri-miss"#, Source::Shield, false, false),
            (r#""s"; hit, "e"; fwd=uri-miss; collapsed"#, Source::Edge, true, true),
            (r#""e"; fwd=stale; fwd-status=304"#, Source::Origin, false, false),
            ("", Source::Origin, false, false),
        ] {
            let expected = Answerer { tier, within_region, collapsed };
            assert_eq!(answerer(field, "ap", &nodes), expected, "{field}");
        }
    }
}
