//! Splits JavaScript into words, literals and signs, without its comments.
//!
//! There is no grammar here: whether a `/` starts a regular expression is judged by the token
//! before it.

/// Words after which an expression starts.
const BEFORE_EXPRESSION: [&str; 6] = ["return", "typeof", "case", "in", "else", "await"];

/// A word, a literal or a sign. A template is one literal for each part around its expressions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Token<'a> {
    pub(crate) text: &'a str,
    /// Its offset in the code, in bytes.
    pub(crate) start: usize,
    /// How many braces and templates are open after it.
    pub(crate) depth: usize,
}

impl Token<'_> {
    /// Whether it is a name, a keyword or a number.
    pub(crate) fn is_word(&self) -> bool {
        self.text.starts_with(is_in_word)
    }

    /// Whether it is a string, a part of a template, or a regular expression.
    pub(crate) fn is_literal(&self) -> bool {
        self.text.len() > 1 && self.text.starts_with(['"', '\'', '`', '}', '/'])
    }

    fn ends_value(&self) -> bool {
        match self.is_word() {
            true => !BEFORE_EXPRESSION.contains(&self.text),
            false if self.is_literal() => !self.text.ends_with("${"),
            false => [")", "]"].contains(&self.text),
        }
    }
}

/// The tokens of some code.
pub(crate) struct Tokens<'a> {
    code: &'a str,
    at: usize,
    open: Vec<Open>,
    follows_value: bool,
}

#[derive(PartialEq)]
enum Open {
    Brace,
    Template,
}

impl<'a> Tokens<'a> {
    pub(crate) fn of(code: &'a str) -> Tokens<'a> {
        Tokens { code, at: 0, open: Vec::new(), follows_value: false }
    }

    /// The length of the token that `rest` starts with.
    fn length(&mut self, rest: &str, first: char) -> usize {
        let closed = if first == '}' { self.open.pop() } else { None };
        match first {
            '"' | '\'' => literal(rest, |from| from.starts_with(first)).unwrap_or(rest.len()),
            '/' if !self.follows_value => regular_expression(rest).unwrap_or(1),
            '{' => {
                self.open.push(Open::Brace);
                1
            }
            _ if first == '`' || closed == Some(Open::Template) => {
                match literal(rest, |from| from.starts_with('`') || from.starts_with("${")) {
                    Some(length) if rest[..length].ends_with('$') => {
                        self.open.push(Open::Template);
                        length + 1
                    }
                    length => length.unwrap_or(rest.len()),
                }
            }
            _ if is_in_word(first) => rest.find(|one| !is_in_word(one)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        }
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        let rest = without_comments(&self.code[self.at..]);
        let length = self.length(rest, rest.chars().next()?);
        let start = self.code.len() - rest.len();
        let token = Token { text: &rest[..length], start, depth: self.open.len() };
        (self.at, self.follows_value) = (start + length, token.ends_value());
        Some(token)
    }
}

/// `rest` without the spaces and comments at its start.
fn without_comments(mut rest: &str) -> &str {
    loop {
        rest = rest.trim_start();
        let end = match rest.get(..2) {
            Some("//") => "\n",
            Some("/*") => "*/",
            _ => return rest,
        };
        rest = rest[2..].split_once(end).map_or("", |(_, after)| after);
    }
}

/// The length of the literal at the start of `rest`, with the unescaped sign that ends it.
fn literal(rest: &str, mut is_end: impl FnMut(&str) -> bool) -> Option<usize> {
    let mut characters = rest.char_indices().skip(1);
    loop {
        match characters.next()? {
            (_, '\\') => _ = characters.next(),
            (at, _) if is_end(&rest[at..]) => return Some(at + 1),
            _ => {}
        }
    }
}

fn regular_expression(rest: &str) -> Option<usize> {
    let mut is_in_class = false;
    literal(rest.lines().next()?, |from| {
        is_in_class = from.starts_with('[') || (is_in_class && !from.starts_with(']'));
        !is_in_class && from.starts_with('/')
    })
}

fn is_in_word(one: char) -> bool {
    one.is_alphanumeric() || one == '_' || one == '$'
}
