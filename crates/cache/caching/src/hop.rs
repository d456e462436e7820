//! Hop-by-hop fields: they describe a connection, not a message (RFC 9110 §7.6.1).
//!
//! They are removed from every request and response on arrival, before anything is decided, stored
//! or forwarded. `Trailer` stays, since trailers are forwarded (RFC 9110 §6.6.2). `Connection`
//! cannot remove fields that a cache or router depends on.

use http::HeaderMap;
use http::header::{
    CACHE_CONTROL, CONNECTION, CONTENT_LENGTH, HOST, HeaderName, HeaderValue, PROXY_AUTHENTICATE,
    PROXY_AUTHORIZATION, TE, TRANSFER_ENCODING, UPGRADE,
};
use model::RequestHeaders;
use model::fields::NameSet;
use smallvec::SmallVec;

use crate::field;
use crate::forward::CDN_LOOP;

/// Fields that are always removed, whether or not `Connection` lists them.
static HOP_BY_HOP: NameSet<9> = NameSet::new([
    // Lists the others; each hop writes its own.
    CONNECTION,
    // Timeouts of one connection (RFC 9112 §9.3); never registered, so often not listed.
    HeaderName::from_static("keep-alive"),
    // What old clients send to a proxy instead of Connection (RFC 9112 §C.2.2).
    HeaderName::from_static("proxy-connection"),
    // Credentials and challenges for the next proxy only (RFC 9110 §11.7, RFC 9111 §3.1).
    PROXY_AUTHENTICATE,
    PROXY_AUTHORIZATION,
    HeaderName::from_static("proxy-authentication-info"),
    // Which transfer codings and trailers the next hop takes (RFC 9110 §10.1.4).
    TE,
    // How this hop's body is framed; the next one frames its own (RFC 9112 §6.1).
    TRANSFER_ENCODING,
    // Offers another protocol on this connection (RFC 9110 §7.8).
    UPGRADE,
]);

/// Fields for all recipients, which `Connection` must not list (RFC 9110 §7.6.1). Without
/// `Cache-Control`, a `no-store` would be lost; without `Host`, the request would have no target.
static END_TO_END: [HeaderName; 2] = [CACHE_CONTROL, HOST];

/// The `Content-Length` of a message, if it has a valid one.
pub fn stated_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(http::header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Whether `Connection` cannot remove a field. An attacker who builds a loop would list `CDN-Loop`
/// first (RFC 8586 §3).
fn is_end_to_end(name: &HeaderName) -> bool {
    END_TO_END.contains(name) || *name == CDN_LOOP
}

/// Whether a field called `name` always ends at this hop.
#[inline]
pub fn is_hop_by_hop(name: &HeaderName) -> bool {
    // Every header of a response is tested, and this is quicker than the set.
    let is_candidate = match *name {
        CONNECTION | TE | TRANSFER_ENCODING | UPGRADE => true,
        _ => matches!(name.as_str().as_bytes(), [b'k', ..] | [b'p', b'r', b'o', ..]),
    };
    debug_assert!(is_candidate || !HOP_BY_HOP.contains(name), "{name} is no candidate");
    is_candidate && HOP_BY_HOP.contains(name)
}

/// Sets `Content-Length`. Most responses have it already.
pub fn set_length(headers: &mut HeaderMap, bytes: u64) {
    let known = headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    if known != Some(bytes) {
        headers.insert(CONTENT_LENGTH, HeaderValue::from(bytes));
    }
}

/// Removes the fields that `Connection` lists and those that end at this hop anyway.
pub fn strip_hop_by_hop(headers: &mut HeaderMap) {
    for name in ending(headers) {
        headers.remove(name);
    }
}

/// The same for a request. Returns the names that `Connection` lists or that were removed.
#[inline]
pub fn strip_request_hop_by_hop(headers: &mut RequestHeaders) -> Vec<HeaderName> {
    let names =
        if headers.may_have_any(&HOP_BY_HOP) { ending(headers).into_vec() } else { Vec::new() };
    names.iter().for_each(|name| drop(headers.remove(name)));
    names
}

/// The names of the fields that end at this hop.
fn ending(headers: &HeaderMap) -> SmallVec<[HeaderName; 3]> {
    let mut ending = SmallVec::from_iter(headers.keys().filter(|it| is_hop_by_hop(it)).cloned());
    if !ending.is_empty() {
        // The usual option is among them already, if there is such a field.
        let options = field::all_members(headers, &CONNECTION).filter(|it| *it != b"keep-alive");
        let listed = options.filter_map(|option| HeaderName::from_bytes(option).ok());
        ending.extend(listed.filter(|name| !is_end_to_end(name)));
    }
    ending
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::fields;

    /// Hits look for them among the others alone.
    #[test]
    fn none_is_a_common_name_of_stored_fields() {
        let lines = HOP_BY_HOP.names().iter().map(|name| (name.clone(), HeaderValue::from(1)));
        let packed = model::Fields::pack(&lines.collect());
        assert_eq!(Vec::from_iter(packed.uncommon_names()), HOP_BY_HOP.names());
    }

    #[test]
    fn hop_by_hop_fields_are_removed() {
        // RFC 9110 §7.6.1.
        let mut headers = fields(
            "connection:close, X-Hop|connection:,other, not a name|x-hop:1|other:2|keep-alive:9|\
             proxy-connection:a|te:trailers|trailer:x|transfer-encoding:chunked|upgrade:h2c|\
             proxy-authenticate:a|proxy-authorization:b|proxy-authentication-info:c|\
             x-kept:1|date:x",
        );
        strip_hop_by_hop(&mut headers);
        assert_eq!(headers, fields("trailer:x|x-kept:1|date:x"));
    }

    #[test]
    fn connection_cannot_remove_what_a_cache_depends_on() {
        // RFC 9110 §7.6.1: a sender must not list a field meant for all recipients.
        let kept = "cache-control:no-store|host:a|cdn-loop:x";
        let mut headers = fields(&format!("connection:Cache-Control, host, CDN-Loop|{kept}"));
        strip_hop_by_hop(&mut headers);
        assert_eq!(headers, fields(kept));
    }
}
