//! One row for each key of a site: what a change of it means for the copies from before.

use super::{Compared, Impact};
use crate::behavior::{Bypass, CacheBehavior};
use crate::distribution::Distribution;
use crate::error_page::{CustomErrorResponse, ERROR_CACHING_MIN_TTL_SECONDS};
use crate::origin::{HostHeader, Origin, OriginHeader};
use crate::origin_response::OriginResponseRule;
use crate::policy::{CachePolicy, Names, OriginRequestPolicy, SetCookie, ShareDespiteCookie};
use crate::rule::{Auth, Conditions, Mode, PathWildcard, Rule};

use Row::{Hard, HardIf, Keep, Nested, Paired, Soft, SoftIf, Whole};

/// The impact of a change of one key, whose values are `V`s, in a `T`.
enum Row<T, V> {
    Keep,
    Soft,
    Hard,
    /// Soft if this holds for the old and the new value.
    SoftIf(fn(&V, &V) -> bool),
    /// Hard if this does.
    HardIf(fn(&V, &V) -> bool),
    /// The value has rows of its own.
    Nested(fn(&V, &V) -> Impact),
    /// That depends on other keys too.
    Whole(fn(&T, &T) -> Impact),
    /// The key holds or selects behaviors, origins or rules, which the parent module compares.
    Paired,
}

impl<T, V: PartialEq> Row<T, V> {
    fn impact(self, whole: (&T, &T), (old, new): (&V, &V)) -> Impact {
        match self {
            _ if old == new => Impact::Keep,
            Keep | Paired => Impact::Keep,
            Soft => Impact::Soft,
            Hard => Impact::Hard,
            SoftIf(holds) => only_if(holds(old, new), Impact::Soft),
            HardIf(holds) => only_if(holds(old, new), Impact::Hard),
            Nested(impact) => impact(old, new),
            Whole(impact) => impact(whole.0, whole.1),
        }
    }
}

macro_rules! rows {
    ($type:ident; $($key:ident: $row:expr;)+) => {
        impl Compared for $type {
            fn impact(old: &$type, new: &$type) -> Impact {
                // If this fails to compile, the struct has a new field: give it a row below.
                let $type { $($key: _),+ } = old;
                Impact::Keep$(.max($row.impact((old, new), (&old.$key, &new.$key))))+
            }
        }
    };
}

rows! {
    Distribution;
    name:                         Keep;
    enabled:                      Keep;
    aliases:                      Keep;
    aliases_share_cache:          Keep;
    merge_slashes:                Keep;
    signature_in_path:            Keep;
    purging:                      Keep;
    viewer_certificate:           Keep;
    dns:                          Keep;
    dns_regions:                  Keep;
    http_version:                 Keep;
    price_class:                  Keep;
    cache_share:                  Keep;
    origin_budget:                Keep;
    client_roots:                 Keep;
    origins:                      Paired;
    origin_groups:                Paired;
    prefer:                       Keep;
    default_cache_behavior:       Paired;
    cache_behaviors:              Paired;
    custom_error_responses:       Whole(error_ttls);
    pages:                        Keep;
    default_root_object:          Keep;
    index_file:                   Keep;
    origin_responses:             Paired;
    rules:                        Whole(rules);
    challenge:                    Keep;
    crawlers:                     Keep;
    // The origin did not get these cookies and headers, so no copy depends on them.
    ignore_cookies:               Keep;
    ignore_headers:               Keep;
    limits:                       Keep;
    geo_restriction:              Keep;
    logging:                      Keep;
    request_log_seconds:          Keep;
    cloudfront_headers:           Keep;
    cloudfront_statuses:          Keep;
    images:                       Keep;
    nextjs_images:                Keep;
    versioned_files:              Keep;
    keep_versioned_files_seconds: Keep;
    version:                      Paired;
}

