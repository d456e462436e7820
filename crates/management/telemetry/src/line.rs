//! One request, as the columns of an access log see it.

use std::io::Write;
use std::net::IpAddr;
use std::time::Duration;

use http::{HeaderName, StatusCode, Version};
use model::date::utc;
use model::{Tier, Viewer};
use ports::account::{BrokenBy, Fault, Source, TOLD, Verdict};
use ports::{Account, Said};

/// A request whose response has ended.
pub(crate) struct Line<'a> {
    pub(crate) account: &'a Account,
    pub(crate) said: &'a Said,
    /// The name of this edge.
    pub(crate) edge: &'a str,
    /// When it ended, since 1970.
    pub(crate) ended: Duration,
    /// The same in words.
    pub(crate) date: &'a Stamp,
    /// Tells it from all others.
    pub(crate) id: u128,
    pub(crate) with_cookies: bool,
}

impl Line<'_> {
    /// The header field `name` of the request, if it was sent. Credentials are never told.
    pub(crate) fn field(&self, name: &HeaderName) -> Option<&[u8]> {
        let place = TOLD.iter().position(|told| told == name)?;
        self.said.fields[place].as_ref().map(http::HeaderValue::as_bytes)
    }

    /// The path without its query.
    pub(crate) fn stem(&self) -> &str {
        self.account.path.as_ref().map_or("", |path| path.without_query())
    }

    /// The query.
    pub(crate) fn query(&self) -> &str {
        self.account.path.as_ref().and_then(|path| path.query()).unwrap_or_default()
    }

    /// The version of HTTP, as in a request line.
    pub(crate) fn protocol(&self) -> &'static str {
        match self.account.protocol {
            Some(Version::HTTP_10) => "HTTP/1.0",
            Some(Version::HTTP_2) => "HTTP/2.0",
            Some(Version::HTTP_3) => "HTTP/3.0",
            Some(_) | None => "HTTP/1.1",
        }
    }

    /// The result when the response began, in CloudFront's words.
    pub(crate) fn first_result(&self) -> &'static str {
        let Account { fault, verdict, status, detail, collapsed, .. } = self.account;
        match (fault, verdict) {
            (Some(_), _) if *detail == Some("to-https") => "Redirect",
            (None, Verdict::None) if *detail == Some("rule-redirect") => "Redirect",
            (Some(Fault::Request), _) if *status == StatusCode::TOO_MANY_REQUESTS => {
                "LimitExceeded"
            }
            (Some(_), _) => "Error",
            (None, Verdict::Hit | Verdict::Stale) => "Hit",
            (None, Verdict::Revalidated(_)) => "RefreshHit",
            (None, Verdict::Forwarded(_)) if status.is_server_error() => "Error",
            (None, Verdict::Forwarded(_)) if *collapsed => "Hit",
            (None, Verdict::Forwarded(_) | Verdict::None) => "Miss",
        }
    }

    /// The result when it had ended.
    pub(crate) fn result(&self) -> &'static str {
        match self.account.broken_by {
            Some(BrokenBy::Asker | BrokenBy::Origin | BrokenBy::Node | BrokenBy::Purge) => "Error",
            None => self.first_result(),
        }
    }

    /// The same, or why it is an error.
    pub(crate) fn detailed_result(&self) -> &'static str {
        let Account { broken_by, detail, source, verdict, .. } = self.account;
        let result = self.result();
        match (result, broken_by, detail) {
            ("Error", Some(BrokenBy::Asker), _) => "ClientCommError",
            ("Error", Some(BrokenBy::Origin), _) => "OriginReadError",
            ("Error", _, Some("ClientGeoBlocked")) => "ClientGeoBlocked",
            ("Error", _, Some("method")) => "InvalidRequestMethod",
            ("Error", _, Some("large-head")) => "InvalidRequestHeader",
            ("Error", _, Some("bad-host" | "bad-target")) => "InvalidRequest",
            ("Error", _, Some("origin-unreachable")) => "OriginConnectError",
            ("Error", _, Some("origin-timed-out")) => "OriginCommError",
            ("Error", ..) if *source == Source::Origin => "OriginError",
            ("Miss", ..) if *verdict == Verdict::None => "MissGeneratedResponse",
            ("Hit", ..) if matches!(source, Source::Peer(_, Tier::Shield)) => "OriginShieldHit",
            _ => result,
        }
    }
}

