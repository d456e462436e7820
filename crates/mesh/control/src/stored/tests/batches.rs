//! Batches, which protocol 4 added, and their owners, which protocol 5 did.

use crate::addresses::AddressChange::{Add, Remove};
use crate::owners::Assignment;
use crate::rollouts::{Step, Target};
use crate::{Actor, Batch, Change, Condition};
use model::Prefix;
use model::cloudfront::InvalidationBatch;
use model::resource::{Document, Kind, Version};
use model::rollout::{Plan, RolloutId, Signal, Stage};

use super::{Command, CommandId, Envelope, all_commands, check, fingerprint, json, plain, state};

fn envelope(id: u128, changes: Vec<Change>) -> Envelope {
    signed(id, Command::Apply(changes.into()))
}

fn signed(id: u128, command: Command) -> Envelope {
    let (name, node) = ("token".parse().expect("a name"), "eu-1".parse().expect("a name"));
    let address = Some([192, 0, 2, 1].into());
    let actor = Some(Actor { name, token: None, address, node, time: 1_800_000_000 });
    Envelope { id: CommandId(id), actor, command }
}

fn document(kind: Kind, written: serde_json::Value) -> Document {
    match kind {
        Kind::Distribution => Document::Distribution(super::distribution(written).into()),
        _ => Document::deserialize_as(kind, written).expect("it is written in this file"),
    }
}

#[test]
fn batches_are_read_and_written_as_they_were() {
    let site = document(Kind::Distribution, plain());
    let store = document(Kind::Store, json!({ "name": "moved" }));
    let tags = Some([("team".to_owned(), "web".to_owned())].into());
    let put = vec![Change::put(site.clone()).with_tags(tags), Change::put(store.clone())];
    let commands = vec![
        envelope(901, put),
        envelope(902, vec![Change::delete(store.key()).only_if(Condition::Equals(store.clone()))]),
        envelope(903, vec![Change::put(store).only_if(Condition::Absent)]),
    ];
    check("batches-1", &commands);
    let state = state([all_commands(), commands].concat(), fingerprint);
    check("batches-1-snapshot", &state);
    // The log has versions as conditions, so all programs must compute the same ones.
    let version: Version = state.resource(&site.key()).unwrap().version;
    let conditional = Change::delete(site.key()).only_if(Condition::Version(version));
    check("batches-1-version", &envelope(904, vec![conditional]));
}

#[test]
fn certificate_in_a_batch_is_read_and_written_as_it_was() {
    let certificate = model::Certificate {
        origin: model::CertificateOrigin::Imported,
        hosts: vec![model::Host::parse("shop.example").unwrap()],
        issued: 1_800_000_000,
        expires: 1_808_000_000,
        chain: vec![vec![0x30; 9]],
    };
    let (name, certificate) = ("shop".parse().unwrap(), certificate.into());
    let (to, ciphertext) = (model::PublicKey([2; 32]), vec![4; 20]);
    let key = model::Sealed { to, encapsulated: [3; 32], ciphertext };
    let change = Change::put(model::NamedCertificate { name, certificate }).with_secret(Some(key));
    check("batches-1-certificate", &envelope(905, vec![change]));
}

