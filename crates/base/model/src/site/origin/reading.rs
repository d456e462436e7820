//! Reads the keys of an origin that people write in more than one way.

use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, Error, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

use crate::name::Invalid;
use crate::origin::{HealthCheck, Origin};
use crate::url::Path;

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
        // The path of a URL may have spaces.
        let has_options = url.contains(" via=") || url.contains(" check=");
        let whole = Origin::from_input(url).ok().filter(|_| !has_options);
        whole.map_or_else(|| with_options(url), Ok).map(|origin| vec![origin]).map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<Origin>, A::Error> {
        let mut origins = Vec::new();
        while let Some(origin) = list.next_element_seed(TableOrUrl)? {
            origins.push(origin);
        }
        Ok(origins)
    }
}

/// An element of a list of origins. One that is a URL gets [`Origin::route`] as its id.
struct TableOrUrl;

impl<'de> DeserializeSeed<'de> for TableOrUrl {
    type Value = Origin;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Origin, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for TableOrUrl {
    type Value = Origin;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a URL such as \"http://127.0.0.1:3000\", or the keys of an origin")
    }

    fn visit_str<E: Error>(self, url: &str) -> Result<Origin, E> {
        let origin = with_options(url).map_err(E::custom)?;
        Ok(Origin { id: origin.route(), ..origin })
    }

    fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<Origin, A::Error> {
        Origin::deserialize(MapAccessDeserializer::new(table))
    }
}

/// Reads a URL, and options after it as in a `server` line of nginx: `10.0.0.5:3000 weight=2`.
fn with_options(given: &str) -> Result<Origin, Invalid> {
    let expected = "a URL, and after it any of weight=N, backup, drain, check=PATH and via=NODE";
    let refuse = || Invalid::new("origin", given, expected);
    let mut words = given.split_whitespace();
    let mut origin = Origin::from_input(words.next().unwrap_or_default())?;
    for word in words {
        match word.split_once('=') {
            None if word == "backup" => origin.backup = true,
            None if word == "drain" => origin.drain = true,
            Some(("weight", weight)) => origin.weight = Some(weight.parse().map_err(|_| refuse())?),
            Some(("check", path)) => {
                origin.health_check = Some(HealthCheck::of(Path::parse(path)?))
            }
            Some(("via", node)) => origin.via.push(node.parse()?),
            _ => return Err(refuse()),
        }
    }
    Ok(origin)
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
