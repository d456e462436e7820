//! Tokens for the admin API: what each may do, where, and until when.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::definition_name::DefinitionName;
use crate::limits::management::TOKEN_DISTRIBUTIONS_MAX;
use crate::misfit::Misfit;
use crate::name::{DistributionName, Invalid};
use crate::purging::Digest;

/// The name in the audit trail of a caller with a node's token file.
pub const TOKEN_FILE: &str = "token";
/// The same for a caller on the machine of a node without a token file.
pub const LOOPBACK: &str = "loopback";
/// The same for a purge through the port for viewers.
pub const VIEWER: &str = "viewer";
/// Names that no token may have.
pub const RESERVED_NAMES: [&str; 3] = [TOKEN_FILE, LOOPBACK, VIEWER];

/// Tells the access keys of tokens from those of AWS.
pub const ACCESS_KEY_PREFIX: &str = "SHOAL";

/// Lets secret scanners, and nodes, recognize a token.
const PREFIX: &str = "shoal_";

/// Something that a token may do. `write` includes `read`, and `admin` includes all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Right {
    /// Read configuration without its secrets, traffic and metrics.
    Read,
    /// Purge and warm caches.
    Purge,
    /// Change configuration, and read its secrets.
    Write,
    /// Manage tokens and nodes, read the audit trail, back up and restore.
    Admin,
    /// Serve as the tunnel of its name. A token with this right has no other.
    Tunnel,
}

/// A token, as the log has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Token {
    /// The name under which its changes are recorded.
    pub name: DefinitionName,
    /// Its rights.
    pub can: BTreeSet<Right>,
    /// The sites that it is limited to; `None` for the whole mesh.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub distributions: Option<BTreeSet<DistributionName>>,
    /// When it expires, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<u64>,
    /// [`TokenSecret::digest`]; `None` where it is not shown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
    /// Its id in AWS signatures, if it may make them. Voters then keep its secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_key_id: Option<String>,
}

/// What the holder of a token sends: 256 random bits.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenSecret([u128; 2]);

/// What voters keep of a token that signs requests as AWS clients do.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningSecret {
    /// The token's own secret. With a registered key, nobody else has ever seen it.
    pub token: TokenSecret,
    /// The secret of an existing access key, with which clients sign instead.
    pub registered: Option<String>,
}

impl SigningSecret {
    /// What clients sign with.
    pub fn expose(&self) -> String {
        self.registered.clone().unwrap_or_else(|| self.token.expose())
    }
}

impl From<TokenSecret> for SigningSecret {
    fn from(token: TokenSecret) -> SigningSecret {
        SigningSecret { token, registered: None }
    }
}

impl Right {
    const ALL: [Right; 4] = [Right::Read, Right::Purge, Right::Write, Right::Admin];

    /// Its name in JSON and on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Right::Read => "read",
            Right::Purge => "purge",
            Right::Write => "write",
            Right::Admin => "admin",
            Right::Tunnel => "tunnel",
        }
    }

    fn includes(self, other: Right) -> bool {
        self == other || matches!((self, other), (Right::Admin, _) | (Right::Write, Right::Read))
    }
}

impl Token {
    /// Whether it has `right`, or one that includes it.
    pub fn has(&self, right: Right) -> bool {
        self.can.iter().any(|own| own.includes(right))
    }

    /// Whether it is that of a tunnel.
    pub fn is_tunnel(&self) -> bool {
        self.can.contains(&Right::Tunnel)
    }

    /// Whether its rights apply to the site `name`.
    pub fn covers(&self, name: &str) -> bool {
        let is_named = |names: &BTreeSet<_>| name.parse().is_ok_and(|it| names.contains(&it));
        self.distributions.as_ref().is_none_or(is_named)
    }

    /// Whether it applies wherever `other` does.
    pub fn covers_scope_of(&self, other: &Token) -> bool {
        match (&self.distributions, &other.distributions) {
            (None, _) => true,
            (Some(own), other) => other.as_ref().is_some_and(|other| other.is_subset(own)),
        }
    }

