//! The traffic history, the request log and notifications, on nodes from `serve` and `invite`.

use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;

#[test]
fn history_has_the_totals_of_the_access_logs() {
    run("history", &["goaccess"]);
}

#[test]
fn failed_requests_are_found_and_shown_in_the_console() {
    run("search", &["chromium", "chromedriver", "openssl"]);
}

#[test]
fn each_outage_is_one_message_and_one_recovery() {
    run("notifications", &[]);
}

fn run(scenario: &str, programs: &[&str]) {
    with_all(&[programs, &[script::python().as_str()]].concat(), async || {
        let _turn = stage::turn_alone().await?;
        let home = tempfile::tempdir()?;
        let given = [
            env!("CARGO_BIN_EXE_shoal").to_owned(),
            script::root().join("target/axe-tools").display().to_string(),
            std::env::var("CONSOLE_SCREENSHOTS").unwrap_or_default(),
        ];
        Script::start("month", scenario, &given, home.path())?.succeeds().await
    });
}
