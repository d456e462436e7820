//! Links: a path that a document points to is there, and so is a rule that a comment cites.
//!
//! Only relative links are followed; the network is never asked. Code, fenced or inline, is not a
//! link. What a link to a document says after `#` must be one of its headings.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::report::Report;
use super::tree::{self, File, documents, numbered, sources};

/// What a target follows, and what ends it.
const OPENINGS: [(&str, char); 4] = [("](", ')'), ("]: ", ' '), ("href=\"", '"'), ("src=\"", '"')];

/// Has the rules (R1, R2, …) and promises (I1, I2, …) that comments cite.
const PROTOCOL: &str = "docs/internals/purge-protocol.md";

/// The navigation of the manual's site, which leaves out every page that is not listed there.
const NAVIGATION: &str = "docs/SUMMARY.md";

/// The anchors of each document, by its path.
type Anchors<'a> = BTreeMap<&'a str, BTreeSet<String>>;

#[test]
fn every_link_leads_somewhere() {
    let mut report = Report::default();
    for file in documents() {
        dead_links(file, |path| tree::root().join(path).exists(), &mut report);
    }
    report.finish();
}

#[test]
fn every_anchor_names_a_heading() {
    let mut report = Report::default();
    let anchors: Anchors = documents().map(|file| (file.path.as_str(), anchors(file))).collect();
    documents().for_each(|file| dead_anchors(file, &anchors, &mut report));
    report.finish();
}

#[test]
fn every_page_of_the_manual_is_in_the_navigation() {
    let mut report = Report::default();
    let navigation = tree::file(NAVIGATION).map_or("", |file| &file.text);
    documents().for_each(|file| unlisted_page(&file.path, navigation, &mut report));
    report.finish();
}

#[test]
fn every_rule_that_is_cited_is_written_down() {
    let mut report = Report::default();
    let protocol = tree::file(PROTOCOL).map_or("", |file| &file.text);
    sources().chain(documents()).for_each(|file| unwritten_rules(file, protocol, &mut report));
    report.finish();
}

#[test]
fn no_file_names_a_directory_of_a_development_machine() {
    // In halves, so that this file passes.
    let directories = [concat!("/", "work/"), concat!("/", "root/")];
    let mut report = Report::default();
    for file in tree::files() {
        for (number, line) in numbered(&file.text) {
            if directories.iter().any(|directory| line.contains(directory)) {
                report.add(&file.path, number, "use a path in the repository, or an example");
            }
        }
    }
    report.finish();
}

fn unlisted_page(path: &str, navigation: &str, report: &mut Report) {
    let Some(page) = path.strip_prefix("docs/") else { return };
    if path != NAVIGATION && !navigation.contains(&format!("]({page})")) {
        report.add(path, 1, format!("the site lacks this page: list it in {NAVIGATION}"));
    }
}

fn unwritten_rules(file: &File, protocol: &str, report: &mut Report) {
    let is_number = |text: &str| !text.starts_with('0') && text.parse::<u8>().is_ok();
    let is_rule = |word: &&str| word.strip_prefix(['R', 'I']).is_some_and(is_number);
    let is_written = |rule: &str| {
        ["### ", "- **"].iter().any(|mark| protocol.contains(&format!("\n{mark}{rule} ")))
    };
    for (number, line) in numbered(&file.text) {
        let words = line.split(|c: char| !c.is_alphanumeric()).filter(is_rule);
        for rule in words.filter(|rule| !is_written(rule)) {
            let what = format!("`{rule}` does not stand in {PROTOCOL}: write it there first");
            report.add(&file.path, number, what);
        }
    }
}

fn dead_links(file: &File, exists: impl Fn(&Path) -> bool, report: &mut Report) {
    let directory = Path::new(&file.path).parent().unwrap_or(Path::new(""));
    for (number, line) in prose(&file.text) {
        for target in targets(&line) {
            let path = target.split(['#', '?', ' ']).next().unwrap_or(target);
            let path = path.trim_matches(['<', '>']);
            let from_root = path.strip_prefix('/').map(Path::new);
            let path = from_root.map_or_else(|| directory.join(path), Path::to_owned);
            if !is_elsewhere(target) && !exists(&path) {
                let what = format!("`{target}` leads nowhere: name a file that is there");
                report.add(&file.path, number, what);
            }
        }
    }
}

fn dead_anchors(file: &File, anchors: &Anchors<'_>, report: &mut Report) {
    for (number, line) in prose(&file.text) {
        for target in targets(&line) {
            let Some((path, anchor)) = target.split_once('#') else { continue };
            let document = anchors.get(resolve(&file.path, path).as_str());
            if document.is_some_and(|known| !known.contains(anchor)) {
                report.add(&file.path, number, format!("`{target}` names no heading"));
            }
        }
    }
}

