//! Cache policies, origin request policies and `ForwardedValues`.

use model::policy::Names;
use model::policy::origin_request::{ForwardedHeaders, ForwardedQueries};
use model::{CacheBehavior, CachePolicy, FieldName, OriginRequestPolicy};

use crate::shape::{
    CachePolicyConfig, CookiePreference, CookiesConfig, ForwardedValues, HeadersConfig,
    KeyParameters, List, Mode, OriginRequestPolicyConfig, QueryStringsConfig,
};

pub(crate) fn cache_policy(policy: &CachePolicy, earlier: CachePolicyConfig) -> CachePolicyConfig {
    let listed = header_names(policy.headers.listed(), policy.forward_host);
    let header_behavior = if listed.is_empty() { Mode::None } else { Mode::Whitelist };
    let key = KeyParameters {
        enable_accept_encoding_gzip: policy.enable_accept_encoding_gzip,
        enable_accept_encoding_brotli: policy.enable_accept_encoding_brotli,
        headers_config: HeadersConfig { header_behavior, headers: nonempty(listed) },
        cookies_config: cookies(&policy.cookies),
        query_strings_config: query_strings(&policy.query_strings),
    };
    CachePolicyConfig {
        min_ttl: policy.min_ttl_seconds.into(),
        default_ttl: Some(policy.default_ttl_seconds.into()),
        max_ttl: Some(policy.max_ttl_seconds.into()),
        key,
        ..earlier
    }
}

pub(crate) fn origin_request_policy(
    policy: &OriginRequestPolicy,
    earlier: OriginRequestPolicyConfig,
) -> OriginRequestPolicyConfig {
    let has_host = policy.forward_host;
    let (header_behavior, lists_host) = match policy.headers {
        ForwardedHeaders::None if !has_host => (Mode::None, false),
        ForwardedHeaders::None | ForwardedHeaders::Whitelist(_) => (Mode::Whitelist, has_host),
        ForwardedHeaders::AllViewerAndDerived(_) => (Mode::AllViewerAndWhitelistCloudFront, false),
        ForwardedHeaders::Safe | ForwardedHeaders::AllViewer if has_host => {
            (Mode::AllViewer, false)
        }
        _ => (Mode::AllExcept, !has_host),
    };
    let headers = nonempty(header_names(policy.headers.listed(), lists_host));
    OriginRequestPolicyConfig {
        headers_config: HeadersConfig { header_behavior, headers },
        cookies_config: cookies(&policy.cookies),
        query_strings_config: query_strings(&match policy.query_strings.clone() {
            ForwardedQueries::None => Names::None,
            ForwardedQueries::Whitelist(listed) => Names::Whitelist(listed),
            ForwardedQueries::AllExcept(listed) => Names::AllExcept(listed),
            ForwardedQueries::Safe | ForwardedQueries::All => Names::All,
        }),
        ..earlier
    }
}

pub(super) fn forwarded_values(behavior: &CacheBehavior) -> ForwardedValues {
    let (key, forwarded) = (&behavior.cache_policy, &behavior.origin_request_policy);
    let (forward, whitelisted_names) = match &key.cookies {
        _ if forwarded.cookies == Names::All => ("all", None),
        Names::None => ("none", None),
        Names::Whitelist(listed) => ("whitelist", Some(List::of(listed))),
        Names::AllExcept(_) | Names::All => ("all", None),
    };
    let keys = if let Names::Whitelist(keys) = &key.query_strings { &keys[..] } else { &[] };
    ForwardedValues {
        query_string: key.query_strings != Names::None
            || forwarded.query_strings != ForwardedQueries::None,
        cookies: CookiePreference { forward: forward.into(), whitelisted_names },
        headers: match forwarded.headers {
            ForwardedHeaders::AllViewer if key.is_disabled() => List::of(["*"]),
            _ => header_names(key.headers.listed(), key.forward_host),
        },
        query_string_cache_keys: List::of(keys),
    }
}

fn header_names(listed: &[FieldName], with_host: bool) -> List<String> {
    List::of(listed.iter().map(FieldName::as_str).chain(with_host.then_some("host")))
}

fn cookies(names: &Names) -> CookiesConfig {
    CookiesConfig { cookie_behavior: mode(names), cookies: nonempty(List::of(names.listed())) }
}

fn query_strings(names: &Names) -> QueryStringsConfig {
    let query_strings = nonempty(List::of(names.listed()));
    QueryStringsConfig { query_string_behavior: mode(names), query_strings }
}

fn mode(names: &Names) -> Mode {
    match names {
        Names::None => Mode::None,
        Names::Whitelist(_) => Mode::Whitelist,
        Names::AllExcept(_) => Mode::AllExcept,
        Names::All => Mode::All,
    }
}

pub(super) fn nonempty<T>(list: List<T>) -> Option<List<T>> {
    Some(list).filter(|list| !list.is_empty())
}
