//! The viewer's address, scheme and host, when there are proxies between viewers and us.
//!
//! Anybody can send `X-Forwarded-For`, `-Proto` and `-Host`. They count only as far as proxies that
//! the operator trusts have written them. `X-Forwarded-For` is read from the right: the viewer is
//! the first address that is not a trusted proxy. `Forwarded` (RFC 7239) is ignored, since a proxy
//! that writes the `X-Forwarded-*` fields passes on whatever its viewer wrote in `Forwarded`.
//!
//! Origins get the viewer's address and scheme from us, and none of the fields that others wrote
//! about them, or about the URL.

use std::net::{IpAddr, SocketAddr};

use http::{HeaderMap, HeaderName, HeaderValue};
use model::policy::origin_request::ForwardedHeaders;
use model::{CacheBehavior, FieldName, Prefix, RequestHeaders, Viewer};

use crate::verdict::Scheme;

const FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
pub(crate) const PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
/// The prefix of all these fields.
const PREFIX: &str = "x-forwarded-";

/// How a request reached our first node, or the first trusted proxy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Arrival<'a> {
    /// The viewer that sent it.
    pub viewer: Viewer,
    /// Whether it came over TLS.
    pub scheme: Scheme,
    /// The host that the viewer requested, if a trusted proxy states one.
    pub host: Option<&'a str>,
}

/// Whether a request that we forward came over TLS, by the field that our first node wrote.
pub fn came_with_tls(headers: &HeaderMap) -> bool {
    headers.get(PROTO).is_some_and(|scheme| scheme == Scheme::Https.as_str())
}

/// How a request with `headers` arrived that `peer` sent to us with `scheme`.
pub fn arrival<'a>(
    trusted: &[Prefix],
    (peer, scheme): (IpAddr, Scheme),
    headers: &'a HeaderMap,
) -> Arrival<'a> {
    let is_trusted = |address| trusted.iter().any(|prefix| prefix.holds(address));
    let mut arrival = Arrival { viewer: Viewer::at(peer), scheme, host: None };
    if !is_trusted(peer) {
        return arrival;
    }
    let mut proxies = 0;
    for member in from_the_right(headers, &FOR) {
        let Some(address) = address(member) else { break };
        arrival.viewer = Viewer::at(address);
        if !is_trusted(address) {
            break;
        }
        proxies += 1;
    }
    // If every proxy appends a member, that of the first proxy has as many after it as there are
    // proxies behind that one. Most proxies write a single member.
    let first_word = |name: &HeaderName| from_the_right(headers, name).take(proxies + 1).last();
    if let Some(stated) = first_word(&PROTO) {
        arrival.scheme = match stated.eq_ignore_ascii_case("https") {
            true => Scheme::Https,
            false => Scheme::Http,
        };
    }
    arrival.host = first_word(&HOST);
    arrival
}

/// Whether `X-Forwarded-For` has `viewer` first, and only other addresses after it. Then trusted
/// proxies have written all of it, since [`arrival`] has read it to its start.
pub(crate) fn begins_with(headers: &HeaderMap, viewer: Viewer) -> bool {
    let mut members = from_the_right(headers, &FOR).map(|member| address(member).map(Viewer::at));
    members.find(|member| member.is_none_or(|it| it == viewer)) == Some(Some(viewer))
        && members.next().is_none()
}

/// Sets the fields that tell the next hop the viewer's scheme, the `port` that it named unless that
/// is the scheme's default, and its `address` if it asks itself. Other headers with an address get
/// that one.
pub fn tell_arrival(
    address: Option<HeaderValue>,
    (scheme, port): (Scheme, Option<u16>),
    headers: &mut RequestHeaders,
) {
    let is_hearsay = |name: &HeaderName| {
        is_read_as(name, |it| is_about_arrival(it) || states_address(it))
            && name != FOR
            && name != PROTO
    };
    if headers.may_have_uncommon() {
        for name in headers.uncommon(is_hearsay) {
            headers.set(&name, address.clone().filter(|_| states_address(name.as_str())));
        }
    }
    headers.set(FOR, address);
    let scheme_value = match scheme {
        Scheme::Http => const { HeaderValue::from_static("http") },
        Scheme::Https => const { HeaderValue::from_static("https") },
    };
    headers.insert(PROTO, scheme_value);
    headers.metadata.port = port.filter(|port| *port != scheme.default_port());
}

