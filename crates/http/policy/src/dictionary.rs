//! Compression with a dictionary that the browser has (RFC 9842): its headers, and who may get it.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{ACCEPT_ENCODING, ACCESS_CONTROL_ALLOW_ORIGIN, ORIGIN};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::{CacheKey, Path, RequestHeaders};
use sha2::{Digest, Sha256};

use crate::encoding::weight_of;
use crate::versioned::{self, Hashed};

/// Offers a response as a dictionary (§2.1).
pub const USE_AS_DICTIONARY: HeaderName = HeaderName::from_static("use-as-dictionary");
/// The hash of the dictionary that a browser has (§2.2).
pub const AVAILABLE_DICTIONARY: HeaderName = HeaderName::from_static("available-dictionary");
/// The id with which that was offered (§2.3).
pub const DICTIONARY_ID: HeaderName = HeaderName::from_static("dictionary-id");

/// What a `dcz` body begins with, before the hash of its dictionary (§5).
const DCZ_MAGIC: [u8; 8] = [0x5e, 0x2a, 0x4d, 0x18, 0x20, 0x00, 0x00, 0x00];

/// The SHA-256 of decoded content.
pub type Hash = [u8; 32];

/// What a request says about its dictionary.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Available {
    /// The hash of the dictionary.
    pub hash: Hash,
    /// Whether it accepts Zstandard with it.
    pub has_dcz: bool,
    /// Whether it accepts Brotli with it.
    has_dcb: bool,
    /// Its `Origin`, if it is a CORS request of another origin.
    pub cors_origin: Option<HeaderValue>,
}

impl Available {
    /// Removes the headers about a dictionary from a request. Returns what they said, unless the
    /// page that has sent it could not read the response: a size would tell it something (§9.3.3).
    pub fn take(headers: &mut RequestHeaders) -> Option<Available> {
        headers.remove(DICTIONARY_ID);
        let value = headers.remove(AVAILABLE_DICTIONARY)?;
        let encoded = value.as_bytes().trim_ascii().strip_prefix(b":")?.strip_suffix(b":")?;
        let hash = STANDARD.decode(encoded).ok()?.try_into().ok()?;
        let map: &HeaderMap = headers;
        let said = |name| map.get(name).map(HeaderValue::as_bytes);
        let cors_origin = match (said("sec-fetch-site"), said("sec-fetch-mode")) {
            (None | Some(b"same-origin"), _) | (_, None | Some(b"navigate" | b"same-origin")) => {
                None
            }
            (_, Some(b"cors")) => Some(map.get(ORIGIN)?.clone()),
            (_, _) => return None,
        };
        let accepts = |coding| weight_of(map, &ACCEPT_ENCODING, coding) == Some(true);
        Some(Available { hash, has_dcz: accepts("dcz"), has_dcb: accepts("dcb"), cors_origin })
    }

    /// Whether the page that has sent the request can read a `response` with these headers.
    pub fn may_read(&self, response: &HeaderMap) -> bool {
        let allowed = response.get(ACCESS_CONTROL_ALLOW_ORIGIN);
        self.cors_origin.as_ref().is_none_or(|own| allowed.is_some_and(|it| it == "*" || it == own))
    }

    /// Puts the dictionary into a request for the origin that has sent this `offer` with it.
    pub fn forward(&self, offer: &HeaderValue, headers: &mut RequestHeaders) {
        let value = format!(":{}:", STANDARD.encode(self.hash));
        headers.insert(AVAILABLE_DICTIONARY, HeaderValue::try_from(value).expect("base64"));
        headers.set(DICTIONARY_ID, id_in(offer));
        for (coding, is_accepted) in [("dcb", self.has_dcb), ("dcz", self.has_dcz)] {
            if is_accepted && weight_of(headers, &ACCEPT_ENCODING, coding).is_none() {
                let others =
                    headers.get(ACCEPT_ENCODING).map_or(&b"identity"[..], |it| it.as_bytes());
                let line = HeaderValue::from_bytes(&[others, b", ", coding.as_bytes()].concat());
                headers.set(ACCEPT_ENCODING, line.ok());
            }
        }
    }
}

/// `key` for a request whose dictionary the origin gets, if it has one.
pub fn keyed(key: CacheKey, headers: &RequestHeaders) -> CacheKey {
    let Some(hash) = headers.get(AVAILABLE_DICTIONARY) else { return key };
    let accepts = |coding| u8::from(weight_of(headers, &ACCEPT_ENCODING, coding) == Some(true));
    CacheKey::of(&[b"dictionary", key.as_bytes(), hash.as_bytes(), &["dcb", "dcz"].map(accepts)])
}

