//! Escapes the characters with which text from others could control a terminal, or pass for other
//! text.
//!
//! The escapes are those of JSON and TOML, so a string in either keeps its value.

use std::borrow::Cow;

/// `text` as one line: line ends and tabs are escaped too.
pub fn line(text: &str) -> Cow<'_, str> {
    escape(text, &[])
}

/// `text` with its line ends and tabs.
pub fn lines(text: &str) -> Cow<'_, str> {
    escape(text, &['\n', '\t'])
}

fn escape<'a>(text: &'a str, kept: &[char]) -> Cow<'a, str> {
    let is_escaped = |character: char| is_control(character) && !kept.contains(&character);
    if !text.contains(is_escaped) {
        return text.into();
    }
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            _ if !is_escaped(character) => escaped.push(character),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            _ => escaped.push_str(&format!("\\u{:04x}", u32::from(character))),
        }
    }
    escaped.into()
}

/// C0, DEL and C1; the separators of lines and paragraphs; and Unicode's `Bidi_Control` (UAX #9),
/// which changes the order in which text is shown.
fn is_control(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped_and_other_text_stays() {
        let text = "\0\x1b[2J\x07\x7f\u{9b}\u{202e}\u{2066}\r\n\té 🐟 שלום \\";
        let start = r"\u0000\u001b[2J\u0007\u007f\u009b\u202e\u2066\r";
        assert_eq!(line(text), format!("{start}\\n\\té 🐟 שלום \\"));
        assert_eq!(lines(text), format!("{start}\n\té 🐟 שלום \\"));
    }
}
