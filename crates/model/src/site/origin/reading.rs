//! Reads the keys of an origin that people write in more than one way.

use std::fmt;

use serde::de::value::SeqAccessDeserializer;
use serde::de::{Error, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

use crate::origin::Origin;

/// Reads a list of origins, or the URL of the only one.
pub(crate) fn list_or_url<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<Origin>, D::Error> {
    deserializer.deserialize_any(ListOrUrl)
}

struct ListOrUrl;

impl<'de> Visitor<'de> for ListOrUrl {
    type Value = Vec<Origin>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a URL such as \"http://127.0.0.1:3000\", or a list of origins")
    }

    fn visit_str<E: Error>(self, url: &str) -> Result<Vec<Origin>, E> {
        Origin::from_input(url).map(|origin| vec![origin]).map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Vec<Origin>, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list))
    }
}

/// Reads a port. Also accepts 0, which is checked only in new distributions.
pub(super) fn port<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u16, D::Error> {
    deserializer.deserialize_u16(Port)
}

struct Port;

impl Visitor<'_> for Port {
    type Value = u16;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a port from 1 to 65535")
    }

    fn visit_u64<E: Error>(self, given: u64) -> Result<u16, E> {
        u16::try_from(given).map_err(|_| E::invalid_value(Unexpected::Unsigned(given), &self))
    }

    fn visit_i64<E: Error>(self, given: i64) -> Result<u16, E> {
        u16::try_from(given).map_err(|_| E::invalid_value(Unexpected::Signed(given), &self))
    }
}
