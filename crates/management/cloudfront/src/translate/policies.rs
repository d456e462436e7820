//! Cache policies, origin request policies, and the `ForwardedValues` that stand for both.

use model::policy::DERIVED_HEADERS;
use serde_json::{Value, json};

use super::Context;
use crate::error::{Error, Result};
use crate::shape::{
    CachePolicyConfig, CookiesConfig, ForwardedValues, HeadersConfig, KeyParameters, List, Mode,
    OriginRequestPolicyConfig, QueryStringsConfig, Ttls, items,
};

/// What `ForwardedValues` only send if they list it. CloudFront also drops `Authorization` from a
/// `GET`; here the origin gets it, and its response is not shared.
const LEGACY_DROPPED: [&str; 7] = [
    "accept",
    "accept-charset",
    "accept-language",
    "referer",
    "user-agent",
    "x-http-method-override",
    "x-real-ip",
];

pub(crate) fn cache_policy(config: &CachePolicyConfig, cx: &mut Context<'_>) -> Result<Value> {
    let (Ttls { min, default, max }, key) = (config.ttls(), &config.key);
    if min > default || default > max {
        let message = format!("expected MinTTL <= DefaultTTL <= MaxTTL: {min}, {default}, {max}");
        return Err(Error::new("InvalidTTLOrder", message));
    }
    let (headers, forward_host) = match key.headers_config.header_behavior {
        Mode::None | Mode::Whitelist => headers(&key.headers_config, cx)?,
        _ => return Err(Error::invalid("HeaderBehavior: expected none or whitelist")),
    };
    let [min, default, max] = [min, default, max].map(|ttl| ttl.min(u32::MAX.into()));
    Ok(json!({
        "min_ttl_seconds": min,
        "default_ttl_seconds": default,
        "max_ttl_seconds": max,
        "heuristic_max_ttl_seconds": 0,
        "stale_if_error_seconds": if min < max { max } else { 0 },
        "cache_control_targets": [],
        "min_ttl_overrides_no_cache": min > 0,
        "cache_temporary_redirects": max > 0,
        "viewer_cache_control": if max > 0 { "ignore" } else { "obey" },
        "query_strings": query_strings(&key.query_strings_config)?,
        "headers": headers,
        "forward_host": forward_host,
        "cookies": cookies(&key.cookies_config)?,
        "enable_accept_encoding_gzip": key.enable_accept_encoding_gzip,
        "enable_accept_encoding_brotli": key.enable_accept_encoding_brotli,
    }))
}

pub(crate) fn origin_request_policy(
    config: &OriginRequestPolicyConfig,
    cx: &mut Context<'_>,
) -> Result<Value> {
    let (headers, forward_host) = headers(&config.headers_config, cx)?;
    Ok(json!({
        "query_strings": query_strings(&config.query_strings_config)?,
        "headers": headers,
        "forward_host": forward_host,
        "vary_by_headers": true,
        "cookies": cookies(&config.cookies_config)?,
    }))
}

/// The two policies with the effect of `values`.
pub(super) fn legacy(
    values: &ForwardedValues,
    ttls: Ttls,
) -> Result<(CachePolicyConfig, OriginRequestPolicyConfig)> {
    let is_listed = |name: &str| values.headers.iter().any(|it| it.eq_ignore_ascii_case(name));
    let cookies_config = legacy_cookies(values)?;
    let queries = |query_string_behavior, query_strings| QueryStringsConfig {
        query_string_behavior: if values.query_string { query_string_behavior } else { Mode::None },
        query_strings,
    };
    let mut forwarded = OriginRequestPolicyConfig {
        cookies_config: cookies_config.clone(),
        query_strings_config: queries(Mode::All, None),
        ..OriginRequestPolicyConfig::default()
    };
    if is_listed("*") {
        forwarded.headers_config.header_behavior = Mode::AllViewer;
        let never =
            CachePolicyConfig { default_ttl: Some(0), max_ttl: Some(0), ..Default::default() };
        return Ok((never, forwarded));
    }
    let dropped = LEGACY_DROPPED.into_iter().filter(|name| !is_listed(name)).chain(["host"]);
    forwarded.headers_config =
        HeadersConfig { header_behavior: Mode::AllExcept, headers: Some(List::of(dropped)) };
    let keys = Some(values.query_string_cache_keys.clone());
    let keys = keys.filter(|keys| values.query_string && !keys.is_empty());
    let key = KeyParameters {
        enable_accept_encoding_gzip: !is_listed("accept-encoding"),
        enable_accept_encoding_brotli: false,
        headers_config: HeadersConfig {
            header_behavior: if values.headers.is_empty() { Mode::None } else { Mode::Whitelist },
            headers: Some(values.headers.clone()),
        },
        cookies_config,
        query_strings_config: queries(
            if keys.is_some() { Mode::Whitelist } else { Mode::All },
            keys,
        ),
    };
    let (min_ttl, default_ttl, max_ttl) = (ttls.min, Some(ttls.default), Some(ttls.max));
    Ok((CachePolicyConfig { min_ttl, default_ttl, max_ttl, key, ..Default::default() }, forwarded))
}

