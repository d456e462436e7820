//! AWS Signature Version 4, as S3 and what is compatible with it want it for every request to a
//! private bucket.
//!
//! Everything here is a pure function of the request, the key and the time. The path and the query
//! are encoded as the service encodes them to check the signature, and sent like that, so that both
//! always agree.

use std::fmt::Write as _;
use std::time::SystemTime;

use aws_lc_rs::{digest, hmac};
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use model::date::Date;
use model::origin::Plus;

use crate::message::X_FORWARDED_HOST;

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const S3: &str = "s3";
/// All fields of S3's own begin with this.
const PREFIX: &str = "x-amz-";
const DATE: HeaderName = HeaderName::from_static("x-amz-date");
const CONTENT_SHA256: HeaderName = HeaderName::from_static("x-amz-content-sha256");
const SECURITY_TOKEN: HeaderName = HeaderName::from_static("x-amz-security-token");
/// The SHA-256 of no bytes at all.
const NOTHING: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// Instead of the hash of a body that is not known before it is sent.
const UNSIGNED: &str = "UNSIGNED-PAYLOAD";

/// A key of AWS, or of a service that is compatible with it.
#[derive(Clone)]
pub struct AccessKey {
    /// The public part.
    pub id: String,
    /// The secret part.
    pub secret: String,
    /// The token of a temporary key.
    pub session_token: Option<String>,
}

impl std::fmt::Debug for AccessKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "AccessKey({}, not shown)", self.id)
    }
}

/// A request that is about to be signed.
pub(crate) struct Unsigned<'a> {
    pub(crate) method: &'a Method,
    /// Path and query.
    pub(crate) target: &'a str,
    /// What `+` in the path means.
    pub(crate) plus: Plus,
    pub(crate) headers: &'a mut HeaderMap,
    pub(crate) has_body: bool,
}

/// Signs `request`, whose other fields must be final, and returns the target to send.
///
/// Fields of S3's own are kept only if `is_ours` says that the origin's settings have them: with
/// the node's key, a viewer's could do more than the viewer may, such as copy another object.
pub(crate) fn sign(
    request: Unsigned<'_>,
    key: &AccessKey,
    region: &str,
    now: SystemTime,
    is_ours: impl Fn(&HeaderName) -> bool,
) -> Result<String, http::header::InvalidHeaderValue> {
    let Unsigned { method, target, plus, headers, has_body } = request;
    let names = headers.keys().filter(|name| name.as_str().starts_with(PREFIX) && !is_ours(name));
    for name in names.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
    // Some services check the signature against this host instead of `Host`.
    headers.remove(X_FORWARDED_HOST);
    let payload = if has_body { UNSIGNED } else { NOTHING };
    let time = timestamp(now);
    headers.insert(DATE, HeaderValue::try_from(&time)?);
    headers.insert(CONTENT_SHA256, HeaderValue::from_static(payload));
    if let Some(token) = &key.session_token {
        headers.insert(SECURITY_TOKEN, HeaderValue::try_from(token)?);
    }
    let is_signed = |name: &HeaderName| {
        [HOST, CONTENT_TYPE].contains(name) || name.as_str().starts_with(PREFIX)
    };
    let mut signed: Vec<(&str, String)> = headers
        .keys()
        .filter(|name| is_signed(name))
        .map(|name| (name.as_str(), canonical_value(headers, name)))
        .collect();
    signed.sort_unstable();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let (path, query) = (canonical_path(path, plus), canonical_query(query));
    let request = Canonical { method, path: &path, query: &query, signed: &signed, payload };
    let authorization = request.authorize(key, (S3, region), &time);
    let mut authorization = HeaderValue::try_from(authorization)?;
    authorization.set_sensitive(true);
    headers.insert(AUTHORIZATION, authorization);
    Ok(if query.is_empty() { path } else { [&path, "?", &query].concat() })
}

/// Signs a call of a service of AWS: a POST of `body` to `/` at `host`, with these `headers`.
pub fn sign_call(
    key: &AccessKey,
    service: (&str, &str),
    host: &str,
    headers: &mut HeaderMap,
    body: &[u8],
    now: SystemTime,
) -> Result<(), http::header::InvalidHeaderValue> {
    let time = timestamp(now);
    headers.insert(DATE, HeaderValue::try_from(&time)?);
    if let Some(token) = &key.session_token {
        headers.insert(SECURITY_TOKEN, HeaderValue::try_from(token)?);
    }
    let fields = headers.keys().map(|name| (name.as_str(), canonical_value(headers, name)));
    let mut signed: Vec<_> = fields.chain([(HOST.as_str(), host.to_owned())]).collect();
    signed.sort_unstable();
    let payload = hex(digest::digest(&digest::SHA256, body).as_ref());
    let (method, payload) = (&Method::POST, payload.as_str());
    let request = Canonical { method, path: "/", query: "", signed: &signed, payload };
    let mut authorization = HeaderValue::try_from(request.authorize(key, service, &time))?;
    authorization.set_sensitive(true);
    headers.insert(AUTHORIZATION, authorization);
    Ok(())
}

