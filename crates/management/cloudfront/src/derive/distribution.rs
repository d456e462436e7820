//! Distributions. An origin or a behavior that has not changed reads as it was written.

use model::origin::{OriginHttpVersion, ShieldChoice};
use model::{Distribution, SecurityPolicy};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::behavior::behavior;
use super::word;
use crate::error::Result;
use crate::shape::{
    CacheTagConfig, CustomErrorResponse, CustomOriginConfig, DistributionConfig, ERROR_TTL,
    FailoverCriteria, GeoRestriction, List, Logging, Origin, OriginCustomHeader, OriginGroup,
    OriginGroupMember, OriginShield, Restrictions, S3OriginConfig, ViewerCertificate,
};
use crate::translate::distribution::{CACHED_ERRORS, own_domain};
use crate::translate::{self, Context};

pub(crate) fn distribution(
    site: &Distribution,
    earlier: DistributionConfig,
    cx: &mut Context<'_>,
) -> DistributionConfig {
    let own = own_domain(cx.state(), cx.key, Some(site));
    let origins = site.origins.iter().map(|native| {
        let known = earlier.origins.iter().find(|known| known.id == native.id);
        let plain = model::Origin { custom_headers: Vec::new(), ..native.clone() };
        let known = known.map(|it| Origin { custom_headers: List::default(), ..it.clone() });
        let shown = match known {
            Some(it) if gives(translate::origin::origin("", &it, cx), &plain) => it,
            known => origin(native, known.unwrap_or_default()),
        };
        let header = |it: &model::origin::OriginHeader| OriginCustomHeader {
            header_name: word(&it.name),
            header_value: String::new(),
        };
        Origin { custom_headers: native.custom_headers.iter().map(header).collect(), ..shown }
    });
    let origins = origins.collect();
    let mut behaviors = site.behaviors().map(|(_, native)| {
        let pattern = native.path_pattern.as_ref().map(word);
        match earlier.behaviors().find(|(_, known)| known.path_pattern == pattern) {
            Some((_, it)) if gives(translate::behavior::behavior("", it, cx), native) => it.clone(),
            _ => behavior(site, native, cx),
        }
    });
    let (default_cache_behavior, cache_behaviors) = (behaviors.next(), behaviors.collect());
    let tag_header = site.purging.tag_headers.first();
    let mut config = DistributionConfig {
        aliases: List::of(site.aliases.iter().filter(|alias| alias.as_str() != own)),
        default_root_object: word(&site.default_root_object),
        origins,
        origin_groups: site.origin_groups.iter().map(group).collect(),
        default_cache_behavior: default_cache_behavior.unwrap_or_default(),
        cache_behaviors,
        custom_error_responses: error_responses(site, &earlier),
        logging: logging(site, &earlier.logging),
        price_class: Some(word(&site.price_class)),
        enabled: site.enabled,
        viewer_certificate: viewer_certificate(site, &earlier.viewer_certificate),
        restrictions: site.geo_restriction.as_ref().map(|it| Restrictions {
            geo_restriction: GeoRestriction {
                restriction_type: word(&it.kind),
                items: it.locations.iter().map(word).collect(),
            },
        }),
        http_version: site.http_version.as_ref().map(word),
        cache_tag_config: tag_header.map(|it| CacheTagConfig { header_name: word(&it.name) }),
        ..earlier
    };
    config.fill();
    config
}

/// Whether a translation is `native`.
fn gives<T: DeserializeOwned + PartialEq>(translation: Result<Value>, native: &T) -> bool {
    translation.is_ok_and(|keys| control::from_json::<T>(keys).is_ok_and(|it| it == *native))
}

