//! Purges in the list of earlier ones, and what a planned one would remove.
//!
//! For each purge, the log keeps its distribution, its first scope and the number of scopes, which
//! is enough to recognize it.

use std::time::Duration;

use control::Record;
use follow::nodes::Responses;
use follow::{Found, Progressed};
use model::{Effect, Invalidation, Level, NodeName, Scope};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Receipt;

/// A summary of what a purge covers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Summary {
    /// The site.
    pub distribution: String,
    /// `hard`: copies are removed. `soft`: they are marked stale.
    pub effect: Effect,
    /// How many paths, tags and hosts it named. For an earlier purge, their other spellings count
    /// too.
    pub scopes: u64,
    /// The first of them.
    #[schema(examples("/img/*", "https://shop.example/a.css", "tag product-42"))]
    pub first_scope: String,
    /// When it was sent, in milliseconds since 1970. Missing in the answer to the purge itself, and
    /// if it is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sent_at_ms: Option<u64>,
}

impl Summary {
    pub(crate) fn of(purge: &Invalidation) -> Summary {
        Summary {
            distribution: purge.distribution.to_string(),
            effect: purge.effect,
            scopes: purge.scopes.len() as u64,
            first_scope: purge.scopes.first().map(Scope::to_string).unwrap_or_default(),
            sent_at_ms: None,
        }
    }

    /// The summary of an earlier purge, which this node applied at `applied_at`, if it remembers.
    pub(crate) fn of_record(record: &Record, applied_at: Option<Duration>) -> Summary {
        let sent_at = record.id.drawn_at().or(applied_at);
        Summary {
            distribution: record.distribution.to_string(),
            effect: record.effect,
            scopes: record.scopes.into(),
            first_scope: record.first.to_string(),
            sent_at_ms: sent_at.and_then(|at| u64::try_from(at.as_millis()).ok()),
        }
    }
}

/// The last purges.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Invalidations {
    /// Newest first.
    pub invalidations: Vec<Listed>,
    /// Whether earlier ones are left out, or may be: the log keeps the last thousand.
    #[serde(default)]
    pub truncated: bool,
}

/// A purge in the list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Listed {
    /// Its id in the log: 32 hex digits.
    pub id: String,
    /// The mesh epoch of its position in the log.
    pub epoch: u16,
    /// Its index in the log.
    pub log_index: u64,
    /// The level that it has reached; null if the leader does not answer.
    pub level: Option<Level>,
    /// Nodes that have not applied it, and may still serve what it covers.
    pub missing: Vec<String>,
    /// What it covers.
    #[serde(flatten)]
    pub summary: Summary,
}

impl Listed {
    pub(crate) fn of(
        record: &Record,
        applied_at: Option<Duration>,
        progressed: Option<&Progressed>,
    ) -> Listed {
        let missing = progressed.map(|known| known.pending.iter().chain(&known.silent));
        Listed {
            id: record.id.to_string(),
            epoch: record.position.epoch(),
            log_index: record.position.index(),
            level: progressed.map(|known| known.level),
            missing: missing.into_iter().flatten().map(NodeName::to_string).collect(),
            summary: Summary::of_record(record, applied_at),
        }
    }
}

/// What a purge would remove. Nothing was purged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Plan {
    /// What it would cover.
    pub invalidation: Summary,
    /// The highest level that it can reach: `applied` with `when_fenced = "stale-ok"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level_max: Option<Level>,
    /// Copies on all nodes that answered.
    pub copies: u64,
    /// Bytes of these.
    pub bytes: u64,
    /// The nodes that answered.
    pub nodes: Vec<CopiesOfNode>,
    /// Nodes that did not answer: their copies are not counted.
    pub unreachable: Vec<String>,
    /// Nodes that did not search their memory and disks to the end: they may have more copies.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unfinished: Vec<String>,
}

/// What a purge has removed from the caches, or marked stale if it was soft.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Removed {
    /// Copies on all nodes that answered. An object that several nodes had counts for each.
    pub copies: u64,
    /// Bytes of these.
    pub bytes: u64,
    /// The nodes that answered.
    pub nodes: Vec<CopiesOfNode>,
    /// Nodes that did not answer, or did not search their memory and disks to the end: they
    /// may have had more copies.
    pub unfinished: Vec<String>,
}

/// Copies on one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CopiesOfNode {
    /// The node.
    pub node: String,
    /// The number of copies.
    pub copies: u64,
    /// Their bytes.
    pub bytes: u64,
}

impl Removed {
    pub(crate) fn of(searched: Responses<Found>) -> Removed {
        let unfinished =
            searched.iter().filter(|(_, found)| !found.as_ref().is_ok_and(|it| it.whole));
        let unfinished = unfinished.map(|(node, _)| node.to_string()).collect();
        let nodes = searched.into_iter().filter_map(|(node, found)| {
            let Found { copies, bytes, .. } = found.ok()?;
            Some(CopiesOfNode { node: node.to_string(), copies, bytes })
        });
        let nodes: Vec<CopiesOfNode> = nodes.collect();
        // These numbers come from peers, so the sum must not overflow.
        let copies = nodes.iter().map(|node| node.copies).fold(0, u64::saturating_add);
        let bytes = nodes.iter().map(|node| node.bytes).fold(0, u64::saturating_add);
        Removed { copies, bytes, nodes, unfinished }
    }
}

impl Plan {
    pub(crate) fn of(invalidation: Summary, level_max: Level, searched: Responses<Found>) -> Plan {
        let Removed { copies, bytes, nodes, unfinished } = Removed::of(searched);
        let has_answered = |name: &String| nodes.iter().any(|one| one.node == *name);
        let (unfinished, unreachable) = unfinished.into_iter().partition(has_answered);
        Plan {
            invalidation,
            level_max: Some(level_max),
            copies,
            bytes,
            nodes,
            unreachable,
            unfinished,
        }
    }
}

/// The answer to a purge.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "there is one for each request, moved once or twice")]
pub enum Answer {
    /// It is in the log.
    Receipt(Receipt),
    /// It was only planned.
    Plan(Plan),
}
