//! Reads the top level of a site's file: `[acme]`, and a list of tables for each kind of resource.

use std::fmt;
use std::sync::LazyLock;

use model::resource::{Document, Kind};
use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::Site;

static SECTIONS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let kinds = Kind::ALL.iter().filter(|kind| kind.is_declarative() || **kind == Kind::Acme);
    kinds.map(|kind| kind.name()).collect()
});

impl<'de> Deserialize<'de> for Site {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Site, D::Error> {
        from.deserialize_map(Site::default())
    }
}

impl<'de> Visitor<'de> for Site {
    type Value = Site;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Site, A::Error> {
        while let Some(Section(kind)) = map.next_key()? {
            match kind {
                Kind::Acme => self.acme = Some(map.next_value()?),
                Kind::Distribution => self.distribution = map.next_value()?,
                _ => self.definitions.extend(map.next_value_seed(Section(kind))?),
            }
        }
        Ok(self)
    }
}

/// The name of a section. As a seed, it reads the tables of that section.
struct Section(Kind);

impl<'de> Deserialize<'de> for Section {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Section, D::Error> {
        let name = String::deserialize(from)?;
        let kind = name.parse().ok().filter(|_| SECTIONS.contains(&name.as_str()));
        kind.map(Section).ok_or_else(|| Error::unknown_field(&name, &SECTIONS))
    }
}

impl<'de> DeserializeSeed<'de> for Section {
    type Value = Vec<Document>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Vec<Document>, D::Error> {
        from.deserialize_seq(self)
    }
}

impl<'de> Visitor<'de> for Section {
    type Value = Vec<Document>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut tables: A) -> Result<Vec<Document>, A::Error> {
        std::iter::from_fn(|| tables.next_element_seed(OneTable(self.0)).transpose()).collect()
    }
}

struct OneTable(Kind);

impl<'de> DeserializeSeed<'de> for OneTable {
    type Value = Document;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Document, D::Error> {
        Document::deserialize_as(self.0, from)
    }
}