fn origin(native: &model::Origin, earlier: Origin) -> Origin {
    let is_bucket = earlier.s3_origin_config.is_some() && native.uses_tls(false);
    let is_signed = is_bucket && native.access.is_some();
    let identity =
        earlier.s3_origin_config.filter(|_| is_signed).map(|it| it.origin_access_identity);
    let known = earlier.custom_origin_config.unwrap_or_default();
    let origin_read_timeout = native.response_timeout_seconds;
    let custom = CustomOriginConfig {
        http_port: native.http_port,
        https_port: native.https_port,
        origin_protocol_policy: word(&native.protocol_policy),
        origin_read_timeout,
        origin_keepalive_timeout: native.keepalive_timeout_seconds,
        origin_http_version: (native.http_version == OriginHttpVersion::Http2)
            .then(|| "http2".into()),
        ..known
    };
    let origin_shield_region = match &native.shield {
        Some(ShieldChoice::In(region)) => Some(region.to_string()),
        Some(ShieldChoice::Auto) => {
            earlier.origin_shield.origin_shield_region.or(Some("auto".into()))
        }
        Some(ShieldChoice::Off | ShieldChoice::All) | None => None,
    };
    Origin {
        id: native.id.clone(),
        domain_name: native.domain_name.clone(),
        origin_path: word(&native.origin_path),
        custom_headers: List::default(),
        s3_origin_config: is_bucket.then(|| S3OriginConfig {
            origin_read_timeout,
            origin_access_identity: identity.unwrap_or_default(),
        }),
        custom_origin_config: (!is_bucket).then_some(custom),
        connection_attempts: native.connection_attempts,
        connection_timeout: native.connection_timeout_seconds,
        response_completion_timeout: native.response_completion_timeout_seconds,
        origin_shield: OriginShield {
            enabled: origin_shield_region.is_some(),
            origin_shield_region,
        },
        origin_access_control_id: if is_signed {
            earlier.origin_access_control_id
        } else {
            String::new()
        },
    }
}

fn group(native: &model::OriginGroup) -> OriginGroup {
    let members = native.members.iter().map(|id| OriginGroupMember { origin_id: id.clone() });
    let status_codes = native.failover_status_codes.iter().copied().collect();
    OriginGroup {
        id: native.id.clone(),
        failover_criteria: FailoverCriteria { status_codes },
        members: members.collect(),
        selection_criteria: None,
    }
}

/// Without those that only say what CloudFront does anyway, unless they were written.
fn error_responses(site: &Distribution, earlier: &DistributionConfig) -> List<CustomErrorResponse> {
    let all = site.custom_error_responses.iter().map(|native| CustomErrorResponse {
        error_code: native.error_code,
        response_page_path: word(&native.response_page_path),
        response_code: native.response_code.map(|code| code.to_string()).unwrap_or_default(),
        min_ttl: native.error_caching_min_ttl_seconds,
    });
    let is_usual = |it: &CustomErrorResponse| {
        CACHED_ERRORS.contains(&it.error_code)
            && it.response_code.is_empty()
            && it.min_ttl == ERROR_TTL
    };
    all.filter(|it| !is_usual(it) || earlier.custom_error_responses.contains(it)).collect()
}

fn logging(site: &Distribution, earlier: &Logging) -> Logging {
    let native = site.logging.as_ref().filter(|native| native.enabled);
    native.map_or_else(Logging::default, |native| Logging {
        enabled: true,
        include_cookies: native.include_cookies,
        bucket: earlier.bucket.clone(),
        prefix: word(&native.prefix),
    })
}

fn viewer_certificate(site: &Distribution, earlier: &ViewerCertificate) -> ViewerCertificate {
    let native = site.viewer_certificate.unwrap_or_default().minimum_protocol_version;
    let written = earlier.minimum_protocol_version.clone();
    let holds =
        |word: &String| SecurityPolicy::try_from(word.clone()).unwrap_or_default() == native;
    let version = written.filter(holds).unwrap_or_else(|| native.as_str().to_owned());
    ViewerCertificate { minimum_protocol_version: Some(version), ..earlier.clone() }
}
