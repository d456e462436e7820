//! Advice on settings.

use model::explanation::{Decision, ForwardedRequest, MatchedRule, NotCached, Step};
use model::resource::Version;
use model::{Distribution, DistributionName};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use wire::explain::Explanation;

/// Whose advice is wanted.
#[derive(Clone, Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AdviceQuery {
    /// Only this site.
    #[param(value_type = Option<String>)]
    pub distribution: Option<DistributionName>,
}

/// Settings that would raise the hit ratio.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AdviceReport {
    /// The requests that it is made from: a sample of the last ones.
    pub requests: usize,
    /// Percent of all requests that edges answered from their caches.
    pub hit_ratio: f64,
    /// What brings most comes first.
    pub advice: Vec<Advised>,
    /// Whether there is more advice than is listed.
    #[serde(default)]
    pub truncated: bool,
    /// Purges that could be fewer.
    pub purges: Vec<RepeatedPurges>,
    /// Nodes that did not answer.
    pub silent: Vec<String>,
}

/// A change that is advised.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Advised {
    /// What it brings, in words.
    pub gain: String,
    /// How many more percent of all requests edges would answer from their caches, on top of the
    /// changes before this one.
    pub hit_ratio_points: f64,
    /// The site; null for changes of nodes.
    pub distribution: Option<String>,
    /// The paths that it is about.
    pub paths: String,
    /// What to change.
    pub change: String,
    /// The advice in machine-readable form.
    #[schema(value_type = Object)]
    pub details: serde_json::Value,
    /// What shows that it does no harm.
    pub reason: String,
    /// The site with this change alone, as `PUT` takes it.
    pub settings: Option<Distribution>,
    /// The version of the site that `settings` is made from, for `If-Match`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub version: Option<Version>,
    /// One line for each key in which `settings` differs from that version.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub differences: Vec<String>,
    /// What nodes need instead.
    pub node_settings: Option<NodeSettings>,
}

/// Keys of `[cache]` in the file of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeSettings {
    /// Memory for cached objects.
    pub memory_mib: Option<u64>,
    /// The size of all disks together.
    pub disk_gib: Option<u64>,
}

/// How requests for a URL are handled.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Handling {
    /// The site that answers for the host.
    pub distribution: String,
    /// The pattern of the cache behavior that covers the path; `*` for the default one.
    pub behavior: String,
    /// What is in the cache key.
    pub key: Vec<String>,
    /// Settings that would raise the hit ratio of these requests.
    pub advice: Vec<String>,
    /// The prefix by which the viewer's address is in the set `blocked`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked_by: Option<String>,
    /// The rules that the request meets, in their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<MatchedRule>,
    /// The URL that is served, if a rule rewrites it. Behavior and key are those of this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rewritten_url: Option<String>,
    /// The steps that do something with the request, in their order.
    #[serde(default)]
    pub steps: Vec<Step>,
    /// Their result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decision: Option<Decision>,
    /// The status of the response, if the edge makes that itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u16>,
    /// What the origin gets on a pass or a miss.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin_request: Option<ForwardedRequest>,
    /// Why it is passed, or why a response of the last two minutes was not stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_cached: Option<NotCached>,
}

impl Handling {
    pub(crate) fn of(explanation: Explanation, advice: Vec<String>) -> Handling {
        Handling {
            distribution: explanation.distribution,
            behavior: explanation.pattern.as_ref().map_or("*", |it| it.as_str()).to_owned(),
            key: explanation.key,
            advice,
            blocked_by: explanation.blocked_by,
            rules: explanation.rules,
            rewritten_url: explanation.rewritten_url,
            steps: explanation.steps,
            decision: Some(explanation.decision),
            status: explanation.status,
            origin_request: explanation.origin_request,
            not_cached: explanation.not_cached,
        }
    }
}

/// Purges that could be fewer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RepeatedPurges {
    /// The site.
    pub distribution: String,
    /// What was seen, and what to do instead.
    pub advice: String,
    /// How many of the last purges would have been unnecessary.
    pub saved: usize,
}
