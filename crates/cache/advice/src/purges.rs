//! Finds purges that another habit would make unnecessary.

use std::collections::BTreeMap;

use model::DistributionName;

/// Purges of one path after which it should have another name for each version.
const SAME_MIN: usize = 10;
/// Paths of one directory that should be one pattern.
const PATHS_MAX: usize = 10;

/// A purge that named one path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Purge {
    /// The distribution.
    pub distribution: DistributionName,
    /// The path.
    pub path: String,
}

/// Purges that one habit would have saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Repetition {
    /// This path was purged so many times.
    Path(Purge, usize),
    /// So many paths of this directory were purged one by one.
    Directory(Purge, usize),
}

impl Repetition {
    /// How many purges would have been unnecessary.
    pub fn saved(&self) -> usize {
        match self {
            Repetition::Path(_, count) => *count,
            Repetition::Directory(_, count) => count - 1,
        }
    }
}

/// What is repeated in `purges`, the most frequent first.
pub fn repetitions(purges: &[Purge]) -> Vec<Repetition> {
    let mut paths = BTreeMap::<(&DistributionName, &str), usize>::new();
    for purge in purges.iter().filter(|purge| !purge.path.contains('*')) {
        *paths.entry((&purge.distribution, &purge.path)).or_default() += 1;
    }
    let mut directories = BTreeMap::<(&DistributionName, &str), usize>::new();
    for (distribution, path) in paths.keys() {
        let end = path.rfind('/').map_or(0, |slash| slash + 1);
        *directories.entry((distribution, &path[..end])).or_default() += 1;
    }
    let purge = |(distribution, path): (&DistributionName, &str)| Purge {
        distribution: distribution.clone(),
        path: path.to_owned(),
    };
    let same = paths.iter().filter(|(_, count)| **count >= SAME_MIN);
    let same = same.map(|(path, count)| Repetition::Path(purge(*path), *count));
    let many = directories.iter().filter(|((_, path), count)| **count > PATHS_MAX && *path != "/");
    let many = many.map(|(path, count)| Repetition::Directory(purge(*path), *count));
    let mut found: Vec<Repetition> = same.chain(many).collect();
    found.sort_by_key(|one| std::cmp::Reverse(one.saved()));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_purged_again_and_again_is_named() {
        let purge = |path: String| Purge { distribution: "shop".parse().unwrap(), path };
        let app = (0..12).map(|_| purge("/app.js".into()));
        let images = (0..11).map(|at| purge(format!("/img/{at}.png")));
        let rest = (0..9).flat_map(|at| ["/", "/a/*"].map(|path| purge(format!("{path}{at}"))));
        let all: Vec<Purge> = app.chain(images).chain(rest).collect();
        let expect = [
            Repetition::Path(purge("/app.js".into()), 12),
            Repetition::Directory(purge("/img/".into()), 11),
        ];
        assert_eq!(repetitions(&all), expect);
        assert_eq!(repetitions(&[]), []);
    }
}
