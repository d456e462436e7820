//! Which files of a site have another name in each release.

use std::fmt;

use serde::de::value::SeqAccessDeserializer;
use serde::de::{Error, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::behavior::PathPattern;

/// `true` for scripts, styles, fonts and WebAssembly with a hash in their name, or path patterns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(untagged)]
pub enum VersionedFiles {
    /// Whether files with a hash in their name are versioned.
    Hashed(bool),
    /// The files whose paths match, except HTML.
    Paths(Vec<PathPattern>),
}

impl VersionedFiles {
    /// Whether any file is versioned.
    #[inline]
    pub fn is_on(&self) -> bool {
        !matches!(self, VersionedFiles::Hashed(false))
    }

    pub(crate) fn is_off(&self) -> bool {
        !self.is_on()
    }
}

impl Default for VersionedFiles {
    fn default() -> VersionedFiles {
        VersionedFiles::Hashed(false)
    }
}

impl<'de> Deserialize<'de> for VersionedFiles {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<VersionedFiles, D::Error> {
        deserializer.deserialize_any(BoolOrPaths)
    }
}

struct BoolOrPaths;

impl<'de> Visitor<'de> for BoolOrPaths {
    type Value = VersionedFiles;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("true, false, or path patterns such as [\"/assets/*\"]")
    }

    fn visit_bool<E: Error>(self, is_on: bool) -> Result<VersionedFiles, E> {
        Ok(VersionedFiles::Hashed(is_on))
    }

    fn visit_str<E: Error>(self, pattern: &str) -> Result<VersionedFiles, E> {
        // Without a slash or a star, it is a "true" in quotes.
        if !pattern.contains(['/', '*']) {
            return Err(E::invalid_value(serde::de::Unexpected::Str(pattern), &self));
        }
        PathPattern::parse(pattern).map(|one| VersionedFiles::Paths(vec![one])).map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<VersionedFiles, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(VersionedFiles::Paths)
    }
}
