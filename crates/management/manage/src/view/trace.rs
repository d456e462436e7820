//! One request on its way through the tiers.

use std::time::Duration;

use follow::nodes::Responses;
use model::NodeName;
use model::explanation::{NotCached, Step};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::traffic::Hop;

/// A URL to request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TraceRequest {
    /// The URL, as viewers use it.
    #[schema(examples("https://shop.example/style.css"))]
    pub url: String,
    /// Request headers besides a browser's.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples(json!(["Origin: https://www.shop.example"])))]
    pub headers: Vec<String>,
}

/// What happened to the request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Traced {
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// The way of the request: the edge first.
    pub hops: Vec<TracedHop>,
    /// Whether that is all of its way.
    pub is_complete: bool,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
    /// What the steps at the edge did with it.
    #[serde(default)]
    pub steps: Vec<Step>,
    /// Why the edge did not store the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_cached: Option<NotCached>,
}

/// What one node did, or the origin.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TracedHop {
    /// The node, or `origin`.
    pub node: String,
    /// The tier in which it was asked; for the origin, none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tier: String,
    /// How it came by the response.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(examples("hit", "miss"))]
    pub outcome: String,
    /// When it was asked, after the edge was. Clocks of nodes differ, so this assumes that messages
    /// take equally long in both directions.
    pub began_ms: f64,
    /// How long it took until its response began.
    pub head_ms: f64,
}

impl Traced {
    /// Orders the hops of all nodes.
    pub(crate) fn of(status: u16, bytes: u64, told: Responses<Vec<Hop>>) -> Traced {
        let silent = super::silent(&told);
        let all: Vec<(&NodeName, &Hop)> = told
            .iter()
            .flat_map(|(name, hops)| hops.iter().flatten().map(move |hop| (name, hop)))
            .collect();
        let (mut hops, mut parent, mut is_complete) = (Vec::new(), 0, false);
        let (mut began, mut above) = (Duration::ZERO, None);
        // A hop leads to another one with a greater distance from the viewer, so this ends.
        while let Some((name, hop)) = all.iter().find(|(_, hop)| hop.parent == parent) {
            began +=
                above.map_or(Duration::ZERO, |above: Duration| above.saturating_sub(hop.head) / 2);
            hops.push(TracedHop {
                node: name.to_string(),
                tier: hop.tier.clone(),
                outcome: hop.outcome.clone(),
                began_ms: ms(began),
                head_ms: ms(hop.head),
            });
            match &hop.next {
                Some((next, to)) if to != "origin" && hops.len() < all.len() => parent = *next,
                Some((_, to)) if to == "origin" => {
                    let (tier, outcome) = Default::default();
                    let (began_ms, head_ms) = (ms(began), ms(hop.head));
                    hops.push(TracedHop { node: to.clone(), tier, outcome, began_ms, head_ms });
                    is_complete = true;
                    break;
                }
                next => {
                    is_complete = next.is_none();
                    break;
                }
            }
            above = Some(hop.head);
        }
        Traced { status, bytes, hops, is_complete, silent, steps: Vec::new(), not_cached: None }
    }
}

fn ms(time: Duration) -> f64 {
    time.as_micros() as f64 / 1_000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hops_are_put_in_order_and_messages_take_equally_long_both_ways() {
        let hop = |parent, next: Option<(u64, &str)>, tier: &str, head| Hop {
            parent,
            next: next.map(|(next, to)| (next, to.to_owned())),
            tier: tier.to_owned(),
            status: 200,
            outcome: "miss".into(),
            head: Duration::from_millis(head),
            took: Duration::from_millis(head),
        };
        let name = |name: &str| name.parse::<NodeName>().unwrap();
        let edge = (name("edge-1"), Ok(vec![hop(0, Some((7, "mid-1")), "edge", 100)]));
        let shield = (name("mid-1"), Ok(vec![hop(7, Some((9, "origin")), "shield", 60)]));
        let traced = Traced::of(
            200,
            5,
            [shield, edge.clone(), (name("mid-2"), Err(wire::query::QueryError::Down))].into(),
        );
        let way: Vec<_> =
            traced.hops.iter().map(|hop| (hop.node.as_str(), hop.began_ms, hop.head_ms)).collect();
        assert_eq!(way, [("edge-1", 0.0, 100.0), ("mid-1", 20.0, 60.0), ("origin", 20.0, 60.0)]);
        assert!(traced.is_complete && traced.silent == ["mid-2"]);
        assert!(!Traced::of(200, 5, [edge].into()).is_complete);
    }
}
