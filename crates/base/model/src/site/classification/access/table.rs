//! One row for each key of a distribution, a behavior, an origin and a rule. The parent module
//! explains the columns.
//!
//! A key refuses if it keeps content from certain viewers. Limits on the size of headers and on the
//! origin's load do not, and a key that holds other tables leaves the answers to their rows.

use super::Protocol::{ByValue, Since};
use super::fixtures::*;
use super::{Classified, Row, Table, values};
use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::Origin;
use crate::rule::Rule;

/// The rows of a struct. `except` names a field that is no key of its document.
macro_rules! classify {
    (
        $table:ident: $type:ident $(except $skipped:ident)?;
        $($key:ident: $refuses:expr, $other_urls:expr, $protocol:expr;)+
    ) => {
        // If this fails to compile, the struct has a new field: give it a row below.
        const _: fn($type) -> $type = |$type { $($key,)+ $($skipped)? }| {
            $type { $($key,)+ $($skipped)? }
        };

        impl Classified for $type {
            const TABLE: Table = Table::$table;
            const ROWS: &'static [Row<$type>] = &[$(Row {
                key: stringify!($key),
                differs: |old, new| old.$key != new.$key,
                refuses: $refuses,
                other_urls: $other_urls,
                protocol: $protocol,
            }),+];
        }
    };
}

classify! {
    Site: Distribution except version;
    // key                        refuses   other URLs      protocol
    name:                         NO,       NONE,           Since(2);
    enabled:                      DISABLED, NONE,           Since(4);
    aliases:                      NO,       ALIASES,        ByValue(2, values::aliases);
    aliases_share_cache:          NO,       SHARED_ALIASES, Since(4);
    merge_slashes:                NO,       MERGED_SLASHES, Since(2);
    purging:                      NO,       NONE,           ByValue(2, values::purging);
    viewer_certificate:           NO,       NONE,           Since(2);
    dns:                          NO,       NONE,           Since(7);
    http_version:                 NO,       NONE,           Since(2);
    price_class:                  NO,       NONE,           Since(2);
    cache_share:                  NO,       NONE,           Since(4);
    origin_budget:                NO,       NONE,           Since(4);
    client_roots:                 NO,       NONE,           Since(5);
    origins:                      NO,       ORIGINS_INDEX,  Since(2);
    origin_groups:                NO,       NONE,           ByValue(2, values::origin_groups);
    prefer:                       NO,       NONE,           Since(7);
    default_cache_behavior:       NO,       NONE,           Since(2);
    cache_behaviors:              NO,       NONE,           Since(2);
    custom_error_responses:       NO,       ERROR_PAGE,     Since(2);
    pages:                        NO,       NONE,           Since(6);
    default_root_object:          NO,       ROOT_OBJECT,    Since(2);
    index_file:                   NO,       INDEX_FILE,     Since(4);
    origin_responses:             NO,       NONE,           ByValue(4, values::origin_responses);
    rules:                        NO,       NONE,           ByValue(4, values::rules);
    challenge:                    NO,       NONE,           Since(4);
    crawlers:                     NO,       NONE,           Since(4);
    ignore_cookies:               NO,       NONE,           Since(2);
    ignore_headers:               NO,       NONE,           Since(4);
    limits:                       NO,       NONE,           Since(2);
    geo_restriction:              COUNTRY,  NONE,           Since(2);
    logging:                      NO,       NONE,           Since(2);
    request_log_seconds:          NO,       NONE,           Since(6);
    cloudfront_headers:           NO,       NONE,           Since(4);
    cloudfront_statuses:          NO,       NONE,           Since(4);
    images:                       NO,       IMAGE_SIZES,    ByValue(6, values::images);
    nextjs_images:                NO,       NEXTJS_URL,     Since(7);
    versioned_files:              NO,       NONE,           Since(5);
    keep_versioned_files_seconds: NO,       NONE,           Since(5);
}

