//! What CloudFront itself would not take, so that functions stay portable.
//!
//! This looks at words, not at meanings, so it can be wrong. Comments, texts and regular
//! expressions are left out.

use model::limits::functions::CODE_BYTES_MAX;

use crate::tokens::Tokens;

/// Something that CloudFront would refuse.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The line.
    pub line: usize,
    /// What is wrong with it.
    pub what: &'static str,
}

const WORDS: [(&str, &str); 6] = [
    ("class ", "classes"),
    ("function*", "generators"),
    ("function *", "generators"),
    ("...", "spread and rest of objects and lists"),
    (" of ", "`for` … `of`"),
    ("eval(", "`eval`"),
];

/// What CloudFront would refuse in `code`.
pub fn check(code: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    if code.len() > CODE_BYTES_MAX {
        findings.push(Finding { line: 1, what: "more than 10 KB of code" });
    }
    for (at, line) in without_texts(code).lines().enumerate() {
        let mut add = |what| findings.push(Finding { line: at + 1, what });
        let line = line.trim();
        for (word, what) in WORDS {
            let is_rest = word == "..."
                && (line.contains("function") || line.contains("=>"))
                && line.contains("(...");
            let is_loop = word != " of " || line.starts_with("for");
            if line.contains(word) && is_loop && !is_rest {
                add(what);
            }
        }
        let declares = ["const ", "let ", "var "].iter().find_map(|word| line.strip_prefix(word));
        if declares.is_some_and(|rest| rest.trim_start().starts_with(['{', '['])) {
            add("destructuring");
        }
        if line.starts_with("import ") && line.contains(['{', '*']) {
            add("imports other than `import name from 'module'`");
        }
        let mut calls = line.match_indices("(await ").map(|(at, _)| &line[..at]);
        let is_call = |before: &str| {
            let keywords = ["if", "while", "switch", "return"];
            let is_keyword = keywords.iter().any(|word| before.ends_with(word));
            before.ends_with(|one: char| one.is_alphanumeric() || one == '_') && !is_keyword
        };
        if calls.any(is_call) {
            add("`await` as an argument");
        }
    }
    findings
}

/// The code with the same lines, but without comments and literals.
fn without_texts(code: &str) -> String {
    let (mut kept, mut end) = (String::with_capacity(code.len()), 0);
    for token in Tokens::of(code).filter(|token| !token.is_literal()) {
        kept.extend(code[end..token.start].matches([' ', '\n']));
        kept += token.text;
        end = token.start + token.text.len();
    }
    kept
}
