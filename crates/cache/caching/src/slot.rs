//! Copies that differ only in `Accept-Encoding`. Clients send hundreds of values of it, and origins
//! answer in a few codings. So a 200 is stored in the *slot* of its coding, and answers every request
//! that accepts that (RFC 9110 §12.5.3).

use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue};
use model::CacheKey;

use crate::encode::{Coding, weighted};
use crate::field;

/// The `Accept-Encoding` of today's browsers.
pub const OF_BROWSERS: HeaderValue = HeaderValue::from_static("gzip, deflate, br, zstd");
const FULL_WEIGHT: u16 = 1_000;
/// The beginnings of types that no origin compresses.
const COMPRESSED_TYPES: [&str; 8] = [
    "video/",
    "audio/",
    "font/woff",
    "image/avif",
    "image/gif",
    "image/jpeg",
    "image/png",
    "image/webp",
];

/// Where a copy is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slot {
    /// It has this coding.
    Encoded(Coding),
    /// It has none, and the origin has no better one.
    IdentityForAll,
    /// It has none, since its request did not ask for compression.
    Identity,
}

impl Slot {
    /// In the order of look-ups. Origins compress their files ahead with Brotli, and so best.
    pub const ALL: [Slot; 5] = [
        Slot::Encoded(Coding::Brotli),
        Slot::Encoded(Coding::Zstd),
        Slot::Encoded(Coding::Gzip),
        Slot::IdentityForAll,
        Slot::Identity,
    ];

    /// Its key, among the copies whose other selecting headers give `base`.
    pub fn key(self, base: &CacheKey) -> CacheKey {
        let name = match self {
            Slot::Encoded(coding) => coding.as_str(),
            Slot::IdentityForAll => "*",
            Slot::Identity => "identity",
        };
        CacheKey::of(&[base.as_bytes(), name.as_bytes()])
    }
}

/// What a request accepts. As for nginx, `*` names no coding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accepted {
    /// The weights of [`Coding::ALL`].
    codings: [Option<u16>; 3],
    identity: Option<u16>,
}

impl Accepted {
    /// Reads `Accept-Encoding`.
    pub fn of(request: &HeaderMap) -> Accepted {
        let mut accepted = Accepted { codings: [None; 3], identity: None };
        let mut others = None;
        for (name, weight) in field::all_members(request, &ACCEPT_ENCODING).filter_map(weighted) {
            let known = match Coding::named(name) {
                Some(coding) => &mut accepted.codings[coding as usize],
                None if name.eq_ignore_ascii_case(b"identity") => &mut accepted.identity,
                None if name == b"*" => &mut others,
                None => continue,
            };
            *known = Some(weight.min(known.unwrap_or(weight)));
        }
        Accepted { identity: accepted.identity.or(others), ..accepted }
    }

    /// Whether it accepts `coding`, and does not prefer to have none.
    pub fn has(self, coding: Coding) -> bool {
        self.codings[coding as usize].is_some_and(|it| it > 0 && Some(it) >= self.identity)
    }

    /// The slots whose copies may answer it.
    pub fn slots(self) -> impl Iterator<Item = Slot> {
        Slot::ALL.into_iter().filter(move |slot| match *slot {
            Slot::Encoded(coding) => self.has(coding),
            _ if self.identity == Some(0) => false,
            Slot::IdentityForAll => true,
            Slot::Identity => self.count() == 0,
        })
    }

    /// The slot of the `response` to it; `None` if that only answers the same `Accept-Encoding`.
    /// Many origins compress no range.
    pub fn slot_of(self, response: &HeaderMap, is_range: bool) -> Option<Slot> {
        let wants_gzip = self.codings[Coding::Gzip as usize] == Some(FULL_WEIGHT)
            && self.identity < Some(FULL_WEIGHT);
        let slot = if response.contains_key(CONTENT_ENCODING) {
            Slot::Encoded(Coding::of(response)?)
        } else if wants_gzip && !is_range || has_compressed_type(response) {
            Slot::IdentityForAll
        } else {
            Slot::Identity
        };
        self.slots().find(|it| *it == slot)
    }

    /// The `Accept-Encoding` that gets more of `response`, if this one could get another coding.
    pub fn narrowed_to(self, response: &HeaderMap) -> Option<HeaderValue> {
        let name = if response.contains_key(CONTENT_ENCODING) {
            Coding::of(response).filter(|it| self.has(*it) && self.count() > 1)?.as_str()
        } else {
            (self.count() > 0 && !has_compressed_type(response)).then_some("identity")?
        };
        Some(HeaderValue::from_static(name))
    }

    fn count(self) -> usize {
        Coding::ALL.into_iter().filter(|it| self.has(*it)).count()
    }
}

fn has_compressed_type(response: &HeaderMap) -> bool {
    let said = response.get(CONTENT_TYPE).map_or(&[][..], HeaderValue::as_bytes);
    COMPRESSED_TYPES.iter().any(|it| said.starts_with(it.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    fn accepted(value: &str) -> Accepted {
        Accepted::of(&fields(&format!("accept-encoding:{value}")))
    }

    #[test]
    fn only_accepted_codings_answer() {
        let [br, _, gzip, for_all, identity] = Slot::ALL;
        for (value, expected) in [
            ("GZIP, deflate, br", &[br, gzip, for_all][..]),
            ("br;q=0, gzip;q=0.5", &[gzip, for_all]),
            ("br, identity;q=0", &[br]),
            ("br, *;q=0", &[br]),
            ("identity;q=1, *;q=0", &[for_all, identity]),
            ("gzip;q=0.1, identity", &[for_all, identity]),
            ("*, gzip;q=x, br, br;q=0, gzipped", &[for_all, identity]),
        ] {
            assert_eq!(Vec::from_iter(accepted(value).slots()), expected, "{value}");
        }
    }

    #[test]
    fn uncompressed_response_is_for_all_only_if_the_origin_had_the_choice() {
        for (value, response, is_range, expected) in [
            ("gzip", "", false, Some(Slot::IdentityForAll)),
            ("", "content-type:video/mp4", true, Some(Slot::IdentityForAll)),
            ("", "", false, Some(Slot::Identity)),
            ("gzip", "", true, None),
            ("br", "", false, None),
            ("identity, gzip", "", false, None),
            ("gzip;q=0.001", "", false, None),
            ("", "content-encoding:gzip", false, None),
            ("gzip, br", "content-encoding:gzip, br", false, None),
        ] {
            assert_eq!(accepted(value).slot_of(&fields(response), is_range), expected, "{value}");
        }
    }
}