/// A request in the form that is hashed.
struct Canonical<'a> {
    method: &'a Method,
    path: &'a str,
    query: &'a str,
    /// Names and values of the signed fields, sorted.
    signed: &'a [(&'a str, String)],
    payload: &'a str,
}

impl Canonical<'_> {
    /// The value of `Authorization`.
    fn authorize(&self, key: &AccessKey, (service, region): (&str, &str), time: &str) -> String {
        let names = self.signed.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let fields = self.signed.iter().map(|(name, value)| format!("{name}:{value}\n"));
        let fields = fields.collect::<String>();
        let Canonical { method, path, query, payload, .. } = self;
        let request = format!("{method}\n{path}\n{query}\n{fields}\n{names}\n{payload}");
        let hash = hex(digest::digest(&digest::SHA256, request.as_bytes()).as_ref());
        let day = &time[..8];
        let scope = format!("{day}/{region}/{service}/aws4_request");
        let text = format!("{ALGORITHM}\n{time}\n{scope}\n{hash}");
        let mut secret = format!("AWS4{}", key.secret).into_bytes();
        for part in [day, region, service, "aws4_request"] {
            secret = keyed(&secret, part);
        }
        let signature = hex(&keyed(&secret, &text));
        let id = &key.id;
        format!("{ALGORITHM} Credential={id}/{scope},SignedHeaders={names},Signature={signature}")
    }
}

fn keyed(key: &[u8], text: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key);
    hmac::sign(&key, text.as_bytes()).as_ref().to_vec()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(bytes.len() * 2), |mut text, byte| {
        write!(text, "{byte:02x}").expect("a string takes everything");
        text
    })
}

/// The values of a field, with single spaces inside and none around them, joined by commas.
fn canonical_value(headers: &HeaderMap, name: &HeaderName) -> String {
    let values = headers.get_all(name).iter();
    let values = values.map(|value| {
        let value = String::from_utf8_lossy(value.as_bytes());
        value.split_ascii_whitespace().collect::<Vec<_>>().join(" ")
    });
    values.collect::<Vec<_>>().join(",")
}

/// Encodes each byte of a path that needs it, and no other.
fn canonical_path(path: &str, plus: Plus) -> String {
    match plus {
        Plus::Space => encode(&decode(&path.replace('+', " ")), b"/"),
        Plus::Plus => encode(&decode(path), b"/"),
    }
}

/// The same for each name and value of a query, in the order of the names.
fn canonical_query(query: &str) -> String {
    let encoded = |part: &str| encode(&decode(&part.replace('+', " ")), b"");
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let mut pairs: Vec<(String, String)> = pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .map(|(name, value)| (encoded(name), encoded(value)))
        .collect();
    pairs.sort_unstable();
    pairs.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&")
}

fn decode(text: &str) -> Vec<u8> {
    let bytes = text.as_bytes();
    let mut decoded = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while let Some(&byte) = bytes.get(at) {
        let escaped = text.get(at + 1..at + 3).filter(|_| byte == b'%');
        let escaped =
            escaped.filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        match escaped.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(escaped) => {
                decoded.push(escaped);
                at += 3;
            }
            None => {
                decoded.push(byte);
                at += 1;
            }
        }
    }
    decoded
}

fn encode(bytes: &[u8], kept: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(bytes.len()), |mut text, &byte| {
        match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) || kept.contains(&byte) {
            true => text.push(char::from(byte)),
            false => write!(text, "%{byte:02X}").expect("a string takes everything"),
        }
        text
    })
}

