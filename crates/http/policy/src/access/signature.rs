//! What a viewer shows to get restricted content: the parameters that a signed URL has in its
//! query, or the cookies with the same content.
//!
//! With a custom policy, the policy itself is signed and sent. With a canned one, only its
//! expiration is sent, and we write down the policy that its signer must have signed. Afterwards
//! the parameters and cookies are removed: viewers with different signatures share cached copies.

use std::borrow::Cow;
use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use http::header::COOKIE;
use model::Path;
use model::RequestHeaders;

use super::NoAccess;
use super::resource::Url;
use super::statement::{Statement, written};
use crate::cookies;
use crate::verdict::Scheme;

const PARAMETERS: [&str; 5] = ["Expires", "Policy", "Signature", "Key-Pair-Id", "Hash-Algorithm"];
/// The values of these parameters, as sent.
type Given<'a> = [Option<&'a str>; 5];
const NOTHING: Given<'static> = [None; 5];
/// What is before these names in those of the cookies.
const COOKIE_PREFIX: &[u8] = b"CloudFront-";

/// The hash function of a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignatureHash {
    /// SHA-1, if nothing else is said.
    Sha1,
    /// SHA-256.
    Sha256,
}

/// What a viewer shows, before any of it is checked.
pub struct Shown<'a> {
    url: Url<'a>,
    /// The name of the key.
    pub key: Cow<'a, str>,
    signature: Option<Cow<'a, str>>,
    hash: Option<Cow<'a, str>>,
    policy: Option<Cow<'a, str>>,
    expires: Option<Cow<'a, str>>,
}

/// What somebody claims to have signed.
#[derive(Debug, PartialEq, Eq)]
pub struct Claim {
    /// The signed bytes.
    pub policy: Vec<u8>,
    /// The signature.
    pub signature: Vec<u8>,
    /// Its hash function.
    pub hash: SignatureHash,
}

impl<'a> Shown<'a> {
    /// What the request for `target` of `host` shows, as the viewer sent both. If the URL has one
    /// of the parameters, cookies do not count.
    pub fn read(
        scheme: Scheme,
        host: &'a str,
        target: &'a str,
        headers: &'a HeaderMap,
    ) -> Result<Shown<'a>, NoAccess> {
        let (path, query) = match target.split_once('?') {
            Some((path, query)) => (path, query),
            None => (target, ""),
        };
        let (parameters, rest) = split(query);
        let given = if parameters == NOTHING { from_cookies(headers) } else { parameters };
        Shown::of(Url { scheme: scheme.as_str(), host, path, query: rest }, given)
    }

    /// The same for a request whose path began with these `parameters`. Nothing else counts then.
    pub fn in_path(
        scheme: Scheme,
        host: &'a str,
        target: &'a str,
        parameters: &'a str,
    ) -> Result<Shown<'a>, NoAccess> {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let url = Url { scheme: scheme.as_str(), host, path, query: split(query).1 };
        let shown = Shown::of(url, split(parameters).0)?;
        // A canned policy covers one URL, so a player would fail only at the first segment.
        if shown.policy.is_some() { Ok(shown) } else { Err(NoAccess::MalformedPolicy) }
    }

    fn of(url: Url<'a>, given: Given<'a>) -> Result<Shown<'a>, NoAccess> {
        let read = |value: Option<&'a str>| {
            value.filter(|value| !value.is_empty()).and_then(model::percent::decode_text)
        };
        let [expires, policy, signature, key, hash] = given.map(read);
        let key = key.ok_or(NoAccess::MissingKey)?;
        Ok(Shown { url, key, signature, hash, policy, expires })
    }

    /// What the signature depends on, as sent. Requests with equal parts and the same key are all
    /// signed, or none of them is.
    pub fn parts(&self) -> [&[u8]; 7] {
        fn bytes<'b>(text: &'b Option<Cow<'_, str>>) -> &'b [u8] {
            text.as_deref().unwrap_or_default().as_bytes()
        }
        let (signature, hash) = (bytes(&self.signature), bytes(&self.hash));
        if let Some(policy) = &self.policy {
            return [signature, hash, policy.as_bytes(), &[], &[], &[], &[]];
        }
        let Url { scheme, host, path, query } = &self.url;
        let url = [scheme, host, path, query.as_deref().unwrap_or_default()];
        let [scheme, host, path, query] = url.map(str::as_bytes);
        [signature, hash, bytes(&self.expires), scheme, host, path, query]
    }

    /// What is claimed to be signed.
    pub fn claim(&self) -> Result<Claim, NoAccess> {
        let signature = self.signature.as_deref().and_then(decode);
        let signature = signature.ok_or(NoAccess::MalformedSignature)?;
        let hash = match self.hash.as_deref() {
            None | Some("SHA1") => SignatureHash::Sha1,
            Some("SHA256") => SignatureHash::Sha256,
            Some(_) => return Err(NoAccess::MalformedSignature),
        };
        let policy = match (self.policy.as_deref(), self.expires()) {
            (Some(policy), _) => decode(policy),
            (None, Some(expires)) => Some(written(&self.address()?, expires, None, None)),
            (None, None) => None,
        };
        Ok(Claim { policy: policy.ok_or(NoAccess::MalformedPolicy)?, signature, hash })
    }

    /// Checks whether the policy, whose signature is correct, allows this request at `now`, in
    /// seconds since 1970.
    pub fn check(&self, viewer: IpAddr, now: u64) -> Result<(), NoAccess> {
        // A canned policy was made from this request, so only its date is left to check.
        let Some(policy) = &self.policy else {
            let is_valid = self.expires().is_some_and(|expires| now < expires);
            return is_valid.then_some(()).ok_or(NoAccess::AccessDenied);
        };
        let statement = decode(policy).and_then(|policy| Statement::read(&policy));
        statement.ok_or(NoAccess::MalformedPolicy)?.check(&self.url, viewer, now)
    }

    fn expires(&self) -> Option<u64> {
        let digits = self.expires.as_deref()?;
        digits.bytes().all(|byte| byte.is_ascii_digit()).then(|| digits.parse().ok()).flatten()
    }

    /// The URL without the signature. Quotes could end the text that a canned policy has it in.
    fn address(&self) -> Result<String, NoAccess> {
        let Url { scheme, host, path, query } = &self.url;
        let query = query.as_ref().map(|query| format!("?{query}")).unwrap_or_default();
        let address = format!("{scheme}://{host}{path}{query}");
        match address.contains(['"', '\\']) {
            true => Err(NoAccess::AccessDenied),
            false => Ok(address),
        }
    }
}

