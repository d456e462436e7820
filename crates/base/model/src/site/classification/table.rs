//! One row for each key of a distribution, a behavior and an origin. The parent module explains the
//! columns, and `access` has three more.
//!
//! `apply` reads the columns `copies` and `rollout`, and stores the first key that cannot be staged
//! in its refusal. So a change of these answers, or of the order of `AtOnce` rows, changes the
//! replicated state.

use super::BlindSpot::{
    self, Connections, ExternalAuth, Operations, Origins, RateLimits, ResponseFunctions, Responses,
};
use super::Copies::{Keyed, Salted, SaltedIf, SaltedSince5, Selects, Shared};
use super::Rehearsal::{Blind, BlindTo, Shown};
use super::ScopedToken::{Allowed, Denied, DeniedPart, OwnHosts, Signed, SignedPart};
use super::Staging::{AtOnce, Staged};
use super::{Classified, Part, Row};
use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::{Origin, OriginHeader};
use crate::policy::{CachePolicy, OriginRequestPolicy};
use crate::rule::Rule;
use crate::url::Host;

/// The rows of a struct. `except` names a field that is no key of its document.
macro_rules! classify {
    (
        $type:ident $(except $skipped:ident)?;
        $($key:ident: $copies:expr, $staging:expr, $rehearsal:expr, $token:expr;)+
    ) => {
        // If this fails to compile, the struct has a new field: give it a row below.
        const _: fn($type) -> $type = |$type { $($key,)+ $($skipped)? }| {
            $type { $($key,)+ $($skipped)? }
        };

        impl Classified for $type {
            const ROWS: &'static [Row<$type>] = &[$(Row {
                key: stringify!($key),
                differs: |old, new| old.$key != new.$key,
                copies: $copies,
                staging: $staging,
                rehearsal: $rehearsal,
                token: $token,
            }),+];
        }
    };
}

classify! {
    Distribution except version;
    // key                  copies                rollout rehearsal           scoped token
    name:                   Keyed,                Staged, Shown,              Allowed;
    enabled:                Shared,               Staged, Shown,              Allowed;
    aliases:                Keyed,                AtOnce, Shown,              OwnHosts(aliases);
    aliases_share_cache:    Keyed,                AtOnce, Shown,              Allowed;
    merge_slashes:          Keyed,                AtOnce, Shown,              Allowed;
    signature_in_path:      Keyed,                AtOnce, Shown,              Allowed;
    purging:                Keyed,                AtOnce, Blind(Operations),  Allowed;
    viewer_certificate:     Shared,               AtOnce, Blind(Connections), Allowed;
    dns:                    Shared,               AtOnce, Blind(Connections), Denied;
    dns_regions:            Shared,               AtOnce, Blind(Connections), Allowed;
    http_version:           Shared,               AtOnce, Blind(Connections), Allowed;
    price_class:            Shared,               AtOnce, Blind(Connections), Allowed;
    cache_share:            Shared,               AtOnce, Blind(Operations),  Denied;
    origin_budget:          Shared,               AtOnce, Blind(Operations),  Allowed;
    client_roots:           Shared,               AtOnce, Blind(Connections), Allowed;
    origins:                Selects,              Staged, Blind(Origins),     Allowed;
    origin_groups:          Selects,              Staged, Blind(Origins),     Allowed;
    prefer:                 Shared,               Staged, Blind(Origins),     Allowed;
    default_cache_behavior: Selects,              Staged, Shown,              Allowed;
    cache_behaviors:        Selects,              Staged, Shown,              Allowed;
    custom_error_responses: SaltedIf(error_ttls), Staged, Blind(Responses),   Allowed;
    pages:                  Shared,               Staged, Blind(Responses),   Allowed;
    default_root_object:    Keyed,                Staged, Shown,              Allowed;
    index_file:             Keyed,                Staged, Shown,              Allowed;
    origin_responses:       Salted,               Staged, Blind(Origins),     Allowed;
    rules:                  SaltedSince5(passes), Staged, BlindTo(rules),     Allowed;
    challenge:              Shared,               Staged, Shown,              Allowed;
    crawlers:               Shared,               Staged, Shown,              Allowed;
    ignore_cookies:         Salted,               Staged, Shown,              Allowed;
    ignore_headers:         Salted,               Staged, Shown,              Allowed;
    limits:                 Shared,               Staged, Shown,              Allowed;
    geo_restriction:        Shared,               Staged, Shown,              Allowed;
    logging:                Shared,               Staged, Blind(Operations),  DeniedPart(PREFIX);
    request_log_seconds:    Shared,               Staged, Blind(Operations),  Allowed;
    cloudfront_headers:     Salted,               Staged, Blind(Responses),   Allowed;
    cloudfront_statuses:    Shared,               Staged, Shown,              Allowed;
    images:                 Keyed,                Staged, Blind(Responses),   Allowed;
    nextjs_images:          Keyed,                Staged, Shown,              Allowed;
    versioned_files:        Shared,               Staged, Blind(Responses),   Allowed;
    keep_versioned_files_seconds: Shared,         Staged, Blind(Responses),   Allowed;
}

