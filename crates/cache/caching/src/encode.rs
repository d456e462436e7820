//! Compression at the edge: which responses are compressed, with which coding, and how their fields
//! change (RFC 9110 §8.4 and §12.5.3).
//!
//! These are text types of 1,000 to 10,000,000 bytes, as in CloudFront, or of unknown length, that
//! the origin sent uncompressed and without `no-transform`. The encoded content is another
//! representation: its `ETag` is weak, and it has no ranges. Responses that can be encoded always
//! get `Vary: Accept-Encoding`, whether or not this viewer gets them encoded.

use http::header::{
    ACCEPT_ENCODING, ACCEPT_RANGES, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG,
    HeaderName, IF_MATCH, RANGE, TRAILER,
};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::limits::{ENCODED_BYTES_MAX, ENCODED_BYTES_MIN};
use model::{CacheKey, CachePolicy, object::Head};

use crate::etag::EntityTag;
use crate::field;
use crate::revalidate::Validators;

/// A content coding that we can produce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Coding {
    /// RFC 8878.
    Zstd,
    /// RFC 7932.
    Brotli,
    /// RFC 1952.
    Gzip,
}

impl Coding {
    /// The order of preference among codings with equal weight.
    pub const ALL: [Coding; 3] = [Coding::Zstd, Coding::Brotli, Coding::Gzip];

    /// The name in `Content-Encoding`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Coding::Brotli => "br",
            Coding::Zstd => "zstd",
            Coding::Gzip => "gzip",
        }
    }

    /// The only coding of a `response`, if it is one of these.
    pub fn of(response: &HeaderMap) -> Option<Coding> {
        Coding::named(field::only(response, &CONTENT_ENCODING)?.as_bytes())
    }

    pub(crate) fn named(name: &[u8]) -> Option<Coding> {
        Coding::ALL.into_iter().find(|it| name.eq_ignore_ascii_case(it.as_str().as_bytes()))
    }

    /// A policy that enables no coding leaves the choice among all of them.
    fn is_enabled(self, policy: &CachePolicy) -> bool {
        match self {
            _ if !policy.normalises_accept_encoding() => true,
            Coding::Brotli => policy.enable_accept_encoding_brotli,
            Coding::Zstd => policy.enable_accept_encoding_zstd,
            Coding::Gzip => policy.enable_accept_encoding_gzip,
        }
    }
}

/// Why a response is not encoded for any viewer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Unencodable {
    /// Only 200, 403 and 404 are encoded.
    Status,
    /// It has a coding already.
    Encoded,
    /// `no-transform` (RFC 9111 §5.2.2.6), or it announces trailers, which would be lost.
    NoTransform,
    /// Its length is out of bounds.
    Length,
    /// Its type is not in the list of text types.
    Type,
}

/// Whether a response is encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// No viewer gets it encoded.
    Never(Unencodable),
    /// This viewer gets it as it is; others may get it encoded.
    Plain,
    /// This viewer gets it in this coding.
    As(Coding),
}

/// Whether to encode a response with this head and length for the viewer who sent `request` and for
/// whom [`negotiate`] returned `liked`.
pub fn encoding(
    request: &HeaderMap,
    liked: Option<Coding>,
    head: &Head,
    length: Option<u64>,
) -> Encoding {
    match encodable(head.status, &head.headers, length) {
        Err(why) => Encoding::Never(why),
        // A range of content that is encoded on the fly would be ambiguous, and its weak tag fails
        // `If-Match`.
        Ok(()) if request.contains_key(RANGE) || request.contains_key(IF_MATCH) => Encoding::Plain,
        Ok(()) => liked.map_or(Encoding::Plain, Encoding::As),
    }
}