fn legacy_cookies(values: &ForwardedValues) -> Result<CookiesConfig> {
    let listed = values.cookies.whitelisted_names.clone().filter(|names| !names.is_empty());
    let (cookie_behavior, cookies) = match (values.cookies.forward.as_str(), listed) {
        ("none", _) => (Mode::None, None),
        ("all", _) => (Mode::All, None),
        ("whitelist", listed @ Some(_)) => (Mode::Whitelist, listed),
        _ => {
            let message = "Cookies.Forward: expected none, all, or whitelist with WhitelistedNames";
            return Err(Error::new("InvalidForwardCookies", message));
        }
    };
    Ok(CookiesConfig { cookie_behavior, cookies })
}

/// The native selection, and whether it had `Host`, which has a key of its own.
fn headers(config: &HeadersConfig, cx: &mut Context<'_>) -> Result<(Value, bool)> {
    let (mode, listed) = (config.header_behavior, items(config.headers.as_ref()));
    if mode == Mode::All {
        return Err(Error::invalid("HeaderBehavior: all is only for cookies and query strings"));
    }
    check_list("Headers", mode, listed)?;
    let mut names: Vec<_> = listed.iter().map(|name| name.to_ascii_lowercase()).collect();
    let lists_host = names.iter().any(|name| name == "host");
    names.retain(|name| name != "host");
    let is_underived =
        |name: &mut String| name.starts_with("cloudfront-") && !DERIVED_HEADERS.contains(&&**name);
    let underived: Vec<_> = names.extract_if(.., is_underived).collect();
    if !underived.is_empty() && mode != Mode::AllExcept {
        let message = format!("Shoal does not send {}", underived.join(", "));
        cx.refuse("InvalidArgument", "Headers", message);
    }
    let forwards_host = match mode {
        Mode::None | Mode::Whitelist => lists_host,
        Mode::AllExcept => !lists_host,
        _ => true,
    };
    let mode = match mode {
        _ if !names.is_empty() => mode,
        Mode::None | Mode::Whitelist => Mode::None,
        _ => Mode::AllViewer,
    };
    Ok((selection(mode, &names), forwards_host))
}

fn cookies(config: &CookiesConfig) -> Result<Value> {
    names("Cookies", config.cookie_behavior, items(config.cookies.as_ref()))
}

fn query_strings(config: &QueryStringsConfig) -> Result<Value> {
    names("QueryStrings", config.query_string_behavior, items(config.query_strings.as_ref()))
}

fn names(what: &str, mode: Mode, listed: &[String]) -> Result<Value> {
    check_list(what, mode, listed).map(|()| selection(mode, listed))
}

fn check_list(what: &str, mode: Mode, listed: &[String]) -> Result<()> {
    let needs_list = !matches!(mode, Mode::None | Mode::All | Mode::AllViewer);
    let expected = if needs_list { "some" } else { "none" };
    let error = || Error::invalid(format!("{what}: expected {expected} with {}", json!(mode)));
    (needs_list != listed.is_empty()).then_some(()).ok_or_else(error)
}

/// `"all"`, or `{ whitelist = [...] }`: a site file has CloudFront's words.
fn selection(mode: Mode, listed: &[String]) -> Value {
    let word = json!(mode);
    if listed.is_empty() { word } else { json!({ word.as_str().unwrap_or_default(): listed }) }
}
