//! File sizes. Items behind `#[cfg(test)]` do not count, and a file of tests may be longer.

use super::report::Report;
use super::tree::{File, numbered, sources};

/// Lines of a file without its tests, at most.
const FILE_LINES_MAX: usize = 500;
/// Lines of a file that holds nothing but tests, at most.
const TEST_FILE_LINES_MAX: usize = 700;
/// What hides an item from everything but tests.
const TEST_ONLY: &str = "#[cfg(test)]";

#[test]
fn no_file_is_too_long() {
    let (mut report, modules) = (Report::default(), TestModules::of(sources()));
    sources().for_each(|file| size(file, &modules, &mut report));
    report.finish();
}

/// The modules that are compiled for tests only, by the paths of their files.
pub(super) struct TestModules(Vec<String>);

impl TestModules {
    pub(super) fn of<'a>(files: impl Iterator<Item = &'a File>) -> Self {
        let mut stems = Vec::new();
        for file in files {
            let (lines, stem) = (file.text.lines().collect::<Vec<_>>(), module_stem(&file.path));
            for pair in lines.windows(2).filter(|pair| pair[0] == TEST_ONLY) {
                let name = pair[1].strip_suffix(';').and_then(|item| item.split_once("mod "));
                stems.extend(name.map(|(_, name)| format!("{stem}/{name}")));
            }
        }
        Self(stems)
    }

    /// Whether a file holds nothing but tests and what they need.
    pub(super) fn cover(&self, path: &str) -> bool {
        let within = |stem: &String| {
            path.strip_prefix(&**stem).is_some_and(|rest| rest == ".rs" || rest.starts_with('/'))
        };
        !path.contains("/src/") || self.0.iter().any(within)
    }
}

/// The path that the file's own modules are below.
fn module_stem(path: &str) -> &str {
    let stem = path.strip_suffix(".rs").unwrap_or(path);
    let root = stem.strip_suffix("/lib").or_else(|| stem.strip_suffix("/main"));
    root.unwrap_or(stem)
}

fn size(file: &File, modules: &TestModules, report: &mut Report) {
    let (lines, limit) = match modules.cover(&file.path) {
        true => (file.text.lines().count(), TEST_FILE_LINES_MAX),
        false => (lines_without_tests(&file.text).len(), FILE_LINES_MAX),
    };
    if lines > limit {
        let what = format!("{lines} lines, where {limit} are the limit: split it");
        report.add(&file.path, limit + 1, what);
    }
}

/// The numbered lines, without top-level items for tests only. Relies on the code being formatted:
/// an item ends with the first unindented line that ends in `;` or `}`.
pub(super) fn lines_without_tests(text: &str) -> Vec<(usize, &str)> {
    let (mut lines, mut in_test) = (Vec::new(), false);
    for (number, line) in numbered(text) {
        if line == TEST_ONLY {
            in_test = true;
        } else if !in_test {
            lines.push((number, line));
        } else if !line.starts_with([' ', '/']) && line.ends_with([';', '}']) {
            in_test = false;
        }
    }
    lines
}

#[test]
fn long_files_are_reported() {
    let file = |path: &str, text: String| File { path: format!("crates/a/src/{path}"), text };
    let long = |lines| "x\n".repeat(lines);
    let files = [
        file("lib.rs", "//! A.\n#[cfg(test)]\nmod tests;\n#[cfg(test)]\nmod kit;\n".to_owned()),
        file("b.rs", long(501)),
        file("c.rs", format!("{}#[cfg(test)]\nmod t {{\n x\n}}\n", long(500))),
        file("kit.rs", format!("//! Kit.\n{}", long(699))),
        file("tests/d.rs", long(701)),
    ];
    let (mut report, modules) = (Report::default(), TestModules::of(files.iter()));
    files.iter().for_each(|file| size(file, &modules, &mut report));
    report.expect(&["b.rs:501: 501 lines", "tests/d.rs:701: 701 lines"]);
}
