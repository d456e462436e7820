//! Names with their values, in the order in which they came, as functions see fields, cookies and
//! queries.

use std::collections::HashMap;
use std::{fmt, iter};

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// So many names are compared one by one.
const FEW: usize = 16;

/// A value, or several of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Entry {
    #[serde(default)]
    value: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    attributes: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    multi_value: Option<Vec<One>>,
}

/// One value. Only cookies of responses have attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct One {
    #[serde(default)]
    pub(super) value: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) attributes: Option<String>,
}

/// Names with their values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Table {
    entries: Vec<(String, Entry)>,
    /// Where each name is, if there are many: viewers may send thousands of them.
    places: HashMap<String, usize>,
}

impl Table {
    /// Adds a value.
    pub(super) fn add(&mut self, name: &str, one: One) {
        let Some(place) = self.place(name) else {
            let One { value, attributes } = one;
            return self.put(name.to_owned(), Entry { value, attributes, multi_value: None });
        };
        let (_, entry) = &mut self.entries[place];
        let first = One { value: entry.value.clone(), attributes: entry.attributes.clone() };
        entry.multi_value.get_or_insert_with(|| vec![first]).push(one);
    }

    fn put(&mut self, name: String, entry: Entry) {
        self.entries.push((name, entry));
        let new = match self.entries.len() {
            few if few <= FEW => return,
            many if many == FEW + 1 => 0,
            many => many - 1,
        };
        let names = self.entries.iter().enumerate().skip(new);
        self.places.extend(names.map(|(place, (name, _))| (name.clone(), place)));
    }

    fn place(&self, name: &str) -> Option<usize> {
        match self.entries.len() <= FEW {
            true => self.entries.iter().position(|(known, _)| known == name),
            false => self.places.get(name).copied(),
        }
    }

    /// The values of `name`.
    pub(super) fn get(&self, name: &str) -> Option<&Entry> {
        self.place(name).map(|place| &self.entries[place].1)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&str, &Entry)> {
        self.entries.iter().map(|(name, entry)| (name.as_str(), entry))
    }

    /// Its entries that `other` lacks, or has with other values.
    pub(super) fn differences(&self, other: &Table) -> impl Iterator<Item = (&str, &Entry)> {
        self.iter().filter(|(name, entry)| other.get(name) != Some(entry))
    }

    /// Every name with each of its values. `before` is what the function was given.
    pub(super) fn values<'a>(
        &'a self,
        before: &'a Table,
    ) -> impl Iterator<Item = (&'a str, One)> + 'a {
        self.iter().flat_map(|(name, entry)| {
            entry.values(before.get(name)).into_iter().map(move |one| (name, one))
        })
    }
}

impl Entry {
    /// A changed `multiValue` wins over `value`. Otherwise `value` is the first value, and the
    /// others stay (CloudFront's guide, "Duplicate query strings, headers, and cookies").
    pub(super) fn values(&self, before: Option<&Entry>) -> Vec<One> {
        let first = One { value: self.value.clone(), attributes: self.attributes.clone() };
        let Some(several) = &self.multi_value else { return vec![first] };
        match before.is_some_and(|before| before.multi_value == self.multi_value) {
            true => iter::once(first).chain(several.iter().skip(1).cloned()).collect(),
            false => several.clone(),
        }
    }
}

impl Serialize for Table {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl<'de> Deserialize<'de> for Table {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Table, D::Error> {
        struct Names;
        impl<'de> Visitor<'de> for Names {
            type Value = Table;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object with a value for each name")
            }
            fn visit_map<A: MapAccess<'de>>(self, mut names: A) -> Result<Table, A::Error> {
                let mut table = Table::default();
                while let Some((name, entry)) = names.next_entry()? {
                    table.put(name, entry);
                }
                Ok(table)
            }
        }
        deserializer.deserialize_map(Names)
    }
}
