//! Authentication that belongs to a connection instead of a request: NTLM and Negotiate (RFC 4559).
//!
//! After the handshake, the origin takes every request on that connection for the same user. So the
//! connection to the origin is pinned to the viewer's connection.

use std::fmt;
use std::num::NonZeroU64;

use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue};
use model::{ClientRoots, Host, RequestHeaders, Viewer};

const SCHEMES: [&[u8]; 3] = [b"ntlm", b"negotiate", b"kerberos"];

/// A viewer's connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Channel {
    /// A number that no other connection of this process has; none without a real connection.
    pub id: Option<NonZeroU64>,
    /// Whether a trusted proxy made it, for any number of viewers.
    pub is_from_proxy: bool,
    /// The viewer's port; 0 if it is not known.
    pub port: u16,
    /// The version of TLS and its cipher, by the names that OpenSSL has for them.
    pub tls: Option<(&'static str, &'static str)>,
}

/// What a viewer's TLS handshake has established.
#[derive(Debug)]
pub struct Handshake {
    /// The host for which it was made.
    pub host: Host,
    /// The viewer's certificate. The viewer has its key, but anybody may have issued it.
    pub certificate: Option<Box<dyn ViewerChain>>,
}

/// The certificates that a viewer has sent.
pub trait ViewerChain: fmt::Debug + Send + Sync {
    /// The subject (RFC 4514), if one of `roots` vouches for it at `now`, in seconds since 1970.
    fn verify(&self, roots: &ClientRoots, now: u64) -> Result<HeaderValue, CertificateError>;
}

/// Why a viewer's certificate is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CertificateError {
    #[error("this needs a client certificate, over HTTPS")]
    Missing,
    #[error("the client certificate has expired, or is not valid yet")]
    Expired,
    #[error("the client certificate is revoked")]
    Revoked,
    #[error("the client certificate is not from a CA of this site")]
    UnknownIssuer,
    #[error(
        "the client certificate is invalid: it needs version 3, and may not be a CA's or only a server's"
    )]
    Invalid,
    #[error("the site's client_roots cannot be read")]
    Roots,
}

/// One connection of one viewer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ViewerConnection {
    /// Its [`Channel::id`].
    pub id: u64,
    /// The viewer, since a proxy sends the requests of many over one connection.
    pub viewer: Viewer,
}

/// Whether a request has credentials that authenticate the connection that it is sent on.
#[inline]
pub fn authenticates_connection(request: &RequestHeaders) -> bool {
    request.contains_key(AUTHORIZATION)
        && request.get_all(AUTHORIZATION).iter().any(|value| token(value.as_bytes()).is_some())
}

/// Whether a response is a step of such a handshake. One that only offers the scheme is not.
pub fn continues_handshake(response: &HeaderMap) -> bool {
    let lines = response.get_all(WWW_AUTHENTICATE).iter().map(HeaderValue::as_bytes);
    let mut challenges = lines.flat_map(|line| line.split(|byte| *byte == b','));
    challenges.any(|challenge| token(challenge).is_some_and(|token| !token.is_empty()))
}

/// What follows the scheme, if that is one of [`SCHEMES`].
fn token(credentials: &[u8]) -> Option<&[u8]> {
    let mut words = credentials.trim_ascii().splitn(2, u8::is_ascii_whitespace);
    let scheme = words.next()?;
    let is_known = SCHEMES.iter().any(|known| scheme.eq_ignore_ascii_case(known));
    is_known.then(|| words.next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_connection_schemes_count_and_an_offer_is_no_handshake() {
        for (value, authenticates, continues) in [
            ("NTLM TlRMTVNTUAAB", true, true),
            ("negotiate\tYIIG", true, true),
            ("NTLM", true, false),
            ("Basic realm=\"a\", Negotiate YIIG", false, true),
            ("Bearer NTLM", false, false),
            ("NTLMv9 a", false, false),
        ] {
            let fields = |name| HeaderMap::from_iter([(name, HeaderValue::from_static(value))]);
            assert_eq!(
                authenticates_connection(&fields(AUTHORIZATION).into()),
                authenticates,
                "{value}"
            );
            assert_eq!(continues_handshake(&fields(WWW_AUTHENTICATE)), continues, "{value}");
        }
    }
}
