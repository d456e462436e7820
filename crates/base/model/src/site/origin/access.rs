//! Origins that only answer signed requests: CloudFront's origin access control.

use serde::{Deserialize, Serialize};

use super::Origin;

/// How requests to an origin are signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OriginAccess {
    /// The kind of service.
    pub kind: AccessKind,
    /// The region in the signature: `eu-central-1`.
    pub region: String,
    /// Where nodes find the key. `env` is their `origins.credentials_file`, or the `AWS_*`
    /// variables.
    pub credentials: Credentials,
    /// How the store reads `+` in a path. The default is `space` for Amazon's hosts, else `plus`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plus: Option<Plus>,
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

/// Where a node finds the key to sign with. It is not in the log.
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
            let (kind, region, credentials) = (AccessKind::S3, "eu".into(), Credentials::Env);
            origin.access = Some(OriginAccess { kind, region, credentials, plus });
            assert_eq!(origin.plus(), expect, "{host}");
        }
    }
}