/// Whether any viewer gets a response with this status, these headers and this length encoded.
pub fn encodable(
    status: StatusCode,
    headers: &HeaderMap,
    length: Option<u64>,
) -> Result<(), Unencodable> {
    const WORTH_IT: std::ops::RangeInclusive<u64> = ENCODED_BYTES_MIN..=ENCODED_BYTES_MAX;
    let has_content =
        matches!(status, StatusCode::OK | StatusCode::FORBIDDEN | StatusCode::NOT_FOUND);
    if !has_content {
        return Err(Unencodable::Status);
    }
    if headers.contains_key(CONTENT_ENCODING) {
        return Err(Unencodable::Encoded);
    }
    if forbids_transform(headers) || headers.contains_key(TRAILER) {
        return Err(Unencodable::NoTransform);
    }
    if length.is_some_and(|bytes| !WORTH_IT.contains(&bytes)) {
        return Err(Unencodable::Length);
    }
    if !field::only(headers, &CONTENT_TYPE).is_some_and(|it| is_text(it.as_bytes())) {
        return Err(Unencodable::Type);
    }
    Ok(())
}

/// CloudFront's list without types that only old browser plug-ins read. Formats with their own
/// compression, such as `woff2`, are not in it.
const TEXTS: [&str; 37] = [
    "application/eot",
    "application/font",
    "application/font-sfnt",
    "application/javascript",
    "application/json",
    "application/opentype",
    "application/otf",
    "application/pdf",
    "application/pkcs7-mime",
    "application/protobuf",
    "application/truetype",
    "application/ttf",
    "application/vnd.apple.mpegurl",
    "application/vnd.mapbox-vector-tile",
    "application/vnd.ms-fontobject",
    "application/wasm",
    "application/xml",
    "application/x-font-opentype",
    "application/x-font-truetype",
    "application/x-font-ttf",
    "application/x-httpd-cgi",
    "application/x-javascript",
    "application/x-mpegurl",
    "application/x-opentype",
    "application/x-otf",
    "application/x-perl",
    "application/x-ttf",
    "font/eot",
    "font/opentype",
    "font/otf",
    "font/ttf",
    "text/css",
    "text/csv",
    "text/html",
    "text/javascript",
    "text/plain",
    "text/xml",
];

/// Types with these endings are text, whatever they are called (RFC 6839).
const TEXT_SUFFIXES: [&str; 2] = ["+json", "+xml"];

/// Whether content of this type may be encoded.
pub fn is_text(content_type: &[u8]) -> bool {
    let essence = content_type.split(|byte| *byte == b';').next().unwrap_or_default();
    let essence = essence.trim_ascii();
    let suffix =
        essence.iter().rposition(|byte| *byte == b'+').map_or(&b""[..], |at| &essence[at..]);
    let is_media = essence.starts_with(b"image/") || essence.starts_with(b"video/");
    !is_media && TEXTS.iter().any(|text| essence.eq_ignore_ascii_case(text.as_bytes()))
        || TEXT_SUFFIXES.iter().any(|text| suffix.eq_ignore_ascii_case(text.as_bytes()))
}

/// The coding with the greatest weight among those that the policy enables (RFC 9110 §12.5.3); none
/// if `identity` has a greater one.
pub fn negotiate(request: &HeaderMap, policy: &CachePolicy) -> Option<Coding> {
    let (mut named, mut others, mut plain) = ([None; Coding::ALL.len()], None, None);
    for member in field::all_members(request, &ACCEPT_ENCODING) {
        let Some((name, weight)) = weighted(member) else { continue };
        let is = |known: &str| name.eq_ignore_ascii_case(known.as_bytes());
        match Coding::ALL.iter().position(|coding| is(coding.as_str())) {
            Some(at) => named[at] = named[at].or(Some(weight)),
            None if is("x-gzip") => {
                let gzip = named.last_mut()?;
                *gzip = gzip.or(Some(weight));
            }
            None if is("*") => others = others.or(Some(weight)),
            None if is("identity") => plain = plain.or(Some(weight)),
            None => {}
        }
    }
    let weights = named.map(|weight| weight.or(others).unwrap_or(0));
    let offered = Coding::ALL.into_iter().zip(weights);
    let accepted = offered.filter(|(coding, weight)| *weight > 0 && coding.is_enabled(policy));
    // Of equal weights, the first wins; `max_by_key` alone would return the last.
    let best = accepted.rev().max_by_key(|(_, weight)| *weight);
    best.filter(|(_, weight)| *weight >= plain.unwrap_or(0)).map(|(coding, _)| coding)
}

