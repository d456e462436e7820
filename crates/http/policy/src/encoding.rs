//! `Accept-Encoding`, reduced to the codings that a policy enables. Three codings make eight
//! possible values, where viewers send hundreds of different ones.
//!
//! The best coding comes first; one with `q=0` is not accepted (RFC 9110 §12.5.3).

use http::header::ACCEPT_ENCODING;
use http::{HeaderMap, HeaderName, HeaderValue};
use model::{CachePolicy, RequestHeaders};

/// A viewer's `Accept-Encoding` after normalisation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accepted {
    /// The policy enables no coding, so the field is left as it was sent.
    AsSent,
    /// The viewer did not send the field.
    Absent,
    /// The accepted codings that the policy enables, the best first; `identity` if there is none.
    These(&'static str),
}

/// All subsets, by the bits of zstd, br and gzip.
const SUBSETS: [&str; 8] =
    ["identity", "gzip", "br", "br, gzip", "zstd", "zstd, gzip", "zstd, br", "zstd, br, gzip"];

/// The codings as the cache key and the origin get them.
pub fn accepted(policy: &CachePolicy, headers: &HeaderMap) -> Accepted {
    if !policy.normalises_accept_encoding() {
        return Accepted::AsSent;
    }
    if !headers.contains_key(ACCEPT_ENCODING) {
        return Accepted::Absent;
    }
    let enabled = [
        ("zstd", policy.enable_accept_encoding_zstd, 4),
        ("br", policy.enable_accept_encoding_brotli, 2),
        ("gzip", policy.enable_accept_encoding_gzip, 1),
    ];
    let taken = enabled.iter().filter(|(name, enabled, _)| *enabled && accepts(headers, name));
    let bits: usize = taken.map(|(.., bit)| bit).sum();
    Accepted::These(SUBSETS[bits])
}

/// Normalises the field in a request towards the origin.
pub fn normalise(policy: &CachePolicy, headers: &mut RequestHeaders) {
    match accepted(policy, headers) {
        Accepted::AsSent | Accepted::Absent => {}
        Accepted::These(codings) => {
            headers.insert(ACCEPT_ENCODING, HeaderValue::from_static(codings));
        }
    }
}

fn accepts(headers: &HeaderMap, coding: &str) -> bool {
    let has = |name| weight_of(headers, &ACCEPT_ENCODING, name) == Some(true);
    has(coding) || coding == "gzip" && has("x-gzip")
}

/// Whether the list in `field` has `name` with a weight above zero; `None` if it does not have it.
pub(crate) fn weight_of(headers: &HeaderMap, field: &HeaderName, name: &str) -> Option<bool> {
    let lines = headers.get_all(field).iter().filter_map(|line| line.to_str().ok());
    let mut found = None;
    for member in lines.flat_map(|line| line.split(',')) {
        let mut parts = member.split(';').map(str::trim);
        if parts.next().is_some_and(|first| first.eq_ignore_ascii_case(name)) {
            if !parts.any(is_zero) {
                return Some(true);
            }
            found = Some(false);
        }
    }
    found
}

/// Whether a parameter is a weight of zero.
fn is_zero(parameter: &str) -> bool {
    let weight =
        parameter.split_once('=').filter(|(name, _)| name.trim().eq_ignore_ascii_case("q"));
    weight.is_some_and(|(_, value)| value.trim().parse::<f32>().is_ok_and(|value| value <= 0.0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::sent_fields;

    #[test]
    fn only_enabled_codings_are_left_in_our_order() {
        let policy = |gzip, brotli, zstd| CachePolicy {
            enable_accept_encoding_gzip: gzip,
            enable_accept_encoding_brotli: brotli,
            enable_accept_encoding_zstd: zstd,
            ..CachePolicy::default()
        };
        for (policy, sent, expect) in [
            (policy(false, false, false), "accept-encoding:gzip", Accepted::AsSent),
            (policy(true, true, true), "", Accepted::Absent),
            (policy(true, true, true), "accept-encoding:gzip, deflate, br, zstd", ALL),
            (policy(true, true, true), "accept-encoding:zstd|accept-encoding:BR, x-gzip", ALL),
            (
                policy(true, true, false),
                "accept-encoding:gzip, br, zstd",
                Accepted::These("br, gzip"),
            ),
            (policy(true, false, false), "accept-encoding:br;q=1, gzip;q=0.5", GZIP),
            (policy(true, true, false), "accept-encoding:br;q=0, gzip", GZIP),
            (policy(true, true, false), "accept-encoding:br; q=0.000, gzip; Q=1", GZIP),
            (policy(true, true, false), "accept-encoding:deflate", Accepted::These("identity")),
            (policy(true, true, false), "accept-encoding:", Accepted::These("identity")),
        ] {
            let mut headers = sent_fields(sent);
            assert_eq!(accepted(&policy, &headers), expect, "{sent}");
            normalise(&policy, &mut headers);
            assert_eq!(accepted(&policy, &headers), expect, "not idempotent: {sent}");
        }
    }

    const ALL: Accepted = Accepted::These("zstd, br, gzip");
    const GZIP: Accepted = Accepted::These("gzip");
}