rows! {
    CacheBehavior;
    path_pattern:            Paired;
    target_origin_id:        Paired;
    allowed_methods:         Keep;
    cached_methods:          Keep;
    viewer_protocol_policy:  Keep;
    compress:                Keep;
    serve_stale_on_error:    SoftIf(is_lower);
    serve_stale_after_seconds: Keep;
    cache_policy:            Nested(CachePolicy::impact);
    origin_request_policy:   Nested(OriginRequestPolicy::impact);
    response_headers_policy: Keep;
    fixed_response:          Keep;
    // Viewers with a signature share responses that strangers might not get from the origin.
    trusted_key_groups:      HardIf(|_, new: &Vec<_>| new.is_empty());
    field_level_encryption:  Keep;
    real_time_log_config:    Keep;
    functions:               Keep;
    bypass:                  Nested(Bypass::impact);
    fallback_page:           Keep;
    esi:                     Keep;
    esi_content_types:       Keep;
    esi_continue_on_error:   Keep;
    prefetch_segments:       Keep;
    ignore_origin_header:    Keep;
    salt:                    Paired;
}

rows! {
    Bypass;
    // The copies of these paths are no longer read.
    paths:         Keep;
    // The response to such a request may be what all others get.
    cookies:       HardIf(gains);
    headers:       HardIf(gains);
    query_strings: HardIf(gains);
}

rows! {
    CachePolicy;
    name:                           Keep;
    min_ttl_seconds:                SoftIf(is_lower);
    default_ttl_seconds:            Whole(default_ttl);
    heuristic_max_ttl_seconds:      SoftIf(is_lower);
    max_ttl_seconds:                Whole(max_ttl);
    stale_while_revalidate_seconds: SoftIf(is_lower);
    stale_if_error_seconds:         SoftIf(is_lower);
    // The header that counts now may say `private`.
    cache_control_targets:          Hard;
    query_strings:                  HardIf(selects_more);
    query_string_order:             Keep;
    headers:                        Whole(key_headers);
    cookies:                        HardIf(selects_more);
    enable_accept_encoding_gzip:    Keep;
    enable_accept_encoding_brotli:  Keep;
    enable_accept_encoding_zstd:    Keep;
    normalize_accept:               Keep;
    dangerously_cache_private:      HardIf(is_lower);
    set_cookie:                     HardIf(stores_fewer_cookies);
    share_despite_cookie:           Whole(share_despite_cookie);
    share_if_public:                HardIf(is_lower);
    collapse_timeout_ms:            Keep;
    viewer_cache_control:           Keep;
    min_ttl_overrides_no_cache:     HardIf(is_lower);
    cache_temporary_redirects:      SoftIf(is_lower);
    forward_host:                   Soft;
}

rows! {
    OriginRequestPolicy;
    name:            Keep;
    // A copy may depend on what the origin no longer gets, or ignore what it gets now.
    query_strings:   Hard;
    headers:         Hard;
    cookies:         Hard;
    body_bytes_max:  Keep;
    forward_host:    Soft;
    vary_by_headers: HardIf(|_, is_on: &bool| *is_on);
}

rows! {
    Origin;
    id:                                  Paired;
    domain_name:                         Soft;
    via:                                 Keep;
    http_port:                           Whole(ports);
    https_port:                          Whole(ports);
    protocol_policy:                     Whole(protocol);
    http_version:                        Keep;
    roots:                               Keep;
    origin_path:                         Soft;
    rewrite_location:                    Keep;
    follow_redirects:                    Keep;
    host:                                SoftIf(is_other_host);
    sni:                                 Keep;
    custom_headers:                      Whole(header_names);
    access:                              Soft;
    health_check:                        Keep;
    shield:                              Keep;
    direct:                              Keep;
    connection_attempts:                 Keep;
    connection_timeout_seconds:          Keep;
    response_timeout_seconds:            Keep;
    stream_idle_timeout_seconds:         Keep;
    long_poll_timeout_seconds:           Keep;
    response_completion_timeout_seconds: Keep;
    keepalive_timeout_seconds:           Keep;
    connections_max:                     Keep;
    hedge:                               Keep;
    requests_max:                        Keep;
    adaptive_concurrency:                Keep;
    weight:                              Keep;
    backup:                              Paired;
    drain:                               Keep;
}

