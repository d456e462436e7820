//! CloudFront's managed policies: `cache_policy = "CachingOptimized"` can be written in place of a
//! table. The mesh stores and shows the table.
//!
//! Names are accepted with and without the prefix `Managed-`, and so are CloudFront's ids, which
//! some tools hard-code. Policies that we could not follow completely are not accepted.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserialize, Deserializer, Error, MapAccess, Unexpected, Visitor};

use super::named::Policy;
use super::origin_request::{ForwardedHeaders, ForwardedQueries, OriginRequestPolicy};
use super::{CachePolicy, Names, ResponseHeadersPolicy};
use crate::field::FieldName;

/// A kind of policy that has managed ones.
pub(crate) trait Managed: Sized {
    /// The names.
    const NAMES: &'static [&'static str];
    /// The policy with this name or id.
    fn named(name: &str) -> Option<Self>;
}

/// The names of all managed policies.
pub fn names() -> impl Iterator<Item = &'static str> {
    [CachePolicy::NAMES, OriginRequestPolicy::NAMES].into_iter().flatten().copied()
}

/// Whether `name` is that of a managed policy, or probably meant as one. New managed policies must
/// be among these, since stored sites may use all other names.
pub(super) fn is_reserved<P: Managed>(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_id = name.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let is_like = |managed: &&str| strsim::levenshtein(&managed.to_ascii_lowercase(), &name) <= 2;
    is_id || name.starts_with("managed-") || P::NAMES.iter().any(is_like)
}

/// The same for any kind of policy.
pub fn is_reserved_by_any(name: &str) -> bool {
    is_reserved::<CachePolicy>(name) || is_reserved::<OriginRequestPolicy>(name)
}

impl Managed for ResponseHeadersPolicy {
    const NAMES: &'static [&'static str] = &[];

    fn named(_: &str) -> Option<ResponseHeadersPolicy> {
        None
    }
}

impl Managed for CachePolicy {
    const NAMES: &'static [&'static str] =
        &["CachingOptimized", "CachingOptimizedForUncompressedObjects", "CachingDisabled"];

    fn named(name: &str) -> Option<CachePolicy> {
        let optimized = CachePolicy {
            min_ttl_seconds: 1,
            default_ttl_seconds: 86_400,
            query_strings: Names::None,
            ..CachePolicy::default()
        };
        match name {
            "CachingOptimized" | "658327ea-f89d-4fab-a63d-7e88639e58f6" => Some(CachePolicy {
                enable_accept_encoding_gzip: true,
                enable_accept_encoding_brotli: true,
                ..optimized
            }),
            "CachingOptimizedForUncompressedObjects" | "b2884449-e4de-46a7-ac36-70bc7f1ddd6d" => {
                Some(optimized)
            }
            "CachingDisabled" | "4135ea2d-6df8-44a3-9df3-4b5a84be39ad" => Some(CachePolicy {
                max_ttl_seconds: 0,
                query_strings: Names::None,
                ..CachePolicy::default()
            }),
            _ => None,
        }
    }
}

impl Managed for OriginRequestPolicy {
    const NAMES: &'static [&'static str] =
        &["AllViewer", "CORS-CustomOrigin", "CORS-S3Origin", "UserAgentRefererHeaders"];

    fn named(name: &str) -> Option<OriginRequestPolicy> {
        let with_fields = |names: &[&str]| {
            let listed = names.iter().filter_map(|name| FieldName::parse(name).ok()).collect();
            Some(OriginRequestPolicy {
                query_strings: ForwardedQueries::None,
                headers: ForwardedHeaders::Whitelist(listed),
                cookies: Names::None,
                ..OriginRequestPolicy::default()
            })
        };
        match name {
            "AllViewer" | "216adef6-5c7f-47e4-b989-5492eafa07d3" => Some(OriginRequestPolicy {
                query_strings: ForwardedQueries::All,
                headers: ForwardedHeaders::AllViewer,
                ..OriginRequestPolicy::default()
            }),
            "CORS-CustomOrigin" | "59781a5b-3903-41f3-afcb-af62929ccde1" => {
                with_fields(&["Origin"])
            }
            "CORS-S3Origin" | "88a5eaf4-2fd4-4709-b370-b4c650ea3fcf" => with_fields(&[
                "Origin",
                "Access-Control-Request-Headers",
                "Access-Control-Request-Method",
            ]),
            "UserAgentRefererHeaders" | "acba4595-bd28-49b8-b9fe-13317c0390fa" => {
                with_fields(&["User-Agent", "Referer"])
            }
            _ => None,
        }
    }
}

