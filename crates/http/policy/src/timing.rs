//! `Server-Timing`: how the cache handled a request, for browsers' developer tools and for
//! real-user measurements. The metric names are CloudFront's, so that tools for them work.

use std::time::Duration;

use http::header::PRAGMA;
use http::{HeaderMap, HeaderName, HeaderValue};
use model::Tier;
use model::policy::response_headers::{Percent, ServerTiming};

const SERVER_TIMING: HeaderName = HeaderName::from_static("server-timing");

/// How a request was answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CacheDetail {
    /// From the cache of this tier.
    Hit(Tier),
    /// From the cache, after a higher tier or the origin validated the copy.
    Refresh,
    /// From a higher tier or the origin, without a usable copy.
    Miss,
}

/// The values of the field.
#[derive(Clone, Debug)]
pub struct Timing<'a> {
    /// How the request was answered.
    pub detail: CacheDetail,
    /// The node that answers.
    pub node: &'a str,
    /// The tier or origin that the node asked, if any.
    pub upstream: Option<&'static str>,
    /// From the request's arrival to the first byte of the answer.
    pub first_byte: Duration,
}

/// Whether a response gets the field: by random sampling, or because the viewer asked for it.
pub fn is_told(policy: Option<&ServerTiming>, request: &HeaderMap, draw: u64) -> bool {
    let Some(policy) = policy else { return false };
    let asks = |value: &HeaderValue| value.as_bytes().eq_ignore_ascii_case(b"server-timing");
    let by_chance = draw % u64::from(Percent::MILLIONTHS_MAX);
    by_chance < policy.sampling_rate.millionths().into() || request.get_all(PRAGMA).iter().any(asks)
}

/// CloudFront's name for a tier.
const fn layer(tier: Tier) -> &'static str {
    match tier {
        Tier::Edge => "EDGE",
        Tier::Regional => "REC",
        Tier::Shield => "Origin Shield",
    }
}

pub(crate) fn tell(timing: &Timing<'_>, headers: &mut HeaderMap) {
    let Timing { detail, node, upstream, first_byte } = timing;
    let milliseconds = first_byte.as_millis();
    let mut text = match detail {
        CacheDetail::Hit(tier) => {
            format!("cdn-cache-hit, cdn-hit-layer;desc=\"{}\"", layer(*tier))
        }
        CacheDetail::Refresh => "cdn-cache-refresh".to_owned(),
        CacheDetail::Miss => "cdn-cache-miss".to_owned(),
    };
    text.push_str(&format!(", cdn-pop;desc=\"{node}\""));
    if let Some(upstream) = upstream {
        text.push_str(&format!(
            ", cdn-upstream-layer;desc=\"{upstream}\", cdn-upstream-fbl;dur={milliseconds}"
        ));
    }
    text.push_str(&format!(", cdn-downstream-fbl;dur={milliseconds}"));
    if let Ok(value) = HeaderValue::try_from(text) {
        headers.append(SERVER_TIMING, value);
    }
}

/// CloudFront's name for the tier that was asked, or for the origin.
pub const fn upstream(tier: Option<Tier>) -> &'static str {
    match tier {
        Some(tier) => layer(tier),
        None => "Origin",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    #[test]
    fn a_share_of_responses_and_all_requested_ones_have_the_field() {
        let policy =
            |percent: f64| ServerTiming { sampling_rate: Percent::try_from(percent).unwrap() };
        let nothing = HeaderMap::new();
        assert!(!is_told(None, &fields("pragma:server-timing"), 0));
        for (percent, draw, expect) in [
            (0.0, 0, false),
            (0.0001, 0, true),
            (0.0001, 1, false),
            (50.0, 499_999, true),
            (50.0, 500_000, false),
            (50.0, 1_499_999, true),
            (100.0, 999_999, true),
        ] {
            assert_eq!(is_told(Some(&policy(percent)), &nothing, draw), expect, "{percent} {draw}");
        }
        assert!(is_told(Some(&policy(0.0)), &fields("pragma:Server-Timing"), 7));
    }

    #[test]
    fn a_hit_names_its_tier_and_a_miss_its_upstream() {
        let told = |detail, upstream| {
            let first_byte = Duration::from_millis(12);
            let timing = Timing { detail, node: "e1", upstream, first_byte };
            let mut headers = fields("server-timing:db;dur=5");
            tell(&timing, &mut headers);
            let mut lines = headers.get_all(SERVER_TIMING).iter();
            lines.next_back().unwrap().to_str().unwrap().to_owned()
        };
        assert_eq!(
            told(CacheDetail::Hit(Tier::Edge), None),
            "cdn-cache-hit, cdn-hit-layer;desc=\"EDGE\", cdn-pop;desc=\"e1\", \
             cdn-downstream-fbl;dur=12"
        );
        assert_eq!(
            told(CacheDetail::Miss, Some(upstream(None))),
            "cdn-cache-miss, cdn-pop;desc=\"e1\", cdn-upstream-layer;desc=\"Origin\", \
             cdn-upstream-fbl;dur=12, cdn-downstream-fbl;dur=12"
        );
        assert!(told(CacheDetail::Refresh, Some(upstream(Some(Tier::Shield)))).contains("Shield"));
    }
}
