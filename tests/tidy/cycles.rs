//! In every crate of the program, the top-level modules import each other in one direction only,
//! and so do the modules of a subject folder. That is a top-level module which only lists others.
//!
//! An import is a path that starts with `crate::` or `super::`, outside tests and comments. A name
//! that the root or a subject folder imports stands for the module that it comes from.

use std::collections::{BTreeMap, BTreeSet};

use super::report::Report;
use super::sizes::{TestModules, lines_without_tests};
use super::tree::{File, sources};
use super::workspace::{Crate, crates, fake};

/// The crate that is the program. The others are its dependencies.
const PROGRAM: &str = "shoal";
/// How often a name may be imported under another path on its way to the root.
const REEXPORTS_MAX: usize = 4;

/// The segments of a path from the crate's root.
type Path<'a> = Vec<&'a str>;
/// The file and line of the first import, by importing and imported module.
type Imports = BTreeMap<(String, String), (String, usize)>;

/// A file of a crate, without its tests and comments.
struct Module<'a> {
    path: Path<'a>,
    file: &'a str,
    code: String,
}

#[test]
fn modules_have_no_import_cycle() {
    let files: Vec<_> = sources().collect();
    let tests = TestModules::of(sources());
    let mut report = Report::default();
    let mut count = 0;
    let linked = program(crates());
    for own in crates().iter().filter(|own| linked.contains(&*own.name)) {
        let imports = imports(&modules(&own.manifest, &files, &tests));
        count += imports.len();
        report_cycles(&imports, &mut report);
    }
    assert!(count > 0, "no imports were found");
    report.finish();
}

/// The names of the crates that are linked into the program.
fn program(crates: &[Crate]) -> BTreeSet<&str> {
    let mut found = BTreeSet::new();
    let mut ahead = vec![PROGRAM];
    while let Some(name) = ahead.pop() {
        let Some(own) = crates.iter().find(|it| it.name == name) else { continue };
        if found.insert(own.name.as_str()) {
            ahead.extend(own.dependencies.iter().map(String::as_str));
        }
    }
    found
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

fn modules<'a>(manifest: &str, files: &[&'a File], tests: &TestModules) -> Vec<Module<'a>> {
    let prefix = manifest.replace("Cargo.toml", "src/");
    let own = files.iter().filter(|file| !tests.cover(&file.path)).filter_map(|file| {
        let path = match file.path.strip_prefix(&prefix)?.strip_suffix(".rs")? {
            "lib" | "main" => Vec::new(),
            stem => stem.split('/').collect(),
        };
        Some(Module { path, file: &file.path, code: code(&file.text) })
    });
    own.collect()
}

fn imports(modules: &[Module<'_>]) -> Imports {
    let is_module = |path: &[&str]| modules.iter().any(|module| module.path == path);
    let is_folder = |path: &[&str]| modules.iter().any(|it| it.path == path && it.is_folder());
    let mut reexports = reexports(modules);
    // A function may have the name of a module.
    reexports.retain(|name, _| !is_module(name));
    let mut imports = Imports::new();
    for module in modules {
        for (line, path) in module.imported() {
            let path = resolve(path, &reexports);
            let shared = module.path.iter().zip(&path).take_while(|(from, to)| from == to).count();
            let from = module.path.get(..=shared);
            let to = path.get(..=shared).filter(|to| is_module(to));
            if let Some((from, to)) = from.zip(to)
                && is_folder(&path[..shared])
            {
                let place = (module.file.to_owned(), line);
                imports.entry((from.join("::"), to.join("::"))).or_insert(place);
            }
        }
    }
    imports
}

/// Where each name comes from that the root or a subject folder imports.
fn reexports<'a>(modules: &'a [Module<'_>]) -> BTreeMap<Path<'a>, Path<'a>> {
    let mut reexports = BTreeMap::new();
    for module in modules.iter().filter(|module| module.is_folder()) {
        for path in after(&module.code, "use ").flat_map(|(_, rest)| paths(rest)) {
            let name = [&module.path[..], &path[path.len() - 1..]].concat();
            reexports.insert(name, module.absolute(&path));
        }
    }
    reexports
}

fn resolve<'a>(mut path: Path<'a>, reexports: &BTreeMap<Path<'a>, Path<'a>>) -> Path<'a> {
    for _ in 0..REEXPORTS_MAX {
        let found = reexports.iter().find(|(name, _)| path.starts_with(name));
        let Some((name, home)) = found else { break };
        path = [home, &path[name.len()..]].concat();
    }
    path
}

