//! Header fields that every request to an origin gets, often with a password in them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::field::{FieldName, FieldValue};
use crate::redact::{NOT_SHOWN, is_placeholder};

/// A header for the origin alone. It replaces the viewer's header of that name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OriginHeader {
    /// The header's name.
    pub name: FieldName,
    /// Its value, which logs never contain.
    pub value: SecretValue,
}

/// A field value that is not printed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(transparent)]
pub struct SecretValue(FieldValue);

impl SecretValue {
    /// Whether it is a value, and does not just stand for one.
    pub fn is_shown(&self) -> bool {
        !is_placeholder(self.0.as_str())
    }

    /// Keeps `value` out of everything that is printed.
    pub const fn new(value: FieldValue) -> SecretValue {
        SecretValue(value)
    }

    /// The value, for the request to the origin.
    pub const fn reveal(&self) -> &FieldValue {
        &self.0
    }
}

impl fmt::Debug for SecretValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NOT_SHOWN)
    }
}
