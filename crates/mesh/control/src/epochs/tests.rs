use model::{Attributes, Path, Tags};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::*;

const SECRET: Secret = Secret::new(42);

impl Epochs {
    /// Records hard purges of URLs by their marks, which is faster than hashing paths.
    pub(crate) fn fill(&mut self, marks: &[u64], position: LogPosition) {
        self.hard.note(marks, &[], &[], position);
    }
}

fn at(index: u64) -> LogPosition {
    LogPosition::new(0, index)
}

fn object(given: &str) -> Attributes {
    let (host, path) = given.split_once('/').unwrap();
    Attributes {
        distribution: "shop".parse().unwrap(),
        host: Host::parse(host).unwrap(),
        path: Path::parse(&format!("/{path}")).unwrap(),
    }
}

fn scope(given: &str) -> Scope {
    if let Some(Ok(Scope::Url { host, path })) = given.strip_suffix(" any query").map(Scope::parse)
    {
        return Scope::Path { host, path };
    }
    match given.strip_prefix('#') {
        Some(tag) => Scope::Tag(model::Tag::parse(tag).unwrap()),
        None => Scope::parse(given).unwrap(),
    }
}

fn tags() -> Tags {
    Tags::of(&SECRET, ["home", "product-42"].into_iter())
}

fn hard(epochs: &mut Epochs, given: &str, index: u64) {
    epochs.purge(&SECRET, &scope(given), Effect::Hard, at(index));
}

/// How a copy of `path` with these tags is affected that was fetched as of `index`.
fn purge_status(epochs: &Epochs, path: &str, tags: &Tags, index: u64) -> PurgeStatus {
    epochs.purge_status(&Names::of(&SECRET, &object(path), tags), at(index))
}

#[test]
fn a_purge_covers_what_its_scope_says_and_nothing_else() {
    for (given, covered, spared) in [
        ("/a", vec!["x/a", "y/a"], vec!["x/a?q", "x/a/", "x/b"]),
        ("https://x/a", vec!["x/a"], vec!["y/a"]),
        ("/d/a any query", vec!["x/d/a", "y/d/a?q=/", "x/d/a?"], vec!["x/d/ab", "x/d/a/", "x/d/"]),
        ("https://x/a any query", vec!["x/a?q"], vec!["y/a?q"]),
        ("/d/*", vec!["x/d/", "y/d/e/f?q", "x/d/e"], vec!["x/d", "x/de/f", "x/?/d/"]),
        ("https://x/d/*", vec!["x/d/e"], vec!["y/d/e"]),
        ("/*", vec!["x/", "y/a/b?c"], vec![]),
        ("https://x/*", vec!["x/", "x/a"], vec!["y/"]),
        ("/*.jpg", vec!["x/a.jpg", "y/b/c.jpg"], vec!["x/a.jpg?v"]),
        ("https://x/a*b", vec!["x/ab", "x/a/b"], vec!["y/ab", "x/abc"]),
        ("#home", vec!["x/", "y/any"], vec![]),
        ("#Home", vec![], vec!["x/"]),
        ("#product-4", vec![], vec!["x/"]),
    ] {
        for effect in [Effect::Hard, Effect::Soft] {
            let mut epochs = Epochs::default();
            epochs.purge(&SECRET, &scope(given), effect, at(5));
            let purge_status = |path: &str, index| purge_status(&epochs, path, &tags(), index);
            let expect = match effect {
                Effect::Hard => PurgeStatus::Hard,
                Effect::Soft => PurgeStatus::Soft,
            };
            for path in &covered {
                assert_eq!(purge_status(path, 4), expect, "{given} must cover {path}");
                assert_eq!(
                    purge_status(path, 5),
                    PurgeStatus::None,
                    "{path} fetched after {given}"
                );
            }
            for path in &spared {
                assert_eq!(
                    purge_status(path, 4),
                    PurgeStatus::None,
                    "{given} must not cover {path}"
                );
            }
        }
    }
}

#[test]
fn the_latest_purge_of_a_scope_counts() {
    let mut epochs = Epochs::default();
    hard(&mut epochs, "/a", 3);
    hard(&mut epochs, "/*", 6);
    hard(&mut epochs, "/a", 9);
    let purge_status = |path, index| purge_status(&epochs, path, &Tags::NONE, index);
    assert_eq!(purge_status("x/a", 8), PurgeStatus::Hard);
    assert_eq!(purge_status("x/b", 6), PurgeStatus::None);
    assert_eq!(purge_status("x/b", 5), PurgeStatus::Hard);
}

#[test]
fn a_hard_purge_outweighs_a_soft_one_and_a_floor_drops_both() {
    let mut epochs = Epochs::default();
    epochs.purge(&SECRET, &scope("/a"), Effect::Soft, at(3));
    hard(&mut epochs, "#home", 2);
    let purge_status = |epochs: &Epochs, index| purge_status(epochs, "x/a", &tags(), index);
    assert_eq!(purge_status(&epochs, 1), PurgeStatus::Hard);
    assert_eq!(purge_status(&epochs, 2), PurgeStatus::Soft);
    epochs.raise_floor(at(7));
    assert_eq!(purge_status(&epochs, 6), PurgeStatus::Hard);
    assert!(epochs.is_empty());
}

