//! Which behavior covers a path: the first whose pattern matches, else the default one.
//!
//! Patterns are compared with the canonical path, without its query. `others` finds the behaviors
//! of its other readings, so that no spelling gets past their guards.

mod others;

use model::behavior::PathPattern;
use model::origin::Plus;
use model::{CacheBehavior, Distribution, Path, Wildcard};

pub use others::{OtherBehavior, Relation, is_file_of, is_same_page, other_behaviors};

/// The index of the behavior that covers `path`; none for the default one (see
/// [`Distribution::behavior_at`]).
pub fn place(distribution: &Distribution, path: &Path) -> Option<usize> {
    if distribution.cache_behaviors.is_empty() {
        return None;
    }
    let path = path.without_query();
    let covers = |one: &CacheBehavior| {
        one.path_pattern.as_ref().is_some_and(|pattern| {
            matches(pattern, path) || matches_with_plus_as_space(distribution, pattern, path)
        })
    };
    distribution.cache_behaviors.iter().position(covers)
}

/// To a store that reads `+` as a space, `/a+b` is another spelling of `/a%20b`.
fn matches_with_plus_as_space(site: &Distribution, pattern: &PathPattern, path: &str) -> bool {
    let spaced = |text: &str| text.strip_prefix('/').unwrap_or(text).replace('+', "%20");
    (path.contains('+') || pattern.as_str().contains('+'))
        && site.origins.iter().any(|origin| origin.plus() == Plus::Space)
        && glob(&spaced(pattern.as_str()), &spaced(path))
}

/// Whether `pattern` covers `path`.
pub fn matches(pattern: &PathPattern, path: &str) -> bool {
    let pattern = pattern.as_str().strip_prefix('/').unwrap_or(pattern.as_str());
    glob(pattern, path.strip_prefix('/').unwrap_or(path))
}

/// Whether `pattern`, in which `*` is any characters and `?` one, covers `text`.
pub(crate) fn glob(pattern: &str, text: &str) -> bool {
    Wildcard::StarAndQuestionMark.matches(pattern, text)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::{covering, distribution};

    fn check(pattern: &str, path: &str) -> bool {
        matches(&PathPattern::parse(pattern).unwrap(), path)
    }

    #[test]
    fn a_star_is_any_characters_and_a_question_mark_one() {
        for (pattern, path, expect) in [
            ("*", "/", true),
            ("/*", "/a/b", true),
            ("/images/*.jpg", "/images/a/b.jpg", true),
            ("/images/*.jpg", "/images/.jpg", true),
            ("/images/*.jpg", "/images/a.jpg/b", false),
            ("/a?c", "/abc", true),
            ("/a?c", "/a/c", true),
            ("/a?c", "/ac", false),
            ("/a??", "/abcd", false),
            ("a*b*c", "/aXbXbXc", true),
            ("a*b*c", "/aXcXb", false),
            ("/a", "/a", true),
            ("/a", "/ab", false),
            ("/ab", "/a", false),
            ("/a**", "/a", true),
            ("*?", "/", false),
        ] {
            assert_eq!(check(pattern, path), expect, "{pattern} {path}");
        }
    }

    #[test]
    fn case_matters_and_a_leading_slash_does_not() {
        assert!(check("images/*", "/images/a") && check("/images/*", "/images/a"));
        assert!(!check("/Images/*", "/images/a"));
    }

    #[test]
    fn the_first_pattern_that_matches_wins_and_the_default_is_last() {
        let shop = distribution(vec![covering("/a/*", "one"), covering("/a/b", "two")]);
        for (path, origin) in [
            ("/a/b", "one"),
            ("/a/x?b", "one"),
            ("/b", "main"),
            ("/b?/a/b", "main"),
            ("/x/../a/%62", "one"),
        ] {
            let found = shop.behavior_at(place(&shop, &Path::parse(path).unwrap()));
            assert_eq!(found.target_origin_id, origin, "{path}");
        }
    }

    #[test]
    fn plus_does_not_bypass_a_behavior_if_the_store_reads_it_as_a_space() {
        use model::origin::OriginAccess;
        for (pattern, path) in [("/a?20b/*", "/a+b/c"), ("/a+b/*", "/a%20b/c")] {
            let mut shop = distribution(vec![covering(pattern, "one")]);
            let path = Path::parse(path).unwrap();
            assert_eq!(place(&shop, &path), None);
            let plus = Some(Plus::Space);
            shop.origins[0].access = Some(OriginAccess { plus, ..OriginAccess::by_node("eu") });
            assert_eq!(place(&shop, &path), Some(0), "{pattern}");
            assert_eq!(place(&shop, &Path::parse("/a%2Bb/c").unwrap()), None);
        }
    }

    proptest! {
        #[test]
        fn matching_agrees_with_the_definition(pattern in "[ab*?]{1,8}", path in "[ab/]{0,8}") {
            prop_assert_eq!(check(&pattern, &path), defined(pattern.as_bytes(), path.as_bytes()));
        }
    }

    /// The definition of a match, written as simply as possible.
    fn defined(pattern: &[u8], path: &[u8]) -> bool {
        let path = path.strip_prefix(b"/").unwrap_or(path);
        fn rest(pattern: &[u8], path: &[u8]) -> bool {
            match (pattern.split_first(), path.split_first()) {
                (None, None) => true,
                (None, Some(_)) => false,
                (Some((b'*', after)), None) => rest(after, path),
                (Some((b'*', after)), Some((_, left))) => rest(after, path) || rest(pattern, left),
                (Some(_), None) => false,
                (Some((letter, after)), Some((read, left))) => {
                    (*letter == b'?' || letter == read) && rest(after, left)
                }
            }
        }
        rest(pattern, path)
    }
}
