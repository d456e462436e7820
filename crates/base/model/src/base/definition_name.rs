//! The names by which distributions refer to keys, policies, functions and other resources.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::limits::access::DEFINITION_NAME_BYTES_MAX;
use crate::name::{Invalid, checked_text};

/// The name of a definition. That of a public key is the `Key-Pair-Id` of signed URLs, so it may
/// look like CloudFront's.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("signer-2026")))]
#[serde(try_from = "String", into = "String")]
pub struct DefinitionName(Arc<str>);

impl DefinitionName {
    fn parse(given: &str) -> Result<Self, Invalid> {
        let ordinary = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        let fits = (1..=DEFINITION_NAME_BYTES_MAX).contains(&given.len());
        match fits && given.bytes().all(ordinary) {
            true => Ok(DefinitionName(given.into())),
            false => {
                let expected = "1 to 128 characters of A-Z, a-z, 0-9, -, _ and .";
                Err(Invalid::new("name", given, expected))
            }
        }
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl std::str::FromStr for DefinitionName {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Self, Invalid> {
        DefinitionName::parse(given)
    }
}

checked_text!(DefinitionName);