/// The place of the parameter `name`, if it belongs to a signature.
fn place(name: &[u8]) -> Option<usize> {
    PARAMETERS.iter().position(|ours| ours.as_bytes() == name)
}

/// Whether the parameter `name` belongs to a signature.
pub(super) fn is_parameter(name: &str) -> bool {
    place(name.as_bytes()).is_some()
}

/// The parameters of a signature in `query`, and the rest of it, if there is any.
fn split(query: &str) -> (Given<'_>, Option<String>) {
    let (mut given, mut rest) = (NOTHING, Vec::new());
    let mut start = 0;
    // A policy and its signature have hundreds of bytes, which `str::split` searches slowly.
    for end in memchr::memchr_iter(b'&', query.as_bytes()).chain([query.len()]) {
        let pair = &query[std::mem::replace(&mut start, end + 1)..end];
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        match place(name.as_bytes()) {
            Some(place) => _ = given[place].get_or_insert(value),
            None => rest.push(pair),
        }
    }
    (given, Some(rest.join("&")).filter(|rest| !rest.is_empty()))
}

fn from_cookies(headers: &HeaderMap) -> Given<'_> {
    let mut given = NOTHING;
    for cookie in cookies::all(headers) {
        let place = cookie.name.strip_prefix(COOKIE_PREFIX).and_then(place);
        let value = cookie.value.strip_prefix(b"=").and_then(|value| str::from_utf8(value).ok());
        if let Some((place, value)) = place.zip(value) {
            given[place].get_or_insert(value);
        }
    }
    given
}

/// `path` without the parameters of a signature.
pub fn unsigned(path: &Path) -> Path {
    match path.query().map(split) {
        Some((given, rest)) if given != NOTHING => path.with_query(rest.as_deref()),
        Some(_) | None => path.clone(),
    }
}

/// Removes the cookies with a signature.
pub fn hide_cookies(headers: &mut RequestHeaders) {
    if headers.contains_key(COOKIE) {
        cookies::retain(headers, |cookie| !is_signed_cookie(cookie.name));
    }
}

/// Whether a cookie belongs to a signature.
pub(crate) fn is_signed_cookie(name: &[u8]) -> bool {
    name.strip_prefix(COOKIE_PREFIX).and_then(place).is_some()
}

