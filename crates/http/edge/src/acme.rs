//! Challenges: a certificate authority asks whether a host is ours, before it issues the
//! certificate that the mesh has ordered.
//!
//! It may ask any edge. The answers are in the log, only for hosts with an order under way, and
//! other requests for such paths go on to the host's distribution.

use control::acme::Proof;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use model::{Host, Path};
use ports::{Account, Body};
use serve::{Response, World};
use sha2::{Digest, Sha256};

/// The path of a token (RFC 8555 §8.3).
const PATH: &str = "/.well-known/acme-challenge/";

/// The answer, if the request is for one. It comes before redirects, and whatever the distribution
/// allows.
pub(crate) fn answer(
    world: &World,
    method: &Method,
    host: &Host,
    path: &Path,
    account: &mut Account,
) -> Option<Response> {
    let token = path.as_str().strip_prefix(PATH)?;
    let state = world.ledger.state();
    let is_asked = |answer: &String| {
        let known = answer.split_once('.').map(|(known, _)| known);
        known.is_some_and(|known| is_same(known.as_bytes(), token.as_bytes()))
    };
    let answer = state.acme().answers(host, Proof::Http).find(is_asked)?;
    account.detail = Some("acme-challenge");
    account.host = Some(host.clone());
    account.path = Some(path.clone());
    let mut headers = HeaderMap::new();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let body = match *method {
        Method::HEAD => Body::Empty,
        _ => Body::from_bytes(answer.into()),
    };
    Some(Response::new(StatusCode::OK, headers, body))
}

/// Compares in a time that does not tell where the two differ.
fn is_same(one: &[u8], other: &[u8]) -> bool {
    let differences = one.iter().zip(other).fold(0, |all, (one, other)| all | (one ^ other));
    one.len() == other.len() && differences == 0
}

/// What the certificate for a TLS connection of the authority must contain (RFC 8737 §3), if `host`
/// has an order under way.
pub fn tls_challenge(world: &World, host: &Host) -> Option<[u8; 32]> {
    let answer = world.ledger.state().acme().answers(host, Proof::Tls).next()?;
    Some(Sha256::digest(answer).into())
}
