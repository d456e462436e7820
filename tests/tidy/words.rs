//! Words that say nothing to a reader who knows nginx or Varnish do not become more, and the glossary
//! names types that exist.

use super::tree::{file, sources};

/// Each with the field's word for it.
const RETIRED: [(&str, &str); 21] = [
    ("patience", "timeout"),
    ("dice", "rng"),
    ("Told", "Response"),
    ("Misfit", "ValidationError"),
    ("Door", "Server"),
    ("Porch", "EnrolmentLimiter"),
    ("Places", "ConnectionLimiter"),
    ("Shelf", "LogStore"),
    ("Desk", "what it is, in two words"),
    ("Papers", "what it is, in two words"),
    ("Ear", "what it is, in two words"),
    ("Bell", "what it is, in two words"),
    ("Haste", "what it is, in two words"),
    ("Hearsay", "what it is, in two words"),
    ("Keepsake", "what it is, in two words"),
    ("Fate", "what it is, in two words"),
    ("Standing", "PurgeStatus or OriginHealth"),
    ("tend", "run_health_checks"),
    ("knock", "probe"),
    ("settle", "a verb that says what happens"),
    ("bring", "a verb that says what happens"),
];
/// How often they stand in names. Lower it when you have renamed some, and never raise it.
const RETIRED_MAX: usize = 2_159;

#[test]
fn retired_words_do_not_become_more() {
    let others = sources().filter(|file| file.path != "tests/tidy/words.rs");
    let count: usize = others.map(|file| retired_in(&file.text)).sum();
    let table = String::from_iter(RETIRED.map(|(word, other)| format!("\n  {word}: {other}")));
    assert!(
        count <= RETIRED_MAX,
        "{count} retired words, not {RETIRED_MAX}. Write instead:{table}"
    );
}

#[test]
fn retired_words_are_found_in_names_of_any_style() {
    assert_eq!(retired_in("const PATIENCE_MAX: ShelfLife = host.dice(); // patience"), 3);
    assert_eq!(retired_in("let places = Early::extend(\"the patience\");"), 0);
}

#[test]
fn glossary_names_types_that_exist() {
    let glossary = &file("docs/internals/glossary.md").unwrap().text;
    let rows = glossary.lines().filter(|line| line.starts_with("| ")).skip(1);
    let cells = Vec::from_iter(rows.map(|row| row.split('`').nth(1).unwrap()));
    assert!(cells.len() >= 30);
    for cell in cells {
        let (own, name) = cell.split_once("::").unwrap();
        let name = name.split('.').next().unwrap();
        let defines = |line: &str| {
            let words = Vec::from_iter(line.split([' ', '<', '(', ':']));
            words.windows(2).any(|it| ["struct", "enum", "trait"].contains(&it[0]) && it[1] == name)
        };
        let mut files = sources().filter(|file| file.path.contains(&format!("/{own}/src/")));
        assert!(files.any(|file| file.text.lines().any(defines)), "there is no {cell}");
    }
}

/// Counts them outside comments and strings. A type's word only counts with its capital.
fn retired_in(text: &str) -> usize {
    let code = text
        .lines()
        .flat_map(|line| line.split("//").next())
        .flat_map(|line| line.split('"').step_by(2));
    let words = code.flat_map(|code| code.split(|letter: char| !letter.is_ascii_alphabetic()));
    let is_retired = |word: &&str| {
        let is_any_case =
            |it: &str| it.starts_with(char::is_lowercase) && it.eq_ignore_ascii_case(word);
        RETIRED.iter().any(|(it, _)| it == word || is_any_case(it))
    };
    words.flat_map(camel_case_parts).filter(is_retired).count()
}

fn camel_case_parts(name: &str) -> Vec<&str> {
    let bytes = name.as_bytes();
    let is_border =
        |at: &usize| bytes[at - 1].is_ascii_lowercase() && bytes[*at].is_ascii_uppercase();
    let borders = [0].into_iter().chain((1..name.len()).filter(is_border)).chain([name.len()]);
    Vec::from_iter(borders).windows(2).map(|it| &name[it[0]..it[1]]).collect()
}
