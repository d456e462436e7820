//! How strictly a distribution keeps its purges: what its nodes do when they cannot know about the
//! latest one, and what each choice costs.

use serde::{Deserialize, Serialize};

use crate::field::FieldName;
use crate::prefix::{self, Prefix};
use crate::url::Path;

/// How purges act on a site's content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(default))]
#[serde(deny_unknown_fields)]
pub struct Purging {
    /// `leased`: a node serves hits while it has a lease. `confirm`: the leader confirms every hit.
    #[serde(default)]
    pub freshness: Freshness,
    /// What a node without a lease does with cached copies: revalidate them, respond with 503,
    /// serve them, or serve them if the origin fails. With `stale-ok`, no purge reaches `fenced`;
    /// with `stale-if-error`, only one that every member has applied.
    #[serde(default)]
    pub when_fenced: WhenFenced,
    /// Whether running responses are aborted when a purge covers them, or when their node has had
    /// no contact with the log for too long.
    #[serde(default = "yes")]
    pub stop_in_flight: bool,
    /// Whether viewers see `Surrogate-Key`, `Cache-Tag` and the `tag_headers`.
    #[serde(default)]
    pub expose_tags: bool,
    /// Whether a successful `POST`, `PUT`, `PATCH` or `DELETE` invalidates its URL on all nodes.
    #[serde(default)]
    pub unsafe_methods: UnsafeMethods,
    /// SHA-256, in hex, of the token that allows purges on the viewer port. They are off without
    /// this and `allow_from`.
    #[serde(default)]
    pub viewer_token_sha256: Option<Digest>,
    /// Addresses and prefixes that may purge on the viewer port without a token.
    #[serde(default, deserialize_with = "prefix::list", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Vec<String>, max_items = 100))]
    pub allow_from: Vec<Prefix>,
    /// Response headers with tags, besides `Surrogate-Key` and `Cache-Tag`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(max_items = 100))]
    pub tag_headers: Vec<TagHeader>,
    /// With `/purge`, `GET /purge/a` purges `/a`, as with nginx's purge module.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub get_prefix: Option<Path>,
}

impl Purging {
    /// Whether anybody may purge on the viewer port.
    pub fn has_senders(&self) -> bool {
        self.viewer_token_sha256.is_some() || !self.allow_from.is_empty()
    }
}

/// A response header in which an origin lists tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TagHeader {
    /// Its name.
    pub name: FieldName,
    /// The characters between its tags. Spaces and tabs always separate.
    #[serde(default = "comma")]
    #[cfg_attr(feature = "schema", schema(default = comma))]
    pub separators: String,
    /// Whether purges cover its tags in upper and lower case alike.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignore_case: bool,
}

impl TagHeader {
    /// Whether `byte` separates tags.
    pub fn separates(&self, byte: u8) -> bool {
        byte.is_ascii_whitespace() || self.separators.as_bytes().contains(&byte)
    }
}

fn comma() -> String {
    ",".to_owned()
}

// Rule R22.
/// How recent a node's knowledge of purges must be before it serves a cached copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Freshness {
    /// At most as old as the mesh's lease: a hit needs no other node.
    #[default]
    Leased,
    /// Confirmed by the voters after the request arrived: a hit costs a round trip to the leader.
    Confirm,
}

// Rule R23.
/// What a node does with cached copies when it cannot know whether they were purged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum WhenFenced {
    /// Revalidates each copy at the origin, at most once per recheck.
    #[default]
    Revalidate,
    /// Answers 503.
    Refuse,
    /// Serves them. No purge of this site can then reach the level `fenced`.
    StaleOk,
    /// Revalidates them, and serves them if the origin fails. A purge is then only `fenced` once
    /// every member has applied it, running or not.
    StaleIfError,
}

impl WhenFenced {
    /// Whether a node may serve copies that neither its lease nor the origin vouches for.
    pub fn serves_unproven(self) -> bool {
        matches!(self, WhenFenced::StaleOk | WhenFenced::StaleIfError)
    }
}

/// What a `POST`, `PUT`, `DELETE` or the like does to cached responses, once the origin has
/// answered it without an error (RFC 9111 §4.4, RFC 9875).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum UnsafeMethods {
    /// Invalidates on every node what is cached for its URL, for the `Location` and
    /// `Content-Location` of the response, and for the cache groups that the response names. Each
    /// is an entry in the log, and the response waits for it.
    #[default]
    Invalidate,
    /// Nothing, as in CloudFront: for APIs that change things all the time and whose responses are
    /// not cached anyway.
    Ignore,
}

fn yes() -> bool {
    true
}

impl Default for Purging {
    fn default() -> Self {
        Purging {
            freshness: Freshness::default(),
            when_fenced: WhenFenced::default(),
            stop_in_flight: true,
            expose_tags: false,
            unsafe_methods: UnsafeMethods::default(),
            viewer_token_sha256: None,
            allow_from: Vec::new(),
            tag_headers: Vec::new(),
            get_prefix: None,
        }
    }
}

/// A SHA-256 digest, written in hex.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(try_from = "String", into = "String")]
pub struct Digest(pub [u8; 32]);

impl Digest {
    /// That of a file which nodes fetch from each other, by BLAKE3.
    pub fn of_file(content: &[u8]) -> Digest {
        Digest(blake3::hash(content).into())
    }
}

impl TryFrom<String> for Digest {
    type Error = crate::Invalid;

    fn try_from(given: String) -> Result<Self, crate::Invalid> {
        // It may be the token in place of its digest.
        let refuse =
            || crate::Invalid::new("SHA-256 digest", crate::redact::NOT_SHOWN, "64 hex digits");
        hex::FromHex::from_hex(&given).map(Digest).map_err(|_| refuse())
    }
}

impl From<Digest> for String {
    fn from(digest: Digest) -> String {
        hex::encode(digest.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_digest_reads_back_and_anything_else_is_refused() {
        let text = "0f".repeat(32);
        let digest = Digest::try_from(text.clone()).unwrap();
        assert_eq!(String::from(digest), text);
        for bad in ["", "0f", &"zz".repeat(32), &"é".repeat(32)] {
            assert!(Digest::try_from(bad.to_owned()).is_err(), "{bad}");
        }
    }
}
