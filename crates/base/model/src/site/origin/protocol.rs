//! The protocols between us and an origin.

use serde::{Deserialize, Serialize};

/// Whether an origin is reached with TLS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum OriginProtocolPolicy {
    /// Without TLS, at `http_port`.
    #[default]
    HttpOnly,
    /// With TLS, at `https_port`.
    HttpsOnly,
    /// With TLS if the viewer used it who causes the request. What is cached is the same for all.
    MatchViewer,
}

impl OriginProtocolPolicy {
    pub(super) fn is_default(&self) -> bool {
        *self == OriginProtocolPolicy::HttpOnly
    }
}

/// The version of HTTP that an origin is asked with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub enum OriginHttpVersion {
    /// HTTP/1.1.
    #[default]
    #[serde(rename = "http1.1")]
    Http1,
    /// HTTP/2, which gRPC needs. Without TLS, the origin must support it with prior knowledge (RFC
    /// 9113 §3.3).
    #[serde(rename = "http2")]
    Http2,
}

impl OriginHttpVersion {
    pub(super) fn is_default(&self) -> bool {
        *self == OriginHttpVersion::Http1
    }
}
