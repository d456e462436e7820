//! The audit trail.

use std::net::IpAddr;

use control::audit::{Entry, Event};
use follow::Denied;
use model::NodeName;
use model::resource::Kind;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Which events are wanted.
#[derive(Clone, Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AuditQuery {
    /// Only those of so many last seconds.
    pub since_seconds: Option<u64>,
    /// Only those of this token.
    pub actor: Option<String>,
    /// At most so many, the newest: by default 1000.
    #[param(minimum = 1, maximum = 100_000)]
    pub limit: Option<usize>,
}

/// Changes and purges of the mesh, and the attempts that this node has refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Audit {
    /// Oldest first.
    pub events: Vec<AuditEvent>,
    /// Whether `limit` has left out earlier ones.
    pub truncated: bool,
    /// Refused attempts that this node has only counted since it started, because of their rate.
    pub denials_dropped: u64,
}

/// One effect of a command, or a refused attempt. It is also one line of `admin.audit_file`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditEvent {
    /// When, in seconds since 1970.
    pub time: u64,
    /// The name of a token; `token` for a node's token file, `loopback` for a node without one,
    /// `viewer` for the port for viewers. Null for what nodes do themselves, and for strangers.
    pub actor: Option<String>,
    /// The caller's address.
    #[schema(value_type = Option<String>)]
    pub address: Option<IpAddr>,
    /// The node that received the request.
    pub node: Option<String>,
    /// What happened; `denied` for a refused attempt.
    #[schema(examples("put", "delete", "purge", "revoke", "denied"))]
    pub action: String,
    /// The kind of the resource, if it concerns one.
    pub kind: Option<Kind>,
    /// Its name.
    pub name: Option<String>,
    /// The new version, the purged paths, the node, or the request and why it was refused.
    pub detail: String,
    /// The position in the log, which the events of one command share; null for a refused attempt.
    pub log_position: Option<String>,
}

impl AuditEvent {
    /// One of the events of `entry`.
    pub fn of(entry: &Entry, Event { action, key, detail }: &Event) -> AuditEvent {
        let actor = entry.actor.as_ref();
        AuditEvent {
            time: entry.time,
            actor: actor.map(|actor| actor.name.to_string()),
            address: actor.and_then(|actor| actor.address),
            node: actor.map(|actor| actor.node.to_string()),
            action: action.clone(),
            kind: key.as_ref().map(|key| key.kind()),
            name: key.as_ref().map(|key| key.name().to_owned()),
            detail: detail.clone(),
            log_position: Some(entry.position.to_string()),
        }
    }

    /// An attempt that `node` has refused.
    pub fn of_denial(node: &NodeName, denied: Denied) -> AuditEvent {
        let Denied { time, actor, address, request, reason } = denied;
        AuditEvent {
            time,
            actor,
            address,
            node: Some(node.to_string()),
            action: "denied".to_owned(),
            kind: None,
            name: None,
            detail: format!("{request}: {reason}"),
            log_position: None,
        }
    }
}
