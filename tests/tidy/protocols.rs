//! Only what reads stored data, and the page on upgrading, may speak of protocols that are gone.

use model::protocol::OLDEST;

use super::report::Report;
use super::tree::{documents, numbered, sources};

const EXEMPT: [&str; 7] = [
    "CHANGELOG.md",
    "docs/operating/upgrading.md",
    "control/src/stored",
    "/migration",
    "tests/releases",
    "tests/cluster/releases",
    "tests/tidy/protocols.rs",
];

fn names_old_protocol(line: &str) -> bool {
    let line = line.to_ascii_lowercase().replace("protocols", "protocol").replace('_', " ");
    let numbers = line
        .split("protocol ")
        .skip(1)
        .map(|rest| rest.split(|it: char| !it.is_ascii_digit()).next());
    numbers.filter_map(|number| number?.parse::<u16>().ok()).any(|it| (2..OLDEST).contains(&it))
}

#[test]
fn nothing_speaks_of_a_protocol_that_is_gone() {
    assert!(names_old_protocol("Since Protocol 6.") && names_old_protocol("has_protocol_5"));
    assert!(!names_old_protocol("protocols 7 to 8") && !names_old_protocol("protocol 60"));
    let mut report = Report::default();
    for file in sources().chain(documents()) {
        if EXEMPT.iter().all(|it| !file.path.contains(it)) {
            for (number, _) in numbered(&file.text).filter(|(_, line)| names_old_protocol(line)) {
                report.add(
                    &file.path,
                    number,
                    "no supported node speaks that protocol: delete this",
                );
            }
        }
    }
    report.finish();
}
