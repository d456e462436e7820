//! Requests that botocore signed, as they are and after changes.

use super::*;
use crate::sigv4::sign_call;

const SERVICE: (&str, &str) = ("cloudfront", "us-east-1");

/// 20150830T235800Z: the window of allowed times includes midnight.
fn signed_at() -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_secs(1_440_979_080)
}

fn key(session_token: Option<&str>) -> AccessKey {
    AccessKey {
        id: "AKIDEXAMPLE".into(),
        secret: "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY".into(),
        session_token: session_token.map(str::to_owned),
    }
}

/// Only the last one has a session token.
fn vectors() -> Vec<&'static str> {
    include_str!("botocore.txt").trim_end().split("\n---\n").skip(1).collect()
}

fn parse(text: &str) -> (Parts, &[u8]) {
    let (head, body) = text.split_once("\n\n").unwrap();
    let mut lines = head.lines();
    let (method, target) = lines.next().unwrap().split_once(' ').unwrap();
    let mut request = http::Request::builder().method(method).uri(target);
    for (name, value) in lines.map(|line| line.split_once(": ").unwrap()) {
        request = request.header(name, value.as_bytes());
    }
    (request.body(()).unwrap().into_parts().0, body.as_bytes())
}

fn check(text: &str, key: &AccessKey, now: SystemTime) -> Result<(), VerifyError> {
    let (head, body) = parse(text);
    verify(&head, body, SERVICE, now, |id| (id == key.id).then_some(key)).map(drop)
}

#[test]
fn requests_of_botocore_verify_only_with_their_secret() {
    let vectors = vectors();
    assert_eq!(vectors.len(), 6);
    for text in vectors {
        let key = key(text.contains("Security-Token").then_some("token/+=="));
        assert_eq!(check(text, &key, signed_at()), Ok(()), "{text}");
        let other = AccessKey { secret: "other".into(), ..key };
        assert_eq!(check(text, &other, signed_at()), Err(VerifyError::Mismatch), "{text}");
    }
}

#[test]
fn changed_request_is_refused_with_the_reason() {
    use VerifyError::{InvalidDate, Malformed, Mismatch, Missing, UnknownKey};
    let unsigned = |name| VerifyError::UnsignedHeader(HeaderName::from_static(name));
    let expected = "20150830/us-east-1/cloudfront/aws4_request".into();
    let wrong_scope = VerifyError::WrongScope { expected };
    for (from, to, expect) in [
        ("POST", "PUT", Mismatch),
        ("/E1/", "/E2/", Mismatch),
        ("/E1/", "/E2/../E1/", Mismatch),
        ("WithTags=", "WithTags=&a", Mismatch),
        ("cdn.example", "other.example", Mismatch),
        ("Content-Type: application/xml\n", "", Mismatch),
        ("Host:", "Content-Type: text/plain\nHost:", Mismatch),
        ("ä*", "*", Mismatch),
        ("T235800Z", "T235801Z", Mismatch),
        ("=content-type;", "=Content-Type;", Mismatch),
        ("Authorization:", "Other:", Missing),
        ("AWS4-HMAC-SHA256", "Bearer", Missing),
        ("\n\n", "\nAuthorization: Bearer a\n\n", Malformed),
        ("Credential=", "Other=", Malformed),
        ("Signature=", "Signature=00", Malformed),
        (", Signature=", ", SignedHeaders=host, Signature=", Malformed),
        ("content-type;host", "host;content-type", Malformed),
        (";host", ";host;host", Malformed),
        ("X-Amz-Date:", "Date:", InvalidDate),
        ("20150830T235800Z", "ääää", InvalidDate),
        ("Host:", "X-Amz-Date: 20150830T235800Z\nHost:", InvalidDate),
        ("/20150830/", "/20150831/", wrong_scope.clone()),
        ("us-east-1", "eu-west-1", wrong_scope.clone()),
        ("/cloudfront/", "/kinesis/", wrong_scope),
        (";host", "", unsigned("host")),
        (";x-amz-date", "", unsigned("x-amz-date")),
        ("Host:", "X-Amz-Target: a\nHost:", unsigned("x-amz-target")),
        ("AKIDEXAMPLE", "AKIDOTHER", UnknownKey),
    ] {
        let text = vectors()[0].replacen(from, to, 1);
        assert_eq!(check(&text, &key(None), signed_at()), Err(expect), "{text}");
    }
}

#[test]
fn proxy_may_add_headers_and_http2_may_replace_host() {
    let text = vectors()[1].replace("Host: cdn.example:7480", "Via: 1.1 proxy");
    assert_eq!(check(&text, &key(None), signed_at()), Err(VerifyError::Mismatch));
    let text = text.replace("GET /", "GET https://cdn.example:7480/");
    assert_eq!(check(&text, &key(None), signed_at()), Ok(()));
}

#[test]
fn clock_skew_is_accepted_up_to_the_limit() {
    let (at, beyond) = (CLOCK_SKEW_MAX, CLOCK_SKEW_MAX + Duration::from_secs(1));
    let skewed = |now: &str| Err(VerifyError::ClockSkew { now: now.into() });
    for (now, expect) in [
        (signed_at() + at, Ok(())),
        (signed_at() - at, Ok(())),
        (signed_at() + beyond, skewed("20150831T000301Z")),
        (signed_at() - beyond, skewed("20150830T235259Z")),
    ] {
        assert_eq!(check(vectors()[0], &key(None), now), expect);
    }
}

#[test]
fn session_token_must_be_that_of_the_key() {
    for (vector, token) in [(5, None), (5, Some("other")), (0, Some("token/+=="))] {
        let verdict = check(vectors()[vector], &key(token), signed_at());
        assert_eq!(verdict, Err(VerifyError::WrongToken), "{vector} {token:?}");
    }
}

#[test]
fn sign_call_agrees_with_botocore() {
    let (mut head, body) = parse(vectors()[5]);
    let expected = head.headers.remove(AUTHORIZATION).unwrap();
    let host = head.headers.remove(HOST).unwrap();
    let (key, host) = (key(Some("token/+==")), host.to_str().unwrap());
    sign_call(&key, SERVICE, host, &mut head.headers, body, signed_at()).unwrap();
    assert_eq!(head.headers[AUTHORIZATION], expected.to_str().unwrap().replace(", ", ","));
}