/// A second in the forms that logs need.
#[derive(Default)]
pub(crate) struct Stamp {
    second: u64,
    /// `2026-12-24`
    pub(crate) day: String,
    /// `05:00:00`
    pub(crate) time: String,
    /// `24/Dec/2026:05:00:00 +0000`
    pub(crate) common: String,
}

impl Stamp {
    /// Moves it to a time since 1970.
    pub(crate) fn turn(&mut self, time: Duration) {
        if self.second == time.as_secs() && !self.day.is_empty() {
            return;
        }
        let at = utc(time);
        let (hour, minute, second) = at.as_hms();
        self.second = time.as_secs();
        self.day = at.date().to_string();
        self.time = format!("{hour:02}:{minute:02}:{second:02}");
        self.common =
            format!("{:02}/{:.3}/{}:{} +0000", at.day(), at.month(), at.year(), self.time);
    }
}

/// Writes `text` with escapes for everything that has a meaning in a log or a terminal.
pub(crate) fn escaped(text: &[u8], out: &mut Vec<u8>) {
    let is_special = |byte: &u8| SPECIAL[usize::from(*byte)];
    let mut rest = text;
    while let Some(at) = rest.iter().position(is_special) {
        out.extend(&rest[..at]);
        out.extend([b'%', HEX[usize::from(rest[at] >> 4)], HEX[usize::from(rest[at] & 15)]]);
        rest = &rest[at + 1..];
    }
    out.extend(rest);
}

const HEX: &[u8; 16] = b"0123456789ABCDEF";

/// The bytes that CloudFront encodes.
static SPECIAL: [bool; 256] = {
    let mut special = [false; 256];
    let mut at = 0;
    while at < special.len() {
        special[at] = at <= 0x20 || at >= 0x7f;
        at += 1;
    }
    let signs = b"<>\"#%{}|\\^~[]`'";
    at = 0;
    while at < signs.len() {
        special[signs[at] as usize] = true;
        at += 1;
    }
    special
};

/// Writes a number.
pub(crate) fn integer(number: impl itoa::Integer, out: &mut Vec<u8>) {
    out.extend(itoa::Buffer::new().format(number).as_bytes());
}

/// Writes a time in seconds, with three decimals.
pub(crate) fn seconds(time: Duration, out: &mut Vec<u8>) {
    integer(time.as_secs(), out);
    let ms = time.subsec_millis();
    out.push(b'.');
    out.extend([ms / 100, ms / 10 % 10, ms % 10].map(|digit| b'0' + digit as u8));
}

/// A new request id: 32 random hex digits.
pub fn new_request_id() -> http::HeaderValue {
    let mut digits = Vec::with_capacity(32);
    hex(rand::random(), &mut digits);
    http::HeaderValue::from_maybe_shared(bytes::Bytes::from(digits))
        .expect("digits are a header value")
}

/// Writes 32 digits.
pub(crate) fn hex(number: u128, out: &mut Vec<u8>) {
    let digits = number.to_be_bytes().map(|byte| [byte >> 4, byte & 15]);
    let digits = digits.as_flattened().iter();
    out.extend(digits.map(|digit| digit + if *digit < 10 { b'0' } else { b'a' - 10 }));
}

/// Writes an address.
pub(crate) fn address(viewer: Viewer, out: &mut Vec<u8>) {
    match viewer.address() {
        IpAddr::V4(address) => {
            let [a, b, c, d] = address.octets();
            integer(a, out);
            for part in [b, c, d] {
                out.push(b'.');
                integer(part, out);
            }
        }
        IpAddr::V6(address) => write!(out, "{address}").expect("memory takes everything"),
    }
}