/// Where a `link` in the document at `path` leads, from the root.
fn resolve(path: &str, link: &str) -> String {
    let mut segments: Vec<&str> = path.split('/').collect();
    if !link.is_empty() {
        segments.pop();
    }
    for segment in link.split_terminator('/') {
        match segment {
            "" => segments.clear(),
            ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    segments.join("/")
}

/// The anchors that GitHub and mdBook give the headings of `file`.
fn anchors(file: &File) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (_, line) in outside_fences(&file.text).filter(|(_, line)| line.starts_with('#')) {
        let mut anchor = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        anchor.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
        let mut free = anchor.clone();
        for repeat in 1.. {
            if anchors.insert(free) {
                break;
            }
            free = format!("{anchor}-{repeat}");
        }
    }
    anchors
}

/// Whether a target is not a path: an address with a scheme, or a place in the same document.
fn is_elsewhere(target: &str) -> bool {
    target.starts_with('#') || target.contains("://") || target.starts_with("mailto:")
}

/// The lines outside of fences, without their inline code.
fn prose(text: &str) -> impl Iterator<Item = (usize, String)> {
    outside_fences(text).map(|(number, line)| (number, line.split('`').step_by(2).collect()))
}

fn outside_fences(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut in_code = false;
    numbered(text).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        in_code ^= is_fence;
        !is_fence && !in_code
    })
}

fn targets(line: &str) -> Vec<&str> {
    let mut targets = Vec::new();
    for (opening, end) in OPENINGS {
        // A reference is defined at the start of its line only.
        if opening == "]: " && !line.starts_with('[') {
            continue;
        }
        let after = line.match_indices(opening).map(|(at, _)| &line[at + opening.len()..]);
        targets.extend(after.map(|rest| rest.split(end).next().unwrap_or(rest)));
    }
    targets
}

#[test]
fn a_link_to_nowhere_is_found() {
    let text = "[a](there.md) [b](gone.md#x \"title\") `[c](code.md)`\n\
        [d](https://a.b/c) [e](#here)\n\
        ```\n[f](fenced.md)\n```\n\
        [g]: gone.md\n\
        <img src=\"gone.png\"> [h](/top.md) [`i`](../top.md)\n";
    let file = File { path: "docs/a.md".to_owned(), text: text.to_owned() };
    let there = ["docs/there.md", "top.md", "docs/../top.md"];
    let mut report = Report::default();
    dead_links(&file, |path| there.iter().any(|known| Path::new(known) == path), &mut report);
    report.expect(&["1: `gone.md#x", "6: `gone.md`", "7: `gone.png`"]);
}

#[test]
fn a_link_to_a_lost_heading_is_found() {
    let file = |path: &str, text: &str| File { path: path.to_owned(), text: text.to_owned() };
    let readme =
        file("README.md", "# The `x_y` key, 0.5\n## Twice\n## Twice\n```sh\n# code\n```\n");
    let text = "# Here\n[a](#here) [b](../README.md#the-x_y-key-05) [c](/README.md#twice-1)\n\
        [d](#gone)\n\
        [e](../README.md#code) [f](https://a.b/README.md#c)\n";
    let page = file("docs/a.md", text);
    let known = Anchors::from([&readme, &page].map(|it| (it.path.as_str(), anchors(it))));
    let mut report = Report::default();
    dead_anchors(&page, &known, &mut report);
    report.expect(&["3: `#gone`", "4: `../README.md#code`"]);
}

#[test]
fn a_page_outside_the_navigation_is_found() {
    let mut report = Report::default();
    for path in ["README.md", NAVIGATION, "docs/guides/a.md", "docs/a.md"] {
        unlisted_page(path, "- [A](guides/a.md)\n", &mut report);
    }
    report.expect(&["docs/a.md:1: the site lacks"]);
}

#[test]
fn a_rule_that_nobody_wrote_down_is_found() {
    let protocol = "# Protocol\n- **I1 Purges hold.** R3 says how.\n### R2 Nobody lies\n";
    let cited = ["1", "2", "3", "0"].map(|number| format!("// (R{number}, I{number})\n"));
    let file = File { path: "a.rs".to_owned(), text: cited.concat() };
    let mut report = Report::default();
    unwritten_rules(&file, protocol, &mut report);
    report.expect(&["1: `R1`", "2: `I2`", "3: `I3`", "3: `R3`"]);
}
