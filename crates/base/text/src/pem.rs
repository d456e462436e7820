//! PEM (RFC 7468) as people join and paste it, rewritten in the form that every parser reads.
//!
//! Parsers look for a boundary at the start of a line and skip all other text. So they lose a
//! certificate without an error if it is indented, or follows another one without a line end.

use std::path::Path;

use crate::decode::line_after;
pub use crate::error::PemError;
use crate::{Cause, DecodeError, Error};

/// Bytes of a PEM file: a system's bundle of all public CAs has about 250 KB.
pub const BYTES_MAX: usize = 4 << 20;

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
/// RFC 7468 §2.
const LINE_LENGTH: usize = 64;

/// Reads a file and [normalizes](normalize) it.
pub fn read(path: impl AsRef<Path>) -> Result<String, Error> {
    let path = path.as_ref();
    decode(&crate::read_bytes(path, BYTES_MAX)?).map_err(|cause| Error::new(path.display(), cause))
}

fn decode(bytes: &[u8]) -> Result<String, Cause> {
    let text = match crate::decode(bytes) {
        // The text around the blocks may be in any code page.
        Err(DecodeError::NotUtf8 { .. }) => String::from_utf8_lossy(bytes).into_owned(),
        decoded => decoded?,
    };
    Ok(normalize(&text)?)
}

/// The blocks in `text`, in the strict form of RFC 7468 §3 and without the text around them. An
/// encrypted key is left out, and is an error if there is nothing else.
pub fn normalize(text: &str) -> Result<String, PemError> {
    let line_at = |offset: usize| line_after(&text[..offset]);
    let (mut normal, mut offset, mut encrypted) = (String::new(), 0, None);
    loop {
        let find = |boundary| text[offset..].find(boundary).map(|found| offset + found);
        let (begin, end) = match (find(BEGIN), find(END)) {
            (None, None) => break,
            (Some(begin), None) => return Err(PemError::NoEnd(line_at(begin))),
            (Some(begin), Some(end)) if begin + BEGIN.len() <= end => (begin, end),
            (_, Some(end)) => return Err(PemError::NoBegin(line_at(end))),
        };
        let no_end = || PemError::NoEnd(line_at(begin));
        let (label, body) = text[begin + BEGIN.len()..end].split_once(DASHES).ok_or_else(no_end)?;
        let last_line = format!("{END}{label}{DASHES}");
        if body.contains(BEGIN) || !text[end..].starts_with(&last_line) {
            return Err(no_end());
        }
        offset = end + last_line.len();
        // PKCS #8, and OpenSSL's older form (RFC 1421 §4.6.1.1).
        if label.starts_with("ENCRYPTED ") || body.contains("Proc-Type: 4,ENCRYPTED") {
            encrypted = Some(begin);
            continue;
        }
        let body = wrap(body).map_err(|at| PemError::NotBase64(line_at(end - body.len() + at)))?;
        normal.push_str(&format!("{BEGIN}{label}{DASHES}\n{body}{last_line}\n"));
    }
    match encrypted {
        Some(begin) if normal.is_empty() => Err(PemError::Encrypted(line_at(begin))),
        _ => Ok(normal),
    }
}

/// The base64 in `body` in whole lines, or the offset of a character that does not belong there.
fn wrap(body: &str) -> Result<String, usize> {
    let is_base64 =
        |character: char| character.is_ascii_alphanumeric() || "+/=".contains(character);
    if let Some(stray) = body.find(|it: char| !is_base64(it) && !it.is_whitespace()) {
        return Err(stray);
    }
    let base64: Vec<char> = body.chars().filter(|it| is_base64(*it)).collect();
    Ok(base64.chunks(LINE_LENGTH).flat_map(|line| line.iter().chain(&['\n'])).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(letter: &str) -> String {
        let (line, rest) = (letter.repeat(64), letter.repeat(3));
        format!("-----BEGIN CERTIFICATE-----\n{line}\n{rest}=\n-----END CERTIFICATE-----\n")
    }

    #[test]
    fn no_block_is_lost_however_they_were_joined() {
        let (one, two) = (block("A"), block("b"));
        let both = format!("{one}{two}");
        for saved in [
            both.clone(),
            format!("{}{}", one.trim(), two.trim()),
            format!("\u{feff}{}\u{feff}{two}", one.trim()),
            format!("Bag Attributes\n  name: é\n{one}\n\nsubject=CN = b\n{two}# end"),
            both.replace('\n', " \r\n\r\n    "),
            both.replace('\n', " "),
            both.replace('\n', ""),
        ] {
            assert_eq!(decode(saved.as_bytes()).unwrap(), both, "{saved}");
        }
        assert_eq!(decode(&[b"subject=Z\xfcrich\n", both.as_bytes()].concat()).unwrap(), both);
        assert_eq!(normalize("no block").unwrap(), "");
    }

    #[test]
    fn an_encrypted_key_is_an_error_unless_it_is_beside_a_certificate() {
        let one = block("A");
        let legacy = "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nAA==\n\
                      -----END RSA PRIVATE KEY-----";
        for key in [legacy, &one.replace("CERTIFICATE", "ENCRYPTED PRIVATE KEY")] {
            assert_eq!(normalize(key), Err(PemError::Encrypted(1)));
            assert_eq!(normalize(&format!("{key}{one}")).unwrap(), one);
        }
    }

    #[test]
    fn a_damaged_block_is_named_by_its_line() {
        let one = block("A");
        for (second, error) in [
            (one[..40].to_owned(), PemError::NoEnd(5)),
            (format!("{}\n{one}", &one[..40]), PemError::NoEnd(5)),
            (one.replace("END CERTIFICATE", "END KEY"), PemError::NoEnd(5)),
            (one[1..].to_owned(), PemError::NoBegin(8)),
            (one.replace('=', "…"), PemError::NotBase64(7)),
        ] {
            assert_eq!(normalize(&format!("{one}{second}")), Err(error), "{second}");
        }
    }
}