classify! {
    Behavior: CacheBehavior except salt;
    // key                   refuses         other URLs     protocol
    path_pattern:            NO,             NONE,          Since(2);
    target_origin_id:        NO,             NONE,          Since(2);
    allowed_methods:         READ_ONLY,      NONE,          Since(2);
    cached_methods:          NO,             NONE,          Since(2);
    viewer_protocol_policy:  HTTPS,          NONE,          Since(2);
    compress:                NO,             NONE,          Since(2);
    cache_policy:            NO,             IGNORED_QUERY, ByValue(2, values::cache_policy);
    origin_request_policy:   SHORT_BODY,     NONE,          Since(2);
    response_headers_policy: NO,             NONE,          Since(2);
    fixed_response:          FIXED_RESPONSE, NONE,          Since(2);
    trusted_key_groups:      SIGNATURE,      NONE,          Since(2);
    field_level_encryption:  ENCRYPTION,     NONE,          Since(2);
    real_time_log_config:    NO,             NONE,          Since(2);
    functions:               FUNCTION,       FUNCTION_REWRITE, Since(2);
    bypass:                  NO,             NONE,          Since(4);
    fallback_page:           NO,             FALLBACK_PAGE, Since(4);
    esi:                     NO,             FRAGMENT,      Since(4);
    esi_content_types:       NO,             NONE,          Since(4);
    esi_continue_on_error:   NO,             NONE,          Since(5);
    prefetch_segments:       NO,             NONE,          Since(4);
}

classify! {
    Origin: Origin;
    // key                               refuses other URLs protocol
    id:                                  NO,     NONE,      Since(2);
    domain_name:                         NO,     FOLDER,    ByValue(2, values::domain_name);
    via:                                 NO,     NONE,      Since(5);
    http_port:                           NO,     NONE,      Since(2);
    https_port:                          NO,     NONE,      Since(2);
    protocol_policy:                     NO,     NONE,      Since(2);
    http_version:                        NO,     NONE,      Since(2);
    roots:                               NO,     NONE,      Since(2);
    origin_path:                         NO,     NONE,      Since(2);
    rewrite_location:                    NO,     NONE,      Since(4);
    follow_redirects:                    NO,     NONE,      Since(7);
    host:                                NO,     NONE,      Since(2);
    sni:                                 NO,     NONE,      Since(2);
    custom_headers:                      NO,     NONE,      Since(2);
    access:                              NO,     NONE,      Since(2);
    health_check:                        NO,     NONE,      ByValue(2, values::health_check);
    shield:                              NO,     NONE,      ByValue(2, values::shield);
    direct:                              NO,     NONE,      Since(7);
    connection_attempts:                 NO,     NONE,      Since(2);
    connection_timeout_seconds:          NO,     NONE,      Since(2);
    response_timeout_seconds:            NO,     NONE,      Since(2);
    stream_idle_timeout_seconds:         NO,     NONE,      Since(4);
    long_poll_timeout_seconds:           NO,     NONE,      Since(4);
    response_completion_timeout_seconds: NO,     NONE,      Since(2);
    keepalive_timeout_seconds:           NO,     NONE,      Since(2);
    connections_max:                     NO,     NONE,      Since(2);
    hedge:                               NO,     NONE,      Since(2);
    requests_max:                        NO,     NONE,      Since(2);
    adaptive_concurrency:                NO,     NONE,      Since(6);
    weight:                              NO,     NONE,      Since(5);
    backup:                              NO,     NONE,      Since(5);
    drain:                               NO,     NONE,      Since(5);
}

classify! {
    Rule: Rule;
    // key              refuses       other URLs     protocol
    name:               NO,           NONE,          Since(4);
    mode:               NO,           NONE,          ByValue(4, values::mode);
    when:               NO,           NONE,          ByValue(4, values::when);
    allow:              NO,           NONE,          Since(4);
    block:              BLOCK,        NONE,          Since(4);
    redirect:           NO,           NONE,          Since(4);
    redirect_list:      NO,           NONE,          Since(4);
    rewrite:            NO,           REWRITE,       Since(4);
    origin:             NO,           NONE,          Since(5);
    respond:            RESPOND,      RESPONSE_PAGE, Since(5);
    bandwidth_limit:    NO,           NONE,          Since(5);
    request_headers:    NO,           NONE,          Since(4);
    response_headers:   NO,           NONE,          Since(4);
    bypass_cache:       NO,           NONE,          Since(4);
    rate_limit:         RATE_LIMIT,   NONE,          Since(4);
    basic_auth:         PASSWORD,     NONE,          Since(4);
    jwt:                TOKEN,        NONE,          ByValue(4, values::jwt);
    forward_auth:       FORWARD_AUTH, NONE,          ByValue(4, values::forward_auth);
    client_certificate: CERTIFICATE,  NONE,          Since(5);
    challenge:          CHALLENGE,    NONE,          Since(4);
    purge_tags:         NO,           NONE,          Since(5);
}
