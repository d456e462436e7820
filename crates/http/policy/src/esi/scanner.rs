//! Finds the ESI markup in a template, in linear time. It gives the bytes that Varnish gives.
//!
//! `<esi:remove>` is dropped with its content. `<!--esi`, its `-->` and all other `esi:` tags are
//! dropped without theirs. Nothing is markup within an ordinary comment or a CDATA section.

use std::ops::Range;
use std::sync::LazyLock;

use memchr::memmem::Finder;

/// A part of a template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// These bytes are sent as they are.
    Text(Range<usize>),
    /// A fragment takes this place.
    Include(Include),
}

/// An `esi:include`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Include {
    /// The URL of the fragment.
    pub src: String,
    /// The URL that is tried if that one fails.
    pub alt: Option<String>,
    /// Whether the page goes on if both fail: `onerror="continue"`.
    pub is_optional: bool,
}

/// The entities that XML predefines.
const ENTITIES: [(&str, char); 5] =
    [("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\''), ("amp", '&')];

#[derive(Clone, Copy)]
enum Token {
    Tag,
    EndTag,
    Declaration,
    CommentEnd,
    CdataEnd,
}

/// What each [`Token`] begins with.
static FINDERS: LazyLock<[Finder<'static>; 5]> =
    LazyLock::new(|| ["<esi:", "</esi:", "<!", "-->", "]]>"].map(Finder::new));

/// The parts of `template`, in order. No text is empty.
pub fn scan(template: &[u8]) -> impl Iterator<Item = Part> {
    let mut scanner =
        Scanner { template, at: 0, found: [None; 5], in_esi_comment: false, in_remove: false };
    std::iter::from_fn(move || {
        while scanner.at < template.len() {
            let is_removed = scanner.in_remove;
            if let Some(part) = scanner.step().filter(|_| !is_removed) {
                return Some(part);
            }
        }
        None
    })
}

struct Scanner<'a> {
    template: &'a [u8],
    at: usize,
    /// The last result of each finder, so that no byte is searched twice for one token.
    found: [Option<usize>; 5],
    in_esi_comment: bool,
    in_remove: bool,
}

impl Scanner<'_> {
    /// Consumes the next text or markup.
    fn step(&mut self) -> Option<Part> {
        let start = self.at;
        let tokens = [Token::Tag, Token::EndTag, Token::Declaration, Token::CommentEnd];
        let tokens = &tokens[..if self.in_esi_comment { 4 } else { 3 }];
        let markup = tokens.iter().map(|token| self.find(*token, start)).min()?;
        let rest = &self.template[start..];
        let end = if markup > start {
            markup
        } else if rest.starts_with(b"-->") {
            (self.at, self.in_esi_comment) = (start + "-->".len(), false);
            return None;
        } else if rest.starts_with(b"<!--esi") {
            (self.at, self.in_esi_comment) = (start + "<!--esi".len(), true);
            return None;
        } else if rest.starts_with(b"<!--") {
            self.find(Token::CommentEnd, start + "<!--".len()) + "-->".len()
        } else if rest.starts_with(b"<![CDATA[") {
            self.find(Token::CdataEnd, start) + "]]>".len()
        } else if rest.starts_with(b"<!") {
            start + "<!".len()
        } else if let Some(length) = tag_length(rest) {
            self.at += length;
            return self.tag(&rest[1..length - 1]).map(Part::Include);
        } else {
            self.template.len()
        };
        self.at = end.min(self.template.len());
        Some(Part::Text(start..self.at))
    }

    /// The first `token` at `from` or later, or else the end of the template.
    fn find(&mut self, token: Token, from: usize) -> usize {
        let found = &mut self.found[token as usize];
        *found = found.filter(|at| *at >= from);
        *found.get_or_insert_with(|| {
            let distance = FINDERS[token as usize].find(&self.template[from..]);
            distance.map_or(self.template.len(), |distance| from + distance)
        })
    }

    /// Acts on what is between `<` and `>`.
    fn tag(&mut self, tag: &[u8]) -> Option<Include> {
        let ends_name = |byte: &u8| byte.is_ascii_whitespace() || *byte == b'/';
        let length = tag[1..].iter().position(ends_name).map_or(tag.len(), |at| at + 1);
        match tag.split_at(length) {
            (b"esi:include", attributes) => return include(attributes),
            (b"esi:remove", _) => self.in_remove |= !tag.ends_with(b"/"),
            (b"/esi:remove", _) => self.in_remove = false,
            _ => {}
        }
        None
    }
}

/// The length of the tag at the start of `rest`, with its `>`; `None` if it never ends.
fn tag_length(rest: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        at += memchr::memchr3(b'>', b'"', b'\'', &rest[at..])? + 1;
        match rest[at - 1] {
            b'>' => return Some(at),
            quote => at += memchr::memchr(quote, &rest[at..])? + 1,
        }
    }
}

