//! Invitations to new nodes.

use std::net::SocketAddr;

use model::{NodeName, Region, Tiers};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Who is invited.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InviteRequest {
    /// The name of the new node: by default the first free one of `node-1`, `node-2` and so on. A
    /// node whose certificate has expired can be invited again under its own name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub name: Option<NodeName>,
    /// Its region: by default that of the nodes near it, or else a new one. A member keeps its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub region: Option<Region>,
    /// Its tiers: by default `edge`, `regional` and `shield`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>)]
    pub tiers: Option<Tiers>,
    /// How long the token can be used, in seconds: by default an hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 2_592_000)]
    pub lasts_seconds: Option<u64>,
}

/// An invitation for one machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Invite {
    /// For `shoal serve --join`. It is shown only once.
    pub token: String,
    /// The command for the new machine, with the public ports and disk cache of the asked node.
    #[serde(default)]
    pub command: String,
    /// The name of the new node.
    #[schema(value_type = String)]
    pub name: NodeName,
    /// Its region, unless it finds another.
    #[schema(value_type = String)]
    pub region: Region,
    /// Whether the new machine finds its region by RTT.
    #[serde(default)]
    pub finds_region: bool,
    /// Its tiers.
    #[schema(value_type = Vec<String>)]
    pub tiers: Tiers,
    /// When the token expires, in seconds since 1970.
    pub expires: u64,
    /// The UDP addresses that the new machine must be able to reach: one of them is enough.
    #[schema(value_type = Vec<String>)]
    pub addresses: Vec<SocketAddr>,
}

impl Invite {
    /// Characters of the shortest idempotency key for an invitation. The token is derived from the
    /// key, so nobody may be able to guess it.
    pub const KEY_CHARS_MIN: usize = 32;
}
