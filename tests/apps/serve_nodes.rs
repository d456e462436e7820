//! Scripts that start their own nodes, with `serve` and `invite` and their defaults.

use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;

const TUTORIAL_PROGRAMS: &[&str] =
    &["unshare", "nsenter", "ip", "script", "pebble", "curl", "openssl"];

#[test]
fn history_has_the_totals_of_the_access_logs() {
    run("month", "history", &["goaccess"]);
}

#[test]
fn failed_requests_are_found_and_shown_in_the_console() {
    run("month", "search", &["chromium", "chromedriver", "openssl", "faketime"]);
}

#[test]
fn each_outage_is_one_message_and_one_recovery() {
    run("month", "notifications", &[]);
}

#[test]
fn only_the_site_whose_viewers_get_errors_raises_an_alarm() {
    run("month", "alarms", &[]);
}

#[test]
fn folder_or_socket_is_the_origin_of_its_site_alone() {
    run("folder", "visit", &[]);
}

#[test]
fn keys_and_countries_come_from_the_mesh() {
    run("mesh_files", "visit", &[]);
}

#[test]
fn second_folder_takes_one_command_and_its_copy_survives_a_node() {
    run("folder_copies", "visit", &[]);
}

#[test]
fn deploys_to_a_folder_leak_nothing_and_are_seen_within_five_seconds() {
    let seed = std::env::var("SEED").unwrap_or_default();
    run("folder_deploys", &seed, &["strace", "rsync"]);
}

#[test]
fn sites_of_generators_have_no_broken_link() {
    let hugo = script::root().join("target/site-tools/bin/hugo");
    run("generators", "crawl", &[&hugo.display().to_string()]);
}

#[test]
fn tutorial_works_with_only_ipv6_and_a_new_ca_replaces_its_certificate() {
    run("ipv6_tutorial", "visit", TUTORIAL_PROGRAMS);
}

#[test]
fn tutorial_gets_a_wildcard_certificate_and_viewers_leave_a_dead_machine() {
    run_with_name_servers("failover");
}

#[test]
fn dns_records_leave_out_an_address_that_is_blocked_or_drained() {
    run_with_name_servers("addresses");
}

#[test]
fn dns_records_of_others_are_replaced_only_with_consent_and_can_be_put_back() {
    run_with_name_servers("takeover");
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
fn images_fit_the_memory_that_is_estimated_for_them() {
    run("images", "estimates", &[]);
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
fn skopeo_pulls_with_several_tokens_and_minio_sends_each_blob_once() {
    let minio = script::root().join("target/storage-tools/bin/minio").display().to_string();
    run("packages", "registry", &["skopeo", "docker-registry", &minio]);
}

#[test]
fn skopeo_pushes_a_layer_again_that_the_registry_has_removed() {
    run("packages", "cleanup", &["skopeo", "docker-registry"]);
}

#[test]
fn hugging_face_client_downloads_twice_what_the_hub_sends_once() {
    let client = script::root().join("target/hub-tools/bin/python").display().to_string();
    run("packages", "hub", &[&client]);
}

#[test]
fn bucket_that_says_private_sends_a_file_once() {
    run("packages", "bucket", &[]);
}

fn run_with_index(client: &str, programs: &[&str]) {
    run("package_indexes", client, &[programs, &["unshare", "ip", "openssl"]].concat());
}

#[test]
fn apt_gets_each_package_once_and_sees_a_new_version() {
    run_with_index("apt", &["apt-get", "dpkg-deb", "gpg"]);
}

#[test]
fn conda_gets_each_package_once() {
    run_with_index("conda", &["micromamba"]);
}

#[test]
fn npm_gets_each_tarball_once() {
    run_with_index("npm", &["npm"]);
}

#[test]
fn pip_gets_a_wheel_once_unless_it_is_on_a_second_host() {
    run_with_index("pip", &[]);
}

#[test]
fn examples_in_the_guides_work() {
    run("guides", "visit", &["unshare", "ip", "curl", "jq", "openssl", "htpasswd", "php"]);
}

fn run_with_name_servers(scenario: &str) {
    let programs = [TUTORIAL_PROGRAMS, &["knotd", "kdig", "unbound", "nft"]].concat();
    run("dns_tutorial", scenario, &programs);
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
