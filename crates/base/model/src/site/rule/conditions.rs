//! The conditions of a rule.

use std::collections::BTreeMap;

use http::Method;
use serde::{Deserialize, Serialize};

use super::path::{PathRegex, PathWildcard};
use super::status::{self, StatusPattern};
use super::values::{self, Value};
use crate::country::Country;
use crate::definition_name::DefinitionName;
use crate::field::FieldName;
use crate::name::{Invalid, checked_text};
use crate::prefix::Prefix;
use crate::url::{Host, Scheme};

/// What a request must have. All conditions must hold, and a list means any of its values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Conditions {
    /// The viewer's scheme.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheme: Option<Scheme>,
    /// The host; `*` stands for any characters.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub host: Vec<Host>,
    /// The path without its query; each `*` stands for any characters, and captures them.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub path: Vec<PathWildcard>,
    /// A regular expression that is searched in the path without its query.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub path_regex: Vec<PathRegex>,
    /// The method. `GET` includes `HEAD`.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub method: Vec<MethodName>,
    /// Query parameters and their decoded values, in which `*` stands for any characters.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, values::OneOrMore>))]
    pub query: BTreeMap<String, Patterns>,
    /// Headers and their values, likewise. Case does not matter.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, values::OneOrMore>))]
    pub header: BTreeMap<FieldName, Patterns>,
    /// Cookies and their values, likewise.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, values::OneOrMore>))]
    pub cookie: BTreeMap<String, Patterns>,
    /// The viewer's address, or a prefix such as `192.0.2.0/24`.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub address: Vec<Prefix>,
    /// An address set that has the viewer's address.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub address_set: Vec<DefinitionName>,
    /// The viewer's country, such as `DE`. Edges need a database of countries.
    #[serde(deserialize_with = "values::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub country: Vec<Country>,
    /// Whether the viewer is one of the site's `crawlers`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verified_crawler: Option<bool>,
    /// Whether the request is an edge's own, for a fragment of an ESI page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub esi_fragment: Option<bool>,
    /// The status of the response, such as 404, or its class, such as `"2xx"`.
    #[serde(deserialize_with = "status::read", skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<values::OneOrMore>))]
    pub status: Vec<StatusPattern>,
    /// Headers of the response and their values, like `header`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[cfg_attr(feature = "schema", schema(value_type = BTreeMap<String, values::OneOrMore>))]
    pub response_header: BTreeMap<FieldName, Patterns>,
    /// Conditions of the same form, none of which may hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schema(value_type = Option<Object>))]
    pub not: Option<Box<Conditions>>,
}

/// Patterns for a value, of which one must match.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Patterns(#[serde(deserialize_with = "values::read")] pub Vec<String>);

/// A method, in upper case.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct MethodName(Method);

impl Conditions {
    /// These conditions, and those of `not`.
    pub fn and_negated(&self) -> impl Iterator<Item = &Conditions> {
        [self].into_iter().chain(self.not.as_deref())
    }

    /// Whether any of them is about the response.
    pub fn needs_response(&self) -> bool {
        self.and_negated().any(|it| !it.status.is_empty() || !it.response_header.is_empty())
    }

    /// Whether any of them is about the response's status.
    pub fn names_status(&self) -> bool {
        self.and_negated().any(|it| !it.status.is_empty())
    }

    /// How many captures every matching path has.
    pub(crate) fn captures(&self) -> usize {
        let of_regexes = self.path_regex.iter().map(PathRegex::captures_len).min();
        of_regexes.or(self.path.iter().map(PathWildcard::captures_len).min()).unwrap_or(0)
    }
}

impl MethodName {
    /// Parses a method in any case.
    pub fn parse(given: &str) -> Result<MethodName, Invalid> {
        let is_name = given.len() <= 32 && !given.contains(['*', '|']);
        let method = Method::from_bytes(given.to_ascii_uppercase().as_bytes()).ok();
        let refuse = || Invalid::new("method", given, "one method such as POST, or a list");
        method.filter(|_| is_name).map(MethodName).ok_or_else(refuse)
    }

    /// The method as text.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Whether it means `method`.
    pub fn matches(&self, method: &Method) -> bool {
        self.0 == method || self.0 == Method::GET && method == Method::HEAD
    }
}

checked_text!(MethodName);

impl Value for MethodName {
    type Error = Invalid;
    fn read(given: &str) -> Result<MethodName, Invalid> {
        MethodName::parse(given)
    }
}