/// The `Use-As-Dictionary` that offers the file at `path` for its later releases; `None` if only its
/// hash tells it from the others in its directory, or if it is a font, which is compressed already.
pub fn offer(path: &Path) -> Option<HeaderValue> {
    let Hashed { prefix, suffix, .. } = Hashed::of(path)?;
    if prefix.ends_with('/') || !versioned::is_code(suffix) {
        return None;
    }
    let escaped = |text: &str| -> String {
        let one = |letter| match letter {
            // A backslash for the URL pattern, which the string needs another one for.
            '(' | ')' | '{' | '}' | ':' | '*' | '+' => format!("\\\\{letter}"),
            '"' => "%22".to_owned(),
            '\\' => "%5C".to_owned(),
            letter => letter.to_string(),
        };
        text.chars().map(one).collect()
    };
    HeaderValue::try_from(format!("match=\"{}*{}\"", escaped(prefix), escaped(suffix))).ok()
}

/// The hash of `content`.
pub fn hash(content: &[u8]) -> Hash {
    Sha256::digest(content).into()
}

/// The `dcz` body for a Zstandard `frame` that was made with this dictionary.
pub fn dcz(dictionary: &Hash, frame: &[u8]) -> Vec<u8> {
    [&DCZ_MAGIC[..], dictionary, frame].concat()
}

/// The member `id` of an offer, with its quotes.
fn id_in(offer: &HeaderValue) -> Option<HeaderValue> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut members = offer.as_bytes().split(|byte| {
        is_quoted ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        *byte == b',' && !is_quoted
    });
    let id = members.find_map(|member| member.trim_ascii().strip_prefix(b"id="))?;
    HeaderValue::from_bytes(id).ok().filter(|id| id != "\"\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 9842 §2.2.
    const HASH: &str = ":pZGm1Av0IEBKARczz7exkNYsZb8LzaMrV7J32a2fFG4=:";

    fn map(lines: &[(&'static str, &'static str)]) -> HeaderMap {
        let line =
            |&(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value));
        lines.iter().map(line).collect()
    }

    fn take(lines: &[(&'static str, &'static str)]) -> Option<Available> {
        let mut headers = map(&[&[("available-dictionary", HASH)], lines].concat()).into();
        let taken = Available::take(&mut headers);
        assert!(
            !headers.contains_key(AVAILABLE_DICTIONARY) && !headers.contains_key(DICTIONARY_ID)
        );
        taken
    }

    #[test]
    fn other_origins_get_a_delta_only_if_they_can_read_it() {
        let cross = |mode| {
            [("sec-fetch-site", "cross-site"), ("sec-fetch-mode", mode), ("origin", "https://a")]
        };
        assert_eq!(take(&[]).unwrap().hash, hash(b"Hello World"));
        assert!(take(&cross("navigate")).unwrap().may_read(&map(&[])));
        assert_eq!(take(&cross("no-cors")), None);
        assert_eq!(take(&cross("cors")[..2]), None);
        let cors = take(&cross("cors")).unwrap();
        let allowed = ["*", "https://a", "https://b"];
        let may_read =
            allowed.map(|it| cors.may_read(&map(&[("access-control-allow-origin", it)])));
        assert_eq!(may_read, [true, true, false]);
        assert!(!cors.may_read(&map(&[])));
    }

    #[test]
    fn origin_gets_its_own_id_and_the_codings() {
        let available =
            take(&[("accept-encoding", "br, dcz"), ("dictionary-id", "\"made up\"")]).unwrap();
        let mut headers = map(&[("accept-encoding", "br")]).into();
        let offer = HeaderValue::from_static(r#"match="/a, id=\"b\"*", id="v,1""#);
        available.forward(&offer, &mut headers);
        let expected = [
            ("accept-encoding", "br, dcz"),
            ("available-dictionary", HASH),
            ("dictionary-id", "\"v,1\""),
        ];
        assert_eq!(headers.into_map(), map(&expected));
    }

    #[test]
    fn offer_matches_the_same_name() {
        let of = |path| offer(&Path::parse(path).unwrap());
        assert_eq!(of("/(shop)/page-0a1b2c3d.js").unwrap(), r#"match="/\\(shop\\)/page-*.js""#);
        assert_eq!([of("/0a1b2c3d.js"), of("/a.0a1b2c3d.woff2"), of("/a.js")], [None, None, None]);
    }
}
