//! Purge requests, and the options and the receipt of every command.
//!
//! A receipt only has what was known when it was written: the level that was wanted, and the one
//! that was reached.

use model::{Effect, Level};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Removed, Summary};

/// How long to wait for a change.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct WaitQuery {
    /// The level that the command must reach before the answer: by default `applied`.
    #[param(default = "applied")]
    pub wait: Option<Level>,
    /// Timeout in milliseconds: 1 to 120000, by default 10000.
    #[param(minimum = 1, maximum = 120_000)]
    pub timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: 1 to 64 characters, another for each command. If the
    /// repeat is refused with `key-reused`, `GET /v1/invalidations/{key}` has the first outcome.
    pub idempotency_key: Option<String>,
}

/// How resources are written.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ChangeQuery {
    /// Only say what would change, as far as this node knows.
    #[serde(default)]
    pub dry_run: bool,
    /// The level that the command must reach before the answer: by default `applied`.
    #[param(default = "applied")]
    pub wait: Option<Level>,
    /// Timeout in milliseconds: 1 to 120000, by default 10000.
    #[param(minimum = 1, maximum = 120_000)]
    pub timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: 1 to 64 characters, another for each command.
    pub idempotency_key: Option<String>,
}

impl ChangeQuery {
    pub(crate) fn wait(&self) -> WaitQuery {
        let idempotency_key = self.idempotency_key.clone();
        WaitQuery { wait: self.wait, timeout_ms: self.timeout_ms, idempotency_key }
    }
}

/// A purge.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InvalidationRequest {
    /// The site. Not needed if there is only one, if a path is a full URL, or if `hosts`
    /// names a host of the site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(examples("shop"))]
    pub distribution: Option<String>,
    /// Paths with their query (`/a.css?v=2`), or patterns with `*` for any characters (`/img/*`,
    /// `/*.jpg`). Each may be a full URL, as pasted from a browser, which covers only that
    /// host. Each covers other spellings too (`@` and `%40`), and a pattern without `?` covers any
    /// query. A purge can have up to 3000 paths, tags and hosts together.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples("/img/*", "https://shop.example/a.css"))]
    pub paths: Vec<String>,
    /// All responses with one of these tags (`Surrogate-Key`, `Cache-Tag`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples("product-42"))]
    pub tags: Vec<String>,
    /// Everything on these hosts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(examples("shop.example"))]
    pub hosts: Vec<String>,
    /// Everything in the site. Cannot be combined with `paths`, `tags` and `hosts`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub all: bool,
    /// Everything in the site but its `versioned_files`. Cannot be combined with the other scopes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pages: bool,
    /// `hard` removes copies. `soft` marks them stale: they are revalidated, and may be served
    /// until then if stale copies are allowed.
    #[serde(default, skip_serializing_if = "is_hard")]
    #[schema(default = Effect::default)]
    pub effect: Effect,
    /// The level that the purge must reach before the answer: by default `fenced`, or `applied` if
    /// the site has `when_fenced = "stale-ok"`, whose purges are never fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<Level>,
    /// Timeout in milliseconds: 1 to 120000, by default 30000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 120_000)]
    pub timeout_ms: Option<u64>,
    /// Makes it safe to repeat the request: requests with the same key are one purge. 1 to 64
    /// characters, another for each purge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<String>,
    /// Only count the copies that would be purged, on every node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub plan: bool,
    /// Also say how many copies the purge has removed. In large caches the answer comes up to a
    /// second later.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub count: bool,
}

fn is_hard(effect: &Effect) -> bool {
    *effect == Effect::Hard
}

/// The receipt of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Receipt {
    /// The command's id in the log: 32 hex digits.
    pub id: String,
    /// The key with which the request can be repeated safely.
    pub idempotency_key: String,
    /// The mesh epoch of its position in the log.
    pub epoch: u16,
    /// Its index in the log.
    pub log_index: u64,
    /// The level that it had reached when the receipt was written.
    pub level: Level,
    /// The level that was waited for. If `level` is lower, the time ran out, and the command
    /// continues to spread.
    pub wanted: Level,
    /// From the arrival of the command at the leader until a majority of the voters had it on disk.
    /// In a receipt that was requested later it is 0, and the other times count from the commit.
    pub committed_ms: u64,
    /// Until half of the nodes in `applied` had applied it; null if none had.
    pub applied_p50_ms: Option<u64>,
    /// Until the last of the nodes in `applied` had; null if none had.
    pub applied_last_ms: Option<u64>,
    /// Until no node could serve the purged content; null if that was not reached, or is unknown.
    pub fenced_ms: Option<u64>,
    /// Nodes that had applied it when the receipt was written.
    pub applied: Vec<Applied>,
    /// Live nodes that had not applied it yet.
    pub pending: Vec<String>,
    /// Nodes that cannot be reached and had not applied it: they may still serve purged content.
    pub silent: Vec<String>,
    /// Nodes that had not applied it, but serve nothing unchecked, since their lease has expired.
    pub expired: Vec<String>,
    /// Running responses that the purge cut off.
    pub responses_cut: u64,
    /// What a purge has removed, if `count` was set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed: Option<Removed>,
    /// What was purged. Missing for other commands, and for purges that are not among the last
    /// thousand.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invalidation: Option<Summary>,
    /// Imported certificates whose private keys a revoked node could read: replace them, and have
    /// the old ones revoked by their CA.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exposed_certificates: Vec<String>,
    /// Certificates that the mesh had ordered itself, and whose private keys a revoked node could
    /// read. The mesh orders new ones, and then has the old ones revoked by their CA.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reissued_certificates: Vec<String>,
    /// Sites with an origin that no node may connect to any more, since its `via` names only the
    /// removed node or that node's region.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stranded_sites: Vec<String>,
}

/// A node that has applied a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Applied {
    /// The node.
    pub node: String,
    /// When the leader heard of it, in milliseconds after it received the command.
    pub ms: u64,
}

impl Receipt {
    pub(crate) fn of(receipt: follow::Receipt, key: Option<String>, wanted: Level) -> Receipt {
        let follow::Receipt { id, progressed } = receipt;
        let applied = progressed.applied.into_iter();
        let applied = applied.map(|(node, ms)| Applied { node: node.into(), ms });
        let applied: Vec<Applied> = applied.collect();
        let mut times: Vec<u64> = applied.iter().map(|node| node.ms).collect();
        times.sort();
        let names = |nodes: Vec<model::NodeName>| nodes.into_iter().map(String::from).collect();
        let id = id.to_string();
        Receipt {
            idempotency_key: key.unwrap_or_else(|| id.clone()),
            id,
            epoch: progressed.position.epoch(),
            log_index: progressed.position.index(),
            level: progressed.level,
            wanted,
            committed_ms: progressed.committed_ms,
            applied_p50_ms: times.get(times.len().saturating_sub(1) / 2).copied(),
            applied_last_ms: times.last().copied(),
            fenced_ms: progressed.fenced_ms,
            applied,
            pending: names(progressed.pending),
            silent: names(progressed.silent),
            expired: names(progressed.expired),
            responses_cut: progressed.cut,
            removed: None,
            invalidation: None,
            exposed_certificates: Vec::new(),
            reissued_certificates: Vec::new(),
            stranded_sites: Vec::new(),
        }
    }
}
