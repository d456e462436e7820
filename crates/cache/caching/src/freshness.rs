//! How long a response is fresh, and how old it is when it arrives (RFC 9111 §4.2).
//!
//! The origin's lifetime comes first (`s-maxage`, `max-age`, `Expires`), then the cache policy's
//! default. The policy's minimum and maximum limit both, as in CloudFront. An invalid `Expires`
//! counts as past, and an invalid `Date` as missing, as the RFC says. The wall clock is an
//! argument, never read.

use std::time::{Duration, SystemTime};

use http::header::{AGE, DATE, EXPIRES, LAST_MODIFIED};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::CachePolicy;

use crate::directive::{CacheControl, Seconds};
use crate::field;

/// The longest lifetime of an error without an explicit one: CloudFront's default
/// `ErrorCachingMinTTL`. A policy's default is meant for content and may be a day; the heuristic of
/// the RFC needs a `Last-Modified`, which errors lack.
const ERROR_LIFETIME: Duration = Duration::from_secs(10);

/// The same for a 404: what is missing is often about to be uploaded, by another URL.
const NOT_FOUND_LIFETIME: Duration = Duration::from_secs(1);

/// How long a file counts as being written after its last modification (RFC 9110 §8.8.2.2).
const UNFINISHED: Duration = Duration::from_secs(60);

/// Heuristic lifetime as a share of the time since the response was last modified: a tenth, as RFC
/// 9111 §4.2.2 suggests.
const HEURISTIC_SHARE: u32 = 10;

/// The year 10000, which the date format of RFC 9110 §5.6.7 cannot express.
const AFTER_ALL_DATES: Duration = Duration::from_secs(253_402_300_800);

/// The lifetime that the response states (RFC 9111 §4.2.1), if any.
pub(crate) fn explicit_lifetime(control: &CacheControl, response: &HeaderMap) -> Option<Duration> {
    let directive = control.s_maxage.or(control.max_age).map(Seconds::duration);
    directive.or_else(|| expires(response).filter(|_| !control.is_targeted))
}

/// Whether the response itself says for how long it is fresh.
pub fn states_lifetime(response: &HeaderMap, policy: &CachePolicy) -> bool {
    let control = CacheControl::of(response, &policy.cache_control_targets);
    explicit_lifetime(&control, response).is_some()
}

/// The heuristic lifetime (RFC 9111 §4.2.2): zero without `Last-Modified`, or when it is later than
/// `Date`.
pub fn heuristic_lifetime(response: &HeaderMap) -> Duration {
    let dates = field::date(response, &DATE).zip(field::date(response, &LAST_MODIFIED));
    let since = dates.and_then(|(date, modified)| date.duration_since(modified).ok());
    since.unwrap_or_default() / HEURISTIC_SHARE
}

/// Whether a response that nobody has asked for yet may be a file that is still being written: it
/// was modified lately, or has neither a date nor a lifetime.
pub fn may_be_unfinished(response: &HeaderMap, states_lifetime: bool) -> bool {
    match field::date(response, &DATE).zip(field::date(response, &LAST_MODIFIED)) {
        Some((date, modified)) => date.duration_since(modified).unwrap_or_default() < UNFINISHED,
        None => !states_lifetime,
    }
}

/// The lifetime under `rules`. Without an explicit one, the default for this response or that of
/// the policy applies; if the latter is zero, the heuristic one does.
pub(crate) fn lifetime(
    explicit: Option<Duration>,
    heuristic: Duration,
    status: StatusCode,
    rules: &Rules<'_>,
) -> Duration {
    let Rules { policy, error_min_ttl, default_ttl, .. } = *rules;
    let is_error = status.is_client_error() || status.is_server_error();
    let default = match policy.default_ttl() {
        Duration::ZERO if is_error => ERROR_LIFETIME,
        Duration::ZERO => heuristic.min(policy.heuristic_max_ttl()),
        default => default,
    };
    let uncapped = match (explicit.or(default_ttl), error_min_ttl) {
        (explicit, Some(least)) => {
            return explicit.unwrap_or_default().min(policy.max_ttl()).max(least);
        }
        (Some(default), None) if explicit.is_none() => default,
        (Some(explicit), None) => explicit.max(policy.min_ttl()),
        (None, None) if status == StatusCode::NOT_FOUND => default.min(NOT_FOUND_LIFETIME),
        (None, None) if is_error => default.min(ERROR_LIFETIME),
        (None, None) => default.max(policy.min_ttl()),
    };
    uncapped.min(policy.max_ttl())
}

