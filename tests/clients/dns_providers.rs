//! The records of a site follow its edges at a DNS provider, and never take the site down.
//!
//! Each test is the function of its name in a script in `tests/dns_providers`. Knot, moto and
//! pebble are real; Cloudflare and Route 53 are stand-ins that follow their documents.

use std::path::Path;

use anyhow::ensure;

use super::{run, with_all};
use crate::cluster::stage;

const KNOT: [&str; 3] = ["/usr/sbin/knotd", "/usr/sbin/keymgr", "/usr/sbin/tsig-keygen"];
const PEBBLE: [&str; 2] = ["pebble", "openssl"];

/// After `=` come the programs that a test needs besides Python.
macro_rules! checks {
    ($script:literal: $($name:ident $(= $programs:expr)?,)+) => {
        $(#[test]
        fn $name() {
            check($script, stringify!($name), &[$(&$programs[..])?]);
        })+
    };
}

checks! {
    "providers.py":
    records_follow_the_edges_at_knot = KNOT,
    records_follow_the_edges_at_moto = [python("origin-tools").as_str()],
    records_follow_the_edges_at_route53,
    records_follow_the_edges_at_cloudflare,
    records_follow_the_edges_with_a_program = ["curl"],
    wrong_tsig_key_is_named_and_a_key_of_tsig_keygen_works = KNOT,
    retry_after_of_cloudflare_is_obeyed,
    throttled_calls_to_route53_are_repeated,
}

checks! {
    "failures.py":
    failed_read_is_not_taken_for_an_empty_name,
    records_of_other_names_stay_if_the_filter_is_ignored,
    name_has_an_address_at_every_moment,
    steady_mesh_writes_nothing_even_after_restarts,
    listed_records_do_not_count_until_they_are_served,
    consent_holds_only_for_the_values_that_were_shown,
    two_meshes_do_not_delete_each_others_records,
    name_that_fails_blocks_no_other,
    challenges_keep_other_values_and_hide_no_name_at_cloudflare = PEBBLE,
    challenges_keep_other_values_and_hide_no_name_at_route53 = PEBBLE,
    new_domain_hides_no_parent_from_a_wildcard,
    drain_does_not_wait_for_the_ttl_of_foreign_records,
    drain_waits_for_the_ttl_of_replaced_records,
    second_agreement_keeps_the_original_records,
    rollback_to_a_lost_credential_is_reported,
    delayed_write_is_refused_by_cloudflare,
    delayed_write_is_refused_by_route53,
}

checks! {
    "guards.py":
    credential_is_only_in_one_file_of_each_voter = ["age", "script"],
    token_for_one_site_gives_no_domain_to_a_provider,
    nothing_changes_while_most_edges_look_dead,
    private_addresses_are_written_only_if_allowed,
    hanging_provider_delays_no_change_purge_or_request,
}

fn check(script: &str, name: &str, programs: &[&[&str]]) {
    let python = python("dns-tools");
    let mut programs = programs.concat();
    programs.push(&python);
    with_all(&programs, async || {
        let _turn = stage::turn().await?;
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/dns_providers");
        let arguments = ["-B", "-E", script, env!("CARGO_BIN_EXE_shoal"), name];
        let ended = run(&python, &arguments, &directory).await?;
        let logs = String::from_utf8_lossy(&ended.stdout);
        ensure!(ended.status.success(), "{logs}{}", String::from_utf8_lossy(&ended.stderr));
        Ok(())
    });
}

/// The Python of these tools, which `tests/packages` installs.
fn python(tools: &str) -> String {
    format!("{}/../../target/{tools}/bin/python", env!("CARGO_MANIFEST_DIR"))
}
