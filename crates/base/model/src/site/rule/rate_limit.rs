//! The settings of a rate limit.

use std::ops::Not;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::bounds;
use crate::duration;
use crate::field::FieldName;
use crate::limits::rules::RATE_LIMIT_PERIOD_MAX;
use crate::name::{Invalid, checked_text};

/// At most so many requests of one client in any period. Refused requests do not count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RateLimit {
    /// The number of requests.
    #[serde(deserialize_with = "bounds::LimitRequests::read")]
    #[cfg_attr(feature = "schema", schema(value_type = bounds::LimitRequests))]
    pub requests: u32,
    /// The period, such as `10s` or `1m`, up to `1d`.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub per: Period,
    /// What tells clients apart. A request without the header or cookie counts by its address.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(default = "address"))]
    pub by: Client,
    /// Counts and refuses only requests that the edge's cache cannot answer.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub only_misses: bool,
    /// Counts only responses with these statuses, such as those of failed logins.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub statuses: Vec<u16>,
}

/// What identifies a client.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Client {
    /// Its IPv4 address, or the /64 of its IPv6 address.
    #[default]
    Address,
    /// The value of this header.
    Header(FieldName),
    /// The value of this cookie.
    Cookie(String),
}

/// A time such as `10s`, `1m` or `1h`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Period(Box<str>, Duration);

impl Period {
    /// Parses a period.
    pub fn parse(given: &str) -> Result<Period, Invalid> {
        let length = duration::parse(given)?;
        let fits = (Duration::from_secs(1)..=RATE_LIMIT_PERIOD_MAX).contains(&length);
        let refuse = || Invalid::new("period", given, "1s to 1d");
        fits.then(|| Period(given.trim().into(), length)).ok_or_else(refuse)
    }

    /// The period as written.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Its length.
    pub fn length(&self) -> Duration {
        self.1
    }
}

checked_text!(Period);
