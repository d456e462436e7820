//! Which fields viewers get: CloudFront's response headers policy. First the listed fields are
//! removed. Then those for CORS, for security and the custom ones are set; `override` says whether
//! a field replaces the origin's or is only set where the origin has none.

use serde::{Deserialize, Serialize};

use crate::definition_name::DefinitionName;
use crate::field::{FieldName, FieldValue};
use crate::name::Invalid;

/// Headers that are added to, replaced in or removed from responses. The default changes nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct ResponseHeadersPolicy {
    /// The name by which behaviors refer to it. A table inside a behavior has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<DefinitionName>,
    /// CORS headers.
    pub cors: Option<Cors>,
    /// Security headers for browsers.
    pub security_headers: SecurityHeaders,
    /// Headers to add.
    pub custom_headers: Vec<CustomHeader>,
    /// Headers of the origin that viewers do not get.
    pub remove_headers: Vec<FieldName>,
    /// Adds a `Server-Timing` header with the cache's result to a share of the responses.
    pub server_timing: Option<ServerTiming>,
}

impl ResponseHeadersPolicy {
    /// Whether it is the default.
    #[inline]
    pub fn changes_nothing(&self) -> bool {
        self.has_only_security_headers() && self.security_headers.is_empty()
    }

    /// Whether it does nothing but set security headers, if any.
    #[inline]
    pub fn has_only_security_headers(&self) -> bool {
        let ResponseHeadersPolicy {
            name: None,
            cors: None,
            security_headers: _,
            custom_headers,
            remove_headers,
            server_timing: None,
        } = self
        else {
            return false;
        };
        custom_headers.is_empty() && remove_headers.is_empty()
    }
}

/// CORS headers for cross-origin requests (the Fetch standard).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Cors {
    /// Origins such as `https://app.example`, `https://*.example`, or `*` for all.
    pub allow_origins: Vec<FieldValue>,
    /// Methods that a preflight allows; `ALL` for every one.
    #[serde(default = "reading")]
    #[cfg_attr(feature = "schema", schema(default = reading))]
    pub allow_methods: Vec<FieldValue>,
    /// Headers that a preflight allows; `*` for all.
    #[serde(default)]
    pub allow_headers: Vec<FieldValue>,
    /// Response headers that pages may read; `*` for all.
    #[serde(default)]
    pub expose_headers: Vec<FieldValue>,
    /// Whether pages may send cookies and read the response.
    #[serde(default)]
    pub allow_credentials: bool,
    /// How long a browser may cache a preflight.
    #[serde(default = "preflight_age")]
    #[cfg_attr(feature = "schema", schema(default = preflight_age))]
    pub max_age_seconds: u32,
    /// Whether this replaces the origin's own CORS headers.
    #[serde(default)]
    pub origin_override: bool,
}

fn reading() -> Vec<FieldValue> {
    ["GET", "HEAD"].iter().filter_map(|name| FieldValue::parse(name).ok()).collect()
}

fn preflight_age() -> u32 {
    600
}

/// Security headers for browsers. A header that is not given here is passed on as the origin sent
/// it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct SecurityHeaders {
    /// `Strict-Transport-Security`.
    pub strict_transport_security: Option<TransportSecurity>,
    /// `X-Content-Type-Options: nosniff`.
    pub content_type_options: Option<Plain>,
    /// `X-Frame-Options`.
    pub frame_options: Option<FrameOptions>,
    /// `Referrer-Policy`.
    pub referrer_policy: Option<Referrer>,
    /// `Content-Security-Policy`.
    pub content_security_policy: Option<ContentSecurity>,
    /// `X-XSS-Protection`.
    pub xss_protection: Option<XssProtection>,
}

impl SecurityHeaders {
    #[inline]
    fn is_empty(&self) -> bool {
        matches!(
            self,
            SecurityHeaders {
                strict_transport_security: None,
                content_type_options: None,
                frame_options: None,
                referrer_policy: None,
                content_security_policy: None,
                xss_protection: None,
            }
        )
    }
}

/// A header with a fixed value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Plain {
    /// Whether it replaces the origin's header.
    #[serde(rename = "override", default)]
    pub wins: bool,
}

