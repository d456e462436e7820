//! Documents: configuration that operators write as a whole, such as a distribution, in the form in
//! which the log and its snapshots store it.
//!
//! The rest of the log is bincode, which stores fields by position, without names: a new key would
//! make stored snapshots unreadable and stop every older node. A document is JSON with a version. A
//! missing key always has the default of the document's version; otherwise two versions of the
//! program would compute different cache keys for one site. An unknown key is an error, and is
//! never skipped.
//!
//! Equal documents have equal bytes on every node: keys are sorted, and keys without a value are
//! left out. So older nodes can read the documents of a newer version until somebody uses a new
//! key.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::test_switches::unknown_key;
use model::{Definitions, Distribution};
use serde::de::{DeserializeOwned, Error as _};
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

pub(crate) mod any;
pub(crate) mod json;
pub(crate) mod outline;
mod distribution;
mod methods;
mod redirects;

/// Characters of a parser's message that an error quotes; peers choose part of the text.
const COMPLAINT_CHARS_MAX: usize = 120;

/// The keys and values of a document.
pub(crate) type Table = serde_json::Map<String, Value>;

/// A type that is stored as a document.
pub(crate) trait Document: Serialize + DeserializeOwned {
    /// Its name in errors.
    const NOUN: &'static str;
    /// For each version but the newest, the step that turns a document of it into one of the next.
    /// Where a default changes, the step writes the old default into documents that lack the key.
    const STEPS: &'static [fn(&mut Table)] = &[];
    /// Turns its serialized form into the stored one, where the two differ.
    const STORE: fn(&mut Table) = |_| {};
    /// The inverse of `STORE`.
    const LOAD: fn(&mut Table) = |_| {};
}

impl Document for Distribution {
    const NOUN: &'static str = "distribution";
    const STEPS: &'static [fn(&mut Table)] = &[distribution::from_version_1];
    const STORE: fn(&mut Table) = methods::store;
    const LOAD: fn(&mut Table) = methods::load;
}

impl Document for Definitions {
    const NOUN: &'static str = "set of definitions";
}

impl<T: Document> Document for Arc<T> {
    const NOUN: &'static str = T::NOUN;
    const STEPS: &'static [fn(&mut Table)] = T::STEPS;
    const STORE: fn(&mut Table) = T::STORE;
    const LOAD: fn(&mut Table) = T::LOAD;
}

/// Why a document is refused.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// A later program has written it.
    #[error("a {noun} of version {given}, and this program knows versions 1 to {newest}")]
    Version {
        /// Its kind.
        noun: &'static str,
        /// Its version.
        given: u16,
        /// The newest version that this program reads.
        newest: u16,
    },
    /// It has an unknown key, or is no valid document.
    #[error("a {noun} that this program does not understand: {}", shortened(.source))]
    Content {
        /// Its kind.
        noun: &'static str,
        /// The parser's error.
        source: serde_json::Error,
    },
}

/// A parser's message without the list of everything that it would have accepted.
fn shortened(error: &serde_json::Error) -> String {
    let complaint = error.to_string();
    let complaint = complaint.split(", expected").next().unwrap_or_default();
    complaint.chars().take(COMPLAINT_CHARS_MAX).collect()
}

/// Serializes a field as a document. Used by `#[serde(with = "document")]`.
pub(crate) fn serialize<T: Document, S: Serializer>(
    noun: &T,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    (newest::<T>(), canonical(noun, T::STORE).map_err(S::Error::custom)?).serialize(serializer)
}

/// JSON with sorted keys and without nulls, after `store` has changed the top level.
pub(crate) fn canonical(
    value: &impl Serialize,
    store: fn(&mut Table),
) -> serde_json::Result<String> {
    let mut value = serde_json::to_value(value)?;
    value.as_object_mut().into_iter().for_each(store);
    serde_json::to_string(&Said::of(value))
}

/// The same for the document of a resource.
pub(crate) fn text(document: &model::resource::Document, store: fn(&mut Table)) -> String {
    let text = match document {
        model::resource::Document::RedirectList(list) => redirects::canonical(list),
        _ => canonical(document, store),
    };
    text.expect("the keys of documents are strings")
}

/// The inverse of `serialize`; the bytes may come from a peer.
pub(crate) fn deserialize<'de, T: Document, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    let (version, text) = <(u16, String)>::deserialize(deserializer)?;
    read(version, &text).map_err(D::Error::custom)
}

/// The same for a list of documents. Used by `#[serde(with = "document::list")]`.
pub(crate) mod list {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::Document;

