//! The header of the PROXY protocol, with which a balancer states the viewer's address before the
//! first byte of a connection: version 1 is text, version 2 is binary.
//!
//! Parsing is strict, as for HTTP: the published parsers accept a port like `+80` or a missing
//! space. Addresses of other kinds than TCP, and fields after the addresses, are skipped, as the
//! specification demands (haproxy.org, proxy-protocol.txt, §2).

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use model::limits::PROXY_HEADER_BYTES_MAX;

const PREFIX: &[u8] = b"PROXY ";
const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
/// Bytes of the longest header of version 1.
const TEXT_BYTES_MAX: usize = 107;
/// Bytes before the addresses in version 2.
const FIXED_BYTES: usize = 16;

/// A complete header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    /// Its length.
    pub(crate) bytes: usize,
    /// The viewer; none if the balancer speaks for itself, for example to check our health.
    pub(crate) viewer: Option<SocketAddr>,
}

/// A connection does not begin with a valid header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the proxy did not send a valid header of the PROXY protocol")]
pub(crate) struct Malformed;

/// Parses the header at the start of `input`; `None` if it is not complete.
pub(crate) fn parse(input: &[u8]) -> Result<Option<Header>, Malformed> {
    let begins = |whole: &[u8]| input.starts_with(whole) || whole.starts_with(input);
    match (begins(PREFIX), begins(SIGNATURE)) {
        (true, _) => text(input),
        (false, true) => binary(input),
        (false, false) => Err(Malformed),
    }
}

fn text(input: &[u8]) -> Result<Option<Header>, Malformed> {
    let end = input.iter().take(TEXT_BYTES_MAX).position(|byte| *byte == b'\n');
    let Some(end) = end else {
        return if input.len() < TEXT_BYTES_MAX { Ok(None) } else { Err(Malformed) };
    };
    let line = input[..end].strip_suffix(b"\r").and_then(|line| std::str::from_utf8(line).ok());
    let words: Vec<&str> = line.ok_or(Malformed)?.split(' ').collect();
    let viewer = match words[..] {
        ["PROXY", "UNKNOWN", ..] => None,
        ["PROXY", "TCP4", from, to, from_port, to_port] => {
            Some(ends::<Ipv4Addr>([from, to], [from_port, to_port])?)
        }
        ["PROXY", "TCP6", from, to, from_port, to_port] => {
            Some(ends::<Ipv6Addr>([from, to], [from_port, to_port])?)
        }
        _ => return Err(Malformed),
    };
    Ok(Some(Header { bytes: end + 1, viewer }))
}

/// The first of two ends of a connection; the second must be valid too.
fn ends<T: FromStr + Into<IpAddr>>(
    addresses: [&str; 2],
    ports: [&str; 2],
) -> Result<SocketAddr, Malformed> {
    let [from, to] = addresses.map(str::parse::<T>);
    match (from, to, ports.map(port)) {
        (Ok(from), Ok(_), [Ok(port), Ok(_)]) => Ok(SocketAddr::new(from.into(), port)),
        _ => Err(Malformed),
    }
}

/// A port in digits, without a sign or leading zeros.
fn port(text: &str) -> Result<u16, Malformed> {
    let port: u16 = text.parse().map_err(|_| Malformed)?;
    if port.to_string() == text { Ok(port) } else { Err(Malformed) }
}

fn binary(input: &[u8]) -> Result<Option<Header>, Malformed> {
    let Some((fixed, rest)) = input.split_at_checked(FIXED_BYTES) else { return Ok(None) };
    let length = usize::from(u16::from_be_bytes([fixed[14], fixed[15]]));
    let bytes = FIXED_BYTES + length;
    if bytes > PROXY_HEADER_BYTES_MAX {
        return Err(Malformed);
    }
    let Some(addresses) = rest.get(..length) else { return Ok(None) };
    let viewer = match (fixed[12], fixed[13]) {
        // The balancer itself, or a viewer whose address it does not know.
        (0x20, _) | (0x21, 0x00) => None,
        // UDP and UNIX sockets: valid, and treated like an unknown address (§2.2).
        (0x21, 0x12 | 0x22 | 0x31 | 0x32) => None,
        (0x21, 0x11) => Some(source::<4>(addresses)?),
        (0x21, 0x21) => Some(source::<16>(addresses)?),
        _ => return Err(Malformed),
    };
    Ok(Some(Header { bytes, viewer }))
}

