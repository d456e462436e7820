//! Counts what is in a document before it is parsed. Parsing compiles every regular expression,
//! which takes up to 256 KiB for a few bytes of text.
//!
//! This is for what people send. Documents in the log are read whatever they have.

use std::collections::BTreeSet;
use std::fmt;

use model::distribution::Misfit;
use model::limits::DISTRIBUTIONS_MAX;
use model::limits::management::DOCUMENT_VALUES_MAX;
use model::limits::rules::REGEXES_MAX;
use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

/// Bytes of a name that are kept: more than a valid one has.
const NAME_BYTES_KEPT: usize = 256;

/// The counts of a document in JSON or TOML. It is read from any value, in constant memory.
#[derive(Debug, Default)]
pub struct Outline {
    /// The document's `name`.
    pub name: Option<String>,
    values: usize,
    regexes: usize,
    /// Where a list stands for a table on the way to a regular expression. serde would take its
    /// items for the keys in their order, where nothing is counted.
    list_for_table: Option<Place>,
}

/// The distributions of one file or request.
#[derive(Debug, Default)]
pub struct Outlines {
    count: usize,
    with_regexes: BTreeSet<String>,
}

impl Outline {
    /// Checks the limits of one document.
    pub fn check(&self) -> Result<(), Misfit> {
        let Outline { values, regexes, list_for_table, name: _ } = *self;
        if values > DOCUMENT_VALUES_MAX {
            misfit("", format!("{values} values, expected at most {DOCUMENT_VALUES_MAX}"))
        } else if regexes > REGEXES_MAX {
            misfit(
                "rules",
                format!("{regexes} regular expressions, expected at most {REGEXES_MAX}"),
            )
        } else if list_for_table == Some(Place::Document) {
            misfit("", "expected an object, found a list")
        } else if list_for_table.is_some() {
            misfit("rules", "expected a table for each rule and its conditions, found a list")
        } else {
            Ok(())
        }
    }
}

impl Outlines {
    /// Checks the distribution `name`, alone and together with the earlier ones.
    pub fn add(&mut self, name: &str, outline: &Outline) -> Result<(), Misfit> {
        outline.check()?;
        self.count += 1;
        if self.count > DISTRIBUTIONS_MAX {
            return misfit("", format!("expected at most {DISTRIBUTIONS_MAX} sites"));
        }
        // Else the right to write one site would be enough to have any number compiled.
        if outline.regexes > 0 && !self.with_regexes.insert(name.to_owned()) {
            return misfit("name", format!("{name:?} is given twice: remove or rename one"));
        }
        Ok(())
    }
}

fn misfit(key: &str, problem: impl Into<String>) -> Result<(), Misfit> {
    Err(Misfit { key: key.to_owned(), problem: problem.into() })
}

impl<'de> Deserialize<'de> for Outline {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Outline, D::Error> {
        let mut outline = Outline::default();
        Counter { outline: &mut outline, at: Place::Document }.deserialize(from)?;
        Ok(outline)
    }
}

/// Where in a document a value stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Document,
    Name,
    Rules,
    Rule,
    Conditions,
    Regexes,
    Other,
}

/// Adds a value to the outline.
struct Counter<'a> {
    outline: &'a mut Outline,
    at: Place,
}

impl<'de> DeserializeSeed<'de> for Counter<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        self.outline.values += 1;
        from.deserialize_any(self)
    }
}

macro_rules! scalars {
    ($($method:ident($type:ty))+) => {
        $(fn $method<E>(self, _: $type) -> Result<(), E> {
            Ok(())
        })+
    };
}

impl<'de> Visitor<'de> for Counter<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars!(
        visit_bool(bool) visit_i64(i64) visit_i128(i128) visit_u64(u64) visit_u128(u128)
        visit_f64(f64)
    );

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, text: &str) -> Result<(), E> {
        if self.at == Place::Regexes {
            self.outline.regexes += 1;
        } else if self.at == Place::Name {
            self.outline.name = Some(text[..text.floor_char_boundary(NAME_BYTES_KEPT)].to_owned());
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let at = match self.at {
            Place::Rules => Place::Rule,
            Place::Regexes => Place::Regexes,
            Place::Name | Place::Other => Place::Other,
            Place::Document | Place::Rule | Place::Conditions => {
                self.outline.list_for_table = Some(self.at);
                Place::Other
            }
        };
        while items.next_element_seed(Counter { outline: &mut *self.outline, at })?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        while let Some(at) = members.next_key_seed(KeyIn(self.at))? {
            members.next_value_seed(Counter { outline: &mut *self.outline, at })?;
        }
        Ok(())
    }
}

/// Reads a key of the table at this place, as the place of its value.
struct KeyIn(Place);

impl<'de> DeserializeSeed<'de> for KeyIn {
    type Value = Place;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Place, D::Error> {
        from.deserialize_str(self)
    }
}

impl Visitor<'_> for KeyIn {
    type Value = Place;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_str<E: Error>(self, key: &str) -> Result<Place, E> {
        // `serde_json::Value` parses the text under such a key as JSON, which is not counted here.
        if key.starts_with("$serde_json::private::") {
            return Err(E::custom("this key is reserved: use another one"));
        }
        Ok(match (self.0, key) {
            (Place::Document, "name") => Place::Name,
            (Place::Document, "rules") => Place::Rules,
            (Place::Rule, "when") | (Place::Conditions, "not") => Place::Conditions,
            (Place::Conditions, "path_regex") => Place::Regexes,
            _ => Place::Other,
        })
    }
}