rows! {
    OriginResponseRule;
    path_pattern:        Paired;
    status_codes:        Paired;
    content_types:       Paired;
    sets_cookie:         Paired;
    redirect_target:     Paired;
    set_headers:         Hard;
    remove_headers:      Hard;
    content_encoding:    Hard;
    default_ttl_seconds: SoftIf(may_be_shorter);
    heuristic_max_ttl_seconds: SoftIf(is_lower);
    max_ttl_seconds:     SoftIf(is_lower_limit);
    browser_ttl_seconds: Keep;
    // No purge of the new tag would cover them.
    tags:                HardIf(gains);
}

fn only_if(holds: bool, impact: Impact) -> Impact {
    if holds { impact } else { Impact::Keep }
}

/// For a switch: whether it is turned off.
fn is_lower<V: PartialOrd>(old: &V, new: &V) -> bool {
    new < old
}

fn is_lower_limit(old: &Option<u32>, new: &Option<u32>) -> bool {
    new.unwrap_or(u32::MAX) < old.unwrap_or(u32::MAX)
}

/// Without a value, the TTL is up to the policy and the response.
fn may_be_shorter(old: &Option<u32>, new: &Option<u32>) -> bool {
    old.zip(*new).is_none_or(|(old, new)| new < old)
}

fn gains<V: PartialEq, L: AsRef<[V]> + ?Sized>(old: &L, new: &L) -> bool {
    new.as_ref().iter().any(|it| !old.as_ref().contains(it))
}

fn selects_more(old: &Names, new: &Names) -> bool {
    match (old, new) {
        (Names::All, _) | (_, Names::None) => false,
        (Names::Whitelist(old), Names::Whitelist(new)) => gains(old, new),
        (Names::AllExcept(old), Names::AllExcept(new)) => gains(new, old),
        (Names::None | Names::Whitelist(_) | Names::AllExcept(_), _) => true,
    }
}

fn key_headers(old: &CachePolicy, new: &CachePolicy) -> Impact {
    only_if(gains(old.headers.listed(), new.headers.listed()), Impact::Hard)
}

/// With 0, the TTL is estimated: anything up to `heuristic_max_ttl_seconds`.
fn default_ttl(old: &CachePolicy, new: &CachePolicy) -> Impact {
    let longest = match old.default_ttl_seconds {
        0 => old.heuristic_max_ttl_seconds,
        seconds => seconds,
    };
    only_if(new.default_ttl_seconds < longest, Impact::Soft)
}

/// Later changes do not purge a behavior without caching, so it must not keep any copy.
fn max_ttl(old: &CachePolicy, new: &CachePolicy) -> Impact {
    let impact = if new.is_disabled() { Impact::Hard } else { Impact::Soft };
    only_if(new.max_ttl_seconds < old.max_ttl_seconds, impact)
}

fn stores_fewer_cookies(old: &SetCookie, new: &SetCookie) -> bool {
    let rank = |value: &SetCookie| match value {
        SetCookie::Pass => 0,
        SetCookie::Strip => 1,
        SetCookie::Share => 2,
    };
    rank(new) < rank(old)
}

fn share_despite_cookie(old: &CachePolicy, new: &CachePolicy) -> Impact {
    let rank = |policy: &CachePolicy| match policy.share_despite_cookie {
        ShareDespiteCookie::IfEqual => 0,
        ShareDespiteCookie::IfPublic => u8::from(policy.share_if_public),
        ShareDespiteCookie::IfTtl => 2,
    };
    only_if(rank(new) < rank(old), Impact::Hard)
}

/// An error that lasts only seconds is not worth a purge of the whole site.
fn error_ttls(old: &Distribution, new: &Distribution) -> Impact {
    let is_shortened = |error: &CustomErrorResponse| {
        let CustomErrorResponse {
            error_code,
            error_caching_min_ttl_seconds: seconds,
            response_page_path: _,
            response_code: _,
        } = *error;
        let same = new.custom_error_responses.iter().find(|it| it.error_code == error_code);
        seconds > ERROR_CACHING_MIN_TTL_SECONDS
            && same.is_none_or(|it| it.error_caching_min_ttl_seconds < seconds)
    };
    only_if(old.custom_error_responses.iter().any(is_shortened), Impact::Soft)
}

