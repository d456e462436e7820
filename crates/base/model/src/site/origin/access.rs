//! Origins that only answer signed requests: CloudFront's origin access control.

use serde::{Deserialize, Serialize};

use super::{Origin, SecretValue};
use crate::field::FieldValue;
use crate::purging::Digest;

/// Precedes the digest that the log has in place of a key.
const DIGEST_START: &str = "blake3=";
/// A longer key has a session token.
const KEY_BYTES_MAX: usize = 256;

/// How requests to an origin are signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OriginAccess {
    /// The kind of service.
    pub kind: AccessKind,
    /// The region in the signature: `eu-central-1`.
    pub region: String,
    /// `KEY_ID:SECRET`, which the mesh gives to its nodes. In a site file, `key_env` can name it, or
    /// `key_file` a file as AWS writes them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<SecretValue>,
    /// Instead of `key`: `env` is each node's own, from its `origins.credentials_file` or the `AWS_*`
    /// variables. That may be a temporary one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// How the store reads `+` in a path. The default is `space` for Amazon's hosts, else `plus`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plus: Option<Plus>,
}

impl OriginAccess {
    /// Signs with the key of each node.
    pub fn by_node(region: &str) -> OriginAccess {
        let credentials = Some(Credentials::Env);
        let region = region.to_owned();
        OriginAccess { kind: AccessKind::S3, region, key: None, credentials, plus: None }
    }

    /// The digest by which nodes find `key`.
    pub fn key_digest(&self) -> Option<Digest> {
        let key = self.key.as_ref()?.reveal().as_str();
        match key.strip_prefix(DIGEST_START).filter(|_| self.clear_key().is_none()) {
            Some(digits) => hex::FromHex::from_hex(digits).ok().map(Digest),
            None => self.clear_key().map(|_| Digest::of_file(key.as_bytes())),
        }
    }

    /// `key`, unless it is a digest or a placeholder.
    pub fn clear_key(&self) -> Option<&SecretValue> {
        self.key.as_ref().filter(|it| it.is_shown() && it.reveal().as_str().contains(':'))
    }

    /// Replaces `key` by its digest.
    pub fn hide_key(&mut self) {
        if let Some(digest) = self.key_digest() {
            let text = format!("{DIGEST_START}{}", String::from(digest));
            self.key = Some(SecretValue::new(FieldValue::parse(&text).expect("it is ASCII")));
        }
    }

    /// What is wrong with `key`.
    pub(crate) fn key_problem(&self) -> Option<&'static str> {
        let Some(key) = &self.key else {
            let problem = "missing: write key_file, key_env, or credentials = \"env\"";
            return self.credentials.is_none().then_some(problem);
        };
        let text = key.reveal().as_str();
        let is_incomplete = self.key_digest().is_none() || text.split(':').any(str::is_empty);
        if self.credentials.is_some() {
            Some("cannot be combined with credentials: remove one")
        } else if text.starts_with("ASIA") || text.len() > KEY_BYTES_MAX {
            Some("is temporary, and would expire: give it to each node, with credentials = \"env\"")
        } else {
            (key.is_shown() && is_incomplete).then_some("expected KEY_ID:SECRET")
        }
    }
}

/// What `+` in a path means to a store. `%2B` is always a plus sign.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Plus {
    /// A space, as in Amazon S3 and the object URLs that its console shows.
    Space,
    /// A plus sign, as in RFC 3986.
    Plus,
}

impl Origin {
    /// What `+` in a path means to it.
    pub fn plus(&self) -> Plus {
        let Some(access) = &self.access else { return Plus::Plus };
        let default = || if is_amazons(&self.domain_name) { Plus::Space } else { Plus::Plus };
        access.plus.unwrap_or_else(default)
    }
}

/// Whether `host` is an endpoint of Amazon S3. Other hosts of AWS, such as load balancers, may have
/// any store behind them.
fn is_amazons(host: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let mut domains = [".amazonaws.com", ".amazonaws.com.cn", ".amazonaws.eu"].into_iter();
    let Some(service) = domains.find_map(|domain| host.strip_suffix(domain)) else { return false };
    service
        .split('.')
        .any(|label| ["s3", "s3express"].iter().any(|s3| label.split('-').next() == Some(s3)))
}

/// A service that wants signed requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum AccessKind {
    /// S3 and what is compatible with it: AWS Signature Version 4.
    S3,
}

/// Where a node finds a key of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Credentials {
    /// On the node: in its credentials file, or in `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`
    /// and, if it is set, `AWS_SESSION_TOKEN`.
    Env,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_key(key: &str) -> OriginAccess {
        let key = Some(SecretValue::new(FieldValue::parse(key).unwrap()));
        OriginAccess { key, credentials: None, ..OriginAccess::by_node("eu") }
    }

    #[test]
    fn a_hidden_key_keeps_its_digest() {
        let mut access = with_key("ID:se/cret");
        let digest = access.key_digest().unwrap();
        for _ in 0..2 {
            access.hide_key();
            assert_eq!((access.key_digest(), access.clear_key()), (Some(digest), None));
            assert_eq!(access.key_problem(), None);
            assert!(!serde_json::to_string(&access).unwrap().contains("cret"));
        }
    }

    #[test]
    fn a_key_is_whole_and_lasts() {
        let with_token = format!("ID:secret:{}", "t".repeat(300));
        for (key, expect) in [
            ("ID", "expected"),
            ("ID:", "expected"),
            (":secret", "expected"),
            ("blake3=00", "expected"),
            ("ASIAX:secret", "is temporary"),
            (&with_token, "is temporary"),
        ] {
            assert!(with_key(key).key_problem().unwrap().starts_with(expect), "{key}");
        }
        let both = OriginAccess { credentials: Some(Credentials::Env), ..with_key("ID:secret") };
        let neither = OriginAccess { key: None, ..with_key("ID:secret") };
        assert!(both.key_problem().is_some() && neither.key_problem().is_some());
    }

    #[test]
    fn plus_is_a_space_at_amazon_unless_the_site_says_otherwise() {
        for (host, plus, expect) in [
            ("files.s3.eu-central-1.amazonaws.com", None, Plus::Space),
            ("Files.S3-us-west-2.AmazonAWS.com.", None, Plus::Space),
            ("s3.cn-north-1.amazonaws.com.cn", None, Plus::Space),
            ("files.s3.amazonaws.com", Some(Plus::Plus), Plus::Plus),
            ("minio-1.eu-central-1.elb.amazonaws.com", None, Plus::Plus),
            ("s3.notamazonaws.com", None, Plus::Plus),
            ("minio.example", Some(Plus::Space), Plus::Space),
        ] {
            let mut origin = Origin::on(host);
            assert_eq!(origin.plus(), Plus::Plus, "unsigned requests are sent as they came");
            origin.access = Some(OriginAccess { plus, ..OriginAccess::by_node("eu") });
            assert_eq!(origin.plus(), expect, "{host}");
        }
    }
}
