//! The top-level modules of the large crates import each other in one direction only.
//!
//! An import is a path that starts at the crate's root, by `crate::` or `super::`, outside tests
//! and comments. A name that the root imports stands for the module that it comes from.

use std::collections::{BTreeMap, BTreeSet};

use super::report::Report;
use super::sizes::{TestModules, lines_without_tests};
use super::tree::{File, sources};

const CRATES: [&str; 4] = ["serve", "node", "manage", "cli"];

/// The file and line of the first import, by importing and imported module.
type Imports = BTreeMap<(String, String), (String, usize)>;

#[test]
fn top_level_modules_have_no_import_cycle() {
    let (mut report, files) = (Report::default(), sources().collect::<Vec<_>>());
    for name in CRATES {
        let imports = imports(name, &files);
        assert!(!imports.is_empty(), "no imports found in crates/{name}");
        report_cycles(&imports, &mut report);
    }
    report.finish();
}

fn report_cycles(imports: &Imports, report: &mut Report) {
    for ((from, to), (path, line)) in imports {
        let (mut reached, mut ahead) = (BTreeSet::new(), vec![to]);
        while let Some(module) = ahead.pop() {
            let next = imports.keys().filter(|(from, _)| from == module).map(|(_, to)| to);
            ahead.extend(next.filter(|to| reached.insert(*to)));
        }
        if reached.contains(from) {
            let advice = "move what they share into a module below both";
            report.add(path, *line, format!("`{from}` imports `{to}`, which leads back: {advice}"));
        }
    }
}

fn imports(name: &str, files: &[&File]) -> Imports {
    let (prefix, tests) = (format!("crates/{name}/src/"), TestModules::of(files.iter().copied()));
    let own = files.iter().filter(|file| !tests.cover(&file.path)).filter_map(|file| {
        let module = file.path.strip_prefix(&prefix)?.strip_suffix(".rs")?;
        Some((module, &file.path, code(&file.text)))
    });
    let (roots, modules): (Vec<_>, Vec<_>) =
        own.partition(|(module, ..)| ["lib", "main"].contains(module));
    let mut homes = BTreeMap::new();
    for (_, rest) in roots.iter().flat_map(|(.., code)| after(code, "use ")) {
        let item = rest.split(';').next().unwrap_or_default().trim_start_matches("crate::");
        let home = first_word(item);
        homes.extend(item.split(is_separator).map(|name| (name, home)));
    }
    homes.extend(modules.iter().map(|(module, ..)| (first_word(module), first_word(module))));
    let mut imports = Imports::new();
    for (module, path, code) in &modules {
        let (from, to_root) = (first_word(module), "super::".repeat(module.split('/').count()));
        for (line, rest) in after(code, "crate::").chain(after(code, &to_root)) {
            let imported = first_segments(rest).into_iter().filter_map(|name| homes.get(name));
            for to in imported.filter(|to| **to != from) {
                imports.entry((from.into(), (*to).into())).or_insert(((*path).clone(), line));
            }
        }
    }
    imports
}

/// `text` with tests and comments blanked, so that lines keep their numbers.
fn code(text: &str) -> String {
    let mut lines = vec![""; text.lines().count() + 1];
    for (number, line) in lines_without_tests(text) {
        lines[number - 1] = if line.trim_start().starts_with("//") { "" } else { line };
    }
    lines.join("\n")
}

/// What follows each `start` in `code`, with the number of its line.
fn after<'a>(code: &'a str, start: &'a str) -> impl Iterator<Item = (usize, &'a str)> {
    let line = |at| code[..at].matches('\n').count() + 1;
    code.match_indices(start).map(move |(at, _)| (line(at), &code[at + start.len()..]))
}

/// The first segment of the path that `text` starts with, or of each path in its `{…}`.
fn first_segments(text: &str) -> Vec<&str> {
    let Some(group) = text.strip_prefix('{') else { return vec![first_word(text)] };
    let (mut segments, mut depth) = (vec![first_word(group)], 0);
    for (at, letter) in group.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => segments.push(first_word(&group[at + 1..])),
            _ => {}
        }
    }
    segments.retain(|segment| !segment.is_empty());
    segments
}

fn first_word(text: &str) -> &str {
    text.trim_start().split(is_separator).next().unwrap_or_default()
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '_'
}

#[test]
fn an_import_cycle_is_found() {
    let files = [
        ("lib", "pub use a::{Other, Thing};\n#[cfg(test)]\nmod kit;\n"),
        ("a", "use crate::{\n    d::{self, e},\n    b::B,\n};\n"),
        ("b/inner", "use super::d;\nuse super::super::c::C;\n"),
        ("c", "use crate::c::C;\n\nfn make() -> crate::Thing {}\n"),
        ("d", "/// [`crate::a`]\n#[cfg(test)]\nmod tests {\n    use crate::a;\n}\n"),
        ("e", "use crate::a::A;\nuse crate::kit;\n"),
        ("kit", "use crate::e;\n"),
    ]
    .map(|(module, text)| File { path: format!("crates/x/src/{module}.rs"), text: text.into() });
    let mut report = Report::default();
    report_cycles(&imports("x", &files.each_ref()), &mut report);
    report.expect(&[
        "a.rs:1: `a` imports `b`",
        "b/inner.rs:2: `b` imports `c`",
        "c.rs:3: `c` imports `a`",
    ]);
}
