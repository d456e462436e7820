//! Digests and encodings for functions. Bytes are strings with one character for each byte.

use base64::Engine as _;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use hmac::{Hmac, KeyInit, Mac};
use md5::Md5;
use sha1::Sha1;
use sha2::{Digest, Sha256};

const LENIENT: GeneralPurposeConfig = GeneralPurposeConfig::new()
    .with_decode_allow_trailing_bits(true)
    .with_decode_padding_mode(DecodePaddingMode::Indifferent);
const BASE64: GeneralPurpose = GeneralPurpose::new(&STANDARD, LENIENT);
const BASE64_URL: GeneralPurpose =
    GeneralPurpose::new(&URL_SAFE, LENIENT.with_encode_padding(false));

/// The digest of `content`, with a key or without.
pub(crate) fn digest(algorithm: &str, key: Option<&str>, content: &str) -> Option<String> {
    let (key, content) = (key.map(bytes), bytes(content));
    let digest = match algorithm {
        "md5" => sum::<Md5, Hmac<Md5>>(key, &content),
        "sha1" => sum::<Sha1, Hmac<Sha1>>(key, &content),
        "sha256" => sum::<Sha256, Hmac<Sha256>>(key, &content),
        _ => return None,
    };
    Some(binary(&digest))
}

fn sum<D: Digest, M: Mac + KeyInit>(key: Option<Vec<u8>>, content: &[u8]) -> Vec<u8> {
    match key {
        None => D::digest(content).to_vec(),
        Some(key) => {
            let mut mac = <M as KeyInit>::new_from_slice(&key).expect("a key of any length");
            mac.update(content);
            mac.finalize().into_bytes().to_vec()
        }
    }
}

/// The text that `encoding` has for these bytes.
pub(crate) fn encode(encoding: &str, content: &str) -> Option<String> {
    let content = bytes(content);
    Some(match encoding {
        "utf8" => String::from_utf8_lossy(&content).into_owned(),
        "latin1" => binary(&content),
        "ascii" => content.iter().map(|byte| char::from(byte & 0x7f)).collect(),
        "hex" => hex::encode(content),
        "base64" => BASE64.encode(content),
        "base64url" => BASE64_URL.encode(content),
        _ => return None,
    })
}

/// The bytes of which `text` is the encoding.
pub(crate) fn decode(encoding: &str, text: &str) -> Option<Vec<u8>> {
    Some(match encoding {
        "utf8" => text.as_bytes().to_vec(),
        "latin1" | "ascii" => text.encode_utf16().map(|unit| unit as u8).collect(),
        "hex" => {
            text.as_bytes().chunks(2).map_while(|pair| hex::decode(pair).ok()).flatten().collect()
        }
        // Like Node.js: both alphabets count, other characters are skipped, and padding ends it.
        "base64" | "base64url" => {
            let digit = |one| match one {
                b'-' | b'+' => Some(b'+'),
                b'_' | b'/' => Some(b'/'),
                _ => one.is_ascii_alphanumeric().then_some(one),
            };
            let mut digits: Vec<_> =
                text.bytes().take_while(|one| *one != b'=').filter_map(digit).collect();
            if digits.len() % 4 == 1 {
                digits.pop();
            }
            BASE64.decode(digits).ok()?
        }
        _ => return None,
    })
}

fn bytes(binary: &str) -> Vec<u8> {
    binary.chars().map(|one| one as u32 as u8).collect()
}

/// The string for these bytes.
pub(crate) fn binary(bytes: &[u8]) -> String {
    bytes.iter().copied().map(char::from).collect()
}
