//! Scripts that start their own nodes, with `serve` and `invite` and their defaults.

use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;

#[test]
fn history_has_the_totals_of_the_access_logs() {
    run("month", "history", &["goaccess"]);
}

#[test]
fn failed_requests_are_found_and_shown_in_the_console() {
    run("month", "search", &["chromium", "chromedriver", "openssl"]);
}

#[test]
fn each_outage_is_one_message_and_one_recovery() {
    run("month", "notifications", &[]);
}

#[test]
fn folder_or_socket_is_the_origin_of_its_site_alone() {
    run("folder", "visit", &[]);
}

#[test]
fn tutorial_works_with_only_ipv6_and_a_new_ca_replaces_its_certificate() {
    run("ipv6_tutorial", "visit", &["unshare", "nsenter", "ip", "pebble", "curl", "openssl"]);
}

#[test]
fn images_look_like_their_originals_in_a_browser() {
    run("images", "gallery", &["chromium", "chromedriver"]);
}

#[test]
fn images_are_computed_once_and_no_worker_fails_a_request() {
    run("images", "workers", &["h2load"]);
}

#[test]
fn images_neither_grow_nor_lose_anything_unasked() {
    run("images", "losses", &[]);
}

#[test]
fn images_switch_makes_no_kind_of_origin_worse() {
    run("images_switch", "compare", &["chromium", "chromedriver"]);
}

#[test]
fn examples_in_the_guides_work() {
    run("guides", "visit", &["unshare", "ip", "curl", "jq", "openssl", "htpasswd", "php"]);
}

fn run(name: &'static str, scenario: &str, programs: &[&str]) {
    with_all(&[programs, &[script::python().as_str()]].concat(), async || {
        let _turn = stage::turn_alone().await?;
        let home = tempfile::tempdir()?;
        let given = [
            env!("CARGO_BIN_EXE_shoal").to_owned(),
            script::root().join("target/axe-tools").display().to_string(),
            std::env::var("CONSOLE_SCREENSHOTS").unwrap_or_default(),
        ];
        Script::start(name, scenario, &given, home.path())?.succeeds().await
    });
}
