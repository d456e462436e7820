//! Tags: names that an origin gives its responses (`Surrogate-Key`, `Cache-Tag`), so that one purge
//! covers all responses with the same tag.
//!
//! A cached copy stores its tags as 64-bit hashes (marks), made with the mesh's secret. Two tags
//! with the same mark would be purged together, which is safe, and without the secret nobody can
//! find two such tags.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::limits::TAG_BYTES_MAX;
use crate::name::{Invalid, checked_text};
use crate::secret::Secret;

/// The tag of a versioned file. The node that asks the origin adds it, so all tiers agree.
pub const VERSIONED: &str = "shoal:versioned";
/// The tag of a versioned file that the origin has lost.
pub const KEPT: &str = "shoal:kept";
/// The tag of a versioned file that was fetched with credentials, and so is never kept.
pub const CREDENTIALED: &str = "shoal:credentialed";
/// A purge of this tag covers all copies that no behavior with a path pattern has fetched.
pub const DEFAULT_BEHAVIOR: &str = "shoal:default-behavior";

/// These marks need no secret, and come last in [`Tags`].
const VERSIONED_MARK: u64 = u64::MAX;
const KEPT_MARK: u64 = u64::MAX - 1;
/// The mark under which a purge of all copies without [`VERSIONED`] is recorded.
pub const PAGES_MARK: u64 = u64::MAX - 2;
/// The mark under which a purge of [`DEFAULT_BEHAVIOR`] is recorded.
pub const DEFAULT_BEHAVIOR_MARK: u64 = u64::MAX - 3;
/// These three come first. A copy has this one if a release before 0.7 may have fetched it with a
/// viewer's credentials.
const UNCONFIRMED_MARK: u64 = 0;
/// All other copies have this one on a disk.
const CONFIRMED_MARK: u64 = 1;
/// A behavior with a path pattern has fetched the copy.
const PATTERN_MARK: u64 = 2;

/// One tag: printable ASCII without space or comma, compared byte by byte.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Tag(Arc<str>);

impl Tag {
    /// Parses a tag as a purge names it or a response carries it.
    pub fn parse(given: &str) -> Result<Tag, Invalid> {
        let fits = given.bytes().all(|byte| (0x21..=0x7e).contains(&byte) && byte != b',');
        if given.is_empty() || given.len() > TAG_BYTES_MAX || !fits {
            let expected = "1 to 1024 printable ASCII characters without space or comma";
            return Err(Invalid::new("tag", given, expected));
        }
        Ok(Tag(given.into()))
    }

    /// The tag as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Its mark, as cached copies store it.
    pub fn mark(&self, secret: &Secret) -> u64 {
        mark(secret, self.as_str())
    }
}

fn mark(secret: &Secret, tag: &str) -> u64 {
    match tag {
        VERSIONED => VERSIONED_MARK,
        KEPT => KEPT_MARK,
        DEFAULT_BEHAVIOR => DEFAULT_BEHAVIOR_MARK,
        tag => secret.mark(tag),
    }
}

checked_text!(Tag);

/// The tags of one cached copy: sorted marks without duplicates. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tags(Option<Arc<[u64]>>);

impl Tags {
    /// No tags, or none known yet.
    pub const NONE: Tags = Tags(None);