#[test]
fn named_policies_are_read_and_written_as_they_were() {
    let mut site = plain();
    let mut changes = Vec::new();
    for (kind, written) in Kind::POLICIES.into_iter().zip([
        json!({ "name": "pages", "default_ttl_seconds": 60 }),
        json!({ "name": "sessions", "headers": "allViewer" }),
        json!({ "name": "plain", "remove_headers": ["server"] }),
    ]) {
        site["default_cache_behavior"][kind.name()] = written["name"].clone();
        changes.push(Change::put(document(kind, written)));
    }
    changes.push(Change::put(document(Kind::Distribution, site)));
    let commands = vec![envelope(911, changes)];
    check("policies-1", &commands);
    check("policies-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

#[test]
fn tokens_parts_history_and_audit_trail_are_read_and_written_as_they_were() {
    let digest = model::TokenSecret::new([1, 2]).digest();
    let token = json!({ "name": "ops", "can": ["purge"], "expires": 9, "digest": digest });
    let settings = document(Kind::MeshSettings, json!({ "require_tokens": true }));
    let access = vec![Change::put(document(Kind::Token, token)), Change::put(settings.clone())];
    let values = [("moved".parse().unwrap(), vec![("/a".into(), Some("/b".into()))])].into();
    let part = Batch { values, restore: Some(crate::Restore { account: None }), ..access.into() };
    let stage =
        |id, batch| signed(id, Command::Stage { batch: CommandId(batch), part: part.clone() });
    let commands = vec![
        stage(921, 922),
        signed(922, Command::Commit { parts: 1 }),
        envelope(923, vec![Change::delete(settings.key())]),
        stage(924, 925),
    ];
    check("tokens-1", &commands);
    check("tokens-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

#[test]
fn rules_lists_and_addresses_are_read_and_written_as_they_were() {
    let mut site = plain();
    let when = json!({
        "host": "*.example", "path": "/a/*", "method": "GET", "query": { "a": "*" },
        "header": { "a": "*" }, "cookie": { "a": "*" }, "address": "192.0.2.0/24",
        "address_set": "office", "country": "CH", "verified_crawler": false,
        "not": { "path_regex": "^/a/b$" },
    });
    let (users, url) = (json!({ "a": "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=" }), "http://a.example/b");
    site["rules"] = json!([
        { "name": "all", "mode": "count", "when": when, "block": true },
        { "when": { "path": "/b" }, "allow": true },
        { "when": { "path": "/c/*" }, "redirect": { "to": "/d/$1", "status": 308 } },
        { "redirect_list": "moved" },
        { "when": { "path": "/e" }, "rewrite": "/f" },
        { "request_headers": { "set": { "x-a": "1" } } },
        { "response_headers": { "remove": ["x-a"] } },
        { "bypass_cache": true },
        { "rate_limit": { "requests": 10, "per": "1m", "statuses": [401] } },
        { "basic_auth": { "users": users, "shared": true } },
        { "jwt": { "algorithm": "RS256", "jwks_url": url, "audience": "a" } },
        { "forward_auth": { "url": url, "copy_headers": ["x-user"] } },
        { "challenge": true },
    ]);
    site["origin_budget"] = json!({ "requests_per_second": 50 });
    site["challenge"] = json!({ "difficulty_bits": 12 });
    site["crawlers"] = json!([{ "user_agent": "bot", "address_set": "office" }]);
    let list = json!({ "name": "moved", "redirects": [{ "from": "/a", "to": "/b" }] });
    let changes = [
        document(Kind::AddressSet, json!({ "name": "office", "addresses": ["192.0.2.0/24"] })),
        document(Kind::RedirectList, list),
        document(Kind::Distribution, site),
    ];
    let [one, other] = ["203.0.113.0/24", "2001:db8::/32"].map(|it| Prefix::parse(it).unwrap());
    let entries = vec![Remove(one), Add(one, None), Add(other, Some(1_900_000_000))];
    let addresses = [("office".parse().unwrap(), entries)].into();
    let batch = Batch { addresses, ..Vec::from(changes.map(Change::put)).into() };
    let commands = vec![signed(931, Command::Apply(batch))];
    check("rules-1", &commands);
    let state = state([all_commands(), commands].concat(), fingerprint);
    assert_eq!(state.find_address("office", other.address(), 1_800_000_000), Some(other));
    assert_eq!(state.find_address("office", other.address(), 1_900_000_000), None);
    check("rules-1-snapshot", &state);
}

#[test]
fn rules_of_protocol_5_are_read_and_written_as_they_were() {
    let mut site = plain();
    let after = json!({ "status": [404, "5xx"], "response_header": { "x-a": "*" } });
    site["client_roots"] = json!("-----BEGIN CERTIFICATE-----");
    site["default_cache_behavior"]["esi_continue_on_error"] = json!(true);
    site["origin_responses"] = json!([{ "tags": ["page"] }]);
    site["rules"] = json!([
        { "when": { "scheme": "http", "esi_fragment": false }, "origin": "web" },
        { "respond": { "status": 410, "body": "gone", "content_type": "text/plain" } },
        { "when": after, "respond": { "status": 404, "page": "/404.html" } },
        { "bandwidth_limit": { "bytes_per_second": 4_096, "after_bytes": 1 } },
        { "request_headers": { "set": { "x-real-ip": "${address}" } } },
        { "client_certificate": { "subject_header": "x-subject", "shared": true } },
        { "when": { "method": "POST" }, "purge_tags": ["page"] },
    ]);
    let redirects = json!([
        { "from": "/a/*", "to": "/b/:splat", "keep_query": false, "force": true },
        { "from": "/c", "status": 410 },
    ]);
    let list = document(Kind::RedirectList, json!({ "name": "moved", "redirects": redirects }));
    let changes = [list, document(Kind::Distribution, site)];
    check("rules-2", &envelope(932, changes.map(Change::put).into()));
}

#[test]
fn keys_for_outages_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["pages"] = json!([{ "path": "/down.html", "html": "<p>Soon" }]);
    site["origins"][0]["adaptive_concurrency"] = json!(false);
    site["origins"][0]["health_check"] = json!({ "path": "/up", "timeout_seconds": 3 });
    check("outages-1", &envelope(960, vec![Change::put(document(Kind::Distribution, site))]));
}

#[test]
fn images_are_read_and_written_as_they_were() {
    let changes = [json!(true), json!({ "sizes": [64], "qualities": [75], "paths": ["/a/*"] })]
        .map(|images| {
            let mut site = plain();
            site["images"] = images;
            Change::put(document(Kind::Distribution, site))
        });
    for (name, change) in ["images-1", "image-settings-1"].into_iter().zip(changes) {
        check(name, &envelope(962, vec![change]));
    }
}

#[test]
fn notifications_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["request_log_seconds"] = json!(3_600);
    let url = "https://hooks.example/a";
    let ops =
        json!({ "name": "ops", "url": url, "format": "json", "secret": "s", "heartbeat_url": url });
    let documents = [document(Kind::Distribution, site), document(Kind::Notification, ops)];
    check("notifications-1", &envelope(961, documents.map(Change::put).into()));
}

#[test]
fn dns_providers_and_their_records_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["dns"] = "main".into();
    let provider = json!({
        "name": "main", "kind": "route53", "key": "(not shown: 0123456789abcdef)",
        "server": "https://dns.example", "zone_id": "Z1", "name_servers": ["ns.example"],
        "ttl_seconds": 30, "private_addresses": true,
    });
    let documents = [document(Kind::DnsProvider, provider), document(Kind::Distribution, site)];
    let records = |value, mode| {
        let record = json!([{ "type": "A", "value": value, "mode": mode, "ttl_seconds": 60 }]);
        serde_json::from_value(record).unwrap()
    };
    let name = crate::dns::ManagedName {
        version: model::LogPosition::ZERO,
        provider: "main".parse().unwrap(),
        own: records("192.0.2.1", "plain"),
        pending: vec![records("192.0.2.2", "proxied")],
        written_ttl: Some(60),
        replaced: records("lb.example Z2 false", "alias"),
        challenges: vec![("value".into(), 1_800_000_900)],
        cached_until: vec![("192.0.2.3".into(), 1_800_000_600)],
    };
    let host = model::Host::parse("shop.example").unwrap();
    let change =
        crate::dns::Change { host, known: name.version, name: Some(name), is_by_operator: true };
    let commands =
        vec![envelope(971, documents.map(Change::put).into()), signed(972, Command::Dns(change))];
    check("dns-1", &commands);
    let state = state([all_commands(), commands].concat(), fingerprint);
    assert_eq!((state.dns_providers().count(), state.dns_names().count()), (1, 1));
    check("dns-1-snapshot", &state);
}

#[test]
fn a_delegation_and_details_of_records_are_read_and_written_as_they_were() {
    use crate::dns::{self, ManagedName, Update};
    let host = |name| model::Host::parse(name).unwrap();
    let mut site = plain();
    site["aliases"] = json!(["www.delegated.example"]);
    site["dns"] = "main".into();
    site["dns_regions"] = json!(["eu"]);
    let provider = json!({
        "name": "main", "kind": "program", "name_servers": ["ns.example"],
        "delegate": "cdn.delegated.example",
    });
    let documents = [document(Kind::DnsProvider, provider), document(Kind::Distribution, site)];
    let zone = host("cdn.delegated.example");
    let own = vec![model::dns::DnsRecord::new(model::dns::RecordType::Ns, "ns.example", 3_600)];
    let name = Some(ManagedName { own, ..ManagedName::new("main".parse().unwrap()) });
    let known = model::LogPosition::ZERO;
    let details = [("ns.example".to_owned(), r#"{"comment":"old"}"#.to_owned())].into();
    let commands = vec![
        envelope(981, documents.map(Change::put).into()),
        signed(
            982,
            Command::Dns(dns::Change { host: zone.clone(), known, name, is_by_operator: false }),
        ),
        signed(983, Command::DnsUpdate(Update::KeepDetails(zone, details))),
        signed(984, Command::DnsUpdate(Update::Agree(vec![host("www.delegated.example")]))),
        signed(985, Command::DnsUpdate(Update::EndDelegation(host("other.delegated.example")))),
    ];
    check("delegation-1", &commands);
    let state = state([all_commands(), commands].concat(), fingerprint);
    assert_eq!(state.delegation().unwrap().agreed.len(), 1);
    check("delegation-1-snapshot", &state);
}

#[test]
fn digests_of_keys_and_countries_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["signature_in_path"] = true.into();
    site["origins"][0]["access"] = json!({ "kind": "s3", "region": "eu", "key": "ID:secret" });
    let mut site = document(Kind::Distribution, site);
    site.complete_from(None).unwrap();
    let countries = document(Kind::Countries, json!({ "blake3": "07".repeat(32) }));
    let commands = vec![envelope(981, [site, countries].map(Change::put).into())];
    check("files-1", &commands);
    let state = state([all_commands(), commands].concat(), fingerprint);
    assert_eq!((state.bucket_keys().len(), state.countries().map(|it| it.0)), (1, Some([7; 32])));
    check("files-1-snapshot", &state);
}

#[test]
fn records_and_invalidations_of_cloudfronts_api_are_read_and_written_as_they_were() {
    let mut site = plain();
    for key in ["aliases_share_cache", "cloudfront_headers", "cloudfront_statuses"] {
        site[key] = true.into();
    }
    site["enabled"] = false.into();
    let tag_headers = json!([{ "name": "x-tags", "ignore_case": true }]);
    site["purging"] = json!({ "unsafe_methods": "ignore", "tag_headers": tag_headers });
    site["default_cache_behavior"]["cache_policy"] = json!({
        "forward_host": true, "cache_temporary_redirects": true, "min_ttl_overrides_no_cache": true,
    });
    site["default_cache_behavior"]["origin_request_policy"] =
        json!({ "forward_host": true, "vary_by_headers": true });
    let site = document(Kind::Distribution, site);
    let control = document(Kind::OriginAccessControl, json!({ "name": "E1" }));
    let record = model::resource::Record {
        shape: "Distribution".into(),
        config: "{}".into(),
        name: "name".into(),
        caller_reference: "first".into(),
        created: 1_800_000_000,
        revision: 1,
        uses: vec![control.key()],
        warnings: vec!["warning".into()],
        is_outdated: false,
    };
    let (distribution, scopes) = (site.name().parse().unwrap(), vec![model::Scope::All]);
    let purge = model::Invalidation { distribution, scopes, effect: model::Effect::Hard };
    let batch = InvalidationBatch { caller_reference: "v1".into(), paths: vec!["/*".into()] };
    let put = Change::put(site.clone()).with_record(Some(record.into()));
    let commands = vec![
        envelope(941, vec![Change::put(control), put]),
        signed(942, Command::CreateInvalidation { purge, batch }),
    ];
    check("cloudfront-1", &commands);
    let state = state([all_commands(), commands].concat(), fingerprint);
    check("cloudfront-1-snapshot", &state);
    check("cloudfront-1-version", &state.resource(&site.key()).unwrap().version);
}

#[test]
fn rollouts_are_read_and_written_as_they_were() {
    let site = |port: u16| {
        let origin = format!("http://a:{port}");
        let site = json!({ "name": "staged", "aliases": ["s.example"], "origin": origin });
        vec![Change::put(document(Kind::Distribution, site))]
    };
    let edges = Stage::Edges(["eu-1".parse().unwrap()].into());
    let stages = vec![Stage::Header, edges, Stage::Viewers(25)];
    let later = [Signal::Incomplete, Signal::Redirects, Signal::Bytes];
    let tolerated = Signal::ALL.into_iter().filter(|signal| !later.contains(signal)).collect();
    let plan = Plan { stages, stage_seconds: 60, requests_min: 100, tolerated, is_manual: true };
    let start = |port| Command::Rollout(Step::Start { changes: site(port), plan: plan.clone() });
    let go = |id, to| {
        let (id, reason) = (RolloutId(id), "reason".into());
        Command::Rollout(Step::Move { id, stage: Some(0), to, reason, time: 1_800_000_001 })
    };
    let steps = [
        start(81),
        go(1, Target::All),
        start(82),
        go(2, Target::Back),
        start(83),
        go(3, Target::Next),
    ];
    let steps = (952..).zip(steps).map(|(id, command)| signed(id, command));
    let commands: Vec<_> = [envelope(951, site(80))].into_iter().chain(steps).collect();
    check("rollouts-1", &commands);
    check("rollouts-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

#[test]
fn stale_if_error_and_later_signals_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["purging"] = json!({ "when_fenced": "stale-if-error" });
    let site = super::distribution(site);
    let scopes = vec![model::Scope::All];
    let purge = model::Invalidation {
        distribution: site.name.clone(),
        scopes,
        effect: model::Effect::Hard,
    };
    let commands = vec![
        envelope(971, vec![Change::put(site)]),
        signed(972, Command::Invalidate(purge)),
        signed(973, Command::AppliedByAll(model::LogPosition::new(0, 2))),
    ];
    check("stale-if-error-1", &commands);
    check("stale-if-error-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
    check("signals-2", &Signal::ALL);
}

#[test]
fn owners_are_read_and_written_as_they_were() {
    let digest = model::TokenSecret::new([1, 2]).digest();
    let token =
        json!({ "name": "team", "can": ["write"], "distributions": ["own"], "digest": digest });
    let of_team = |id, command| {
        let mut envelope = signed(id, command);
        let actor = envelope.actor.as_mut().unwrap();
        actor.name = "team".parse().unwrap();
        actor.token = Some(digest);
        envelope
    };
    let site = |port: u16| {
        let origin = format!("http://a:{port}");
        let site = json!({ "name": "own", "aliases": ["own.example"], "origin": origin });
        vec![Change::put(document(Kind::Distribution, site))]
    };
    let set = Change::put(document(Kind::AddressSet, json!({ "name": "office" })));
    let owner = Some(std::sync::Arc::new(["other".parse().unwrap()].into()));
    let restore = Some(crate::Restore { account: None });
    let stages = vec![Stage::Header];
    let tolerated = [].into();
    let plan = Plan { stages, stage_seconds: 60, requests_min: 100, tolerated, is_manual: true };
    let commands = vec![
        envelope(961, vec![Change::put(document(Kind::Token, token))]),
        signed(962, Command::Owners(vec![Assignment { owner, keys: vec![set.key()] }])),
        signed(963, Command::Apply(Batch { restore, ..vec![set].into() })),
        of_team(964, Command::Apply(site(80).into())),
        of_team(965, Command::Rollout(Step::Start { changes: site(81), plan })),
    ];
    check("owners-1", &commands);
    check("owners-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

#[test]
fn pools_tunnels_and_versioned_files_are_read_and_written_as_they_were() {
    let site = super::distribution(json!({
        "name": "app",
        "origin": ["10.0.0.5:3000 weight=2 via=eu", "10.0.0.6:3000 drain", "tunnel://home backup"],
        "origin_groups": [{ "id": "origin", "balance": "cookie" }],
        "versioned_files": ["/build/*"],
        "keep_versioned_files_seconds": 60,
    }));
    let digest = model::TokenSecret::new([1, 2]).digest();
    let token =
        json!({ "name": "home", "can": ["tunnel"], "distributions": ["app"], "digest": digest });
    let purge = model::Invalidation {
        distribution: site.name.clone(),
        scopes: vec![model::Scope::Pages],
        effect: model::Effect::Hard,
    };
    let commands = vec![
        envelope(991, vec![Change::put(site), Change::put(document(Kind::Token, token))]),
        signed(992, Command::Invalidate(purge)),
    ];
    check("deploys-1", &commands);
    check("deploys-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

#[test]
fn image_urls_of_protocol_7_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["nextjs_images"] = false.into();
    let site = super::distribution(site);
    let path = model::Path::parse("/a.png").unwrap();
    let purge = model::Invalidation {
        distribution: site.name.clone(),
        scopes: vec![model::Scope::Path { host: None, path }],
        effect: model::Effect::Hard,
    };
    let commands =
        vec![envelope(995, vec![Change::put(site)]), signed(996, Command::Invalidate(purge))];
    check("image-urls-1", &commands);
    check("image-urls-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

#[test]
fn keys_of_protocol_8_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["default_cache_behavior"]["cache_policy"] = json!({ "share_if_public": true });
    site["origin_responses"] = json!([{ "redirect_target": true, "default_ttl_seconds": 60 }]);
    let policy = document(Kind::CachePolicy, json!({ "name": "public", "share_if_public": true }));
    let changes = [policy, document(Kind::Distribution, site)];
    check("sharing-2", &envelope(997, changes.map(Change::put).into()));
}