/// Removes the headers that make an origin answer for another URL than guards have seen, unless a
/// policy of `behavior` names them.
pub fn drop_url_overrides(behavior: &CacheBehavior, headers: &mut RequestHeaders) {
    let is_named = |name: &HeaderName| {
        let lists = |listed: &[FieldName]| listed.iter().any(|it| it.as_header() == name);
        let forwarded = &behavior.origin_request_policy.headers;
        lists(behavior.cache_policy.headers.listed())
            || !matches!(forwarded, ForwardedHeaders::AllExcept(_)) && lists(forwarded.listed())
    };
    headers.remove_uncommon(|name| is_read_as(name, overrides_url) && !is_named(name));
}

/// Whether `matches` holds for `name` as a CGI program gets it, to which `_` and `.` are `-`.
#[inline]
fn is_read_as(name: &HeaderName, matches: impl Fn(&str) -> bool) -> bool {
    let name = name.as_str();
    // No such name begins otherwise, and most that browsers send do.
    if !matches!(
        name.as_bytes(),
        [b'x' | b'f' | b't' | b'w', ..] | [b'c', b'f' | b'l', ..] | [b'p', b'r', b'o', ..]
    ) {
        return false;
    }
    match name.bytes().any(|byte| matches!(byte, b'_' | b'.')) {
        true => matches(&name.replace(['_', '.'], "-")),
        false => matches(name),
    }
}

fn is_about_arrival(name: &str) -> bool {
    name.starts_with(PREFIX) || matches!(name, "forwarded" | "x-forwarded")
}

/// Whether applications take the client's address from this header, as some proxy writes it.
fn states_address(name: &str) -> bool {
    matches!(
        name,
        "cf-connecting-ip"
            | "cf-connecting-ipv6"
            | "cf-pseudo-ipv4"
            | "client-ip"
            | "fastly-client-ip"
            | "fly-client-ip"
            | "forwarded-for"
            | "proxy-client-ip"
            | "true-client-ip"
            | "wl-proxy-client-ip"
            | "x-appengine-user-ip"
            | "x-azure-clientip"
            | "x-azure-socketip"
            | "x-client-ip"
            | "x-cluster-client-ip"
            | "x-envoy-external-address"
            | "x-original-forwarded-for"
            | "x-originating-ip"
            | "x-real-ip"
            | "x-remote-addr"
            | "x-remote-ip"
            | "x-sucuri-clientip"
    )
}

fn overrides_url(name: &str) -> bool {
    matches!(
        name,
        "x-envoy-original-path"
            | "x-host"
            | "x-http-host-override"
            | "x-original-host"
            | "x-original-uri"
            | "x-original-url"
            | "x-override-url"
            | "x-rewrite-url"
    )
}

/// The viewer's address for [`tell_arrival`]. The standard library's way takes as long as a look-up
/// in the cache.
pub fn spelled(viewer: Viewer) -> Option<HeaderValue> {
    let IpAddr::V4(address) = viewer.address() else {
        return HeaderValue::try_from(viewer.to_string()).ok();
    };
    let mut text = [0; 16];
    let mut end = 0;
    for part in address.octets() {
        for (digit, least) in [(part / 100, 100), (part / 10 % 10, 10), (part % 10, 0)] {
            text[end] = b'0' + digit;
            end += usize::from(part >= least);
        }
        text[end] = b'.';
        end += 1;
    }
    HeaderValue::from_bytes(&text[..end - 1]).ok()
}

/// The members of a list over all its lines, the last one first.
fn from_the_right<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let lines = headers.get_all(name).into_iter().rev();
    // An invalid line counts as one member without an address.
    let members = lines.flat_map(|line| line.to_str().unwrap_or("?").rsplit(','));
    members.map(str::trim).filter(|member| !member.is_empty())
}

