//! The `querystring` of a request: a function gets an object, and may return a string instead.

use std::collections::HashSet;
use std::fmt;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::function::table::{One, Table};

/// A query string.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub(super) enum QueryString {
    /// Its parameters, still percent-encoded.
    Parameters(Table),
    /// What follows the `?`, to be sent as it is.
    Text(String),
}

impl QueryString {
    /// The parameters of `query`.
    pub(super) fn parse(query: &str) -> QueryString {
        let mut parameters = Table::default();
        for part in query.split('&').filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            parameters.add(name, One { value: value.to_owned(), attributes: None });
        }
        QueryString::Parameters(parameters)
    }

    /// The query that a function has returned, after it got `sent` as `before`.
    pub(super) fn to_text(&self, before: &QueryString, sent: &str) -> String {
        let none = Table::default();
        let (now, before) = match (self, before) {
            _ if self == before => return sent.to_owned(),
            (QueryString::Text(text), _) => return text.clone(),
            (QueryString::Parameters(now), QueryString::Parameters(before)) => (now, before),
            (QueryString::Parameters(now), QueryString::Text(_)) => (now, &none),
        };
        // `a` and `a=` look the same to a function, but not to every origin.
        let with_equals: HashSet<_> =
            sent.split('&').filter_map(|part| part.strip_suffix('=')).collect();
        let pair = |(name, One { value, .. }): (&str, One)| match value.is_empty()
            && !with_equals.contains(name)
        {
            true => name.to_owned(),
            false => format!("{name}={value}"),
        };
        now.values(before).map(pair).collect::<Vec<_>>().join("&")
    }
}

impl Default for QueryString {
    fn default() -> QueryString {
        QueryString::Parameters(Table::default())
    }
}

// `untagged` would copy all parameters first, and lose the reason of an error.
impl<'de> Deserialize<'de> for QueryString {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<QueryString, D::Error> {
        struct Either;
        impl<'de> Visitor<'de> for Either {
            type Value = QueryString;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a string, or an object with a value for each name")
            }
            fn visit_str<E: Error>(self, text: &str) -> Result<QueryString, E> {
                Ok(QueryString::Text(text.to_owned()))
            }
            fn visit_map<A: MapAccess<'de>>(self, names: A) -> Result<QueryString, A::Error> {
                Table::deserialize(MapAccessDeserializer::new(names)).map(QueryString::Parameters)
            }
        }
        deserializer.deserialize_any(Either)
    }
}
