//! Reads the maps of the state, whose bytes may come from a peer.

use std::collections::BTreeMap;

use imbl::OrdMap;
use serde::{Deserialize, Deserializer};

/// Reads a map as a `BTreeMap`: imbl's would allocate as many elements as a peer claims to send.
pub(crate) fn read<'de, D, K, V>(deserializer: D) -> Result<OrdMap<K, V>, D::Error>
where
    D: Deserializer<'de>,
    K: Deserialize<'de> + Ord + Clone,
    V: Deserialize<'de> + Clone,
{
    BTreeMap::<K, V>::deserialize(deserializer).map(OrdMap::from)
}
