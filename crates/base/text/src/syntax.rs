//! Why a file is not valid TOML, where the parser only names the effect.

/// The cause of a syntax error in `line` of `text`, where `message` has only its effect.
pub fn syntax_cause(text: &str, line: &str, message: &str) -> Option<&'static str> {
    let code = line.split('#').next().unwrap_or(line);
    if text.trim_start_matches(|it: char| it == '[' || it.is_whitespace()).starts_with('{') {
        Some("this is JSON, expected TOML")
    } else if code.contains(['“', '”', '„', '‘', '’']) {
        Some("typographic quotes, expected straight ones: \" or '")
    } else if code.contains(['\u{a0}', '\u{200b}']) {
        Some("a no-break or zero-width space, as web pages have them: type the line again")
    } else if code.contains('\\') && (message.contains("escape") || message.contains("unicode")) {
        Some("a backslash between double quotes begins an escape: use single quotes")
    } else {
        None
    }
}
