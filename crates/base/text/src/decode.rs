//! From the bytes of a file to its text.
//!
//! It is UTF-8, or UTF-16 with a byte order mark, as `>` in Windows PowerShell writes it. Nothing is
//! guessed: a wrong guess would purge or match another URL without a word.

/// Bytes that are not text, from this line on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {0}: not UTF-8: save the file as UTF-8 text")]
pub struct DecodeError(usize);

/// The text in `bytes`, with `\n` for all line ends, and without byte order marks.
pub fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    let (text, has_errors) = decode_lossy(bytes);
    // UTF-16 without a mark is valid UTF-8, but has NUL bytes.
    match text.find(|it| it == '\0' || has_errors && it == char::REPLACEMENT_CHARACTER) {
        Some(at) => Err(DecodeError(text[..at].split('\n').count())),
        None => Ok(text),
    }
}

/// The same with U+FFFD for invalid bytes, and whether there were any.
pub(crate) fn decode_lossy(bytes: &[u8]) -> (String, bool) {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    let text = text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace('\r', "\n");
    // `cat` keeps the marks of the files that it joins.
    (text.trim_start_matches('\u{feff}').replace("\n\u{feff}", "\n"), has_errors)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a = 'Zürich'\n\n# 🐟\n";

    fn in_utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_marked_encoding_and_line_end_gives_the_same_text() {
        for mark in ["\u{feff}", "\u{feff}\u{feff}"] {
            for end in ["\n", "\r\n", "\r", "\r\r\n"] {
                let plain = TEXT.replace('\n', end);
                let saved = format!("{mark}{plain}");
                let little = in_utf16(&saved, u16::to_le_bytes);
                let big = in_utf16(&saved, u16::to_be_bytes);
                for bytes in [plain.as_bytes(), saved.as_bytes(), &little, &big] {
                    assert_eq!(decode(bytes).as_deref(), Ok(TEXT), "{bytes:x?}");
                }
            }
        }
    }

    #[test]
    fn joined_files_lose_all_their_marks() {
        assert_eq!(decode("\u{feff}a\r\n\u{feff}b\r\n".as_bytes()).unwrap(), "a\nb\n");
    }

    #[test]
    fn other_text_is_unchanged() {
        for text in ["", "a", "\n", " a \n\n\tb", "a\u{feff}b", "0", "\u{fffd}"] {
            assert_eq!(decode(text.as_bytes()).unwrap(), text);
        }
    }

    #[test]
    fn everything_else_is_refused_with_its_line() {
        for (bytes, line) in [
            (&b"a\r\n\r\nZ\xfcrich"[..], 3),
            (b"a\r\xe9", 2),
            (b"\xff\xfea\0\n\0\x00\xd8a\0", 2),
            (b"\xff\xfea\0b", 1),
            (b"\xff\xfe\0\0a\0\0\0", 1),
            (b"a\0b\0", 1),
            (b"one\nt\0w\0o\0", 2),
            (b"\x1f\x8b\x08", 1),
        ] {
            assert_eq!(decode(bytes), Err(DecodeError(line)), "{bytes:x?}");
        }
    }
}