#[test]
fn a_full_map_becomes_a_floor_and_loses_no_purge() {
    let mut epochs = Epochs::default();
    for index in 0..=EPOCHS_MAX as u64 {
        let path = Path::parse(&format!("/{index}")).unwrap();
        epochs.purge(&SECRET, &Scope::Url { host: None, path }, Effect::Hard, at(index + 1));
    }
    assert!(epochs.is_empty());
    for path in ["x/0", "x/never-purged"] {
        assert_eq!(purge_status(&epochs, path, &Tags::NONE, 0), PurgeStatus::Hard);
    }
}

#[test]
fn patterns_beyond_the_limit_are_widened_and_lose_no_purge() {
    let mut epochs = Epochs::default();
    for index in 0..=GLOBS_MAX as u64 {
        hard(&mut epochs, &format!("/d{index}/*.jpg"), index + 1);
        hard(&mut epochs, &format!("/d{index}/*.jpg"), index + 1);
    }
    assert_eq!(epochs.hard.globs.len(), GLOBS_MAX);
    let purge_status = |path, index| purge_status(&epochs, path, &Tags::NONE, index);
    assert_eq!(purge_status("x/d0/a.jpg", 0), PurgeStatus::Hard);
    assert_eq!(purge_status("x/d0/a.png", 0), PurgeStatus::Hard, "widened to its directory");
    assert_eq!(purge_status("x/d0/a.jpg", 1), PurgeStatus::None);
    assert_eq!(purge_status("x/d1/a.png", 0), PurgeStatus::None);
}

#[test]
fn a_url_crafted_to_have_the_mark_of_everything_purges_only_itself() {
    // Found within seconds: under publicly known seeds, the mark of this URL on the host x equals
    // that of the directory `/` on all hosts.
    let made = "/laasaa0aa3aabaaaeaakaazaaaaacaaauaaaaajaa5aaaaaa1aa0aaeaayaacaa";
    let [url, directory] = [1, 2];
    let on_x = xxh3_64_with_seed(b"x", url) ^ url;
    assert_eq!(xxh3_64_with_seed(made.as_bytes(), on_x), xxh3_64_with_seed(b"/", directory));

    let mut epochs = Epochs::default();
    hard(&mut epochs, &format!("https://x{made}"), 5);
    assert_eq!(purge_status(&epochs, &format!("x{made}"), &Tags::NONE, 4), PurgeStatus::Hard);
    assert_eq!(purge_status(&epochs, "x/", &tags(), 4), PurgeStatus::None);
    assert_eq!(purge_status(&epochs, "y/a", &tags(), 4), PurgeStatus::None);
}

#[test]
fn a_url_a_directory_and_a_tag_with_the_same_mark_are_purged_separately() {
    // A URL, a directory and a tag with the same text.
    for (given, covered) in [("/d/", "x/d/"), ("/d/*", "x/d/e"), ("#/d/", "x/tagged")] {
        let mut epochs = Epochs::default();
        hard(&mut epochs, given, 5);
        for path in ["x/d/", "x/d/e", "x/tagged"] {
            let tags = match path {
                "x/tagged" => Tags::of(&SECRET, ["/d/"].into_iter()),
                _ => Tags::NONE,
            };
            let is_covered = path == covered || (given, path) == ("/d/*", "x/d/");
            let is_old = purge_status(&epochs, path, &tags, 4) == PurgeStatus::Hard;
            assert_eq!(is_old, is_covered, "{given} and {path}");
        }
    }
}

#[test]
fn a_directory_below_the_depth_limit_is_purged_with_its_ancestor() {
    let deep = |slashes: usize| format!("x{}", "/".repeat(slashes));
    for (purged, spared, covered) in [
        (DIRECTORIES_DEEP_MAX - 1, DIRECTORIES_DEEP_MAX - 2, DIRECTORIES_DEEP_MAX - 1),
        (DIRECTORIES_DEEP_MAX, DIRECTORIES_DEEP_MAX - 1, DIRECTORIES_DEEP_MAX),
        (DIRECTORIES_DEEP_MAX + 1, DIRECTORIES_DEEP_MAX - 1, DIRECTORIES_DEEP_MAX),
        (8_000, DIRECTORIES_DEEP_MAX - 1, 8_000),
    ] {
        let mut epochs = Epochs::default();
        hard(&mut epochs, &format!("{}*", "/".repeat(purged)), 5);
        let is_old =
            |slashes| purge_status(&epochs, &deep(slashes), &Tags::NONE, 4) == PurgeStatus::Hard;
        assert!(is_old(covered) && is_old(8_190), "{purged} slashes");
        assert!(!is_old(spared) && !is_old(1), "{purged} slashes");
    }
}
