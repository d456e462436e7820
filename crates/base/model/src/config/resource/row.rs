//! A resource with its metadata, as the API shows it.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Document, Kind, Record};
use crate::misfit::Misfit;
use crate::name::Invalid;

/// Tags of one resource, as in CloudFront.
pub const TAGS_MAX: usize = 50;
/// Bytes of a tag's key, as in CloudFront.
const TAG_KEY_BYTES_MAX: usize = 128;
/// Bytes of a tag's value, as in CloudFront.
const TAG_VALUE_BYTES_MAX: usize = 256;

/// Labels that operators give a resource. They have no effect on requests.
pub type ResourceTags = BTreeMap<String, String>;

/// One row of the table. Clients read it with plain JSON as `D`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resource<D = Document> {
    /// What the document describes.
    pub kind: Kind,
    /// Stays the same until the resource is deleted.
    pub id: String,
    /// Unique within the kind.
    pub name: String,
    /// For conditional writes.
    pub version: Version,
    /// The operator's labels.
    pub tags: ResourceTags,
    /// Who wrote it last, if the command said so.
    pub author: Option<String>,
    /// When that was, in seconds since 1970.
    pub time: Option<u64>,
    /// As it was written.
    pub document: D,
    /// How it was written through CloudFront's API, if it was.
    #[serde(skip)]
    pub record: Option<Arc<Record>>,
}

/// An entity tag: a digest of a resource's document and tags. Unlike a counter, it is the same on
/// a node that replayed the log and on one that loaded a snapshot without metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Version(pub u64);

/// Checks the number and the lengths of `tags`, and that they can be printed.
pub fn check_tags(tags: &ResourceTags) -> Result<(), Misfit> {
    let fits = |(key, value): (&String, &String)| {
        (1..=TAG_KEY_BYTES_MAX).contains(&key.len())
            && value.len() <= TAG_VALUE_BYTES_MAX
            && !key.chars().chain(value.chars()).any(char::is_control)
    };
    if tags.len() <= TAGS_MAX && tags.iter().all(fits) {
        return Ok(());
    }
    let problem = format!(
        "expected at most {TAGS_MAX}, with keys of 1 to {TAG_KEY_BYTES_MAX} bytes and values of at \
         most {TAG_VALUE_BYTES_MAX}, without control characters"
    );
    Err(Misfit { key: "tags".into(), problem })
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for Version {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Version, Invalid> {
        let version = u64::from_str_radix(given, 16).ok().filter(|_| given.len() == 16);
        version.map(Version).ok_or_else(|| Invalid::new("version", given, "16 hexadecimal digits"))
    }
}

impl TryFrom<String> for Version {
    type Error = Invalid;
    fn try_from(given: String) -> Result<Version, Invalid> {
        given.parse()
    }
}

impl From<Version> for String {
    fn from(version: Version) -> String {
        version.to_string()
    }
}