/// An address, perhaps with a port, as some load balancers write it.
fn address(member: &str) -> Option<IpAddr> {
    let bare = member.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(member);
    let with_port = || member.parse::<SocketAddr>().ok().map(|address| address.ip());
    bare.parse().ok().or_else(with_port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{fields, sent_fields};

    fn check(peer: &str, sent: &str, expect: (&str, Scheme, Option<&str>)) {
        let trusted = ["10.0.0.0/8", "2001:db8:1::/48"].map(|it| Prefix::parse(it).unwrap());
        let headers = fields(sent);
        let peer_and_scheme = (peer.parse().unwrap(), Scheme::Http);
        let Arrival { viewer, scheme, host } = arrival(&trusted, peer_and_scheme, &headers);
        assert_eq!((viewer.to_string().as_str(), scheme, host), expect, "{peer} {sent}");
    }

    #[test]
    fn fields_from_an_untrusted_peer_are_ignored() {
        let said = "x-forwarded-for:203.0.113.9|x-forwarded-proto:https|x-forwarded-host:b";
        check("192.0.2.1", said, ("192.0.2.1", Scheme::Http, None));
        check("2001:db8:2::1", said, ("2001:db8:2::1", Scheme::Http, None));
    }

    #[test]
    fn the_viewer_is_the_last_address_that_is_not_a_trusted_proxy() {
        for (said, viewer) in [
            ("", "10.0.0.1"),
            ("x-forwarded-for:203.0.113.9", "203.0.113.9"),
            ("x-forwarded-for:1.1.1.1, 203.0.113.9", "203.0.113.9"),
            ("x-forwarded-for:1.1.1.1, 203.0.113.9,10.9.9.9 , ", "203.0.113.9"),
            ("x-forwarded-for:1.1.1.1|x-forwarded-for:203.0.113.9", "203.0.113.9"),
            ("x-forwarded-for:203.0.113.9:1234, 10.0.0.2:80", "203.0.113.9"),
            ("x-forwarded-for:2001:db8::7", "2001:db8::7"),
            ("x-forwarded-for:[2001:db8::7]:99, [2001:db8:1::1]", "2001:db8::7"),
            // Only trusted proxies: the first of them counts as the viewer.
            ("x-forwarded-for:10.0.0.3, 10.0.0.2", "10.0.0.3"),
            // An unreadable member hides everything to its left.
            ("x-forwarded-for:1.1.1.1, unknown, 10.0.0.2", "10.0.0.2"),
            ("x-forwarded-for:1.1.1.1, unknown", "10.0.0.1"),
            ("forwarded:for=203.0.113.9;proto=https", "10.0.0.1"),
        ] {
            check("10.0.0.1", said, (viewer, Scheme::Http, None));
        }
        check(
            "::ffff:10.0.0.1",
            "x-forwarded-for:203.0.113.9",
            ("203.0.113.9", Scheme::Http, None),
        );
    }

    #[test]
    fn scheme_and_host_are_those_of_the_viewers_own_hop() {
        let (http, https) = (Scheme::Http, Scheme::Https);
        for (said, scheme, host) in [
            // As nginx writes it.
            (
                "x-forwarded-for:9.9.9.9|x-forwarded-proto:https|x-forwarded-host:a",
                https,
                Some("a"),
            ),
            ("x-forwarded-for:9.9.9.9|x-forwarded-proto:HTTPS", https, None),
            ("x-forwarded-for:9.9.9.9|x-forwarded-proto:http", http, None),
            // One proxy, which appends to what its viewer made up.
            ("x-forwarded-for:9.9.9.9|x-forwarded-proto:https, http", http, None),
            // Two proxies, of which the inner one states how the outer one connected.
            ("x-forwarded-for:9.9.9.9, 10.0.0.2|x-forwarded-proto:https, http", https, None),
            ("x-forwarded-for:9.9.9.9, 10.0.0.2|x-forwarded-proto:https", https, None),
            ("x-forwarded-for:9.9.9.9, 10.0.0.2|x-forwarded-host:x, a, b", http, Some("a")),
        ] {
            check("10.0.0.1", said, ("9.9.9.9", scheme, host));
        }
    }

    #[test]
    fn a_proxy_that_connects_with_tls_states_how_its_viewer_connected() {
        let trusted = [Prefix::parse("10.0.0.0/8").unwrap()];
        let scheme = |peer: [u8; 4], sent| {
            arrival(&trusted, (peer.into(), Scheme::Https), &fields(sent)).scheme
        };
        assert_eq!(scheme([10, 0, 0, 1], "x-forwarded-proto:http"), Scheme::Http);
        assert_eq!(scheme([10, 0, 0, 1], ""), Scheme::Https);
        assert_eq!(scheme([192, 0, 2, 1], "x-forwarded-proto:http"), Scheme::Https);
    }

    #[test]
    fn origins_get_only_our_own_fields_about_the_viewer() {
        let mut headers = sent_fields(
            "x-forwarded-for:1.1.1.1|x-forwarded-host:evil|x-forwarded-port:1|a:b|forwarded:for=x",
        );
        headers.metadata.port = Some(666);
        let viewer = Viewer::at([192, 0, 2, 1].into());
        tell_arrival(spelled(viewer), (Scheme::Https, Some(443)), &mut headers);
        assert_eq!(headers, sent_fields("a:b|x-forwarded-for:192.0.2.1|x-forwarded-proto:https"));
    }
}
