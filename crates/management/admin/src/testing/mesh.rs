//! The mesh that the backend for tests seems to have: `alpha`, which is alive, and `beta`, which is
//! not.

use follow::{Peer, Progressed};
use model::{Instance, Level, LogPosition, Member, NodeName, Tiers};
use serde_json::{Value, json};

pub(super) fn name(name: &str) -> NodeName {
    name.parse().unwrap()
}

/// `alpha` and `gamma` have applied it. `beta` has not; its lease has expired if `level` is
/// `fenced`.
pub(super) fn progressed(position: LogPosition, level: Level) -> Progressed {
    let is_fenced = level == Level::Fenced;
    let [pending, expired] = [!is_fenced, is_fenced].map(|holds| match holds {
        true => vec![name("beta")],
        false => Vec::new(),
    });
    Progressed {
        position,
        level,
        committed_ms: 4,
        fenced_ms: is_fenced.then_some(12),
        applied: [("alpha", 9), ("gamma", 5)].map(|(node, ms)| (name(node), ms)).into(),
        pending,
        silent: Vec::new(),
        expired,
        cut: 2,
    }
}

/// A distribution in JSON.
pub(crate) fn distribution(name: &str, alias: &str) -> Value {
    json!({
        "name": name,
        "aliases": [alias],
        "origins": [{ "id": "web", "domain_name": "origin.example" }],
        "default_cache_behavior": { "target_origin_id": "web" }
    })
}

pub(super) fn member(name: &str, instance: u64) -> Member {
    Member {
        name: name.parse().unwrap(),
        instance: Instance(instance),
        region: "eu".parse().unwrap(),
        tiers: Tiers::ALL,
        capacity: 100,
        address: "127.0.0.1:7000".parse().unwrap(),
    }
}

pub(super) fn peer(member: &Member) -> Peer {
    let Member { name, instance, region, tiers, .. } = member.clone();
    let alive = name.as_str() == "alpha";
    let (leads, protocol) = (alive.then_some(1), None);
    Peer { name, instance, region, tiers, alive, votes: alive, leads, protocol }
}