/// Whether a page of another site has caused `request`. It could learn a secret in a private
/// response from the compressed lengths (BREACH).
pub fn is_cross_site(request: &HeaderMap) -> bool {
    const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
    request.get(SEC_FETCH_SITE).is_some_and(|it| it == "cross-site")
}

/// The `If-Match` of `request` as it would be if no tag had been weakened; none if it has no weak tag.
pub fn strong_if_match(request: &HeaderMap) -> Option<HeaderValue> {
    let given = str::from_utf8(field::only(request, &IF_MATCH)?.as_bytes()).ok()?;
    given.contains("W/\"").then(|| given.replace("W/\"", "\"").into_bytes().try_into().ok())?
}

/// A coding and its weight in thousandths (RFC 9110 §12.4.2); none if the weight is malformed.
pub(crate) fn weighted(member: &[u8]) -> Option<(&[u8], u16)> {
    if !member.contains(&b';') {
        return Some((member, 1_000));
    }
    let mut parts = member.split(|byte| *byte == b';').map(|part| part.trim_ascii());
    let name = parts.next().filter(|name| !name.is_empty())?;
    let mut weight = 1_000;
    for part in parts {
        let (key, value) = part.split_at(part.iter().position(|byte| *byte == b'=')?);
        if key.trim_ascii().eq_ignore_ascii_case(b"q") {
            weight = field::weight(value[1..].trim_ascii())?;
        }
    }
    Some((name, weight))
}

/// Turns the fields of the uncompressed response into those of the encoded one (RFC 9110 §8.8.3.3).
/// `Content-Length` is removed; a caller who knows the new length can add it.
pub fn encode_fields(headers: &mut HeaderMap, coding: Coding) {
    encode_fields_as(headers, coding.as_str());
}

/// Whether a response has `no-transform` (RFC 9111 §5.2.2.6).
pub fn forbids_transform(headers: &HeaderMap) -> bool {
    let directives = field::all_members(headers, &http::header::CACHE_CONTROL);
    directives.into_iter().any(|word| word.eq_ignore_ascii_case(b"no-transform"))
}

/// [`encode_fields`] for the coding with this name.
pub fn encode_fields_as(headers: &mut HeaderMap, coding: &'static str) {
    const OF_THE_PLAIN_BYTES: [HeaderName; 6] = [
        CONTENT_LENGTH,
        ACCEPT_RANGES,
        HeaderName::from_static("content-digest"),
        HeaderName::from_static("content-md5"),
        HeaderName::from_static("digest"),
        HeaderName::from_static("repr-digest"),
    ];
    OF_THE_PLAIN_BYTES.iter().for_each(|name| drop(headers.remove(name)));
    headers.insert(CONTENT_ENCODING, HeaderValue::from_static(coding));
    let Some(etag) = EntityTag::of(headers) else {
        headers.remove(ETAG);
        return;
    };
    if !etag.is_marked_weak()
        && let Some(strong) = headers.get(ETAG)
        && let Ok(weak) = HeaderValue::from_bytes(&[b"W/", strong.as_bytes()].concat())
    {
        headers.insert(ETAG, weak);
    }
}