/// Base64 with characters that need no escape in a query: `-_~` instead of `+=/`.
pub fn encode(bytes: &[u8]) -> String {
    STANDARD.encode(bytes).replace('+', "-").replace('=', "_").replace('/', "~")
}

fn decode(text: &str) -> Option<Vec<u8>> {
    let standard = text.bytes().map(|byte| match byte {
        b'-' => b'+',
        b'_' => b'=',
        b'~' => b'/',
        other => other,
    });
    STANDARD.decode(standard.collect::<Vec<u8>>()).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{fields, sent_fields};

    const HOST: &str = "x.example";
    const VIEWER: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    fn claim(target: &str, cookies: &str) -> Result<(String, Claim), NoAccess> {
        let headers = fields(cookies);
        let shown = Shown::read(Scheme::Https, HOST, target, &headers)?;
        let claim = shown.claim()?;
        shown.check(VIEWER, 10)?;
        Ok((shown.key.into_owned(), claim))
    }

    #[test]
    fn the_canned_policy_has_the_url_without_the_signature() {
        let condition = r#""Condition":{"DateLessThan":{"AWS:EpochTime":20}}"#;
        let resource = r#""Resource":"https://x.example/a?b=1&c""#;
        let expect = format!(r#"{{"Statement":[{{{resource},{condition}}}]}}"#);
        let target = "/a?b=1&Expires=20&Signature=AQ__&Key-Pair-Id=k&c";
        let (key, found) = claim(target, "").unwrap();
        assert_eq!((key.as_str(), found.hash), ("k", SignatureHash::Sha1));
        assert_eq!(String::from_utf8(found.policy).unwrap(), expect);
        assert_eq!(unsigned(&Path::parse(target).unwrap()).as_str(), "/a?b=1&c");
    }

    #[test]
    fn a_custom_policy_is_taken_as_it_was_sent() {
        let policy =
            b"{ \"Statement\": { \"Condition\": {\"DateLessThan\": {\"AWS:EpochTime\":20}}}}";
        let query = format!("Policy={}&Signature=AQ%5F_&Key-Pair-Id=k", encode(policy));
        let (_, found) = claim(&format!("/a?{query}&Hash-Algorithm=SHA256"), "").unwrap();
        assert_eq!((found.policy.as_slice(), found.hash), (&policy[..], SignatureHash::Sha256));
        let cookies = query.replace('&', "; CloudFront-");
        let cookies = format!("cookie:a=1; CloudFront-{cookies}");
        let (_, found) = claim("/a?b", &cookies).unwrap();
        assert_eq!(found.policy, policy);
        let mut headers = sent_fields(&cookies);
        hide_cookies(&mut headers);
        assert_eq!(headers, sent_fields("cookie:a=1"));
        assert_eq!(claim("/a?Expires=20", &cookies), Err(NoAccess::MissingKey));
    }

    #[test]
    fn every_flaw_has_its_error() {
        for (target, expect) in [
            ("/a", NoAccess::MissingKey),
            ("/a?Key-Pair-Id=", NoAccess::MissingKey),
            ("/a?Key-Pair-Id=k", NoAccess::MalformedSignature),
            ("/a?Key-Pair-Id=k&Signature=*", NoAccess::MalformedSignature),
            (
                "/a?Key-Pair-Id=k&Signature=AQ__&Expires=20&Hash-Algorithm=MD5",
                NoAccess::MalformedSignature,
            ),
            ("/a?Key-Pair-Id=k&Signature=AQ__", NoAccess::MalformedPolicy),
            ("/a?Key-Pair-Id=k&Signature=AQ__&Policy=AQ__", NoAccess::MalformedPolicy),
            ("/a?Key-Pair-Id=k&Signature=AQ__&Expires=2e9", NoAccess::MalformedPolicy),
            ("/a?Key-Pair-Id=k&Signature=AQ__&Expires=10", NoAccess::AccessDenied),
            ("/a\"?Key-Pair-Id=k&Signature=AQ__&Expires=20", NoAccess::AccessDenied),
        ] {
            assert_eq!(claim(target, ""), Err(expect), "{target}");
        }
    }

    proptest! {
        #[test]
        fn any_request_is_read_without_a_panic(
            query in "((Policy|Signature|Key-Pair-Id|Expires|a)=[A-Za-z0-9_~%-]{0,12}&?){0,6}",
        ) {
            let _ = claim(&format!("/a?{query}"), "");
        }

        #[test]
        fn encoding_is_undone_by_decoding(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            prop_assert_eq!(decode(&encode(&bytes)), Some(bytes));
        }
    }
}
