//! Cache behaviors. They name custom policies, and have managed ones as tables.

use model::policy::DERIVED_HEADERS;
use model::resource::Kind;
use serde_json::{Value, json};

use super::{Context, nonempty, policies, response_headers};
use crate::error::{Error, Result};
use crate::shape::{CacheBehavior, OriginRequestPolicyConfig};
use crate::{id, managed};

pub(crate) fn behavior(at: &str, given: &CacheBehavior, cx: &mut Context<'_>) -> Result<Value> {
    refuse_unsupported(at, given, cx);
    check_cached_methods(at, given, cx)?;
    let (cache_policy, origin_request_policy) = request_policies(at, given, cx)?;
    let response_policy = given.response_headers_policy_id.as_ref();
    let response_policy = response_policy.map(|id| policy(at, Kind::ResponseHeadersPolicy, id, cx));
    Ok(json!({
        "path_pattern": given.path_pattern,
        "target_origin_id": given.target_origin_id,
        "viewer_protocol_policy": given.viewer_protocol_policy,
        "allowed_methods": given.allowed_methods.items,
        "compress": given.compress,
        "cache_policy": cache_policy,
        "origin_request_policy": origin_request_policy,
        "response_headers_policy": response_policy.unwrap_or(Ok(json!({})))?,
        "trusted_key_groups": key_groups(at, given, cx)?,
        "field_level_encryption": encryption(at, given, cx)?,
        "real_time_log_config": real_time_log(at, given, cx)?,
        "functions": functions(at, given, cx)?,
    }))
}

/// The ids of the managed policies of a kind, each with its table and with what that lacks.
pub(crate) fn managed_tables(
    kind: Kind,
    cx: &Context<'_>,
) -> Vec<(&'static str, Value, Vec<Error>)> {
    let table = |id, translate: &dyn Fn(&mut Context<'_>) -> Result<Value>| {
        let mut own = Context::new(cx.key, cx.scope);
        (id, translate(&mut own).unwrap_or_default(), own.unsupported)
    };
    match kind {
        Kind::CachePolicy => (managed::cache_policies().iter())
            .map(|(id, it)| table(*id, &|cx| policies::cache_policy(it, cx)))
            .collect(),
        Kind::OriginRequestPolicy => (managed::origin_request_policies().iter())
            .map(|(id, it)| {
                table(*id, &|cx| {
                    let mut keys = policies::origin_request_policy(it, cx)?;
                    if *id == managed::ALL_EXCEPT_HOST {
                        keys["headers"] =
                            json!({ "allViewerAndWhitelistCloudFront": DERIVED_HEADERS });
                    }
                    Ok(keys)
                })
            })
            .collect(),
        _ => (managed::response_headers_policies().iter())
            .map(|(id, it)| table(*id, &|_| Ok(response_headers::policy(it))))
            .collect(),
    }
}

fn refuse_unsupported(at: &str, given: &CacheBehavior, cx: &mut Context<'_>) {
    let pattern = given.path_pattern.as_deref().unwrap_or("*");
    if given.trusted_signers.enabled || !given.trusted_signers.items.is_empty() {
        let message = "Shoal has no AWS accounts: use TrustedKeyGroups";
        cx.refuse_guard(
            "TrustedSignerDoesNotExist",
            &format!("{at}.TrustedSigners"),
            pattern,
            message,
        );
    }
    if !given.lambda_function_associations.is_empty() {
        let at = format!("{at}.LambdaFunctionAssociations");
        let message = "Shoal has no Lambda@Edge: use FunctionAssociations, or rules in a site file";
        cx.refuse_guard("InvalidLambdaFunctionAssociation", &at, pattern, message);
    }
    if given.smooth_streaming {
        cx.refuse("InvalidArgument", &format!("{at}.SmoothStreaming"), "Shoal does not have it");
    }
}

fn check_cached_methods(at: &str, given: &CacheBehavior, cx: &mut Context<'_>) -> Result<()> {
    let at = format!("{at}.CachedMethods");
    let mut cached: Vec<_> =
        given.allowed_methods.cached_methods.iter().map(String::as_str).collect();
    cached.sort();
    match cached[..] {
        ["GET", "HEAD"] => {}
        ["GET", "HEAD", "OPTIONS"] => {
            cx.warn(&at, "OPTIONS is never cached, and goes to the origin")
        }
        _ => return Err(Error::invalid(format!("{at}: expected GET and HEAD, or also OPTIONS"))),
    }
    Ok(())
}

