//! Cache behaviors.

use model::policy::origin_request::ForwardedHeaders;
use model::resource::Kind;
use model::{DefinitionName, Distribution};
use serde::de::DeserializeOwned;

use super::policies::forwarded_values;
use super::word;
use crate::id;
use crate::shape::{AllowedMethods, CacheBehavior, FunctionAssociation, List, Trusted};
use crate::translate::Context;
use crate::translate::behavior::managed_tables;

pub(super) fn behavior(
    site: &Distribution,
    native: &model::CacheBehavior,
    cx: &Context<'_>,
) -> CacheBehavior {
    let groups = native.trusted_key_groups.iter().map(|name| id::of(Kind::KeyGroup, name.as_str()));
    let groups: Vec<_> = groups.collect();
    let (log, response) = (&native.real_time_log_config, &native.response_headers_policy);
    let shown = CacheBehavior {
        path_pattern: native.path_pattern.as_ref().map(word),
        target_origin_id: native.target_origin_id.clone(),
        trusted_key_groups: Trusted { enabled: !groups.is_empty(), items: groups },
        viewer_protocol_policy: word(&native.viewer_protocol_policy),
        allowed_methods: AllowedMethods {
            items: site.methods_of(native).into(),
            cached_methods: List::of(["HEAD", "GET"]),
        },
        compress: native.compress,
        function_associations: functions(native),
        field_level_encryption_id: word(&native.field_level_encryption),
        realtime_log_config_arn: log.as_ref().map(|it| id::arn("realtime-log-config", it.as_str())),
        response_headers_policy_id: policy_id(
            Kind::ResponseHeadersPolicy,
            response,
            &response.name,
            cx,
        ),
        ..CacheBehavior::default()
    };
    let (cache, forwarded) = (&native.cache_policy, &native.origin_request_policy);
    let origin_request_policy_id =
        policy_id(Kind::OriginRequestPolicy, forwarded, &forwarded.name, cx);
    // `ForwardedValues` with the header `*` has the cache policy `CachingDisabled`.
    let is_legacy = cache.name.is_none()
        && origin_request_policy_id.is_none()
        && forwarded.headers == ForwardedHeaders::AllViewer;
    match policy_id(Kind::CachePolicy, cache, &cache.name, cx).filter(|_| !is_legacy) {
        cache_policy_id @ Some(_) => {
            CacheBehavior { cache_policy_id, origin_request_policy_id, ..shown }
        }
        None => CacheBehavior {
            forwarded_values: Some(forwarded_values(native)),
            min_ttl: Some(cache.min_ttl_seconds.into()),
            default_ttl: Some(cache.default_ttl_seconds.into()),
            max_ttl: Some(cache.max_ttl_seconds.into()),
            ..shown
        },
    }
}

/// The id of the policy that has this `name`, or of the managed one with this `table`.
fn policy_id<P: DeserializeOwned + PartialEq>(
    kind: Kind,
    table: &P,
    name: &Option<DefinitionName>,
    cx: &Context<'_>,
) -> Option<String> {
    name.as_ref().map(|name| id::of(kind, name.as_str())).or_else(|| {
        let mut all = managed_tables(kind, cx).into_iter();
        let same = all.find(|(_, keys, _)| {
            control::from_json::<P>(keys.clone()).is_ok_and(|it| it == *table)
        });
        same.map(|(id, ..)| id.to_owned())
    })
}

fn functions(native: &model::CacheBehavior) -> List<FunctionAssociation> {
    let all = native.functions.iter().flat_map(|it| {
        [("viewer-request", &it.viewer_request), ("viewer-response", &it.viewer_response)]
    });
    all.filter_map(|(event, name)| {
        let function_arn = id::arn("function", name.as_ref()?.as_str());
        Some(FunctionAssociation { function_arn, event_type: event.into() })
    })
    .collect()
}