    /// Whether it has expired at `date`, in seconds since 1970.
    pub fn is_expired_at(&self, date: u64) -> bool {
        self.expires.is_some_and(|expires| expires <= date)
    }

    pub(crate) fn check(&self) -> Result<(), Misfit> {
        let count = self.distributions.as_ref().map_or(1, BTreeSet::len);
        let (key, problem) = if RESERVED_NAMES.contains(&self.name.as_str()) {
            ("name", format!("\"{}\" is reserved for the audit trail: choose another", self.name))
        } else if self.can.is_empty() {
            ("can", "none given, expected some of read, purge, write and admin".to_owned())
        } else if self.is_tunnel() && (self.can.len() > 1 || self.access_key_id.is_some()) {
            ("can", "the token of a tunnel has no other right, and is no access key".to_owned())
        } else if !(1..=TOKEN_DISTRIBUTIONS_MAX).contains(&count) {
            ("distributions", format!("{count} given, expected 1 to {TOKEN_DISTRIBUTIONS_MAX}"))
        } else if self.digest.is_none() {
            ("digest", "it is missing".to_owned())
        } else {
            return Ok(());
        };
        Err(Misfit { key: key.to_owned(), problem })
    }
}

impl TokenSecret {
    /// The secret made of two random numbers.
    pub const fn new(random: [u128; 2]) -> TokenSecret {
        TokenSecret(random)
    }

    /// The secret as its holder writes it.
    pub fn expose(self) -> String {
        format!("{PREFIX}{:032x}{:032x}", self.0[0], self.0[1])
    }

    /// What the log has in its place.
    pub fn digest(self) -> Digest {
        Digest(blake3::derive_key("shoal token 1", self.expose().as_bytes()))
    }

    /// The id under which it signs requests: 20 characters, as in AWS.
    pub fn access_key_id(self) -> String {
        let hash = blake3::derive_key("shoal access key id 1", self.expose().as_bytes());
        format!("{ACCESS_KEY_PREFIX}{}", &hex::encode_upper(hash)[..15])
    }

    /// Whether `text` is meant to be a secret, although it may be cut or mistyped.
    pub fn resembles(text: &str) -> bool {
        text.starts_with(PREFIX)
    }

    /// The inverse of [`TokenSecret::expose`]. There is no error, since that would quote `text`.
    pub fn parse(text: &str) -> Option<TokenSecret> {
        let bytes: [u8; 32] = hex::FromHex::from_hex(text.strip_prefix(PREFIX)?).ok()?;
        let (high, low) = (bytes.first_chunk()?, bytes.last_chunk()?);
        Some(TokenSecret([u128::from_be_bytes(*high), u128::from_be_bytes(*low)]))
    }
}

impl fmt::Debug for TokenSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TokenSecret(not shown)")
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl FromStr for Right {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Right, Invalid> {
        let found =
            Right::ALL.into_iter().find(|it| it.as_str().eq_ignore_ascii_case(given.trim()));
        found.ok_or_else(|| Invalid::new("right", given, "read, purge, write or admin"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_reads_back_and_is_never_printed() {
        let secret = TokenSecret::new([1, u128::MAX]);
        let text = secret.expose();
        assert_eq!(TokenSecret::parse(&text), Some(secret));
        for other in [&text[1..], &text[..text.len() - 2], &format!("{text}00"), "shoal_", ""] {
            assert_eq!(TokenSecret::parse(other), None, "{other}");
        }
        assert!(!format!("{secret:?}").contains("ffff"));
    }

    #[test]
    fn write_includes_read_and_admin_includes_all() {
        let included = |right: Right| Right::ALL.map(|other| right.includes(other));
        assert_eq!(included(Right::Read), [true, false, false, false]);
        assert_eq!(included(Right::Purge), [false, true, false, false]);
        assert_eq!(included(Right::Write), [true, false, true, false]);
        assert_eq!(included(Right::Admin), [true; 4]);
    }
}