/// The cache key of the encoded form of the object with the key `key`. A strong `ETag` identifies
/// the content across revalidations; without one, the key is specific to this response of the
/// origin.
pub fn encoded_key(key: &CacheKey, head: &Head, length: u64, coding: Coding) -> CacheKey {
    let (epoch, index) = (head.as_of.epoch().to_le_bytes(), head.as_of.index().to_le_bytes());
    let asked = head.requested_at.since_start().as_nanos().to_le_bytes();
    let etag = Validators::strong(&head.headers).etag;
    let version = match &etag {
        Some(etag) => [b"etag", etag.as_bytes(), b"", b""],
        None => [b"answer", &asked[..], &epoch[..], &index[..]],
    };
    let [kind, one, two, three] = version;
    let coding = coding.as_str().as_bytes();
    let length = length.to_le_bytes();
    CacheKey::of(&[b"encoded", key.as_bytes(), coding, &length, kind, one, two, three])
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use model::{LogPosition, Moment};
    use proptest::prelude::*;

    use super::*;
    use crate::testing::fields;
    use crate::variant::add_vary;

    fn all() -> CachePolicy {
        CachePolicy {
            enable_accept_encoding_gzip: true,
            enable_accept_encoding_brotli: true,
            enable_accept_encoding_zstd: true,
            ..CachePolicy::default()
        }
    }

    fn head(status: u16, lines: &str) -> Head {
        Head {
            status: StatusCode::from_u16(status).unwrap(),
            headers: fields(lines),
            as_of: LogPosition::ZERO,
            requested_at: Moment::START,
            received_at: Moment::START,
            initial_age: Duration::ZERO,
            proof_age: Duration::ZERO,
        }
    }

    fn liked(accept: &str) -> Option<Coding> {
        negotiate(&fields(&format!("accept-encoding:{accept}")), &all())
    }

    #[test]
    fn the_coding_is_the_one_with_the_greatest_weight() {
        // RFC 9110 §12.4.2 and §12.5.3.
        use Coding::{Brotli, Gzip, Zstd};
        for (accept, expect) in [
            ("gzip", Some(Gzip)),
            ("GZIP, deflate", Some(Gzip)),
            ("x-gzip", Some(Gzip)),
            ("gzip, deflate, br, zstd", Some(Zstd)),
            ("gzip, br", Some(Brotli)),
            ("gzip;q=1.0, br;q=0.8", Some(Gzip)),
            ("gzip;q=0.5, br;q=0.501", Some(Brotli)),
            ("br ; q=0.3 , zstd;Q=0.4", Some(Zstd)),
            ("br;q=0, gzip", Some(Gzip)),
            ("br;q=0.000", None),
            ("*", Some(Zstd)),
            ("*;q=0.1, gzip;q=0.2", Some(Gzip)),
            ("*, zstd;q=0", Some(Brotli)),
            ("*;q=0, gzip", Some(Gzip)),
            ("*;q=0", None),
            ("identity", None),
            ("identity;q=1, gzip;q=0.5", None),
            ("identity;q=0.5, gzip;q=0.5", Some(Gzip)),
            ("identity;q=0", None),
            ("", None),
            ("deflate, compress", None),
            ("gzip;q=2", None),
            ("gzip;q=1.001", None),
            ("gzip;q=0.1234", None),
            ("gzip;q=0.*", None),
            ("gzip;q=", None),
            ("gzip;q", None),
            ("gzip;q=-1, br;q=0.1", Some(Brotli)),
            ("gzip|accept-encoding:br;q=0.1", Some(Gzip)),
        ] {
            assert_eq!(liked(accept), expect, "{accept}");
        }
        assert_eq!(negotiate(&HeaderMap::new(), &all()), None);
    }

    #[test]
    fn policy_that_enables_codings_limits_the_choice_to_them() {
        let policy = CachePolicy { enable_accept_encoding_gzip: true, ..CachePolicy::default() };
        let request = fields("accept-encoding:br, gzip;q=0.1");
        assert_eq!(negotiate(&request, &policy), Some(Coding::Gzip));
        assert_eq!(negotiate(&request, &CachePolicy::default()), Some(Coding::Brotli));
    }

    #[test]
    fn the_same_responses_are_encoded_as_in_cloudfront() {
        use Encoding::{As, Never};
        let good = As(Coding::Gzip);
        let (min, max) = (ENCODED_BYTES_MIN, ENCODED_BYTES_MAX);
        for (status, lines, length, expect) in [
            (200, "content-type:text/html", Some(min), good),
            (200, "content-type:Text/HTML; charset=utf-8", Some(max), good),
            (404, "content-type:application/json", Some(min), good),
            (403, "content-type:image/svg+xml", Some(min), good),
            (500, "content-type:text/html", Some(min), Never(Unencodable::Status)),
            (206, "content-type:text/html", Some(min), Never(Unencodable::Status)),
            (200, "content-type:text/html", Some(min - 1), Never(Unencodable::Length)),
            (200, "content-type:text/html", Some(max + 1), Never(Unencodable::Length)),
            (200, "content-type:text/html", None, Encoding::As(Coding::Gzip)),
            (200, "content-type:application/wasm", None, Encoding::As(Coding::Gzip)),
            (200, "content-type:application/LD+json; a=b", None, Encoding::As(Coding::Gzip)),
            (200, "content-type:image/svg+xml", None, Encoding::As(Coding::Gzip)),
            (200, "content-type:text/event-stream", None, Never(Unencodable::Type)),
            (200, "content-type:image/png", Some(min), Never(Unencodable::Type)),
            (200, "content-type:text/htmlx", Some(min), Never(Unencodable::Type)),
            (200, "", Some(min), Never(Unencodable::Type)),
            (
                200,
                "content-type:text/css|content-encoding:gzip",
                Some(min),
                Never(Unencodable::Encoded),
            ),
            (
                200,
                "content-type:text/css|cache-control:max-age=1, No-Transform",
                Some(min),
                Never(Unencodable::NoTransform),
            ),
        ] {
            let found =
                encoding(&HeaderMap::new(), Some(Coding::Gzip), &head(status, lines), length);
            assert_eq!(found, expect, "{status} {lines} {length:?}");
        }
        let css = head(200, "content-type:text/css");
        for (request, liked) in [("", None), ("range:bytes=0-1", Some(Coding::Gzip))] {
            let found = encoding(&fields(request), liked, &css, Some(min));
            assert_eq!(found, Encoding::Plain, "{request}");
        }
    }

    #[test]
    fn the_encoded_response_is_another_representation() {
        // RFC 9110 §8.8.3.3.
        for (plain, expect) in [
            (
                "etag:\"1\"|content-length:5|accept-ranges:bytes|x:y",
                "etag:W/\"1\"|content-encoding:br|x:y",
            ),
            ("etag:W/\"1\"", "etag:W/\"1\"|content-encoding:br"),
            ("etag:1|content-md5:x", "etag:W/1|content-encoding:br"),
            ("etag:1 2", "content-encoding:br"),
        ] {
            let mut headers = fields(plain);
            encode_fields(&mut headers, Coding::Brotli);
            assert_eq!(headers, fields(expect), "{plain}");
        }
        for (before, after) in [
            ("", "vary:Accept-Encoding"),
            ("vary:cookie", "vary:cookie|vary:Accept-Encoding"),
            ("vary:accept-encoding", "vary:accept-encoding"),
            ("vary:*", "vary:*"),
        ] {
            let mut headers = fields(before);
            add_vary(&mut headers);
            assert_eq!(headers, fields(after), "{before}");
        }
    }

    #[test]
    fn the_encoded_key_follows_a_strong_etag_or_else_the_single_response() {
        let key = CacheKey::of(&[b"k"]);
        let name = |lines: &str, at: u64| {
            let requested_at = Moment::at(Duration::from_secs(at));
            let head = Head { requested_at, ..head(200, lines) };
            encoded_key(&key, &head, 5, Coding::Gzip)
        };
        assert_eq!(name("etag:\"1\"", 1), name("etag:\"1\"", 2));
        assert_ne!(name("etag:\"1\"", 1), name("etag:\"2\"", 1));
        assert_ne!(name("etag:W/\"1\"", 1), name("etag:W/\"1\"", 2));
        assert_ne!(
            encoded_key(&key, &head(200, "etag:\"1\""), 5, Coding::Gzip),
            encoded_key(&key, &head(200, "etag:\"1\""), 5, Coding::Brotli)
        );
    }

    proptest! {
        #[test]
        fn any_accept_encoding_is_read(text in "[a-z*;=q0-9., ]{0,60}") {
            liked(&text);
        }
    }
}