classify! {
    CacheBehavior except salt;
    // key                   copies                    rollout rehearsal               scoped token
    path_pattern:            Selects,                  Staged, Shown,                  Allowed;
    target_origin_id:        Selects,                  Staged, Shown,                  Allowed;
    allowed_methods:         Shared,                   Staged, Shown,                  Allowed;
    cached_methods:          Shared,                   Staged, Shown,                  Allowed;
    viewer_protocol_policy:  Shared,                   Staged, Shown,                  Allowed;
    compress:                Shared,                   Staged, Blind(Responses),       Allowed;
    serve_stale_on_error:    Shared,                   Staged, Blind(Responses),       Allowed;
    serve_stale_after_seconds: Shared,                 Staged, Blind(Responses),       Allowed;
    cache_policy:            SaltedIf(cache_values),   Staged, Shown,                  Allowed;
    origin_request_policy:   SaltedIf(request_values), Staged, Blind(Origins),         Allowed;
    response_headers_policy: Shared,                   Staged, Blind(Responses),       Allowed;
    fixed_response:          Shared,                   Staged, Shown,                  Allowed;
    trusted_key_groups:      Shared,                   Staged, Shown,                  Allowed;
    field_level_encryption:  Shared,                   Staged, Blind(Operations),      Allowed;
    real_time_log_config:    Shared,                   Staged, Blind(Operations),      Allowed;
    functions:               SaltedIf(viewer_request), Staged, BlindTo(on_response),   Allowed;
    bypass:                  SaltedSince5(bypass),     Staged, Shown,                  Allowed;
    fallback_page:           Shared,                   Staged, Blind(Responses),       Allowed;
    esi:                     Keyed,                    Staged, Blind(Responses),       Allowed;
    esi_content_types:       Keyed,                    Staged, Blind(Responses),       Allowed;
    esi_continue_on_error:   Shared,                   Staged, Blind(Responses),       Allowed;
    prefetch_segments:       Shared,                   Staged, Blind(Origins),         Allowed;
    ignore_origin_header:    Keyed,                    Staged, Shown,                  Allowed;
}

classify! {
    Origin;
    // key                               copies   rollout rehearsal       scoped token
    id:                                  Selects, Staged, Blind(Origins), Allowed;
    domain_name:                         Salted,  Staged, Blind(Origins), Signed;
    via:                                 Salted,  Staged, Blind(Origins), Signed;
    http_port:                           Salted,  Staged, Blind(Origins), Signed;
    https_port:                          Salted,  Staged, Blind(Origins), Signed;
    protocol_policy:                     Salted,  Staged, Blind(Origins), Allowed;
    http_version:                        Shared,  Staged, Blind(Origins), Allowed;
    roots:                               Salted,  Staged, Blind(Origins), Allowed;
    origin_path:                         Salted,  Staged, Blind(Origins), Signed;
    rewrite_location:                    Salted,  Staged, Blind(Origins), Allowed;
    follow_redirects:                    Salted,  Staged, Blind(Origins), Allowed;
    host:                                Salted,  Staged, Blind(Origins), Signed;
    sni:                                 Salted,  Staged, Blind(Origins), Allowed;
    custom_headers:                      Salted,  Staged, Blind(Origins), SignedPart(AMZ_HEADERS);
    access:                              Salted,  Staged, Blind(Origins), Signed;
    health_check:                        Shared,  Staged, Blind(Origins), Allowed;
    shield:                              Shared,  Staged, Blind(Origins), Allowed;
    direct:                              Shared,  Staged, Blind(Origins), Allowed;
    connection_attempts:                 Shared,  Staged, Blind(Origins), Allowed;
    connection_timeout_seconds:          Shared,  Staged, Blind(Origins), Allowed;
    response_timeout_seconds:            Shared,  Staged, Blind(Origins), Allowed;
    stream_idle_timeout_seconds:         Shared,  Staged, Blind(Origins), Allowed;
    long_poll_timeout_seconds:           Shared,  Staged, Blind(Origins), Allowed;
    response_completion_timeout_seconds: Shared,  Staged, Blind(Origins), Allowed;
    keepalive_timeout_seconds:           Shared,  Staged, Blind(Origins), Allowed;
    connections_max:                     Shared,  Staged, Blind(Origins), Allowed;
    hedge:                               Shared,  Staged, Blind(Origins), Allowed;
    requests_max:                        Shared,  Staged, Blind(Origins), Allowed;
    adaptive_concurrency:                Shared,  Staged, Blind(Origins), Allowed;
    weight:                              Shared,  Staged, Blind(Origins), Allowed;
    backup:                              Shared,  Staged, Blind(Origins), Allowed;
    drain:                               Shared,  Staged, Blind(Origins), Allowed;
}

