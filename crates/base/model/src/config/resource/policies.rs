//! Named policies as resources, and how the behaviors that name them get their values.

use super::{Document, Kind, Spec};
use crate::behavior::CacheBehavior;
use crate::definition_name::DefinitionName;
use crate::distribution::Distribution;
use crate::misfit::Misfit;
use crate::policy::named::Policy;
use crate::policy::{CachePolicy, Named, OriginRequestPolicy, ResponseHeadersPolicy};

/// A policy that has a place in a behavior.
pub(crate) trait PolicyResource: Policy {
    fn of(behavior: &mut CacheBehavior) -> &mut Self;
}

macro_rules! policies {
    ($($policy:ident $field:ident,)+) => {
        $(impl PolicyResource for $policy {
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

impl<P: PolicyResource> Spec for Named<P> {
    fn name(&self) -> &str {
        self.0.name().map_or("", DefinitionName::as_str)
    }

    fn check(&self) -> Result<(), Misfit> {
        let mut behavior = CacheBehavior::default();
        *P::of(&mut behavior) = self.0.clone();
        crate::distribution::check_policies("", &behavior).map_err(|Misfit { key, problem }| {
            Misfit { key: key.replacen(&format!(".{}.", P::KEY), "", 1), problem }
        })
    }
}
