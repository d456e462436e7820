//! Reads TOML files that people write. A mistake is reported with its line and column, the path of
//! its key, and what was expected, in words.

mod place;
mod words;

use std::fmt;

use model::redact;
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::DeTable;

use place::Place;
pub use words::plain as plain_words;

/// Why a site's file was not read or written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It cannot be opened, or is no text.
    #[error(transparent)]
    File(#[from] text::Error),
    /// The file with this name has a mistake.
    #[error("{}", .1.in_file(.0))]
    Mistake(String, Box<Mistake>),
    /// A document has no form in TOML.
    #[error(transparent)]
    Toml(#[from] toml::ser::Error),
}

/// What is wrong with a file, and where.
#[derive(Debug)]
pub struct Mistake {
    place: Option<Place>,
    /// The path of the key: `distribution[0].origins[0].id`. Empty if the file is no TOML.
    key: String,
    problem: String,
    /// Its line with a mark below it; empty if that is not quoted.
    excerpt: String,
}

/// Parses the syntax of `text`.
pub(crate) fn parse(text: &str) -> Result<Spanned<DeTable<'_>>, Mistake> {
    DeTable::parse(text).map_err(|error| Mistake::of_syntax(text, &error))
}

/// Reads `root`, the table of `text` in which what is only for people has been replaced.
pub(crate) fn read<T: DeserializeOwned>(
    text: &str,
    root: Spanned<DeTable<'_>>,
) -> Result<T, Mistake> {
    serde_path_to_error::deserialize(toml::Deserializer::from(root)).map_err(|error| {
        let key = error.path().to_string();
        Mistake::of(text, if key == "." { String::new() } else { key }, error.inner())
    })
}

impl Mistake {
    /// A mistake in the value of `key`, a path in `text`.
    pub(crate) fn at(text: &str, key: String, problem: String) -> Mistake {
        match place::of_key(text, &key) {
            Some((place, key)) => Mistake::new(text, Some(place), key, &problem),
            None => Mistake::new(text, None, key, &problem),
        }
    }

    /// Several of them, each with its key and problem.
    pub(crate) fn all_at(text: &str, found: Vec<(String, String)>) -> Vec<Mistake> {
        let root = DeTable::parse(if found.is_empty() { "" } else { text }).ok();
        let placed = |(key, problem): (String, String)| {
            let found = root.as_ref().map(|root| place::within(text, root.get_ref(), &key));
            let (place, key) = found.map_or((None, key), |(place, key)| (Some(place), key));
            Mistake { place, key, problem: redact::credentials(&problem), excerpt: String::new() }
        };
        found.into_iter().map(placed).collect()
    }

    fn of(text: &str, key: String, error: &toml::de::Error) -> Mistake {
        let (place, written) = place::of_key(text, &key).unzip();
        let place = match key.ends_with(']') {
            // The parser points at the list, which may begin many lines above the item.
            true => place,
            false => error.span().map(|span| Place::new(text, span.start)),
        };
        let written = written.unwrap_or_default();
        let problem = words::explain(&written, &redact::parse_error(&key, error.message()));
        Mistake::new(text, place, written, &problem)
    }

    fn new(text: &str, place: Option<Place>, key: String, problem: &str) -> Mistake {
        let excerpt = place.as_ref().map(|place| place.excerpt(text)).unwrap_or_default();
        Mistake { place, key, problem: redact::credentials(problem), excerpt }
    }

    fn of_syntax(text: &str, error: &toml::de::Error) -> Mistake {
        let mistake = Mistake::of(text, String::new(), error);
        let line = mistake.place.as_ref().map_or("", Place::content);
        match text::syntax_cause(text, line, error.message()) {
            Some(cause) => Mistake { problem: cause.to_owned(), ..mistake },
            None => mistake,
        }
    }

    /// The mistake with the name of the file, in the form that editors and terminals link to.
    pub(crate) fn in_file(&self, file: &str) -> String {
        format!("{}{}", self.summary(file), self.excerpt)
    }

    /// The same in one line, without the excerpt.
    pub(crate) fn summary(&self, file: &str) -> String {
        match &self.place {
            Some(place) => format!("{file}:{place}: {}", self.message()),
            None => format!("{file}: {}", self.message()),
        }
    }

    /// The key and what is wrong with it.
    pub fn message(&self) -> String {
        let Mistake { key, problem, .. } = self;
        if key.is_empty() { problem.clone() } else { format!("{key}: {problem}") }
    }

    /// Its line and column, counted from 1.
    pub fn position(&self) -> Option<(usize, usize)> {
        self.place.as_ref().map(|place| (place.line, place.column))
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.in_file("line"))
    }
}
