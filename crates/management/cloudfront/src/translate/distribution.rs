//! Distributions, with the native settings that make one behave as CloudFront's do.

use control::State;
use model::resource::{Document, Key};
use model::{Distribution, SecurityPolicy};
use serde_json::{Value, json};

use super::behavior::behavior;
use super::{Context, merge, nonempty, origin};
use crate::error::{Error, Result};
use crate::shape::{DistributionConfig, ERROR_TTL, Logging, Restrictions};

/// The errors that CloudFront caches without being told to.
pub(crate) const CACHED_ERRORS: [u16; 7] = [404, 414, 500, 501, 502, 503, 504];

pub(crate) fn distribution(config: &DistributionConfig, cx: &mut Context<'_>) -> Result<Value> {
    refuse_unsupported(config, cx);
    check_grpc(config, cx);
    let origins = config.origins.iter().enumerate();
    let origins = origins.map(|(at, it)| origin::origin(&format!("Origins.Items[{at}]"), it, cx));
    let origins = origins.collect::<Result<Vec<_>>>()?;
    let groups = config.origin_groups.iter().enumerate();
    let groups = groups.map(|(at, it)| origin::group(&format!("OriginGroups.Items[{at}]"), it, cx));
    let groups: Vec<_> = groups.collect();
    let behaviors = config.behaviors().map(|(at, given)| behavior(&at, given, cx));
    let behaviors = behaviors.collect::<Result<Vec<_>>>()?;
    let tag_header = config.cache_tag_config.iter();
    let tag_header = tag_header.map(|it| json!({ "name": it.header_name, "ignore_case": true }));
    let mut keys = json!({
        "enabled": config.enabled,
        "aliases": aliases(config, cx)?,
        "origins": origins,
        "origin_groups": groups,
        "default_cache_behavior": behaviors[0],
        "cache_behaviors": behaviors[1..],
        "custom_error_responses": error_responses(config)?,
        "default_root_object": nonempty(&config.default_root_object),
        "purging": { "tag_headers": tag_header.collect::<Vec<_>>() },
        "viewer_certificate": viewer_certificate(config, cx)?,
        "http_version": config.http_version.as_ref().map(|version| version.to_ascii_lowercase()),
        "geo_restriction": geo_restriction(config.restrictions.as_ref())?,
        "logging": logging(config, cx),
        "price_class": config.price_class,
    });
    if !cx.unguarded.is_empty() {
        // Rules have no wildcard for one character.
        let path = |it: &String| format!("/{}", it.trim_start_matches('/').replace('?', "*"));
        let paths = model::sort::distinct(cx.unguarded.iter().map(path));
        keys["rules"] =
            json!([{ "name": super::BLOCK_RULE, "when": { "path": paths }, "block": true }]);
    }
    if cx.known().is_none() {
        let defaults = json!({
            "ignore_cookies": [],
            "purging": { "unsafe_methods": "ignore" },
            "aliases_share_cache": true,
            "cloudfront_headers": true,
            "cloudfront_statuses": true,
        });
        merge(&mut keys, defaults);
    }
    Ok(keys)
}

/// The alias that stands for `d111.cloudfront.net`: the one that `site` has, or a new one.
pub(crate) fn own_domain(state: Option<&State>, key: &Key, site: Option<&Distribution>) -> String {
    let zone = state.and_then(State::zone).map(|zone| format!("{}.{}", key.name(), zone.name));
    let local = format!("{}.{}", key.name(), model::cloudfront::LOCAL_ZONE);
    let has_local = site.is_some_and(|it| it.aliases.iter().any(|alias| alias.as_str() == local));
    zone.filter(|_| !has_local).unwrap_or(local)
}

fn aliases(config: &DistributionConfig, cx: &Context<'_>) -> Result<Vec<String>> {
    if config.aliases.iter().any(|alias| alias.trim_matches(['*', '.']).is_empty()) {
        return Err(Error::invalid("Aliases: expected names such as example.com or *.example.com"));
    }
    let known = cx.known().and_then(Document::as_distribution);
    let own = own_domain(cx.state(), cx.key, known.map(AsRef::as_ref));
    let has_own = |site: &Distribution| site.aliases.iter().any(|alias| alias.as_str() == own);
    let is_wanted = known.map_or(cx.state().is_some(), |site| has_own(site));
    let own = (is_wanted || config.aliases.is_empty()).then_some(own);
    Ok(own.into_iter().chain(config.aliases.iter().cloned()).collect())
}

fn refuse_unsupported(config: &DistributionConfig, cx: &mut Context<'_>) {
    if !config.web_acl_id.is_empty() {
        let message = "Shoal has no AWS WAF: use rules in a site file";
        cx.refuse_guard("InvalidWebACLId", "WebACLId", "*", message);
    }
    let has_tenants = config.connection_mode.as_ref().is_some_and(|mode| mode != "direct");
    for (at, is_set) in [
        ("Staging", config.staging),
        ("ContinuousDeploymentPolicyId", !config.continuous_deployment_policy_id.is_empty()),
        ("ConnectionMode", has_tenants),
    ] {
        if is_set {
            cx.refuse("InvalidArgument", at, "Shoal does not have this");
        }
    }
    if config.is_ipv6_enabled == Some(false) {
        cx.warn("IsIPV6Enabled", "edges that have IPv6 serve every distribution with it");
    }
}