/// `now` as `20150830T123600Z`.
fn timestamp(now: SystemTime) -> String {
    let since_1970 = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let Date { year, month, day, hour, minute, second } = Date::at(since_1970);
    format!("{year:04}{month:02}{day:02}T{hour:02}{minute:02}{second:02}Z")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The key and the bucket of the examples in "Signature Calculations for the Authorization
    /// Header", in the reference of S3's API.
    fn example() -> AccessKey {
        AccessKey {
            id: "AKIAIOSFODNN7EXAMPLE".into(),
            secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".into(),
            session_token: None,
        }
    }

    #[test]
    fn signatures_are_those_of_the_published_examples() {
        const HOST: (&str, &str) = ("host", "examplebucket.s3.amazonaws.com");
        const TIME: &str = "20130524T000000Z";
        let date = ("x-amz-date", TIME);
        let written = "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072";
        for (method, target, signed, payload, expect) in [
            (
                Method::GET,
                "/test.txt",
                vec![HOST, ("range", "bytes=0-9"), ("x-amz-content-sha256", NOTHING), date],
                NOTHING,
                "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
            ),
            (
                Method::PUT,
                "/test$file.text",
                vec![
                    ("date", "Fri, 24 May 2013 00:00:00 GMT"),
                    HOST,
                    ("x-amz-content-sha256", written),
                    date,
                    ("x-amz-storage-class", "REDUCED_REDUNDANCY"),
                ],
                written,
                "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
            ),
            (
                Method::GET,
                "/?lifecycle",
                vec![HOST, ("x-amz-content-sha256", NOTHING), date],
                NOTHING,
                "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
            ),
            (
                Method::GET,
                "/?prefix=J&max-keys=2",
                vec![HOST, ("x-amz-content-sha256", NOTHING), date],
                NOTHING,
                "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
            ),
        ] {
            let (path, query) = target.split_once('?').unwrap_or((target, ""));
            let (path, query) = (canonical_path(path, Plus::Space), canonical_query(query));
            let signed: Vec<_> =
                signed.into_iter().map(|(name, value)| (name, value.to_owned())).collect();
            let request =
                Canonical { method: &method, path: &path, query: &query, signed: &signed, payload };
            let authorization = request.authorize(&example(), (S3, "us-east-1"), TIME);
            assert!(authorization.ends_with(expect), "{target}: {authorization}");
        }
    }

    #[test]
    fn a_viewer_cannot_add_fields_that_the_key_gives_power_to() {
        let fields = [
            ("host", "b.example"),
            ("x-amz-copy-source", "/secret/a"),
            ("x-amz-request-payer", "requester"),
            ("authorization", "Bearer a"),
        ];
        let mut headers: HeaderMap = fields
            .map(|(name, value)| (name.parse().unwrap(), HeaderValue::from_static(value)))
            .into_iter()
            .collect();
        let request = Unsigned {
            method: &Method::PUT,
            target: "/a b+%7e%2f?x=1+2&a",
            plus: Plus::Plus,
            headers: &mut headers,
            has_body: true,
        };
        let key = AccessKey { session_token: Some("t".into()), ..example() };
        let is_ours = |name: &HeaderName| name == "x-amz-request-payer";
        let target = sign(request, &key, "eu", SystemTime::UNIX_EPOCH, is_ours).unwrap();
        assert_eq!(target, "/a%20b%2B~/?a=&x=1%202");
        assert!(!headers.contains_key("x-amz-copy-source"));
        assert_eq!(headers["x-amz-content-sha256"], UNSIGNED);
        let names = "host;x-amz-content-sha256;x-amz-date;x-amz-request-payer;x-amz-security-token";
        let authorization = headers["authorization"].to_str().unwrap();
        assert!(authorization.contains(&format!("SignedHeaders={names},")), "{authorization}");
        assert!(!format!("{headers:?} {key:?}").contains("wJalr"));
    }

    #[test]
    fn plus_in_a_path_is_what_the_store_takes_it_for() {
        assert_eq!(canonical_path("/my+file%2B.pdf", Plus::Space), "/my%20file%2B.pdf");
        assert_eq!(canonical_path("/my+file%2B.pdf", Plus::Plus), "/my%2Bfile%2B.pdf");
    }

    #[test]
    fn sequential_spaces_in_a_header_are_signed_as_one() {
        let mut headers = HeaderMap::new();
        headers.append(CONTENT_TYPE, HeaderValue::from_static(" text/plain;   a=\"b  c\" "));
        headers.append(CONTENT_TYPE, HeaderValue::from_static("d"));
        assert_eq!(canonical_value(&headers, &CONTENT_TYPE), "text/plain; a=\"b c\",d");
    }

    #[test]
    fn times_are_written_as_the_signature_wants_them() {
        let time = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(1_440_938_160);
        assert_eq!(timestamp(time), "20150830T123600Z");
    }
}
