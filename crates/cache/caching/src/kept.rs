//! A versioned file that the origin has lost. Its `Sunset` (RFC 8594) says until when it is served,
//! so that all tiers end at the same time.

use std::time::{Duration, SystemTime};

use http::header::{
    ACCEPT_ENCODING, ACCESS_CONTROL_ALLOW_ORIGIN, CACHE_CONTROL, DATE, EXPIRES, ORIGIN,
};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::tag::KEPT;

use crate::storable::Terms;
use crate::tags::{self, TAG_FIELDS};

static SUNSET: HeaderName = HeaderName::from_static("sunset");

/// How long a kept file is fresh at most: by then, the origin may have it again, or answer 410.
const LIFETIME_MAX: Duration = Duration::from_secs(10 * 60);

/// How long browsers may cache a versioned file to which the origin gives no lifetime.
const BROWSER_TTL_SECONDS: u32 = 24 * 60 * 60;

/// The fields that renew the `stored` ones at `now`, for a file that is kept for `keep` after it was
/// first missing; `None` once that has passed.
pub fn renewal(stored: &HeaderMap, now: SystemTime, keep: Duration) -> Option<HeaderMap> {
    let sunset = sunset(stored).map_or(now + keep, |sunset| sunset.min(now + keep));
    sunset.duration_since(now).ok().filter(|left| !left.is_zero())?;
    let mut fields = HeaderMap::new();
    for name in TAG_FIELDS {
        fields.extend(stored.get_all(name).iter().map(|line| (name.clone(), line.clone())));
    }
    tags::add_tag(&mut fields, KEPT);
    fields.insert(DATE, written(now));
    fields.insert(&SUNSET, written(sunset));
    if stored.contains_key(EXPIRES) {
        fields.insert(EXPIRES, written(sunset));
    }
    Some(fields)
}

/// `terms` for a `response` that may be a kept file, which is never served stale.
pub fn limit(terms: Terms, response: &HeaderMap) -> Terms {
    let Some(sunset) = sunset(response) else { return terms };
    let left = read(response, &DATE).and_then(|date| sunset.duration_since(date).ok());
    Terms {
        lifetime: terms.lifetime.min(left.unwrap_or_default()).min(LIFETIME_MAX),
        stale_while_revalidate: None,
        stale_if_error: None,
        must_revalidate: true,
        ..terms
    }
}

/// Whether a `response` is the file for all clients, apart from its coding and its CORS headers.
pub fn is_one_file(response: &HeaderMap) -> bool {
    let is_neutral = |name: &HeaderName| {
        name == ACCEPT_ENCODING
            || name == ORIGIN
            || name.as_str().starts_with("access-control-request-")
    };
    crate::vary(response).into_fields().iter().all(is_neutral)
}

/// Whether the pages of all origins may read a `response`.
pub fn allows_any_origin(response: &HeaderMap) -> bool {
    response.get(ACCESS_CONTROL_ALLOW_ORIGIN).is_some_and(|it| it == "*")
}

/// Gives a versioned file a lifetime from `now`, unless it has one: Chromium keeps a dictionary only
/// while it is fresh.
pub fn ensure_browser_ttl(response: &mut HeaderMap, now: SystemTime) {
    if !response.contains_key(CACHE_CONTROL) && !response.contains_key(EXPIRES) {
        crate::set_browser_ttl(response, BROWSER_TTL_SECONDS);
        response.insert(DATE, written(now));
    }
}

fn sunset(response: &HeaderMap) -> Option<SystemTime> {
    read(response, &SUNSET).filter(|_| tags::has_added_tag(response, KEPT))
}

fn read(response: &HeaderMap, name: &HeaderName) -> Option<SystemTime> {
    httpdate::parse_http_date(response.get(name)?.to_str().ok()?).ok()
}

fn written(date: SystemTime) -> HeaderValue {
    HeaderValue::try_from(httpdate::fmt_http_date(date)).expect("a date is ASCII")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn time_runs_from_the_first_renewal() {
        let start = SystemTime::UNIX_EPOCH + 1_000 * HOUR;
        // The origin's own `Sunset` is not ours.
        let stored = fields("sunset:Thu, 01 Jan 1970 00:00:01 GMT|cache-tag:a");
        let first = renewal(&stored, start, 2 * HOUR).unwrap();
        assert_eq!(first["cache-tag"], "a");
        let second = renewal(&first, start + HOUR, 2 * HOUR).unwrap();
        assert_eq!(second[&SUNSET], first[&SUNSET]);
        assert_eq!(renewal(&second, start + 2 * HOUR, 2 * HOUR), None);
        assert_eq!(renewal(&stored, start, Duration::ZERO), None);
    }
}
