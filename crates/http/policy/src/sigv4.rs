//! AWS Signature Version 4 in the `Authorization` header: signs requests to S3 and calls of other
//! services, and verifies the requests of clients.
//!
//! Everything here is a pure function of the request, the key and the time. For S3, the path and
//! the query are encoded as the service encodes them to check the signature, and sent like that, so
//! that both always agree.

mod verify;

use std::time::SystemTime;

use hmac::{Hmac, KeyInit, Mac};
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST, InvalidHeaderValue};
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use model::origin::Plus;
use model::{date, percent};
use sha2::{Digest, Sha256};

pub use verify::{CLOCK_SKEW_MAX, VerifyError, credential, verify};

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

/// A request to S3 that is about to be signed.
pub struct S3Request<'a> {
    /// The method.
    pub method: &'a Method,
    /// Path and query.
    pub target: &'a str,
    /// What `+` in the path means.
    pub plus: Plus,
    /// The headers, with `Host`.
    pub headers: &'a mut HeaderMap,
    /// Whether a body follows; it is not signed.
    pub has_body: bool,
}

/// Signs `request`, whose other fields must be final, and returns the target to send.
///
/// Fields of S3's own are kept only if `is_ours` says that the origin's settings have them: with
/// the node's key, a viewer's could do more than the viewer may, such as copy another object.
pub fn sign_s3(
    request: S3Request<'_>,
    key: &AccessKey,
    region: &str,
    now: SystemTime,
    is_ours: impl Fn(&HeaderName) -> bool,
) -> Result<String, InvalidHeaderValue> {
    let S3Request { method, target, plus, headers, has_body } = request;
    let names = headers.keys().filter(|name| name.as_str().starts_with(PREFIX) && !is_ours(name));
    for name in names.cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
    let payload = if has_body { UNSIGNED } else { NOTHING };
    let time = add_date_and_token(headers, key, now)?;
    headers.insert(CONTENT_SHA256, HeaderValue::from_static(payload));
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
    headers.insert(AUTHORIZATION, request.authorize(key, (S3, region), &time)?);
    Ok(if query.is_empty() { path } else { [&path, "?", &query].concat() })
}

/// Signs a call of a `service` of AWS, given as name and region: a POST of `body` to `/` at `host`,
/// with these `headers`.
pub fn sign_call(
    key: &AccessKey,
    service: (&str, &str),
    host: &str,
    headers: &mut HeaderMap,
    body: &[u8],
    now: SystemTime,
) -> Result<(), InvalidHeaderValue> {
    sign_request(key, service, (&Method::POST, host, "/"), headers, body, now)
}

/// The same for any method and target. The path must need no percent-encoding.
pub fn sign_request(
    key: &AccessKey,
    service: (&str, &str),
    (method, host, target): (&Method, &str, &str),
    headers: &mut HeaderMap,
    body: &[u8],
    now: SystemTime,
) -> Result<(), InvalidHeaderValue> {
    let time = add_date_and_token(headers, key, now)?;
    let fields = headers.keys().map(|name| (name.as_str(), canonical_value(headers, name)));
    let mut signed: Vec<_> = fields.chain([("host", host.to_owned())]).collect();
    signed.sort_unstable();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let query = &canonical_query(query);
    let request = Canonical { method, path, query, signed: &signed, payload: &sha256(body) };
    headers.insert(AUTHORIZATION, request.authorize(key, service, &time)?);
    Ok(())
}

/// Returns the date as it was written.
fn add_date_and_token(
    headers: &mut HeaderMap,
    key: &AccessKey,
    now: SystemTime,
) -> Result<String, InvalidHeaderValue> {
    let time = timestamp(now);
    headers.insert(DATE, HeaderValue::try_from(&time)?);
    if let Some(token) = &key.session_token {
        headers.insert(SECURITY_TOKEN, HeaderValue::try_from(token)?);
    }
    Ok(time)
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
    fn authorize(
        &self,
        key: &AccessKey,
        service: (&str, &str),
        time: &str,
    ) -> Result<HeaderValue, InvalidHeaderValue> {
        let (id, scope, names) = (&key.id, scope(service, time), self.names());
        let signature = hex::encode(self.mac(key, &scope, time).finalize().into_bytes());
        let mut value = HeaderValue::try_from(format!(
            "{ALGORITHM} Credential={id}/{scope},SignedHeaders={names},Signature={signature}"
        ))?;
        value.set_sensitive(true);
        Ok(value)
    }

    fn mac(&self, key: &AccessKey, scope: &str, time: &str) -> Hmac<Sha256> {
        let fields = self.signed.iter().map(|(name, value)| format!("{name}:{value}\n"));
        let (fields, names) = (fields.collect::<String>(), self.names());
        let Canonical { method, path, query, payload, .. } = self;
        let hash = sha256(format!("{method}\n{path}\n{query}\n{fields}\n{names}\n{payload}"));
        let mut secret = format!("AWS4{}", key.secret).into_bytes();
        for part in scope.split('/') {
            secret = hmac(&secret, part).finalize().into_bytes().to_vec();
        }
        hmac(&secret, &format!("{ALGORITHM}\n{time}\n{scope}\n{hash}"))
    }

    fn names(&self) -> String {
        self.signed.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";")
    }
}

fn scope((service, region): (&str, &str), time: &str) -> String {
    format!("{}/{region}/{service}/aws4_request", &time[..8])
}

fn hmac(key: &[u8], text: &str) -> Hmac<Sha256> {
    Hmac::new_from_slice(key).expect("HMAC takes keys of any length").chain_update(text)
}

fn sha256(bytes: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(bytes))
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
        Plus::Space => encode_path(&percent::decode(path.replace('+', " ").as_bytes())),
        Plus::Plus => encode_path(&percent::decode(path.as_bytes())),
    }
}

fn encode_path(path: &[u8]) -> String {
    percent::encode(path, |byte| percent::is_unreserved(byte) || byte == b'/')
}

/// Encodes each name and value of a query, in the order of the names.
fn canonical_query(query: &str) -> String {
    let encoded =
        |part: &str| percent::component(percent::decode(part.replace('+', " ").as_bytes()));
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let mut pairs: Vec<(String, String)> = pairs
        .map(|pair| pair.split_once('=').unwrap_or((pair, "")))
        .map(|(name, value)| (encoded(name), encoded(value)))
        .collect();
    pairs.sort_unstable();
    pairs.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&")
}

/// `now` as `20150830T123600Z`.
fn timestamp(now: SystemTime) -> String {
    let time = date::utc(now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default());
    let (year, month, day) = time.to_calendar_date();
    let (hour, minute, second) = time.as_hms();
    format!("{year:04}{:02}{day:02}T{hour:02}{minute:02}{second:02}Z", u8::from(month))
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
            let authorization = request.authorize(&example(), (S3, "us-east-1"), TIME).unwrap();
            let authorization = authorization.to_str().unwrap();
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
        let request = S3Request {
            method: &Method::PUT,
            target: "/a b+%7e%2f?x=1+2&a",
            plus: Plus::Plus,
            headers: &mut headers,
            has_body: true,
        };
        let key = AccessKey { session_token: Some("t".into()), ..example() };
        let is_ours = |name: &HeaderName| name == "x-amz-request-payer";
        let target = sign_s3(request, &key, "eu", SystemTime::UNIX_EPOCH, is_ours).unwrap();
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