/// Every behavior passes gRPC on, if its origin is asked with HTTP/2.
fn check_grpc(config: &DistributionConfig, cx: &mut Context<'_>) {
    for (at, given) in config.behaviors().filter(|(_, given)| given.grpc_config.enabled) {
        let origin = config.origins.iter().find(|origin| origin.id == given.target_origin_id);
        let version =
            origin.and_then(|it| it.custom_origin_config.as_ref()?.origin_http_version.as_ref());
        if version.is_none_or(|version| version != "http2") {
            let message = "gRPC needs an origin with OriginHttpVersion http2";
            cx.refuse("InvalidArgument", &format!("{at}.GrpcConfig"), message);
        }
    }
}

fn error_responses(config: &DistributionConfig) -> Result<Vec<Value>> {
    let mut all = Vec::new();
    for given in config.custom_error_responses.iter() {
        let status = nonempty(&given.response_code).map(str::parse::<u16>).transpose();
        let invalid = |_| Error::new("InvalidResponseCode", "ResponseCode: expected a status code");
        all.push(json!({
            "error_code": given.error_code,
            "response_page_path": nonempty(&given.response_page_path),
            "response_code": status.map_err(invalid)?.filter(|status| *status != 0),
            "error_caching_min_ttl_seconds": given.min_ttl,
        }));
    }
    let is_missing =
        |code: &u16| config.custom_error_responses.iter().all(|it| it.error_code != *code);
    let usual = |code| json!({ "error_code": code, "error_caching_min_ttl_seconds": ERROR_TTL });
    all.extend(CACHED_ERRORS.into_iter().filter(is_missing).map(usual));
    Ok(all)
}

fn viewer_certificate(config: &DistributionConfig, cx: &mut Context<'_>) -> Result<Value> {
    let given = &config.viewer_certificate;
    if given.certificate.is_some() {
        let message = "certificates of ACM and IAM are not used: run `shoal import certificate`, \
            or write viewer_certificate.certificate = \"auto\"";
        cx.warn("ViewerCertificate", message);
    }
    let version = given.minimum_protocol_version.clone().unwrap_or_default();
    let policy = match SecurityPolicy::try_from(version.clone()) {
        Ok(policy) => policy,
        Err(_) if model::viewer_certificate::OUTDATED.contains(&version.as_str()) => {
            let message = format!("TLSv1.2_2021 applies in place of {version}");
            cx.warn("ViewerCertificate.MinimumProtocolVersion", message);
            SecurityPolicy::default()
        }
        Err(error) => return Err(Error::new("InvalidMinimumProtocolVersion", error)),
    };
    Ok(json!({ "minimum_protocol_version": policy }))
}

fn geo_restriction(given: Option<&Restrictions>) -> Result<Value> {
    let Some(Restrictions { geo_restriction: given }) = given else { return Ok(Value::Null) };
    match (given.restriction_type.as_str(), given.items.is_empty()) {
        ("none", true) => Ok(Value::Null),
        (kind @ ("whitelist" | "blacklist"), false) => {
            Ok(json!({ "type": kind, "locations": given.items }))
        }
        _ => Err(Error::new(
            "InvalidGeoRestrictionParameter",
            "GeoRestriction: expected none without Items, or whitelist or blacklist with some",
        )),
    }
}

fn logging(config: &DistributionConfig, cx: &mut Context<'_>) -> Option<Value> {
    let given = &config.logging;
    if !given.enabled {
        let known = cx.known()?.as_distribution()?;
        return known.logging.as_ref().map(|_| json!({ "enabled": false }));
    }
    cx.warn("Logging.Bucket", "logs are written to files on each edge, and not to a bucket");
    let Logging { include_cookies, prefix, .. } = given;
    Some(
        json!({ "enabled": true, "include_cookies": include_cookies, "prefix": file_prefix(prefix) }),
    )
}

/// Any prefix of S3's keys as one of files that stay below the directory for logs.
fn file_prefix(key_prefix: &str) -> String {
    let mut safe = String::new();
    for letter in key_prefix.chars() {
        let begins_name = safe.is_empty() || safe.ends_with('/');
        match letter {
            '/' if begins_name => {}
            '.' if begins_name => safe.push('_'),
            _ if letter.is_ascii_alphanumeric() || "-_./".contains(letter) => safe.push(letter),
            _ => safe.push('_'),
        }
    }
    safe.truncate(model::limits::NAME_PATTERN_BYTES_MAX);
    safe
}

#[cfg(test)]
mod tests {
    use model::logging::LogPrefix;

    use super::*;

    #[test]
    fn every_key_prefix_becomes_a_log_prefix() {
        for (given, prefix) in [
            ("/cloudfront/", "cloudfront/"),
            ("env=prod//my logs/é", "env_prod/my_logs/_"),
            ("../../a/./", "_./_./a/_/"),
            (&"a".repeat(1_024), &"a".repeat(128)),
        ] {
            assert_eq!(LogPrefix::try_from(file_prefix(given)).unwrap().as_str(), prefix);
        }
    }
}