/// The prefix chooses the files of the log, which may be another site's.
const PREFIX: Part<Distribution> = Part {
    name: "logging.prefix",
    differs: |old, new| {
        let old = old.logging.as_ref().map_or("", |logging| logging.prefix.as_str());
        new.logging.as_ref().is_some_and(|logging| logging.prefix.as_str() != old)
    },
};

const AMZ_HEADERS: Part<Origin> = Part {
    name: "an x-amz-* header of an origin with `access`",
    differs: |old, new| amz_headers(old).ne(amz_headers(new)),
};

fn amz_headers(origin: &Origin) -> impl Iterator<Item = &OriginHeader> {
    let all = origin.custom_headers.iter();
    all.filter(|header| header.name.as_header().as_str().starts_with("x-amz-"))
}

fn aliases(site: &Distribution) -> &[Host] {
    &site.aliases
}

/// The pages for errors are chosen after the cache.
fn error_ttls(old: &Distribution, new: &Distribution) -> bool {
    let ttls = |site: &Distribution| -> Vec<_> {
        let errors = site.custom_error_responses.iter();
        errors.map(|it| (it.error_code, it.error_caching_min_ttl_seconds)).collect()
    };
    ttls(old) != ttls(new)
}

/// What one version keeps out of the cache, the other must not store for it. The paths and headers
/// that rules set are in the cache key.
fn passes(old: &Distribution, new: &Distribution) -> bool {
    fn bypassing(site: &Distribution) -> impl Iterator<Item = impl PartialEq> {
        let bypasses = |rule: &&Rule| rule.bypass_cache || !rule.purge_tags.is_empty();
        site.rules.iter().filter(bypasses).map(|rule| (&rule.when, rule.mode))
    }
    bypassing(old).ne(bypassing(new))
}

fn bypass(old: &CacheBehavior, new: &CacheBehavior) -> bool {
    old.bypass != new.bypass
}

fn rules(old: &Distribution, new: &Distribution) -> Vec<BlindSpot> {
    let asks_server = |rule: &Rule| {
        rule.forward_auth.is_some() || rule.jwt.as_ref().is_some_and(|it| it.fetches_keys())
    };
    let is_new_limit = |rule: &Rule| rule.rate_limit.is_some() && !old.rules.contains(rule);
    let auth = new.rules.iter().any(asks_server).then_some(ExternalAuth);
    let limits = new.rules.iter().any(is_new_limit).then_some(RateLimits);
    let certificates = new.rules.iter().any(|it| it.client_certificate.is_some());
    auth.into_iter().chain(limits).chain(certificates.then_some(Connections)).collect()
}

/// The name of a policy has no effect.
fn cache_values(old: &CacheBehavior, new: &CacheBehavior) -> bool {
    let values = |it: &CacheBehavior| CachePolicy { name: None, ..it.cache_policy.clone() };
    values(old) != values(new)
}

fn request_values(old: &CacheBehavior, new: &CacheBehavior) -> bool {
    let values =
        |it: &CacheBehavior| OriginRequestPolicy { name: None, ..it.origin_request_policy.clone() };
    values(old) != values(new)
}

fn viewer_request(old: &CacheBehavior, new: &CacheBehavior) -> bool {
    old.request_function() != new.request_function()
}

fn on_response(old: &CacheBehavior, new: &CacheBehavior) -> Vec<BlindSpot> {
    let differs = old.response_function() != new.response_function();
    differs.then_some(ResponseFunctions).into_iter().collect()
}
