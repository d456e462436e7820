//! One row for each key of a distribution, a behavior, an origin and a rule. The parent module
//! explains the columns.
//!
//! A key refuses if it keeps content from certain viewers. Limits on the size of headers and on the
//! origin's load do not, and a key that holds other tables leaves the answers to their rows.

use super::fixtures::*;
use super::{Classified, Row, Table};
use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::Origin;
use crate::rule::Rule;

/// The rows of a struct. `except` names a field that is no key of its document.
macro_rules! classify {
    (
        $table:ident: $type:ident $(except $skipped:ident)?;
        $($key:ident: $refuses:expr, $other_urls:expr;)+
    ) => {
        // If this fails to compile, the struct has a new field: give it a row below.
        const _: fn($type) -> $type = |$type { $($key,)+ $($skipped)? }| {
            $type { $($key,)+ $($skipped)? }
        };

        impl Classified for $type {
            const TABLE: Table = Table::$table;
            const ROWS: &'static [Row] = &[$(Row {
                key: stringify!($key),
                refuses: $refuses,
                other_urls: $other_urls,
            }),+];
        }
    };
}

classify! {
    Site: Distribution except version;
    // key                        refuses   other URLs
    name:                         NO,       NONE;
    enabled:                      DISABLED, NONE;
    aliases:                      NO,       ALIASES;
    aliases_share_cache:          NO,       SHARED_ALIASES;
    merge_slashes:                NO,       MERGED_SLASHES;
    signature_in_path:            NO,       SIGNED_PATH;
    purging:                      NO,       NONE;
    viewer_certificate:           NO,       NONE;
    dns:                          NO,       NONE;
    dns_regions:                  NO,       NONE;
    http_version:                 NO,       NONE;
    price_class:                  NO,       NONE;
    cache_share:                  NO,       NONE;
    origin_budget:                NO,       NONE;
    client_roots:                 NO,       NONE;
    origins:                      NO,       ORIGINS_INDEX;
    origin_groups:                NO,       NONE;
    prefer:                       NO,       NONE;
    default_cache_behavior:       NO,       NONE;
    cache_behaviors:              NO,       NONE;
    custom_error_responses:       NO,       ERROR_PAGE;
    pages:                        NO,       NONE;
    default_root_object:          NO,       ROOT_OBJECT;
    index_file:                   NO,       INDEX_FILE;
    origin_responses:             NO,       NONE;
    rules:                        NO,       NONE;
    challenge:                    NO,       NONE;
    crawlers:                     NO,       NONE;
    ignore_cookies:               NO,       NONE;
    ignore_headers:               NO,       NONE;
    limits:                       NO,       NONE;
    geo_restriction:              COUNTRY,  NONE;
    logging:                      NO,       NONE;
    request_log_seconds:          NO,       NONE;
    cloudfront_headers:           NO,       NONE;
    cloudfront_statuses:          NO,       NONE;
    images:                       NO,       IMAGE_SIZES;
    nextjs_images:                NO,       NEXTJS_URL;
    versioned_files:              NO,       NONE;
    keep_versioned_files_seconds: NO,       NONE;
}

classify! {
    Behavior: CacheBehavior except salt;
    // key                   refuses         other URLs
    path_pattern:            NO,             NONE;
    target_origin_id:        NO,             NONE;
    allowed_methods:         READ_ONLY,      NONE;
    cached_methods:          NO,             NONE;
    viewer_protocol_policy:  HTTPS,          NONE;
    compress:                NO,             NONE;
    serve_stale_on_error:    NO,             NONE;
    serve_stale_after_seconds: NO,           NONE;
    cache_policy:            NO,             IGNORED_QUERY;
    origin_request_policy:   SHORT_BODY,     NONE;
    response_headers_policy: NO,             NONE;
    fixed_response:          FIXED_RESPONSE, NONE;
    trusted_key_groups:      SIGNATURE,      NONE;
    field_level_encryption:  ENCRYPTION,     NONE;
    real_time_log_config:    NO,             NONE;
    functions:               FUNCTION,       FUNCTION_REWRITE;
    bypass:                  NO,             NONE;
    fallback_page:           NO,             FALLBACK_PAGE;
    esi:                     NO,             FRAGMENT;
    esi_content_types:       NO,             NONE;
    esi_continue_on_error:   NO,             NONE;
    prefetch_segments:       NO,             NONE;
    ignore_origin_header:    NO,             NONE;
}

classify! {
    Origin: Origin;
    // key                               refuses other URLs
    id:                                  NO,     NONE;
    domain_name:                         NO,     FOLDER;
    via:                                 NO,     NONE;
    http_port:                           NO,     NONE;
    https_port:                          NO,     NONE;
    protocol_policy:                     NO,     NONE;
    http_version:                        NO,     NONE;
    roots:                               NO,     NONE;
    origin_path:                         NO,     NONE;
    rewrite_location:                    NO,     NONE;
    follow_redirects:                    NO,     NONE;
    host:                                NO,     NONE;
    sni:                                 NO,     NONE;
    custom_headers:                      NO,     NONE;
    access:                              NO,     NONE;
    health_check:                        NO,     NONE;
    shield:                              NO,     NONE;
    direct:                              NO,     NONE;
    connection_attempts:                 NO,     NONE;
    connection_timeout_seconds:          NO,     NONE;
    response_timeout_seconds:            NO,     NONE;
    stream_idle_timeout_seconds:         NO,     NONE;
    long_poll_timeout_seconds:           NO,     NONE;
    response_completion_timeout_seconds: NO,     NONE;
    keepalive_timeout_seconds:           NO,     NONE;
    connections_max:                     NO,     NONE;
    hedge:                               NO,     NONE;
    requests_max:                        NO,     NONE;
    adaptive_concurrency:                NO,     NONE;
    weight:                              NO,     NONE;
    backup:                              NO,     NONE;
    drain:                               NO,     NONE;
}

classify! {
    Rule: Rule;
    // key              refuses       other URLs
    name:               NO,           NONE;
    mode:               NO,           NONE;
    when:               NO,           NONE;
    allow:              NO,           NONE;
    block:              BLOCK,        NONE;
    redirect:           NO,           NONE;
    redirect_list:      NO,           NONE;
    rewrite:            NO,           REWRITE;
    origin:             NO,           NONE;
    respond:            RESPOND,      RESPONSE_PAGE;
    bandwidth_limit:    NO,           NONE;
    request_headers:    NO,           NONE;
    response_headers:   NO,           NONE;
    bypass_cache:       NO,           NONE;
    rate_limit:         RATE_LIMIT,   NONE;
    basic_auth:         PASSWORD,     NONE;
    jwt:                TOKEN,        NONE;
    forward_auth:       FORWARD_AUTH, NONE;
    client_certificate: CERTIFICATE,  NONE;
    challenge:          CHALLENGE,    NONE;
    purge_tags:         NO,           NONE;
}
