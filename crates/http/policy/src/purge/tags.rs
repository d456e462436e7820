//! The request headers in which clients name tags.

use http::{HeaderMap, HeaderName};
use model::{Purging, Scope, Tag};

use super::{PurgeError, pattern};

/// Drupal's modules pair these names in any way between responses and requests.
const CACHE_TAGS: &[&str] =
    &["cache-tags", "purge-cache-tags", "x-cache-tags", "x-drupal-cache-tags"];

/// How a header lists tags.
#[derive(Clone, Copy)]
enum Syntax {
    /// Between these characters.
    List(&'static str),
    /// As a regular expression.
    Regex,
    /// In either way.
    Any,
}

/// Each request header, its syntax, and the response headers that its tags come from. Those that
/// are always read have none.
const HEADERS: [(&str, Syntax, &[&str]); 10] = [
    ("surrogate-key", Syntax::List(" \t"), &[]),
    ("cache-tag", Syntax::List(", \t"), &[]),
    ("cache-tags", Syntax::Any, CACHE_TAGS),
    ("purge-cache-tags", Syntax::Any, CACHE_TAGS),
    ("x-cache-tags", Syntax::Any, CACHE_TAGS),
    ("x-drupal-cache-tags", Syntax::Any, CACHE_TAGS),
    ("apiplatform-ban-regex", Syntax::Regex, CACHE_TAGS),
    ("x-magento-tags-pattern", Syntax::Regex, &["x-magento-tags"]),
    ("xkey-purge", Syntax::List(", \t"), &["xkey"]),
    ("xkey-softpurge", Syntax::List(", \t"), &["xkey"]),
];

/// Whether a request header names tags.
pub(super) fn is_tag_header(purging: &Purging, name: &HeaderName) -> bool {
    HEADERS.iter().any(|(known, ..)| name == known) || reads(purging, name.as_str())
}

/// What the tag headers of a request cover.
pub(super) fn scopes(purging: &Purging, headers: &HeaderMap) -> Result<Vec<Scope>, PurgeError> {
    let mut scopes = Vec::new();
    for (name, line) in headers.iter().filter(|(name, _)| is_tag_header(purging, name)) {
        let text = line.to_str().map_err(|_| PurgeError::Value(name.clone()))?;
        let known = HEADERS.iter().find(|(known, ..)| name == known);
        let (syntax, sources) = known.map_or((Syntax::Any, &[][..]), |it| (it.1, it.2));
        if !matches!(syntax, Syntax::List(_)) && pattern::is_any(text) {
            return Ok(vec![Scope::All]);
        }
        // A site whose origin uses the built-in headers can say so by listing one.
        let mut readable = sources.iter().chain(&["surrogate-key", "cache-tag"]);
        if let Some(source) = sources.first().filter(|_| !readable.any(|it| reads(purging, it))) {
            return Err(PurgeError::UnreadTags(source));
        }
        let words = words(purging, name, syntax, text)?;
        if words.is_empty() && name != "surrogate-key" {
            return Err(PurgeError::Empty);
        }
        for word in words {
            scopes.push(Scope::Tag(Tag::parse(&word)?));
        }
    }
    Ok(scopes)
}

fn reads(purging: &Purging, name: &str) -> bool {
    purging.tag_headers.iter().any(|header| header.name.as_str() == name)
}

fn words(
    purging: &Purging,
    name: &HeaderName,
    syntax: Syntax,
    text: &str,
) -> Result<Vec<String>, PurgeError> {
    let separators = match syntax {
        Syntax::List(separators) => separators,
        Syntax::Any if !text.contains(pattern::SPECIAL) => ",| \t",
        Syntax::Any | Syntax::Regex => return pattern::alternatives(text),
    };
    let own = purging.tag_headers.iter().find(|header| header.name.as_header() == name);
    let own = own.map_or("", |header| &header.separators);
    let words = text.split(|letter| separators.contains(letter) || own.contains(letter));
    Ok(words.filter(|word| !word.is_empty()).map(str::to_owned).collect())
}
