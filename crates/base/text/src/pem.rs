//! PEM (RFC 7468) as people join and paste it, rewritten in the form that every parser reads.
//!
//! Parsers look for a boundary at the start of a line and skip all other text. So they lose a
//! certificate without an error if it is indented, or follows another one without a line end.

use std::path::Path;

use pem::{EncodeConfig, LineEnding, Pem};

use crate::Error;
use crate::decode::decode_lossy;
pub use crate::error::PemError;

/// Bytes of a PEM file: a system's bundle of all public CAs has about 250 KB.
pub const BYTES_MAX: usize = 4 << 20;

/// Reads a file and [normalizes](normalize) it.
pub fn read(path: impl AsRef<Path>) -> Result<String, Error> {
    let path = path.as_ref();
    decode(&crate::read_bytes(path, BYTES_MAX)?).map_err(|cause| Error::new(path.display(), cause))
}

/// The text around the blocks is not read, so its encoding does not matter.
fn decode(bytes: &[u8]) -> Result<String, PemError> {
    let (text, has_errors) = decode_lossy(bytes);
    Some(normalize(&text)?).filter(|it| !(it.is_empty() && has_errors)).ok_or(PemError::Binary)
}

/// The [`blocks`] of `text` in the strict form of RFC 7468 §3, without the text around them.
pub fn normalize(text: &str) -> Result<String, PemError> {
    let strict = EncodeConfig::new().set_line_ending(LineEnding::LF);
    Ok(blocks(text)?.iter().map(|block| pem::encode_config(block, strict)).collect())
}

/// The blocks in `text`. An encrypted key is left out, and is an error if there is nothing else.
pub fn blocks(text: &str) -> Result<Vec<Pem>, PemError> {
    // The parser takes an empty line for the end of headers, which only encrypted keys in OpenSSL's
    // older form have (RFC 1421 §4.6.1.1).
    let is_header = |line: &str| ["Proc-Type:", "DEK-Info:"].iter().any(|it| line.contains(it));
    let lines = text.lines().zip(std::iter::once("").chain(text.lines()));
    let lines = lines.filter(|(line, above)| !line.trim().is_empty() || is_header(above));
    let joined = Vec::from_iter(lines.map(|(line, _)| line.trim())).join("\n");
    let mut blocks = pem::parse_many(joined).map_err(|_| PemError::Damaged)?;
    // The parser skips a block that lacks its first or its last line.
    if ["-----BEGIN ", "-----END "].iter().any(|it| text.matches(it).count() != blocks.len()) {
        return Err(PemError::Damaged);
    }
    let has_any = !blocks.is_empty();
    blocks.retain(|block| {
        !block.tag().starts_with("ENCRYPTED ") && block.headers().get("Proc-Type").is_none()
    });
    if has_any && blocks.is_empty() { Err(PemError::Encrypted) } else { Ok(blocks) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(letter: &str) -> String {
        let line = letter.repeat(64);
        let rest = letter.repeat(2) + "A";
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
        let key = one.replace("CERTIFICATE", "ENCRYPTED PRIVATE KEY");
        assert_eq!([normalize(legacy), normalize(&key)], [const { Err(PemError::Encrypted) }; 2]);
        assert_eq!(normalize(&format!("{key}{one}")).unwrap(), one);
    }

    #[test]
    fn damaged_block_and_der_are_errors() {
        let one = block("A");
        for second in [
            one[..40].to_owned(),
            format!("{}\n{one}", &one[..40]),
            one.replace("END CERTIFICATE", "END KEY"),
            one[1..].to_owned(),
            one.replace('=', "…"),
        ] {
            assert_eq!(normalize(&format!("{one}{second}")), Err(PemError::Damaged), "{second}");
        }
        assert_eq!(decode(b"\x30\x82\x01\x0a"), Err(PemError::Binary));
    }
}
