//! What distributions refer to by name: public keys, groups of them, and the fields of forms that
//! are encrypted. All distributions of a mesh share them.

use serde::{Deserialize, Serialize};

pub use crate::definition_name::DefinitionName;
use crate::name::Invalid;
use crate::name_pattern::NamePattern;
use crate::purging::Digest;
use crate::real_time_log::RealTimeLogConfig;
use crate::site_key::SiteKey;

/// Several definitions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Definitions {
    /// Public keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public_keys: Vec<NamedKey>,
    /// Groups of public keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub key_groups: Vec<KeyGroup>,
    /// Fields of forms that are encrypted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub field_level_encryption: Vec<FieldLevelEncryption>,
    /// Real-time logs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub real_time_log_configs: Vec<RealTimeLogConfig>,
}

impl Definitions {
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        *self == Definitions::default()
    }
}

/// A public key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct NamedKey {
    /// Its name: the `Key-Pair-Id` of the URLs that its owner signs.
    pub name: DefinitionName,
    /// The key: RSA with 2,048 bits, or ECDSA with the curve P-256.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    #[cfg_attr(feature = "schema", schema(examples("-----BEGIN PUBLIC KEY-----…")))]
    pub pem: SiteKey,
}

/// Public keys whose owners may sign URLs for the same content. To replace a key, add the new one,
/// wait until all URLs that the old one signed have expired, and remove it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct KeyGroup {
    /// Its name.
    pub name: DefinitionName,
    /// The names of its keys.
    pub keys: Vec<DefinitionName>,
}

/// Fields of forms that edges encrypt, so that only the owner of a private key can read them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct FieldLevelEncryption {
    /// Its name.
    pub name: DefinitionName,
    /// The name of an RSA key. Readers need the private half.
    pub public_key: DefinitionName,
    /// The key's name in encrypted values, by which the reader finds it. The default is
    /// `public_key`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_name: Option<DefinitionName>,
    /// The provider id of the reader's master key (AWS Encryption SDK).
    #[cfg_attr(feature = "schema", schema(max_length = 128))]
    pub provider: String,
    /// The fields to encrypt.
    #[cfg_attr(feature = "schema", schema(max_items = 10))]
    pub fields: Vec<NamePattern>,
    /// Which bodies are accepted. All others are refused, since their fields would stay readable.
    #[serde(default = "urlencoded")]
    #[cfg_attr(feature = "schema", schema(default = urlencoded))]
    pub content_types: Vec<FormType>,
}

/// An origin access control. The origins that name it in CloudFront's API get `access`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OriginAccessControl {
    /// Its id.
    pub name: DefinitionName,
}

/// The database of countries or cities. Nodes fetch its content from each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CountriesFile {
    /// [`Digest::of_file`].
    pub blake3: Digest,
}

/// How a body with fields is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub enum FormType {
    /// As browsers send forms.
    #[serde(rename = "application/x-www-form-urlencoded")]
    UrlEncoded,
    /// JSON.
    #[serde(rename = "application/json")]
    Json,
}

impl FormType {
    /// Both.
    pub const ALL: [FormType; 2] = [FormType::UrlEncoded, FormType::Json];

    /// The media type.
    pub const fn as_str(self) -> &'static str {
        match self {
            FormType::UrlEncoded => "application/x-www-form-urlencoded",
            FormType::Json => "application/json",
        }
    }
}

fn urlencoded() -> Vec<FormType> {
    vec![FormType::UrlEncoded]
}

/// One definition, by its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Definition {
    /// A public key.
    PublicKey(DefinitionName),
    /// A key group.
    KeyGroup(DefinitionName),
    /// Fields of forms that are encrypted.
    FieldLevelEncryption(DefinitionName),
    /// A real-time log.
    RealTimeLogConfig(DefinitionName),
    /// A function that edges run.
    Function(DefinitionName),
    /// A key-value store for functions.
    Store(DefinitionName),
}

impl Definition {
    /// The definition `name` in one of the tables of a site's file.
    pub fn in_table(table: &str, name: &str) -> Result<Definition, Invalid> {
        let kind = match table {
            "public_key" => Definition::PublicKey,
            "key_group" => Definition::KeyGroup,
            "field_level_encryption" => Definition::FieldLevelEncryption,
            "real_time_log_config" => Definition::RealTimeLogConfig,
            "function" => Definition::Function,
            "store" => Definition::Store,
            other => {
                let expected = "public_key, key_group, field_level_encryption, \
                    real_time_log_config, function or store";
                return Err(Invalid::new("table", other, expected));
            }
        };
        name.parse().map(kind)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::access::{ENCRYPTED_PATTERNS_MAX, KEYS_IN_GROUP_MAX};

    #[test]
    fn a_key_may_have_the_id_that_cloudfront_gave_it() {
        for good in ["signer-2026", "K2JCJMDEHXQW5F", "a.b_c", &"x".repeat(128)] {
            assert!(good.parse::<DefinitionName>().is_ok(), "{good}");
        }
        for bad in ["", "a b", "a/b", "a&b", "ä", &"x".repeat(129)] {
            assert!(bad.parse::<DefinitionName>().is_err(), "{bad}");
        }
    }

    #[test]
    fn lists_have_at_least_one_member_and_a_limit() {
        let name = || "a".parse::<DefinitionName>().unwrap();
        let check = |keys, fields, content_types| {
            let encryption = FieldLevelEncryption {
                name: name(),
                public_key: name(),
                key_name: None,
                provider: "shop".into(),
                fields: vec![NamePattern::parse("cvv").unwrap(); fields],
                content_types,
            };
            let definitions = Definitions {
                public_keys: Vec::new(),
                key_groups: vec![KeyGroup { name: name(), keys: vec![name(); keys] }],
                field_level_encryption: vec![encryption],
                ..Definitions::default()
            };
            definitions.documents().try_for_each(|one| one.check()).map_err(|misfit| misfit.key)
        };
        for (keys, fields, expect) in [
            (1, 1, Ok(())),
            (KEYS_IN_GROUP_MAX, ENCRYPTED_PATTERNS_MAX, Ok(())),
            (0, 1, Err("keys".to_owned())),
            (KEYS_IN_GROUP_MAX + 1, 1, Err("keys".to_owned())),
            (1, 0, Err("fields".to_owned())),
            (1, ENCRYPTED_PATTERNS_MAX + 1, Err("fields".to_owned())),
        ] {
            assert_eq!(check(keys, fields, urlencoded()), expect, "{keys} {fields}");
        }
        let none = check(1, 1, Vec::new());
        assert_eq!(none, Err("content_types".to_owned()));
    }
}
