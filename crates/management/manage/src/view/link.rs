//! The traffic between viewers, nodes and origins.

use follow::nodes::Responses;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::timeline::{self, End};

/// The requests on each link, over the last 15 to 30 seconds.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Links {
    /// The links with requests.
    pub links: Vec<Link>,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
}

/// The requests that a node sends to one peer or origin, or gets from viewers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Link {
    /// The node.
    pub node: String,
    /// The tier in which it was asked.
    pub tier: String,
    /// The other end: `viewers`, the tier in which a peer is asked, or `origin`.
    pub end: String,
    /// The name of that peer, or of the origin's site.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// All requests.
    pub requests_per_second: f64,
    /// Those with a status from 500 to 599.
    pub errors_per_second: f64,
}

impl Links {
    pub(crate) fn of(responses: Responses<timeline::Links>) -> Links {
        let mut all = Links { links: Vec::new(), silent: super::silent(&responses) };
        for (node, response) in responses {
            let Ok(timeline::Links { seconds, links }) = response else { continue };
            let rate = |count: u64| (100.0 * count as f64 / seconds.max(1) as f64).round() / 100.0;
            all.links.extend(links.into_iter().map(|((tier, end), counts)| {
                let (end, name) = match end {
                    End::Viewers => ("viewers".to_owned(), String::new()),
                    End::Peer(name, tier) => (tier.to_string(), name.to_string()),
                    End::Origin(name) => ("origin".to_owned(), name.to_string()),
                };
                Link {
                    node: node.to_string(),
                    tier: tier.to_string(),
                    end,
                    name,
                    requests_per_second: rate(counts.requests),
                    errors_per_second: rate(counts.errors),
                }
            }));
        }
        all
    }
}
