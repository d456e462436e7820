//! Named policies: resources that several behaviors use, as in `cache_policy = "pages"`.
//!
//! A behavior that is read has only the name, beside defaults. [`Distribution::resolve`] fills in
//! the values, so that requests find them in place. Either way it is written as the name.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::managed::{self, Managed};
use super::{CachePolicy, OriginRequestPolicy, ResponseHeadersPolicy};
use crate::behavior::CacheBehavior;
use crate::definitions::DefinitionName;
use crate::distribution::{Distribution, Misfit};
use crate::resource::{Document, Kind, Spec};

/// A policy that has a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Named<P>(P);

impl<P> Named<P> {
    /// The policy, with its name.
    pub fn policy(&self) -> &P {
        &self.0
    }
}

/// What the three kinds of policies have in common.
pub(crate) trait Policy: Managed + Clone + Default {
    const KIND: Kind;
    fn name(&self) -> Option<&DefinitionName>;
    /// The policy as a behavior names it.
    fn reference(name: DefinitionName) -> Self;
    fn of(behavior: &mut CacheBehavior) -> &mut Self;
}

macro_rules! policies {
    ($($policy:ident $field:ident,)+) => {
        $(impl Policy for $policy {
            const KIND: Kind = Kind::$policy;

            fn name(&self) -> Option<&DefinitionName> {
                self.name.as_ref()
            }

            fn reference(name: DefinitionName) -> Self {
                $policy { name: Some(name), ..$policy::default() }
            }

            fn of(behavior: &mut CacheBehavior) -> &mut Self {
                &mut behavior.$field
            }
        })+

        impl Kind {
            /// The kinds of policies. Each has the name of its key in a behavior.
            pub const POLICIES: [Kind; 3] = [$(Kind::$policy),+];
        }

        impl CacheBehavior {
            /// The policies that it names.
            pub fn named_policies(&self) -> impl Iterator<Item = (Kind, &DefinitionName)> {
                [$((Kind::$policy, self.$field.name())),+]
                    .into_iter()
                    .filter_map(|(kind, name)| Some((kind, name?)))
            }

            /// Takes the values of `policy`, if that is a named policy.
            pub fn set_policy(&mut self, policy: &Document) {
                match policy {
                    $(Document::$policy(named) => self.$field = named.0.clone(),)+
                    _ => {}
                }
            }
        }

        impl Document {
            /// Takes its policy from `behavior`, if it is a named policy of the same name.
            pub fn set_policy_from(&mut self, behavior: CacheBehavior) {
                match self {
                    $(Document::$policy(named) if named.0.name == behavior.$field.name => {
                        *self = Named(behavior.$field).into();
                    })+
                    _ => {}
                }
            }
        }
    };
}

policies! {
    CachePolicy cache_policy,
    OriginRequestPolicy origin_request_policy,
    ResponseHeadersPolicy response_headers_policy,
}

impl Distribution {
    /// Whether a behavior names a policy.
    pub fn names_policies(&self) -> bool {
        self.behaviors().any(|(_, behavior)| behavior.named_policies().next().is_some())
    }

    /// The same with the values of the policies that it names, as far as `find` has them.
    pub fn resolve<'a>(&self, find: impl Fn(Kind, &str) -> Option<&'a Document>) -> Distribution {
        let mut site = self.clone();
        for behavior in site.cache_behaviors.iter_mut().chain([&mut site.default_cache_behavior]) {
            let found =
                behavior.named_policies().filter_map(|(kind, name)| find(kind, name.as_str()));
            found.collect::<Vec<_>>().into_iter().for_each(|policy| behavior.set_policy(policy));
        }
        site
    }
}

impl<P: Policy> Spec for Named<P> {
    fn name(&self) -> &str {
        self.0.name().map_or("", DefinitionName::as_str)
    }

    fn check(&self) -> Result<(), Misfit> {
        let mut behavior = CacheBehavior::default();
        *P::of(&mut behavior) = self.0.clone();
        crate::distribution::check_policies("", &behavior).map_err(|Misfit { key, problem }| {
            Misfit { key: key.replacen(&format!(".{}.", P::KIND), "", 1), problem }
        })
    }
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