/// The cache policy and the origin request policy.
fn request_policies(
    at: &str,
    given: &CacheBehavior,
    cx: &mut Context<'_>,
) -> Result<(Value, Value)> {
    match (&given.cache_policy_id, &given.origin_request_policy_id, &given.forwarded_values) {
        (Some(cache), forwarded, None) => Ok((
            policy(at, Kind::CachePolicy, cache, cx)?,
            match forwarded {
                Some(id) => policy(at, Kind::OriginRequestPolicy, id, cx)?,
                None => policies::origin_request_policy(&OriginRequestPolicyConfig::default(), cx)?,
            },
        )),
        (None, None, Some(values)) => {
            let (cache, forwarded) = policies::legacy(values, given.ttls())?;
            Ok((
                policies::cache_policy(&cache, cx)?,
                policies::origin_request_policy(&forwarded, cx)?,
            ))
        }
        _ => Err(Error::invalid(format!(
            "{at}: expected either ForwardedValues, or a CachePolicyId and perhaps an \
             OriginRequestPolicyId"
        ))),
    }
}

fn policy(at: &str, kind: Kind, id: &str, cx: &mut Context<'_>) -> Result<Value> {
    let (member, code) = match kind {
        Kind::CachePolicy => ("CachePolicyId", "NoSuchCachePolicy"),
        Kind::OriginRequestPolicy => ("OriginRequestPolicyId", "NoSuchOriginRequestPolicy"),
        _ => ("ResponseHeadersPolicyId", "NoSuchResponseHeadersPolicy"),
    };
    let at = format!("{at}.{member}");
    let Some((_, table, lacking)) = managed_tables(kind, cx).into_iter().find(|it| it.0 == id)
    else {
        return cx.reference(&at, kind, id, code).map(Value::from);
    };
    lacking.iter().for_each(|error| cx.warn(&at, error));
    Ok(table)
}

fn key_groups(at: &str, given: &CacheBehavior, cx: &mut Context<'_>) -> Result<Vec<String>> {
    let (at, groups) = (format!("{at}.TrustedKeyGroups"), &given.trusted_key_groups);
    if groups.enabled == groups.items.is_empty() {
        return Err(Error::invalid(format!("{at}: expected Items if and only if it is Enabled")));
    }
    let ids = groups.items.iter();
    ids.map(|id| cx.reference(&at, Kind::KeyGroup, id, "TrustedKeyGroupDoesNotExist")).collect()
}

fn encryption(at: &str, given: &CacheBehavior, cx: &mut Context<'_>) -> Result<Option<String>> {
    let Some(id) = nonempty(&given.field_level_encryption_id) else { return Ok(None) };
    let at = format!("{at}.FieldLevelEncryptionId");
    let posts = given.allowed_methods.items.iter().any(|method| method == "POST");
    if given.viewer_protocol_policy == "allow-all" || !posts {
        let code = "IllegalFieldLevelEncryptionConfigAssociationWithCacheBehavior";
        return Err(Error::new(
            code,
            format!("{at}: the behavior must require HTTPS and allow POST"),
        ));
    }
    cx.reference(&at, Kind::FieldLevelEncryption, id, "NoSuchFieldLevelEncryptionConfig").map(Some)
}

fn real_time_log(at: &str, given: &CacheBehavior, cx: &mut Context<'_>) -> Result<Option<String>> {
    let Some(arn) = &given.realtime_log_config_arn else { return Ok(None) };
    let at = format!("{at}.RealtimeLogConfigArn");
    let name = id::in_arn("realtime-log-config", arn).unwrap_or(arn);
    cx.reference(&at, Kind::RealTimeLogConfig, name, "NoSuchRealtimeLogConfig").map(Some)
}

fn functions(at: &str, given: &CacheBehavior, cx: &mut Context<'_>) -> Result<Value> {
    let (at, code) = (format!("{at}.FunctionAssociations"), "InvalidFunctionAssociation");
    let refuse = |problem: String| Err(Error::new(code, format!("{at}: {problem}")));
    let mut functions = Value::Null;
    for association in given.function_associations.iter() {
        let (arn, event) = (&association.function_arn, association.event_type.as_str());
        let key = event.replace('-', "_");
        if !matches!(event, "viewer-request" | "viewer-response") || !functions[&key].is_null() {
            return refuse(
                "expected at most one for viewer-request, and for viewer-response".into(),
            );
        }
        let name =
            cx.reference(&at, Kind::Function, id::in_arn("function", arn).unwrap_or(arn), code)?;
        let known = cx.state().zip(name.parse().ok()).and_then(|(state, it)| state.function(&it));
        if known.is_some_and(|stages| stages.live.is_none()) {
            return refuse(format!("publish the function {name} first"));
        }
        functions[key] = name.into();
    }
    Ok(functions)
}
