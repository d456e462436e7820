//! A derived object: what a node has computed from cached objects.

use std::sync::Arc;

use model::Attributes;

use super::CachedResponse;

/// A derived object in the cache. It is only served together with its inputs.
#[derive(Debug)]
pub struct Derived {
    /// The result, with the URL of its first input.
    pub copy: CachedResponse,
    /// What it is.
    pub kind: DerivedKind,
    /// All other URLs of its inputs. A purge of any of them covers it.
    pub other_urls: Vec<Arc<Attributes>>,
    /// Whether it goes to disk.
    pub is_persistent: bool,
}

/// What a derived object is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DerivedKind {
    /// A compressed body.
    Compressed,
    /// The URL of a dictionary, stored under the hash of its content.
    DictionaryHash,
    /// The delta between two files. It is empty if it is not worth sending.
    Delta {
        /// The size of the new file with ordinary compression.
        ordinary_bytes: u64,
    },
    /// An image in another size or format, stored under the hash of its original.
    Image,
}

impl Derived {
    /// The same with another `copy`.
    pub fn with_copy(&self, copy: CachedResponse) -> Box<Derived> {
        Box::new(Derived { copy, other_urls: self.other_urls.clone(), ..*self })
    }
}