impl Module<'_> {
    /// Whether it is the root, or a subject folder.
    fn is_folder(&self) -> bool {
        let is_listing = |item: &str| {
            let mut words = item.split_whitespace().skip_while(|word| word.starts_with("pub"));
            words.next().is_none_or(|word| word == "mod" || word == "use")
        };
        self.path.is_empty() || (self.path.len() == 1 && self.code.split(';').all(is_listing))
    }

    /// The paths within the crate that it names, with their lines.
    fn imported(&self) -> Vec<(usize, Path<'_>)> {
        let mut imported = Vec::new();
        for start in ["crate", "super"] {
            for (line, rest) in after(&self.code, start) {
                let is_continued = self.code[..self.code.len() - rest.len() - start.len()]
                    .ends_with(|letter| letter == ':' || !is_separator(letter));
                let Some(rest) = rest.strip_prefix("::").filter(|_| !is_continued) else {
                    continue;
                };
                for path in paths(rest) {
                    imported.push((line, self.absolute(&[&[start], &path[..]].concat())));
                }
            }
        }
        imported
    }

    /// The path from the root for one that is written in this module.
    fn absolute<'a>(&'a self, written: &[&'a str]) -> Path<'a> {
        let mut path: Path<'a> = self.path.clone();
        for segment in written {
            match *segment {
                "crate" => path.clear(),
                "super" => path.truncate(path.len().saturating_sub(1)),
                "self" => {}
                name => path.push(name),
            }
        }
        path
    }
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

/// The path that `text` starts with, or one for each entry of its `{…}`.
fn paths(text: &str) -> Vec<Path<'_>> {
    let text = text.trim_start();
    if let Some(group) = text.strip_prefix('{') {
        return entries(group).into_iter().flat_map(paths).collect();
    }
    let (word, rest) = text.split_at(text.find(is_separator).unwrap_or(text.len()));
    let tails = rest.strip_prefix("::").map(paths).unwrap_or_default();
    match (word, tails.is_empty()) {
        ("", _) => Vec::new(),
        (_, true) => vec![vec![word]],
        (_, false) => tails.iter().map(|tail| [&[word], &tail[..]].concat()).collect(),
    }
}

/// The text from each entry of a group on. `group` begins behind the `{`.
fn entries(group: &str) -> Vec<&str> {
    let mut entries = vec![group];
    let mut depth = 0;
    for (at, letter) in group.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => entries.push(&group[at + 1..]),
            _ => {}
        }
    }
    entries
}

fn is_separator(letter: char) -> bool {
    !letter.is_alphanumeric() && letter != '_'
}

fn cycles_in(files: &[(&str, &str)]) -> Report {
    let file = |(module, text): &(&str, &str)| File {
        path: format!("crates/x/src/{module}.rs"),
        text: (*text).into(),
    };
    let files: Vec<File> = files.iter().map(file).collect();
    let tests = TestModules::of(files.iter());
    let mut report = Report::default();
    report_cycles(
        &imports(&modules("crates/x/Cargo.toml", &Vec::from_iter(&files), &tests)),
        &mut report,
    );
    report
}

#[test]
fn an_import_cycle_is_found() {
    let report = cycles_in(&[
        ("lib", "pub use a::{Other, Thing};\n#[cfg(test)]\nmod kit;\n"),
        ("a", "use crate::{\n    d::{self, e},\n    b::B,\n};\n"),
        ("b", "mod inner;\nstruct B;\n"),
        ("b/inner", "use super::d;\nuse super::super::c::C;\n"),
        ("c", "use crate::c::C;\n\nfn make() -> crate::Thing {}\n"),
        ("d", "/// [`crate::a`]\n#[cfg(test)]\nmod tests {\n    use crate::a;\n}\n"),
        ("e", "use crate::a::A;\nuse crate::kit;\n"),
        ("kit", "use crate::e;\n"),
    ]);
    report.expect(&[
        "a.rs:1: `a` imports `b`",
        "b/inner.rs:2: `b` imports `c`",
        "c.rs:3: `c` imports `a`",
    ]);
}

#[test]
fn a_cycle_within_a_subject_folder_is_found() {
    let report = cycles_in(&[
        ("lib", "pub use subject::{a, b};\npub use a::A;\n"),
        ("subject", "pub mod a;\npub mod b;\n"),
        ("subject/a", "use super::b::B;\n"),
        ("subject/b", "use crate::A;\n"),
        ("whole", "mod c;\nmod d;\nstruct Whole;\n"),
        ("whole/c", "use super::d::D;\n"),
        ("whole/d", "use super::c::C;\n"),
    ]);
    report.expect(&[
        "a.rs:1: `subject::a` imports `subject::b`",
        "b.rs:1: `subject::b` imports `subject::a`",
    ]);
}

#[test]
fn the_program_is_what_shoal_depends_on() {
    let crates = [
        fake("shoal", &["cli", "clap"], &["sim"]),
        fake("cli", &["model"], &[]),
        fake("model", &[], &[]),
        fake("sim", &["model"], &[]),
    ];
    assert_eq!(Vec::from_iter(program(&crates)), ["cli", "model", "shoal"]);
}