/// Adds a `Date` to a response that arrived at `wall_now` without a valid one (RFC 9110 §6.6.1).
/// Call it first for every response of an origin, since `Expires` is relative to `Date`.
pub fn ensure_date(response: &mut HeaderMap, wall_now: SystemTime) {
    let is_dated = field::date(response, &DATE).is_some();
    let since_epoch = wall_now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or(Duration::MAX);
    if is_dated || since_epoch >= AFTER_ALL_DATES {
        return;
    }
    if let Ok(date) = HeaderValue::try_from(httpdate::fmt_http_date(wall_now)) {
        response.insert(DATE, date);
    }
}

/// `corrected_initial_age` of RFC 9111 §4.2.3: the age of a response that arrives at `wall_now`,
/// `response_delay` after it was requested.
pub fn initial_age(
    response: &HeaderMap,
    wall_now: SystemTime,
    response_delay: Duration,
) -> Duration {
    let date = field::date(response, &DATE);
    let apparent = date.and_then(|date| wall_now.duration_since(date).ok()).unwrap_or_default();
    apparent.max(said_age(response).unwrap_or_default().saturating_add(response_delay))
}

/// The value of `Age`. Of several members the first counts, and an invalid one is ignored (RFC 9111
/// §5.1).
pub fn said_age(response: &HeaderMap) -> Option<Duration> {
    let age = field::all_members(response, &AGE).next().and_then(Seconds::parse);
    age.map(Seconds::duration)
}

/// The lifetime by `Expires`, which is relative to `Date`. An invalid `Expires`, especially `0`, is
/// in the past, and so is any without a `Date` (RFC 9111 §5.3). Of several the earliest counts
/// (§4.2.1).
fn expires(response: &HeaderMap) -> Option<Duration> {
    let date = || field::date(response, &DATE);
    let after_date = |value| field::parse_date(value)?.duration_since(date()?).ok();
    let lifetimes = response.get_all(EXPIRES).iter();
    lifetimes.map(|value| after_date(value).unwrap_or_default()).min()
}

/// A distribution's settings for the lifetime of a response.
#[derive(Clone, Copy, Debug)]
pub struct Rules<'a> {
    /// The cache policy of the behavior that covers the request.
    pub policy: &'a CachePolicy,
    /// The minimum lifetime of the response, if it is an error with a custom error response.
    pub error_min_ttl: Option<Duration>,
    /// The lifetime of the response if it states none, in place of the policy's.
    pub default_ttl: Option<Duration>,
    /// Whether the edge itself has admitted the viewer.
    pub is_admitted: bool,
    /// The behavior's `serve_stale_on_error`.
    pub serves_stale: bool,
}