/// A bucket has the same objects with and without TLS. Other origins often redirect to HTTPS.
fn protocol(_: &Origin, new: &Origin) -> Impact {
    only_if(new.access.is_none(), Impact::Soft)
}

/// The port after a `domain_name` moves between the two keys with the protocol.
fn ports(old: &Origin, new: &Origin) -> Impact {
    let unusual = |origin: &Origin| {
        let ports = [origin.http_port, origin.https_port].into_iter();
        ports.filter(|port| ![80, 443].contains(port))
    };
    let has_moved = old.protocol_policy != new.protocol_policy && unusual(old).eq(unusual(new));
    only_if(!has_moved, Impact::Soft)
}

fn is_other_host(old: &Option<HostHeader>, new: &Option<HostHeader>) -> bool {
    old.as_ref().unwrap_or(&HostHeader::Viewer) != new.as_ref().unwrap_or(&HostHeader::Viewer)
}

/// Another value is a rotated secret.
fn header_names(old: &Origin, new: &Origin) -> Impact {
    let names = |origin: &Origin| -> Vec<_> {
        origin.custom_headers.iter().map(|OriginHeader { name, value: _ }| name.clone()).collect()
    };
    let old = names(old);
    let new = names(new);
    only_if(gains(&old, &new) || gains(&new, &old), Impact::Soft)
}

/// A guard also matches other spellings of its paths, such as another case, which no scope but the
/// whole site covers.
fn rules(old: &Distribution, new: &Distribution) -> Impact {
    only_if(gains(&requests(new, Sharing::Wider), &requests(old, Sharing::Wider)), Impact::Hard)
}

/// The paths for which `new` keeps further requests out of the cache; `None` stands for all.
pub(super) fn newly_bypassed<'a>(
    old: &Distribution,
    new: &'a Distribution,
) -> Vec<Option<&'a PathWildcard>> {
    let before = requests(old, Sharing::Narrower);
    let after = requests(new, Sharing::Narrower).into_iter();
    after.filter(|it| !before.contains(it)).map(|(path, _)| path).collect()
}

/// What a rule does to the sharing of responses.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sharing {
    /// The viewers whom it admits share them.
    Wider,
    /// It keeps some requests for a URL out of the cache.
    Narrower,
}

/// The requests that the rules with this `effect` match: each path with the other conditions.
fn requests(site: &Distribution, effect: Sharing) -> Vec<(Option<&PathWildcard>, Conditions)> {
    let mut all = Vec::new();
    for rule in site.rules.iter().filter(|rule| sharing(rule) == Some(effect)) {
        let paths =
            rule.when.path.iter().map(Some).chain(rule.when.path.is_empty().then_some(None));
        all.extend(paths.map(|path| (path, Conditions { path: Vec::new(), ..rule.when.clone() })));
    }
    all
}

fn sharing(rule: &Rule) -> Option<Sharing> {
    let Rule {
        mode,
        when,
        bypass_cache,
        // `Rule::auth` reads these.
        basic_auth: _,
        jwt: _,
        forward_auth: _,
        client_certificate: _,
        // What these change is in the cache key.
        rewrite: _,
        origin: _,
        request_headers: _,
        // These decide nothing about a copy.
        name: _,
        allow: _,
        block: _,
        redirect: _,
        redirect_list: _,
        respond: _,
        bandwidth_limit: _,
        response_headers: _,
        rate_limit: _,
        challenge: _,
        purge_tags: _,
    } = rule;
    // The copies of a URL that always bypasses the cache are no longer read. All are from a `GET`.
    let by_url = Conditions {
        method: when.method.clone(),
        host: when.host.clone(),
        path: when.path.clone(),
        path_regex: when.path_regex.clone(),
        ..Conditions::default()
    };
    match mode {
        Mode::Enforce if rule.auth().is_some_and(Auth::is_shared) => Some(Sharing::Wider),
        Mode::Enforce if *bypass_cache && *when != by_url => Some(Sharing::Narrower),
        Mode::Enforce | Mode::Count | Mode::Off => None,
    }
}
