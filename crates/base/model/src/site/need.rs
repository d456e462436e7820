//! What a node must have beside the log to serve a site. One that lacks it gets neither the site's
//! viewers nor its keys.

use std::fmt;

use crate::distribution::Distribution;
use crate::node::{Tier, Tiers};
use crate::origin::OriginAccess;
use crate::purging::Digest;

/// One such thing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// A database of countries: the mesh's, or its own.
    Countries,
    /// A key for buckets in its own environment or file.
    NodeKey,
    /// The key of a bucket from the mesh, by the beginning of its digest.
    Key(u32),
}

impl Need {
    /// The key with this digest.
    pub const fn of_key(Digest([a, b, c, d, ..]): Digest) -> Need {
        Need::Key(u32::from_be_bytes([a, b, c, d]))
    }

    /// What signing with `access` takes.
    pub fn of(access: &OriginAccess) -> Need {
        access.key_digest().map_or(Need::NodeKey, Need::of_key)
    }

    /// Whether a node with these `tiers` is expected to have it.
    pub fn applies_to(self, tiers: Tiers) -> bool {
        match self {
            Need::Countries => tiers.contains(Tier::Edge),
            Need::NodeKey => tiers.contains(Tier::Shield),
            Need::Key(_) => true,
        }
    }

    /// Reads what [`fmt::Display`] writes.
    pub fn parse(word: &str) -> Option<Need> {
        match word {
            "countries" => Some(Need::Countries),
            "node-key" => Some(Need::NodeKey),
            _ => u32::from_str_radix(word.strip_prefix("key-")?, 16).ok().map(Need::Key),
        }
    }
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Need::Countries => f.write_str("countries"),
            Need::NodeKey => f.write_str("node-key"),
            Need::Key(mark) => write!(f, "key-{mark:08x}"),
        }
    }
}

impl Distribution {
    /// What nodes must have for it.
    pub fn needs(&self) -> impl Iterator<Item = Need> {
        self.accesses().map(Need::of).chain(self.needs_countries().then_some(Need::Countries))
    }
}
