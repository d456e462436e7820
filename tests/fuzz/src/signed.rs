//! Signed URLs and cookies, and their policies.

use std::net::{IpAddr, Ipv4Addr};

use http::header::COOKIE;
use http::{HeaderMap, HeaderValue};
use model::Path;
use policy::access::{Shown, encode, hide_cookies, unsigned};
use policy::{NoAccess, Scheme};
use serde_json::Value;

const HOST: &str = "shop.example";
const VIEWER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 7));
const NOW: u64 = 1_000;

/// Reads `input` as three lines: a request target, a `Cookie` header, and a policy in JSON.
pub fn check(input: &[u8]) {
    let mut lines = input.splitn(3, |byte| *byte == b'\n');
    let [target, cookies, policy] = [(); 3].map(|()| lines.next().unwrap_or_default());
    let Ok(target) = str::from_utf8(target) else { return };
    let Ok(path) = Path::parse(target) else { return };
    let mut headers = HeaderMap::new();
    headers.extend(HeaderValue::from_bytes(cookies).map(|cookies| (COOKIE, cookies)));
    if let Ok(shown) = Shown::read(Scheme::Https, HOST, target, &headers) {
        check_shown(&shown);
    }

    // Nothing of a signature reaches the cache key or the origin.
    let bare = unsigned(&path);
    assert_eq!(unsigned(&bare), bare);
    let mut headers = headers.into();
    hide_cookies(&mut headers);
    let left = Shown::read(Scheme::Https, HOST, bare.as_str(), &headers);
    assert_eq!(left.err(), Some(NoAccess::MissingKey));

    if !policy.is_empty() {
        check_policy(&bare, policy);
    }
}

fn check_shown(shown: &Shown<'_>) {
    assert!(shown.check(VIEWER, u64::MAX).is_err(), "every signature expires");
    let (Ok(claim), [_, _, _, b"https", _, path, _]) = (shown.claim(), shown.parts()) else {
        return;
    };
    // The URL in a canned policy cannot add anything to its JSON.
    let canned: Value = serde_json::from_slice(&claim.policy).expect("a canned policy is JSON");
    let resource = canned["Statement"][0]["Resource"].as_str().expect("it has a resource");
    assert!(resource.as_bytes().starts_with(&[b"https://", HOST.as_bytes(), path].concat()));
}

/// A policy means the same in a query as in cookies.
fn check_policy(path: &Path, policy: &[u8]) {
    let decide = |target: &str, headers: &HeaderMap| {
        let shown = Shown::read(Scheme::Https, HOST, target, headers).expect("it names a key");
        assert_eq!(shown.claim().expect("it is Base64").policy, policy);
        check_shown(&shown);
        shown.check(VIEWER, NOW)
    };
    let parts =
        [format!("Policy={}", encode(policy)), "Signature=AAAA".into(), "Key-Pair-Id=K".into()];
    let separator = if path.query().is_some() { '&' } else { '?' };
    let by_query = decide(&format!("{path}{separator}{}", parts.join("&")), &HeaderMap::new());
    let cookies = parts.map(|part| format!("CloudFront-{part}")).join("; ");
    let cookies = HeaderValue::try_from(cookies).expect("Base64 is a valid value");
    assert_eq!(decide(path.as_str(), &HeaderMap::from_iter([(COOKIE, cookies)])), by_query);
}
