//! The records of a site follow its edges at a DNS provider, and never take the site down.
//!
//! Each test is the function of its name in a script in `tests/dns_providers`. Knot, BIND, moto
//! and pebble are real; Cloudflare and Route 53 are stand-ins that follow their documents.

use std::path::Path;

use anyhow::ensure;

use super::{run, with_all};
use crate::cluster::stage;

const KNOT: [&str; 3] = ["/usr/sbin/knotd", "/usr/sbin/keymgr", "/usr/sbin/tsig-keygen"];
const BIND: [&str; 2] = ["/usr/sbin/named", "/usr/sbin/tsig-keygen"];
const PEBBLE: [&str; 2] = ["pebble", "openssl"];

/// After `=` come the programs that a test needs besides those of `check`.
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

checks! {
    "batches.py":
    dead_edge_leaves_500_names_at_cloudflare,
    dead_edge_leaves_500_names_at_route53,
    dead_edge_leaves_500_names_at_knot = KNOT,
    refused_name_keeps_no_other_from_losing_an_address,
    failed_page_of_a_zone_is_not_taken_for_its_end,
}

checks! {
    "peculiarities.py":
    revoked_credential_is_a_problem_before_an_edge_dies,
    temporary_keys_of_aws_are_refused,
    zone_that_cloudflare_lists_in_unicode_gets_records,
    automatic_ttl_of_cloudflare_counts_as_300_seconds,
    restore_brings_back_comments_tags_and_settings,
    private_zone_of_route53_is_in_sync_when_its_change_is,
    inline_signing_of_bind_fails_no_write = BIND,
    restore_of_a_cname_beside_a_txt_leaves_the_addresses_at_knot = KNOT,
    restore_of_a_cname_beside_a_txt_leaves_the_addresses_at_bind = BIND,
    ca_that_caches_challenges_refuses_none_at_route53 = PEBBLE,
    ca_that_caches_challenges_refuses_none_at_cloudflare = PEBBLE,
}

checks! {
    "delegation.py":
    zone_is_delegated_and_taken_back_at_route53,
    zone_is_delegated_and_taken_back_at_cloudflare,
    addresses_stay_without_two_machines,
    addresses_stay_without_a_database,
    edge_that_finds_port_53_taken_tries_again_only_after_a_restart,
    edge_leaves_port_53_to_a_name_server_of_the_provider_that_is_down,
    name_server_works_behind_a_nat_and_beside_a_stub = ["/usr/sbin/nft"],
    name_in_use_is_not_delegated_at_cloudflare,
    name_in_use_is_not_delegated_at_route53,
    name_in_use_is_not_delegated_at_knot = KNOT,
    other_zone_and_parent_under_a_wildcard_are_in_use_at_knot = KNOT,
    zone_with_a_domain_of_any_site_is_refused,
    cname_of_a_lost_mesh_becomes_addresses_while_there_is_one_machine,
    delegation_of_a_lost_mesh_is_taken_over_and_never_put_back,
    provider_is_not_deleted_before_its_delegation_has_ended,
    foreign_delegation_is_replaced_only_with_consent_and_comes_back,
    addresses_stay_if_the_key_may_not_write_the_ns_set,
    name_with_a_rare_type_keeps_its_addresses_at_knot = KNOT,
    name_with_a_rare_type_keeps_its_addresses_at_bind_and_dnssec_is_named = BIND,
    cname_that_cloudflare_flattens_is_not_in_sync,
    dead_name_server_changes_only_the_addresses_of_its_names,
    restart_of_a_name_server_writes_nothing = PEBBLE,
    retire_waits_for_the_ttl_of_the_name_servers,
    removed_domain_key_or_site_gets_its_addresses_back,
    name_servers_leave_out_an_edge_that_lacks_https = PEBBLE,
    location_is_shown_and_rtts_that_contradict_it_are_a_problem,
    other_regions_stand_in_while_those_of_a_site_have_no_edge,
}

fn check(script: &str, name: &str, programs: &[&[&str]]) {
    let python = python("dns-tools");
    let mut programs = programs.concat();
    programs.extend([python.as_str(), "unshare", "ip"]);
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