/// Reads a policy that configuration has as a table or a name; between nodes it is always a table.
pub(crate) fn table_or_name<'de, P, D>(deserializer: D) -> Result<P, D::Error>
where
    P: Policy + Deserialize<'de>,
    D: Deserializer<'de>,
{
    match deserializer.is_human_readable() {
        true => deserializer.deserialize_any(TableOrName(PhantomData)),
        false => P::deserialize(deserializer),
    }
}

/// The same for the API's document.
#[cfg(feature = "schema")]
pub(crate) fn schema<P: Managed + utoipa::ToSchema>() -> utoipa::openapi::Schema {
    use utoipa::openapi::schema::{ObjectBuilder, OneOfBuilder, Type};
    let name = ObjectBuilder::new().schema_type(Type::String).examples(P::NAMES.iter().copied());
    let described = "A table, the name of a policy in the mesh, or that of one which CloudFront \
        manages. Responses have the table of a managed policy.";
    let policy = utoipa::openapi::Ref::from_schema_name(P::name());
    OneOfBuilder::new().item(name).item(policy).description(Some(described)).into()
}

struct TableOrName<P>(PhantomData<P>);

impl<'de, P: Policy + Deserialize<'de>> Visitor<'de> for TableOrName<P> {
    type Value = P;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a table, or the name of a [[{}]]", P::KEY)?;
        match P::NAMES {
            [] => Ok(()),
            names => write!(f, " or of a managed policy: {}", names.join(", ")),
        }
    }

    fn visit_str<E: Error>(self, given: &str) -> Result<P, E> {
        let policy = P::named(given.strip_prefix("Managed-").unwrap_or(given));
        let own = || given.parse().ok().filter(|_| !is_reserved::<P>(given)).map(P::reference);
        policy.or_else(own).ok_or_else(|| E::invalid_value(Unexpected::Str(given), &self))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<P, A::Error> {
        let policy = P::deserialize(MapAccessDeserializer::new(map))?;
        let Some(name) = policy.name() else { return Ok(policy) };
        Err(Error::custom(format_args!(
            "a table in a behavior has no name: move it to a [[{kind}]], and write {kind} = \
             \"{name}\" here",
            kind = P::KEY
        )))
    }
}

#[cfg(test)]
mod tests {
    use serde::de::value::{Error as Refused, StrDeserializer};

    use super::*;

    fn read<P: Policy + for<'de> Deserialize<'de>>(name: &str) -> Result<P, Refused> {
        table_or_name(StrDeserializer::new(name))
    }

    #[test]
    fn every_name_stands_for_a_policy_and_an_unknown_one_gets_the_list() {
        for name in CachePolicy::NAMES {
            let policy: CachePolicy = read(name).unwrap();
            assert_eq!(read(&format!("Managed-{name}")), Ok(policy), "{name}");
        }
        for name in OriginRequestPolicy::NAMES {
            let policy: OriginRequestPolicy = read(name).unwrap();
            assert_eq!(read(&format!("Managed-{name}")), Ok(policy), "{name}");
        }
        let refused = read::<CachePolicy>("Managed-Amplify").unwrap_err().to_string();
        assert!(refused.contains("\"Managed-Amplify\"") && refused.contains("CachingOptimized"));
    }

    #[test]
    fn a_managed_policy_has_the_lifetimes_that_cloudfront_gives_it() {
        for (name, expect) in [
            ("CachingOptimized", (1, 86_400, 31_536_000)),
            ("b2884449-e4de-46a7-ac36-70bc7f1ddd6d", (1, 86_400, 31_536_000)),
            ("CachingDisabled", (0, 0, 0)),
        ] {
            let policy: CachePolicy = read(name).unwrap();
            let CachePolicy { min_ttl_seconds, default_ttl_seconds, max_ttl_seconds, .. } = policy;
            assert_eq!((min_ttl_seconds, default_ttl_seconds, max_ttl_seconds), expect, "{name}");
        }
    }
}