/// `Strict-Transport-Security` (RFC 6797).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TransportSecurity {
    /// How long a browser uses only HTTPS for the host.
    pub max_age_seconds: u32,
    /// Whether it applies to subdomains too.
    #[serde(default)]
    pub include_subdomains: bool,
    /// Whether browsers may add the host to their preload lists.
    #[serde(default)]
    pub preload: bool,
    /// Whether it replaces the origin's header.
    #[serde(rename = "override", default)]
    pub wins: bool,
}

/// `X-Frame-Options`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct FrameOptions {
    /// Who may show the page in a frame.
    pub frame_option: Framing,
    /// Whether it replaces the origin's header.
    #[serde(rename = "override", default)]
    pub wins: bool,
}

/// Who may show a page in a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "UPPERCASE")]
pub enum Framing {
    /// Nobody.
    Deny,
    /// Pages of the same origin.
    SameOrigin,
}

/// `Referrer-Policy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Referrer {
    /// The policy.
    pub referrer_policy: ReferrerPolicy,
    /// Whether it replaces the origin's header.
    #[serde(rename = "override", default)]
    pub wins: bool,
}

/// What a browser reveals in `Referer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ReferrerPolicy {
    NoReferrer,
    NoReferrerWhenDowngrade,
    Origin,
    OriginWhenCrossOrigin,
    SameOrigin,
    StrictOrigin,
    StrictOriginWhenCrossOrigin,
    UnsafeUrl,
}

/// `Content-Security-Policy`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ContentSecurity {
    /// The policy.
    pub content_security_policy: FieldValue,
    /// Whether it replaces the origin's header.
    #[serde(rename = "override", default)]
    pub wins: bool,
}

/// `X-XSS-Protection`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct XssProtection {
    /// Whether old browsers filter cross-site scripts.
    pub protection: bool,
    /// Whether browsers block the page instead of sanitizing it.
    #[serde(default)]
    pub mode_block: bool,
    /// The URL to which browsers report violations; not together with `mode_block`.
    #[serde(default)]
    pub report_uri: Option<FieldValue>,
    /// Whether it replaces the origin's header.
    #[serde(rename = "override", default)]
    pub wins: bool,
}

/// A header to add.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CustomHeader {
    /// Its name.
    pub header: FieldName,
    /// Its value.
    pub value: FieldValue,
    /// Whether it replaces the origin's header.
    #[serde(rename = "override", default)]
    pub wins: bool,
}

/// `Server-Timing`: what the cache did, for a share of the responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ServerTiming {
    /// Percent of responses that have it; a request with `Pragma: server-timing` always gets it.
    pub sampling_rate: Percent,
}

/// A percentage, with up to four decimals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[cfg_attr(feature = "schema", schema(value_type = f64, minimum = 0, maximum = 100))]
#[serde(try_from = "f64", into = "f64")]
pub struct Percent(u32);

impl Percent {
    /// What 100 percent are in millionths.
    pub const MILLIONTHS_MAX: u32 = 1_000_000;

    /// The percentage in millionths.
    pub const fn millionths(self) -> u32 {
        self.0
    }
}

impl TryFrom<f64> for Percent {
    type Error = Invalid;
    fn try_from(given: f64) -> Result<Self, Invalid> {
        if !(0.0..=100.0).contains(&given) {
            return Err(Invalid::new("percentage", &given.to_string(), "0 to 100"));
        }
        #[expect(clippy::cast_possible_truncation, reason = "0 to a million, as checked above")]
        #[expect(clippy::cast_sign_loss, reason = "not negative, as checked above")]
        let millionths = (given * 10_000.0).round() as u32;
        Ok(Percent(millionths))
    }
}

impl From<Percent> for f64 {
    fn from(percent: Percent) -> f64 {
        f64::from(percent.0) / 10_000.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentage_has_four_decimals_and_reads_back() {
        for (given, millionths) in [(0.0, 0), (0.0001, 1), (12.5, 125_000), (100.0, 1_000_000)] {
            let percent = Percent::try_from(given).unwrap();
            assert_eq!(percent.millionths(), millionths);
            assert_eq!(Percent::try_from(f64::from(percent)), Ok(percent));
        }
        for bad in [-0.1, 100.1, f64::NAN, f64::INFINITY] {
            assert!(Percent::try_from(bad).is_err(), "{bad}");
        }
    }
}