    #[derive(Serialize, Deserialize)]
    #[serde(bound = "T: Document")]
    struct Element<T>(#[serde(with = "super")] T);

    pub(crate) fn serialize<T: Document + Clone, S: Serializer>(
        nouns: &[T],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(nouns.iter().cloned().map(Element))
    }

    pub(crate) fn deserialize<'de, T: Document, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Vec<T>, D::Error> {
        let elements = Vec::<Element<T>>::deserialize(deserializer)?;
        Ok(elements.into_iter().map(|Element(noun)| noun).collect())
    }
}

fn newest<T: Document>() -> u16 {
    T::STEPS.len() as u16 + 1
}

fn read<T: Document>(version: u16, text: &str) -> Result<T, Unreadable> {
    let (noun, newest) = (T::NOUN, newest::<T>());
    let steps = usize::from(version).checked_sub(1).and_then(|earlier| T::STEPS.get(earlier..));
    let steps = steps.ok_or(Unreadable::Version { noun, given: version, newest })?;
    let table = serde_json::from_str(text).and_then(|mut table: Table| {
        steps.iter().for_each(|step| step(&mut table));
        T::LOAD(&mut table);
        if let Some((key, value)) = unknown_key().and_then(|key| table.remove_entry(key)) {
            table.insert(format!("unknown_{key}"), value);
        }
        json::from_json(Value::Object(table))
    });
    table.map_err(|source| Unreadable::Content { noun, source })
}

/// A JSON value in the form of documents: sorted keys, no nulls.
#[derive(Serialize)]
#[serde(untagged)]
enum Said {
    Table(BTreeMap<String, Said>),
    List(Vec<Said>),
    Plain(Value),
}

impl Said {
    fn of(value: Value) -> Said {
        match value {
            Value::Object(table) => {
                let said = table.into_iter().filter(|(_, value)| !value.is_null());
                Said::Table(said.map(|(key, value)| (key, Said::of(value))).collect())
            }
            Value::Array(list) => Said::List(list.into_iter().map(Said::of).collect()),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
                Said::Plain(value)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A type whose second version has another default: one minute became five.
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Page {
        title: String,
        #[serde(default = "five_minutes")]
        ttl_seconds: u32,
        #[serde(default)]
        author: Option<String>,
    }

    fn five_minutes() -> u32 {
        300
    }

    impl Document for Page {
        const NOUN: &'static str = "page";
        const STEPS: &'static [fn(&mut Table)] = &[|page| {
            page.entry("ttl_seconds").or_insert(60.into());
        }];
    }

    fn page(ttl_seconds: u32, author: Option<&str>) -> Page {
        Page { title: "a".into(), ttl_seconds, author: author.map(str::to_owned) }
    }

    #[test]
    fn a_missing_key_keeps_the_default_of_the_documents_version() {
        for (version, text, ttl_seconds) in [
            (1, r#"{"title":"a"}"#, 60),
            (2, r#"{"title":"a"}"#, 300),
            (1, r#"{"title":"a","ttl_seconds":7}"#, 7),
        ] {
            assert_eq!(read::<Page>(version, text).unwrap(), page(ttl_seconds, None), "{version}");
        }
    }

    #[test]
    fn equal_values_are_equal_bytes_and_missing_values_are_not_written() {
        let written = |page: &Page| {
            let value = serialize(page, serde_json::value::Serializer).unwrap();
            serde_json::from_value::<(u16, String)>(value).unwrap()
        };
        assert_eq!(written(&page(300, None)), (2, r#"{"title":"a","ttl_seconds":300}"#.into()));
        let signed = r#"{"author":"b","title":"a","ttl_seconds":60}"#;
        assert_eq!(written(&page(60, Some("b"))), (2, signed.into()));
        assert_eq!(read::<Page>(2, signed).unwrap(), page(60, Some("b")));
    }

    #[test]
    fn an_unknown_or_broken_document_is_refused_with_a_short_message() {
        let long = format!(r#"{{"title":"a","{}":1}}"#, "x".repeat(10_000));
        let deep = format!(r#"{{"title":{}"#, "[".repeat(100_000));
        for (version, text, expect) in [
            (2, r#"{"title":"a","colour":1}"#, "a page that this program does not understand: un"),
            (2, r#"{"title":"a","colour":1}"#, "unknown field `colour`"),
            (0, "{}", "a page of version 0, and this program knows versions 1 to 2"),
            (3, "{}", "a page of version 3"),
            (u16::MAX, "{}", "a page of version 65535"),
            (2, "", "EOF"),
            (2, "null", "invalid type: null"),
            (2, "[]", "invalid type"),
            (2, r#"{"title":7}"#, "invalid type: integer `7`"),
            (2, &long, "unknown field `xxx"),
            (2, &deep, "recursion limit"),
        ] {
            let refusal = read::<Page>(version, text).unwrap_err().to_string();
            assert!(refusal.contains(expect) && refusal.len() < 200, "{refusal}");
        }
    }
}