/// The source among two addresses of `N` bytes, followed by two ports.
fn source<const N: usize>(addresses: &[u8]) -> Result<SocketAddr, Malformed>
where
    IpAddr: From<[u8; N]>,
{
    let (from, _) = addresses.split_first_chunk::<N>().ok_or(Malformed)?;
    let port = addresses.get(2 * N..2 * N + 4).ok_or(Malformed)?;
    Ok(SocketAddr::new(IpAddr::from(*from), u16::from_be_bytes([port[0], port[1]])))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A header of version 2.
    fn binary(command: u8, kind: u8, content: &[u8]) -> Vec<u8> {
        let length = (content.len() as u16).to_be_bytes();
        [SIGNATURE, &[command, kind], &length, content].concat()
    }

    /// `rest` must not change what is found, and no part of the header may pass for a whole one.
    fn check(header: &[u8], expect: Result<Option<&str>, Malformed>) {
        let shown = header.escape_ascii();
        let expect = expect.map(|viewer| {
            let viewer = viewer.map(|viewer| viewer.parse().unwrap());
            Some(Header { bytes: header.len(), viewer })
        });
        assert_eq!(parse(&[header, b"GET /"].concat()), expect, "{shown}");
        for cut in 0..header.len() {
            let part = parse(&header[..cut]);
            assert!(part == Ok(None) || part == Err(Malformed) && expect.is_err(), "{cut} {shown}");
        }
    }

    #[test]
    fn version_1_is_a_line_of_text() {
        check(b"PROXY TCP4 192.0.2.7 10.0.0.1 56324 443\r\n", Ok(Some("192.0.2.7:56324")));
        check(b"PROXY TCP6 2001:db8::7 2001:db8::1 1 0\r\n", Ok(Some("[2001:db8::7]:1")));
        check(b"PROXY UNKNOWN\r\n", Ok(None));
        check(b"PROXY UNKNOWN what ever 1 2\r\n", Ok(None));
        for bad in [
            &b"PROXY TCP4 192.0.2.7 10.0.0.1 56324 443\n"[..],
            b"PROXY TCP4 192.0.2.7 10.0.0.1 56324\r\n",
            b"PROXY TCP4  192.0.2.7 10.0.0.1 1 2\r\n",
            b"PROXY TCP4 192.0.2.7 10.0.0.1 +1 2\r\n",
            b"PROXY TCP4 192.0.2.7 10.0.0.1 01 2\r\n",
            b"PROXY TCP4 192.0.2.7 10.0.0.1 65536 2\r\n",
            b"PROXY TCP4 192.0.2.7 x 1 2\r\n",
            b"PROXY TCP4 2001:db8::7 10.0.0.1 1 2\r\n",
            b"PROXY TCP5 192.0.2.7 10.0.0.1 1 2\r\n",
            b"PROXY\r\n",
            b"proxy UNKNOWN\r\n",
            b"GET / HTTP/1.1\r\n",
            &[b"PROXY UNKNOWN", &[b' '; 100][..], b"\r\n"].concat(),
        ] {
            check(bad, Err(Malformed));
        }
    }

    #[test]
    fn version_2_is_binary() {
        let four = [192, 0, 2, 7, 10, 0, 0, 1, 0xdc, 4, 1, 0xbb];
        let more = [&four[..], &[4, 0, 1, 0]].concat();
        let six = [&[0x20, 1, 0xd, 0xb8][..], &[0; 28], &[0, 80, 0, 80]].concat();
        check(&binary(0x21, 0x11, &four), Ok(Some("192.0.2.7:56324")));
        check(&binary(0x21, 0x11, &more), Ok(Some("192.0.2.7:56324")));
        check(&binary(0x21, 0x21, &six), Ok(Some("[2001:db8::]:80")));
        check(&binary(0x20, 0x11, &four), Ok(None));
        check(&binary(0x20, 0, &[]), Ok(None));
        check(&binary(0x21, 0, &[]), Ok(None));
        check(&binary(0x21, 0x12, &four), Ok(None));
        check(&binary(0x21, 0x22, &six), Ok(None));
        check(&binary(0x21, 0x31, &[0; 216]), Ok(None));
        check(&binary(0x21, 0x32, &[0; 216]), Ok(None));
        for (command, kind, content) in [
            (0x11, 0x11, &four[..]),
            (0x22, 0x11, &four),
            (0x21, 0x13, &four),
            (0x21, 0x41, &four),
            (0x21, 0x11, &four[..11]),
            (0x21, 0x21, &four),
        ] {
            check(&binary(command, kind, content), Err(Malformed));
        }
        let room = PROXY_HEADER_BYTES_MAX - FIXED_BYTES;
        check(&binary(0x20, 0, &vec![0; room]), Ok(None));
        check(&binary(0x20, 0, &vec![0; room + 1]), Err(Malformed));
    }

    proptest! {
        #[test]
        fn anything_is_parsed_without_a_panic(mut input: Vec<u8>, kind in 0..3) {
            let start = [&b""[..], PREFIX, SIGNATURE][kind as usize];
            input.splice(0..0, start.iter().copied());
            if let Ok(Some(header)) = parse(&input) {
                prop_assert!(header.bytes <= input.len());
            }
        }
    }
}
