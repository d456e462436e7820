//! The statuses that a condition names.

use std::fmt;

use http::StatusCode;
use serde::de::{Deserializer, Error, SeqAccess, Visitor};
use serde::{Deserialize, Serialize, Serializer};

use crate::limits::rules::RULE_VALUES_MAX;

/// One status such as 404, or a class such as `"2xx"`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusPattern {
    /// This status.
    One(u16),
    /// All that begin with this digit.
    Class(u16),
}

impl StatusPattern {
    /// Whether it means `status`. A 200 includes its ranges and its 304, which updates the headers
    /// that a browser has stored.
    pub fn matches(self, status: StatusCode) -> bool {
        let own = status.as_u16();
        let whole = if matches!(own, 206 | 304) { 200 } else { own };
        match self {
            StatusPattern::One(status) => status == own || status == whole,
            StatusPattern::Class(digit) => digit == whole / 100,
        }
    }
}

impl Serialize for StatusPattern {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            StatusPattern::One(status) => serializer.serialize_u16(*status),
            StatusPattern::Class(digit) => serializer.collect_str(&format_args!("{digit}xx")),
        }
    }
}

/// One pattern, or a list that is not empty.
pub(super) fn read<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<StatusPattern>, D::Error> {
    let all = from.deserialize_any(Patterns)?;
    match all.len() {
        1..=RULE_VALUES_MAX => Ok(all),
        count => Err(Error::custom(format!("{count} given, expected 1 to {RULE_VALUES_MAX}"))),
    }
}

#[derive(Deserialize)]
struct Element(#[serde(deserialize_with = "read")] Vec<StatusPattern>);

struct Patterns;

impl<'de> Visitor<'de> for Patterns {
    type Value = Vec<StatusPattern>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a status from 200 to 599, a class such as \"2xx\", or a list of these")
    }

    fn visit_str<E: Error>(self, given: &str) -> Result<Self::Value, E> {
        let pattern = match (given.to_ascii_lowercase().as_bytes(), given.parse()) {
            ([digit @ b'2'..=b'5', b'x', b'x'], _) => StatusPattern::Class((digit - b'0').into()),
            (_, Ok(status @ 200..=599)) => StatusPattern::One(status),
            _ => return Err(E::invalid_value(serde::de::Unexpected::Other(given), &self)),
        };
        Ok(vec![pattern])
    }

    fn visit_u64<E: Error>(self, given: u64) -> Result<Self::Value, E> {
        self.visit_str(&given.to_string())
    }

    fn visit_i64<E: Error>(self, given: i64) -> Result<Self::Value, E> {
        self.visit_str(&given.to_string())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        let mut all = Vec::new();
        while let Some(Element(more)) = list.next_element()? {
            all.extend(more);
        }
        Ok(all)
    }
}
