//! Reads the value of a condition: one text, or a list of them.

use std::fmt;

use serde::de::{Deserializer, Error, SeqAccess, Visitor};

use crate::country::Country;
use crate::definition_name::DefinitionName;
use crate::limits::rules::{RULE_TEXT_BYTES_MAX, RULE_VALUES_MAX};
use crate::name::Invalid;
use crate::prefix::{NoPrefix, Prefix};
use crate::tag::Tag;
use crate::url::Host;

/// One value, or a list of which any may match.
#[cfg(feature = "schema")]
#[derive(serde::Serialize, utoipa::ToSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it only describes a form")]
pub(super) enum OneOrMore {
    One(String),
    More(Vec<String>),
}

/// What can stand in such a list.
pub(crate) trait Value: Sized {
    type Error: fmt::Display;
    fn read(given: &str) -> Result<Self, Self::Error>;
}

/// Refuses an empty list, which would be taken for no condition.
pub(crate) fn read<'de, D: Deserializer<'de>, T: Value>(from: D) -> Result<Vec<T>, D::Error> {
    let texts = from.deserialize_any(Texts)?;
    if !(1..=RULE_VALUES_MAX).contains(&texts.len()) {
        let count = texts.len();
        return Err(Error::custom(format!("{count} given, expected 1 to {RULE_VALUES_MAX}")));
    }
    texts.iter().map(|text| T::read(text).map_err(Error::custom)).collect()
}

struct Texts;

impl<'de> Visitor<'de> for Texts {
    type Value = Vec<String>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string, or a list of strings")
    }

    fn visit_str<E: Error>(self, given: &str) -> Result<Vec<String>, E> {
        Ok(vec![given.to_owned()])
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<String>, A::Error> {
        std::iter::from_fn(|| list.next_element().transpose()).collect()
    }
}

impl Value for String {
    type Error = Invalid;
    fn read(given: &str) -> Result<String, Invalid> {
        let fits = given.len() <= RULE_TEXT_BYTES_MAX;
        fits.then(|| given.to_owned())
            .ok_or_else(|| Invalid::new("pattern", given, "2 KiB at most"))
    }
}

impl Value for Host {
    type Error = Invalid;
    fn read(given: &str) -> Result<Host, Invalid> {
        match crate::url::Authority::parse(given)? {
            authority if authority.port.is_none() => Ok(authority.host),
            _ => Err(Invalid::new("host", given, "no port: rules apply on all ports")),
        }
    }
}

impl Value for DefinitionName {
    type Error = Invalid;
    fn read(given: &str) -> Result<DefinitionName, Invalid> {
        given.parse()
    }
}

impl Value for Tag {
    type Error = Invalid;
    fn read(given: &str) -> Result<Tag, Invalid> {
        Tag::parse(given)
    }
}

impl Value for Country {
    type Error = Invalid;
    fn read(given: &str) -> Result<Country, Invalid> {
        Country::parse(&given.to_ascii_uppercase())
    }
}

impl Value for Prefix {
    type Error = NoPrefix;
    fn read(given: &str) -> Result<Prefix, NoPrefix> {
        Prefix::parse_or_address(given)
    }
}
