//! The entries of address sets.

use model::Prefix;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Receipt;

/// All address sets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AddressSets {
    /// Sorted by name.
    pub address_sets: Vec<AddressSetStatus>,
}

/// The size of an address set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AddressSetStatus {
    /// Its name.
    pub name: String,
    /// The addresses in its definition.
    pub fixed: usize,
    /// The entries that have not expired.
    pub entries: usize,
}

/// The content of an address set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AddressSetContent {
    /// The addresses in its definition.
    #[schema(value_type = Vec<String>)]
    pub fixed: Vec<Prefix>,
    /// The entries that have not expired, in order.
    pub entries: Vec<AddressEntry>,
}

/// One entry of an address set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddressEntry {
    /// A prefix.
    #[schema(value_type = String, examples("203.0.113.0/24"))]
    pub address: Prefix,
    /// When it expires, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<u64>,
}

/// A change of the entries of an address set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct AddressesRequest {
    /// Addresses and prefixes to add. One that the set has gets the new expiry.
    pub add: Vec<String>,
    /// When these expire, in seconds since 1970. By default, never.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires: Option<u64>,
    /// Entries to remove, before the others are added.
    pub remove: Vec<String>,
}

/// The result of such a change.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AddressesReceipt {
    /// How far it has come.
    pub receipt: Receipt,
    /// The first removed addresses that were no entries, or that the set still covers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}
