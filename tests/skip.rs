//! What a test does when the machine lacks something that it needs.
//!
//! Test programs of other packages include this file with `#[path]`.

use std::io::Write;

/// Whether the tests run in CI.
pub(crate) fn is_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| !matches!(&*value, "" | "0" | "false"))
}

/// Fails in CI. Elsewhere it prints that the test is skipped, and the caller returns.
#[track_caller]
pub(crate) fn missing(what: &str) {
    let reason = format!("it needs {what} (tests/packages installs the tools)");
    assert!(!is_ci(), "this test must run in CI, but {reason}");
    let line = format!("SKIPPED {}: {reason}\n", std::thread::current().name().unwrap_or("a test"));
    // Not `eprintln!`, which the harness hides for a test that passes.
    std::io::stderr().write_all(line.as_bytes()).expect("standard error is open");
}