    /// The marks of all `tags`.
    pub fn of<'a>(secret: &Secret, tags: impl Iterator<Item = &'a str>) -> Tags {
        Tags::from_marks(tags.map(|tag| mark(secret, tag)).collect())
    }

    /// Tags that another node sent as marks.
    pub fn from_marks(mut marks: Vec<u64>) -> Tags {
        marks.sort_unstable();
        marks.dedup();
        Tags((!marks.is_empty()).then(|| marks.into()))
    }

    /// The marks.
    pub fn marks(&self) -> &[u64] {
        self.0.as_deref().unwrap_or_default()
    }

    /// Whether they are those of a versioned file.
    #[inline]
    pub fn is_versioned(&self) -> bool {
        self.marks().last() == Some(&VERSIONED_MARK)
    }

    /// Whether they are those of a versioned file that the origin has lost.
    #[inline]
    pub fn is_kept(&self) -> bool {
        matches!(self.marks(), [.., KEPT_MARK, VERSIONED_MARK])
    }

    /// Whether they are those of a copy that the origin must confirm before it is shared.
    #[inline]
    pub fn is_unconfirmed(&self) -> bool {
        self.marks().first() == Some(&UNCONFIRMED_MARK)
    }

    /// The same tags for such a copy.
    pub fn unconfirmed(&self) -> Tags {
        Tags::from_marks([self.marks(), &[UNCONFIRMED_MARK]].concat())
    }

    /// Whether they are those of a copy that a behavior with a path pattern has fetched.
    pub fn is_by_pattern(&self) -> bool {
        self.marks().iter().take(2).any(|mark| *mark == PATTERN_MARK)
    }

    /// The same tags for such a copy.
    pub fn by_pattern(&self) -> Tags {
        Tags::from_marks([self.marks(), &[PATTERN_MARK]].concat())
    }

    /// Those that a copy keeps when it is revalidated: none about how it was fetched.
    pub fn confirmed(&self) -> Tags {
        let marks = self.marks().iter().copied();
        Tags::from_marks(marks.filter(|mark| *mark > PATTERN_MARK).collect())
    }

    /// The marks for a disk.
    pub fn to_stored(&self) -> Vec<u64> {
        let own = (!self.is_unconfirmed()).then_some(CONFIRMED_MARK);
        own.into_iter().chain(self.marks().iter().copied()).collect()
    }

    /// The inverse of [`Tags::to_stored`], also for the marks of earlier releases.
    pub fn from_stored(mut marks: Vec<u64>) -> Tags {
        match marks.first() {
            Some(&CONFIRMED_MARK) => drop(marks.remove(0)),
            _ => marks.push(UNCONFIRMED_MARK),
        }
        Tags::from_marks(marks)
    }

    /// The tags of both (rule R3).
    pub fn union(&self, other: &Tags) -> Tags {
        Tags::from_marks([self.marks(), other.marks()].concat())
    }

    /// The tags of what is made of two objects. A purge of pages or of the default behavior covers
    /// it if it covers either.
    pub fn merge(&self, other: &Tags) -> Tags {
        let is_versioned = self.is_versioned() && other.is_versioned();
        let mut marks = [self.marks(), other.marks()].concat();
        marks.retain(|mark| is_versioned || *mark != VERSIONED_MARK);
        if !self.is_by_pattern() || !other.is_by_pattern() {
            marks.retain(|mark| *mark != PATTERN_MARK);
        }
        Tags::from_marks(marks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_marks_without_a_confirmation_are_unconfirmed() {
        for tags in [Tags::NONE, Tags::from_marks(vec![7, VERSIONED_MARK])] {
            let earlier = Tags::from_stored(tags.marks().to_vec());
            assert!(earlier.is_unconfirmed() && earlier.is_versioned() == tags.is_versioned());
            assert_eq!(Tags::from_stored(earlier.to_stored()), earlier);
            assert_eq!(Tags::from_stored(earlier.confirmed().to_stored()), tags);
        }
    }

    #[test]
    fn a_tag_is_one_printable_word() {
        for good in ["a", "product-42", "Home/Page:1"] {
            assert_eq!(Tag::parse(good).unwrap().as_str(), good);
        }
        for bad in ["", "a b", "a,b", "ä", "a\n", &"x".repeat(TAG_BYTES_MAX + 1)] {
            assert!(Tag::parse(bad).is_err(), "{bad}");
        }
        assert!(Tag::parse(&"x".repeat(TAG_BYTES_MAX)).is_ok());
    }

    #[test]
    fn a_copy_remembers_each_tag_once_and_by_its_bytes() {
        let secret = Secret::new(1);
        let tags = Tags::of(&secret, ["b", "a", "b"].into_iter());
        assert_eq!(tags.marks().len(), 2);
        assert!(tags.marks().contains(&Tag::parse("a").unwrap().mark(&secret)));
        assert!(!tags.marks().contains(&Tag::parse("A").unwrap().mark(&secret)));
        assert_eq!(tags.union(&Tags::of(&secret, ["c"].into_iter())).marks().len(), 3);
        assert_eq!(Tags::NONE.union(&Tags::NONE), Tags::NONE);
    }
}