impl<'a> Rules<'a> {
    /// The rules for a response without a custom error response.
    pub fn of(policy: &'a CachePolicy) -> Rules<'a> {
        Rules {
            policy,
            error_min_ttl: None,
            default_ttl: None,
            is_admitted: false,
            serves_stale: false,
        }
    }

    /// Whether a response to credentials is shared if the origin calls it public (RFC 9111 §3.5).
    pub(crate) fn trusts_origin(&self) -> bool {
        self.is_admitted || self.policy.share_if_public || self.policy.dangerously_cache_private
    }

    /// Whether the site gives a lifetime to a response with `status` that states none. The policy's
    /// default and minimum are meant for content, and a custom page says nothing about whom a 4xx is
    /// for.
    pub(crate) fn gives_lifetime(&self, status: StatusCode) -> bool {
        let by_policy = self.policy.default_ttl_seconds > 0 || self.policy.min_ttl_seconds > 0;
        self.default_ttl.is_some()
            || self.error_min_ttl.is_some() && status.is_server_error()
            || by_policy && status < StatusCode::BAD_REQUEST
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{EARLIER, LATER, NOON, fields, noon, secs};

    fn explicit(lines: &str) -> Option<Duration> {
        let headers = fields(lines);
        explicit_lifetime(&CacheControl::of(&headers, &[]), &headers)
    }

    #[test]
    fn s_maxage_beats_max_age_beats_expires() {
        // RFC 9111 §4.2.1 and §5.3.
        let expires = format!("date:{NOON}|expires:{LATER}");
        let max_age = format!("{expires}|cache-control:max-age=60");
        let s_maxage = format!("{max_age}, s-maxage=600");
        assert_eq!(explicit(&s_maxage), Some(secs(600)));
        assert_eq!(explicit(&max_age), Some(secs(60)));
        assert_eq!(explicit(&expires), Some(secs(10)));
        assert_eq!(explicit("cache-control:public"), None);
    }

    #[test]
    fn an_invalid_or_past_expires_is_stale() {
        // RFC 9111 §5.3.
        for value in ["0", "-1", "", "tomorrow", EARLIER, NOON] {
            let lines = format!("date:{NOON}|expires:{value}");
            assert_eq!(explicit(&lines), Some(Duration::ZERO), "{value}");
        }
        let twice = format!("date:{NOON}|expires:{LATER}|expires:0");
        assert_eq!(explicit(&twice), Some(Duration::ZERO));
    }

    #[test]
    fn expires_counts_from_date_or_else_from_the_arrival() {
        // RFC 9111 §4.2.1, RFC 9110 §6.6.1.
        for (date, undated, dated) in [
            (format!("date:{EARLIER}|"), 20, 20),
            (String::new(), 0, 10),
            ("date:never|".into(), 0, 10),
            (format!("date:{EARLIER}|date:{EARLIER}|"), 0, 10),
        ] {
            let mut headers = fields(&format!("{date}expires:{LATER}"));
            let lifetime =
                |headers: &HeaderMap| explicit_lifetime(&CacheControl::default(), headers);
            assert_eq!(lifetime(&headers), Some(secs(undated)), "{date}");
            ensure_date(&mut headers, noon());
            assert_eq!(lifetime(&headers), Some(secs(dated)), "{date}");
        }
    }

    #[test]
    fn a_wall_clock_beyond_the_year_9999_adds_no_date() {
        let mut headers = HeaderMap::new();
        ensure_date(&mut headers, SystemTime::UNIX_EPOCH - secs(1));
        ensure_date(&mut headers, SystemTime::UNIX_EPOCH + secs(253_402_300_800));
        assert!(headers.is_empty());
        ensure_date(&mut headers, SystemTime::UNIX_EPOCH + secs(253_402_300_799));
        assert_eq!(headers, fields("date:Fri, 31 Dec 9999 23:59:59 GMT"));
    }

    #[test]
    fn the_policy_clamps_as_cloudfront_does() {
        let policy = |min, default, max| CachePolicy {
            min_ttl_seconds: min,
            default_ttl_seconds: default,
            max_ttl_seconds: max,
            ..CachePolicy::default()
        };
        for (origin, policy, expect) in [
            (Some(50), policy(0, 100, 1000), 50),
            (Some(5000), policy(0, 100, 1000), 1000),
            (Some(5), policy(10, 100, 1000), 10),
            (Some(0), policy(0, 100, 1000), 0),
            (Some(0), policy(10, 100, 1000), 10),
            (None, policy(0, 100, 1000), 100),
            (None, policy(200, 100, 1000), 200),
            (None, policy(0, 100, 0), 0),
            (Some(50), policy(2000, 100, 1000), 1000),
        ] {
            let found = lifetime(origin.map(secs), secs(0), StatusCode::OK, &Rules::of(&policy));
            assert_eq!(found, secs(expect), "{origin:?} {policy:?}");
        }
    }

    #[test]
    fn the_heuristic_lifetime_is_a_tenth_of_the_time_since_modification() {
        // RFC 9111 §4.2.2.
        for (lines, expect) in [
            (format!("date:{NOON}|last-modified:{EARLIER}"), 1),
            (format!("date:{NOON}|last-modified:{NOON}"), 0),
            (format!("date:{NOON}|last-modified:{LATER}"), 0),
            (format!("date:{NOON}|last-modified:Sat, 05 Nov 1994 08:49:37 GMT"), 8_640),
            (format!("date:{NOON}|last-modified:yesterday"), 0),
            (format!("last-modified:{EARLIER}"), 0),
            (format!("date:{NOON}"), 0),
        ] {
            assert_eq!(heuristic_lifetime(&fields(&lines)), secs(expect), "{lines}");
        }
    }

    #[test]
    fn the_heuristic_applies_only_without_a_lifetime_and_a_default() {
        // RFC 9111 §4.2.2: never with an explicit lifetime; a default is set by the operator.
        let policy =
            |default| CachePolicy { default_ttl_seconds: default, ..CachePolicy::default() };
        for (explicit, default, expect) in
            [(None, 0, 50), (None, 7, 7), (Some(3), 0, 3), (Some(0), 0, 0)]
        {
            let found = lifetime(
                explicit.map(secs),
                secs(50),
                StatusCode::OK,
                &Rules::of(&policy(default)),
            );
            assert_eq!(found, secs(expect), "{explicit:?} {default}");
        }
        for capped in [
            CachePolicy { max_ttl_seconds: 9, ..policy(0) },
            CachePolicy { heuristic_max_ttl_seconds: 9, ..policy(0) },
        ] {
            assert_eq!(lifetime(None, secs(50), StatusCode::OK, &Rules::of(&capped)), secs(9));
        }
    }

    #[test]
    fn a_nonstandard_date_counts_as_past() {
        // RFC 9110 §5.6.7: three forms, each with its own punctuation; RFC 9111 §4.2: in GMT only.
        for value in [
            "Thu, 18 Aug 2050 02:01:18 UTC",
            "Thu, 18 Aug 50 02:01:18 GMT",
            "Thu 18 Aug 2050 02:01:18 GMT",
            "Thu, 18  Aug  2050 02:01:18 GMT",
            "Thu, 18-Aug-2050 02:01:18 GMT",
            "Thu, 18 Aug 2050 02.01.18 GMT",
            "Thu, 18 Aug 2050 2:01:18 GMT",
            "2050-08-18T02:01:18Z",
        ] {
            let lines = format!("date:{NOON}|expires:{value}");
            assert_eq!(explicit(&lines), Some(Duration::ZERO), "{value}");
        }
        for value in [
            "Thu, 18 Aug 2050 02:01:18 GMT",
            "THU, 18 Aug 2050 02:01:18 GMT",
            "Thu, 18 AUG 2050 02:01:18 GMT",
            "Thu, 18 Aug 2050 02:01:18 gMT",
            "thursday, 18-aug-50 02:01:18 gmt",
            "thu aug 18 02:01:18 2050",
        ] {
            let lines = format!("date:{NOON}|expires:{value}");
            assert!(explicit(&lines).unwrap() > secs(1_000_000_000), "{value}");
        }
    }

    #[test]
    fn an_error_without_a_lifetime_is_kept_for_seconds_only() {
        let cases = [(410, 0, 10), (410, 5, 5), (410, 86_400, 10), (404, 0, 1), (404, 86_400, 1)];
        for (status, default_ttl_seconds, expect) in cases {
            let status = StatusCode::from_u16(status).unwrap();
            let policy =
                CachePolicy { min_ttl_seconds: 60, default_ttl_seconds, ..CachePolicy::default() };
            let lifetime = |explicit| lifetime(explicit, secs(99), status, &Rules::of(&policy));
            assert_eq!(lifetime(None), secs(expect));
            assert_eq!(lifetime(Some(secs(99))), secs(99));
        }
    }

    #[test]
    fn age_at_arrival_is_the_larger_of_the_two_estimates() {
        // RFC 9111 §4.2.3.
        for (lines, expect) in [
            (String::new(), 2),
            (format!("date:{NOON}"), 2),
            (format!("date:{EARLIER}"), 10),
            (format!("date:{LATER}"), 2),
            ("date:never".into(), 2),
            ("age:7".into(), 9),
            (format!("date:{EARLIER}|age:7"), 10),
            (format!("date:{EARLIER}|age:9"), 11),
        ] {
            assert_eq!(initial_age(&fields(&lines), noon(), secs(2)), secs(expect), "{lines}");
        }
    }

    #[test]
    fn a_malformed_age_is_ignored_and_of_a_list_the_first_counts() {
        // RFC 9111 §5.1.
        for (lines, expect) in [
            ("age:-1", 0),
            ("age:x", 0),
            ("age:1.5", 0),
            ("age:", 0),
            ("age:5, 9", 5),
            ("age:5|age:9", 5),
            ("age:x, 9", 0),
            ("age:99999999999", 1 << 31),
        ] {
            assert_eq!(initial_age(&fields(lines), noon(), secs(0)), secs(expect), "{lines}");
        }
    }
}
