//! Named policies: resources that several behaviors use, as in `cache_policy = "pages"`.
//!
//! A behavior that is read has only the name, beside defaults. [`Distribution::resolve`] fills in
//! the values, so that requests find them in place. Either way it is written as the name.
//!
//! [`Distribution::resolve`]: crate::Distribution::resolve

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::managed::{self, Managed};
use super::{CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy};
use crate::definition_name::DefinitionName;

/// A policy that has a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Named<P>(pub(crate) P);

impl<P> Named<P> {
    /// The policy, with its name.
    pub fn policy(&self) -> &P {
        &self.0
    }
}

/// What the three kinds of policies have in common.
pub(crate) trait Policy: Managed + Clone + Default {
    /// Its key in a behavior, and the name of its kind of resource.
    const KEY: &'static str;
    fn name(&self) -> Option<&DefinitionName>;
    /// The policy as a behavior names it.
    fn reference(name: DefinitionName) -> Self;
}

macro_rules! policies {
    ($($policy:ident $key:ident,)+) => {
        $(impl Policy for $policy {
            const KEY: &'static str = stringify!($key);

            fn name(&self) -> Option<&DefinitionName> {
                self.name.as_ref()
            }

            fn reference(name: DefinitionName) -> Self {
                $policy { name: Some(name), ..$policy::default() }
            }
        })+
    };
}

policies! {
    CachePolicy cache_policy,
    OriginRequestPolicy origin_request_policy,
    ResponseHeadersPolicy response_headers_policy,
}

impl<'de, P: Policy + Deserialize<'de>> Deserialize<'de> for Named<P> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Named<P>, D::Error> {
        let policy = P::deserialize(from)?;
        let name = policy.name().ok_or_else(|| Error::missing_field("name"))?;
        if managed::is_reserved::<P>(name.as_str()) {
            let problem = "is too like that of a managed policy: choose another one";
            return Err(Error::custom(format_args!("the name \"{name}\" {problem}")));
        }
        Ok(Named(policy))
    }
}

/// Writes the policy of a behavior: its name if it has one, else its table.
pub(crate) fn serialize<P: Policy + Serialize, S: Serializer>(
    policy: &P,
    to: S,
) -> Result<S::Ok, S::Error> {
    match policy.name() {
        Some(name) => name.serialize(to),
        None => policy.serialize(to),
    }
}
