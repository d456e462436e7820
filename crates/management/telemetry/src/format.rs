//! The forms of a line in an access log.

use std::io::Write;

use http::header::{REFERER, USER_AGENT};
use model::LogFormat;

use crate::columns::STANDARD;
use crate::line::{Line, address, integer};

/// Columns whose values are numbers.
const NUMBERS: [&str; 9] = [
    "fle-encrypted-fields",
    "sc-bytes",
    "sc-status",
    "cs-bytes",
    "time-taken",
    "c-port",
    "time-to-first-byte",
    "sc-content-len",
    "sc-range-start",
];

/// What comes before the first line of a file.
pub(crate) fn head(format: LogFormat) -> Vec<u8> {
    match format {
        LogFormat::Cloudfront => {
            let names = STANDARD.map(|(name, _)| name).join(" ");
            format!("#Version: 1.0\n#Fields: {names}\n").into_bytes()
        }
        LogFormat::Json | LogFormat::Combined => Vec::new(),
    }
}

/// Writes `line` with its end.
pub(crate) fn write(format: LogFormat, line: &Line<'_>, out: &mut Vec<u8>) {
    match format {
        LogFormat::Cloudfront => cloudfront(line, out),
        LogFormat::Json => json(line, out),
        LogFormat::Combined => combined(line, out),
    }
    out.push(b'\n');
}

fn cloudfront(line: &Line<'_>, out: &mut Vec<u8>) {
    for (at, (_, write)) in STANDARD.iter().enumerate() {
        if at > 0 {
            out.push(b'\t');
        }
        let before = out.len();
        write(line, out);
        if out.len() == before {
            out.push(b'-');
        }
    }
}

/// The same columns; those without a value are left out.
fn json(line: &Line<'_>, out: &mut Vec<u8>) {
    let mut value = Vec::new();
    for (at, (name, write)) in STANDARD.iter().enumerate() {
        value.clear();
        write(line, &mut value);
        if value.is_empty() {
            continue;
        }
        out.push(if at == 0 { b'{' } else { b',' });
        // What is written has only printable ASCII, and no quotes or backslashes.
        let quote: &[u8] = if NUMBERS.contains(name) { b"" } else { b"\"" };
        for part in [b"\"", name.as_bytes(), b"\":", quote, &value, quote] {
            out.extend(part);
        }
    }
    if let Some(country) = line.said.country {
        write!(out, ",\"c-country\":\"{country}\"").expect("memory takes everything");
    }
    if let Some(rules) = &line.account.rules {
        write!(out, ",\"x-shoal-rules\":\"{}\"", rules.names()).expect("memory takes everything");
    }
    out.push(b'}');
}

fn combined(line: &Line<'_>, out: &mut Vec<u8>) {
    match line.account.viewer {
        Some(viewer) => address(viewer, out),
        None => out.push(b'-'),
    }
    let method = line.account.method.as_str();
    for part in [" - - [", &line.date.common, "] \"", method, " "] {
        out.extend(part.as_bytes());
    }
    let path = line.account.path.as_ref().map_or("-", |path| path.as_str());
    quoted(path.as_bytes(), out);
    out.push(b' ');
    out.extend(line.protocol().as_bytes());
    out.extend(b"\" ");
    integer(line.account.status.as_u16(), out);
    out.push(b' ');
    integer(line.account.sent_bytes, out);
    for name in [REFERER, USER_AGENT] {
        out.extend(b" \"");
        quoted(line.field(&name).filter(|value| !value.is_empty()).unwrap_or(b"-"), out);
        out.push(b'"');
    }
}

/// Writes `text` between quotes as nginx does.
fn quoted(text: &[u8], out: &mut Vec<u8>) {
    let is_special = |byte: &u8| (*byte == b'"') | (*byte == b'\\') | !(0x20..0x7f).contains(byte);
    // Without an early exit, the compiler tests many bytes at once.
    let has_special = text.iter().fold(false, |found, byte| found | is_special(byte));
    let mut rest = text;
    while has_special && let Some(at) = rest.iter().position(is_special) {
        out.extend(&rest[..at]);
        write!(out, "\\x{:02X}", rest[at]).expect("memory takes everything");
        rest = &rest[at + 1..];
    }
    out.extend(rest);
}