fn include(mut attributes: &[u8]) -> Option<Include> {
    let (mut src, mut alt, mut is_optional) = (None, None, false);
    while let Some((name, value, rest)) = attribute(attributes) {
        match name {
            b"src" => src = Some(decoded(value)),
            b"alt" => alt = Some(decoded(value)),
            b"onerror" => is_optional = value == b"continue",
            _ => {}
        }
        attributes = rest;
    }
    Some(Include { src: src?, alt, is_optional })
}

/// The name and value of the first attribute that has a value, and what follows it.
fn attribute(text: &[u8]) -> Option<(&[u8], &[u8], &[u8])> {
    let equals = memchr::memchr(b'=', text)?;
    let name = text[..equals].trim_ascii_end().rsplit(u8::is_ascii_whitespace).next()?;
    match text[equals + 1..].trim_ascii_start() {
        [quote @ (b'"' | b'\''), rest @ ..] => {
            let close = memchr::memchr(*quote, rest)?;
            Some((name, &rest[..close], &rest[close + 1..]))
        }
        rest => Some(match rest.iter().position(u8::is_ascii_whitespace) {
            Some(end) => (name, &rest[..end], &rest[end..]),
            // The slash closes the tag.
            None => (name, rest.strip_suffix(b"/").unwrap_or(rest), &[]),
        }),
    }
}

/// `value` with the characters for its entities and character references.
fn decoded(value: &[u8]) -> String {
    let text = String::from_utf8_lossy(value);
    let mut parts = text.split('&');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let reference =
            part.split_once(';').and_then(|(name, rest)| Some((character(name)?, rest)));
        let (character, rest) = reference.unwrap_or(('&', part));
        plain.push(character);
        plain.push_str(rest);
    }
    plain
}

/// What stands for `&name;` (XML 1.0 §4.1 and §4.6).
fn character(name: &str) -> Option<char> {
    let number = match name.strip_prefix('#') {
        None => return ENTITIES.iter().find(|(known, _)| *known == name).map(|(_, it)| *it),
        Some(digits) => match digits.strip_prefix(['x', 'X']) {
            Some(digits) => u32::from_str_radix(digits, 16),
            None => digits.parse(),
        },
    };
    char::from_u32(number.ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sketch(template: &str) -> String {
        let parts = scan(template.as_bytes()).map(|part| match part {
            Part::Text(range) => template[range].to_owned(),
            Part::Include(Include { src, alt, is_optional }) => {
                let alt = alt.map(|alt| format!("|{alt}")).unwrap_or_default();
                format!("[{src}{alt}{}]", if is_optional { "?" } else { "" })
            }
        });
        parts.collect()
    }

    #[test]
    fn markup_is_read_as_varnish_reads_it() {
        for (template, expect) in [
            ("<!DOCTYPE html>a --> b", "<!DOCTYPE html>a --> b"),
            ("a<esi:include src=\"/x\"/>b", "a[/x]b"),
            ("<esi:include\n alt='/y>' src = '/x' onerror=\"continue\" />", "[/x|/y>?]"),
            ("<esi:include src='/x?a&amp;b&c&amp;lt;'></esi:include>", "[/x?a&b&c&lt;]"),
            ("a<esi:include/>b<esi:includes src='/x'/>", "ab"),
            ("a<esi:remove>b<esi:include src='/x'/><!-- c --></esi:remove>d", "ad"),
            ("a<esi:remove/>b<esi:remove>c", "ab"),
            ("a<esi:comment text=\"b\" />c<esi:vars>d</esi:vars>", "acd"),
            ("a<!--esi b<esi:include src='/x'/> -->c-->", "a b[/x] c-->"),
            ("<!--esi-->a", "a"),
            ("<!-- <esi:include src='/x'/> -->", "<!-- <esi:include src='/x'/> -->"),
            ("<![CDATA[<esi:remove>]]>a", "<![CDATA[<esi:remove>]]>a"),
            ("a<esi:include src='/x", "a<esi:include src='/x"),
            ("a<!--", "a<!--"),
        ] {
            assert_eq!(sketch(template), expect, "{template}");
        }
    }

    #[test]
    fn repeated_markup_takes_linear_time() {
        for markup in ["<!", "<!--esi", "<esi:a>", "<esi:'", "<!---->", "<![CDATA[]]>"] {
            let template = markup.repeat(100_000);
            assert!(scan(template.as_bytes()).count() <= 100_000);
        }
    }
}
