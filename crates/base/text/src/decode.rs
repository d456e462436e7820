//! From the bytes of a file to its text.
//!
//! UTF-8 and UTF-16 (the default of `>` in Windows PowerShell) can be told from the bytes. Code
//! pages such as Latin-1 cannot be told from each other, and a wrong guess would purge or match
//! another URL without a word, so they are refused.

const BYTE_ORDER_MARK: char = '\u{feff}';
/// What `copy a+b` appends on Windows.
const END_OF_FILE: char = '\u{1a}';

/// Why bytes are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// Probably a code page.
    #[error(
        "line {line}: not UTF-8 (byte 0x{byte:02X}, perhaps Latin-1 or Windows-1252): \
         save the file as UTF-8"
    )]
    NotUtf8 {
        /// The first line with such a byte, from 1.
        line: usize,
        /// The byte.
        byte: u8,
    },
    /// Half a character in UTF-16.
    #[error("line {line}: invalid UTF-16: save the file as UTF-8")]
    NotUtf16 {
        /// The line, from 1.
        line: usize,
    },
    /// UTF-32, by its byte order mark.
    #[error("UTF-32 is not supported: save the file as UTF-8")]
    Utf32,
    /// A format that is known by its first bytes.
    #[error("expected text, found {0}")]
    Format(&'static str),
    /// Any other binary data, or UTF-16 appended to UTF-8.
    #[error("line {line}: expected text, found a NUL byte: save the file as UTF-8 text")]
    Nul {
        /// The line, from 1.
        line: usize,
    },
}

/// The text in `bytes`, with `\n` for CRLF and CR, and without byte order marks.
pub fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    let text = match bytes {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => return Err(DecodeError::Utf32),
        [0x1f, 0x8b, ..] => return Err(DecodeError::Format("gzip data: unpack it")),
        [b'P', b'K', 3, 4, ..] => {
            return Err(DecodeError::Format("a ZIP archive or a spreadsheet: unpack or export it"));
        }
        // A SEQUENCE with a long length (X.690 §8.1.3.5), which is never valid UTF-8.
        [0x30, 0x81..=0x83, ..] => {
            return Err(DecodeError::Format("DER or PKCS #12: convert it to PEM with openssl"));
        }
        // Without a mark, UTF-16 shows in the first two characters, which are ASCII in our formats.
        [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255, ..] => utf16(bytes, u16::from_be_bytes)?,
        _ => normalize(utf8(bytes)?),
    };
    match text.split_once('\0') {
        Some((before, _)) => Err(DecodeError::Nul { line: line_after(before) }),
        None => Ok(text),
    }
}

fn utf8(bytes: &[u8]) -> Result<&str, DecodeError> {
    str::from_utf8(bytes).map_err(|error| {
        let (valid, rest) = bytes.split_at(error.valid_up_to());
        DecodeError::NotUtf8 { line: line_after(&String::from_utf8_lossy(valid)), byte: rest[0] }
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let (pairs, odd) = bytes.as_chunks();
    let invalid = |before: &str| DecodeError::NotUtf16 { line: line_after(before) };
    let mut text = String::with_capacity(pairs.len());
    for character in char::decode_utf16(pairs.iter().copied().map(unit)) {
        text.push(character.map_err(|_| invalid(&text))?);
    }
    if odd.is_empty() { Ok(normalize(&text)) } else { Err(invalid(&text)) }
}

/// A mark may begin any line, since `cat` keeps those of the files that it joins.
fn normalize(text: &str) -> String {
    let mut normal = String::with_capacity(text.len());
    // CR CR LF is CRLF that was converted twice.
    let mut lines = text.trim_end_matches(END_OF_FILE).split('\n').peekable();
    while let Some(line) = lines.next() {
        let line = if lines.peek().is_some() { line.trim_end_matches('\r') } else { line };
        for part in line.split('\r') {
            normal.push_str(part.trim_start_matches(BYTE_ORDER_MARK));
            normal.push('\n');
        }
    }
    normal.pop();
    normal
}

/// The number of the line on which `before` ends.
pub(crate) fn line_after(before: &str) -> usize {
    normalize(before).split('\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a = 'Zürich'\n\n# 🐟\n";

    fn in_utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        for mark in ["", "\u{feff}", "\u{feff}\u{feff}"] {
            for end in ["\n", "\r\n", "\r", "\r\r\n"] {
                let saved = format!("{mark}{}", TEXT.replace('\n', end));
                let little = in_utf16(&saved, u16::to_le_bytes);
                let big = in_utf16(&saved, u16::to_be_bytes);
                for bytes in [saved.as_bytes(), &little, &big] {
                    assert_eq!(decode(bytes).as_deref(), Ok(TEXT), "{bytes:x?}");
                }
            }
        }
    }

    #[test]
    fn joined_files_lose_all_their_marks() {
        assert_eq!(decode("\u{feff}a\r\n\u{feff}b\r\n\u{1a}".as_bytes()).unwrap(), "a\nb\n");
    }

    #[test]
    fn other_text_is_unchanged() {
        for text in ["", "a", "\n", " a \n\n\tb", "a\u{feff}b", "0"] {
            assert_eq!(decode(text.as_bytes()).unwrap(), text);
        }
    }

    #[test]
    fn errors_name_the_line_and_the_cause() {
        for (bytes, words) in [
            (&b"a\r\n\r\nZ\xfcrich"[..], "line 3: not UTF-8 (byte 0xFC, perhaps Latin-1"),
            (b"a\r\xe9", "line 2: not UTF-8 (byte 0xE9"),
            (b"\xff\xfea\0\n\0\x00\xd8a\0", "line 2: invalid UTF-16"),
            (b"\xff\xfea\0b", "line 1: invalid UTF-16"),
            (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
            (b"one\nt\0w\0o\0", "line 2: expected text, found a NUL byte"),
            (b"\x1f\x8b\x08", "gzip"),
            (b"PK\x03\x04", "ZIP"),
            (b"\x30\x82\x01\x0a", "convert it to PEM"),
        ] {
            let error = decode(bytes).unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
    }
}
