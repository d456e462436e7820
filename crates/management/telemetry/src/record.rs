//! Records of real-time logs: one line for each request, with the wanted fields.

use http::HeaderName;
use http::header::{ACCEPT, ACCEPT_ENCODING, AUTHORIZATION, COOKIE, PROXY_AUTHORIZATION};
use model::RealTimeLogConfig;
use model::real_time_log::LogField;
use ports::account::Verdict;

use crate::columns::STANDARD;
use crate::line::{Line, escaped, integer, seconds};

/// Bytes of all header fields that a record has.
const HEADERS_BYTES: usize = 800;
/// Header fields that are never told.
const SECRET: [HeaderName; 3] = [AUTHORIZATION, PROXY_AUTHORIZATION, COOKIE];

/// The record of a request, with the end of its line.
pub(crate) fn write(config: &RealTimeLogConfig, line: &Line<'_>) -> Vec<u8> {
    let mut fields = config.fields.clone();
    fields.sort_unstable();
    fields.dedup();
    let mut record = Vec::with_capacity(256);
    for field in fields {
        let before = record.len();
        write_field(field, line, &mut record);
        if record.len() == before {
            record.push(b'-');
        }
        record.push(b'\t');
    }
    record.pop();
    record.push(b'\n');
    record
}

fn write_field(field: LogField, line: &Line<'_>, out: &mut Vec<u8>) {
    let header = |name: HeaderName| line.field(&name).unwrap_or_default();
    match field.as_str() {
        "timestamp" => seconds(line.ended, out),
        "c-ip-version" => {
            let version = line.account.viewer.map(|viewer| viewer.address().is_ipv4());
            out.extend(version.map_or("", |is_v4| if is_v4 { "IPv4" } else { "IPv6" }).as_bytes());
        }
        "cs-uri-stem" => {
            let path = line.account.path.as_ref().map_or("", |path| path.as_str());
            escaped(path.as_bytes(), out);
        }
        "cs-accept-encoding" => escaped(header(ACCEPT_ENCODING), out),
        "cs-accept" => escaped(header(ACCEPT), out),
        "cs-headers" => {
            escaped(told(line, |name, value| format!("{name}:{value}\n")).as_bytes(), out)
        }
        "cs-header-names" => escaped(told(line, |name, _| format!("{name}\n")).as_bytes(), out),
        "cs-headers-count" => integer(line.said.headers.len(), out),
        "c-country" => {
            let country = line.said.country.as_ref();
            out.extend(country.map_or("", |country| country.as_str()).as_bytes());
        }
        "cache-behavior-path-pattern" => {
            let behavior = line.account.target.as_ref().map(|target| target.behavior());
            let pattern = behavior.and_then(|behavior| behavior.path_pattern.as_ref());
            escaped(pattern.map_or("*", |pattern| pattern.as_str()).as_bytes(), out);
        }
        "origin-fbl" => origin(line, line.account.time_to_head, out),
        "origin-lbl" => origin(line, line.account.took, out),
        name => {
            let name = standard(name);
            if let Some((_, write)) = STANDARD.iter().find(|(other, _)| *other == name) {
                write(line, out);
            }
        }
    }
}

/// What standard logs call the same value. These two kinds of logs swap the names of two hosts.
fn standard(name: &str) -> &str {
    match name {
        "cs-host" => "x-host-header",
        "x-host-header" | "primary-distribution-id" => "cs(Host)",
        "cs-user-agent" => "cs(User-Agent)",
        "cs-referer" => "cs(Referer)",
        "cs-cookie" => "cs(Cookie)",
        other => other,
    }
}

/// How long the next hop took, if it was asked.
fn origin(line: &Line<'_>, took: std::time::Duration, out: &mut Vec<u8>) {
    if matches!(line.account.verdict, Verdict::Forwarded(_) | Verdict::Revalidated(_)) {
        seconds(took, out);
    }
}

/// The header fields that may be told, cut off where they are too long.
fn told(line: &Line<'_>, write: impl Fn(&HeaderName, &str) -> String) -> String {
    let fields = line.said.headers.iter().filter(|(name, _)| !SECRET.contains(name));
    let mut text = String::new();
    for (name, value) in fields {
        let field = write(name, &String::from_utf8_lossy(value.as_bytes()));
        if text.len() + field.len() > HEADERS_BYTES {
            break;
        }
        text.push_str(&field);
    }
    text
}
