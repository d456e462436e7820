//! The bytes of log entries and snapshots as the first version wrote them. Every later version must
//! read them, and write the same bytes as long as nothing new is used.
//!
//! The files in `golden` are never changed. A new format gets a new file: name it here, and run
//! `UPDATE=1 tests/run -p control stored::`, which writes the files that are missing.

mod bad_input;
mod batches;
mod origins;

use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};

use crate::acme::{Account, Challenge, Change, Claimant, Failure, Kind, Proof};
use crate::changes::Changed;
use crate::{
    Command, CommandId, Digest, Drawn, Envelope, Fingerprint, Invitation, NewVault, Site, State,
    Times, functions,
};
use model::limits::SNAPSHOT_BYTES_MAX;
use model::origin::{EARLIER_RESPONSE_TIMEOUTS_SECONDS, RESPONSE_TIMEOUT_SECONDS};
use model::{
    Certificate, CertificateAuthority, CertificateName, CertificateOrigin, Definition,
    DefinitionName, Distribution, Effect, Host, Instance, Invalidation, LogPosition, Member,
    PublicKey, Scope, Sealed, Secret, SecretName, SignedKey, Tag, Tiers, Zone,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use wire::codec;

/// Checks that the newest version reads and writes `file` as `expect`.
#[track_caller]
fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(file: &str, expect: &T) {
    let path = path_of(file);
    let written = codec::encode(expect);
    if !path.exists() && std::env::var_os("UPDATE").is_some() {
        fs::write(&path, &written).expect("the directory is part of the repository");
    }
    assert_eq!(read::<T>(file), *expect, "{file} is read as another value");
    let what = "is no longer written like this, so older nodes would stop: see \
        docs/internals/compatibility.md";
    assert!(written == fs::read(&path).unwrap_or_default(), "{file} {what}");
}

/// What `file` says, which this or an earlier version wrote.
#[track_caller]
fn read<T: DeserializeOwned>(file: &str) -> T {
    let golden = fs::read(path_of(file)).unwrap_or_default();
    assert!(!golden.is_empty(), "no {file}: run UPDATE=1 tests/run -p control stored::");
    codec::decode(&golden, SNAPSHOT_BYTES_MAX).expect("what was written is read")
}

fn path_of(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("golden").join(file)
}

/// A distribution with a value for every key.
fn elaborate() -> Value {
    let behavior = json!({
        "target_origin_id": "web",
        "allowed_methods": ["GET", "HEAD", "OPTIONS"],
        "cached_methods": ["GET", "HEAD"],
        "viewer_protocol_policy": "redirect-to-https",
        "compress": true,
        "cache_policy": {
            "min_ttl_seconds": 1,
            "default_ttl_seconds": 2,
            "heuristic_max_ttl_seconds": 6,
            "max_ttl_seconds": 3,
            "stale_while_revalidate_seconds": 4,
            "stale_if_error_seconds": 5,
            "cache_control_targets": ["shoal-cache-control", "cdn-cache-control"],
            "query_strings": { "whitelist": ["page"] },
            "query_string_order": "normalised",
            "headers": { "whitelist": ["cloudfront-is-mobile-viewer"] },
            "cookies": { "allExcept": ["session"] },
            "enable_accept_encoding_gzip": true,
            "enable_accept_encoding_brotli": true,
            "enable_accept_encoding_zstd": true,
            "dangerously_cache_private": true,
        },
        "origin_request_policy": {
            "query_strings": { "allExcept": ["utm_source"] },
            "headers": { "allViewerAndWhitelistCloudFront": ["cloudfront-viewer-country"] },
            "cookies": "none",
            "body_bytes_max": 5_000_000_000_u64,
        },
        "response_headers_policy": {
            "cors": {
                "allow_origins": ["https://app.example"],
                "allow_methods": ["GET"],
                "allow_headers": ["x-app"],
                "expose_headers": ["age"],
                "allow_credentials": true,
                "max_age_seconds": 60,
                "origin_override": true,
            },
            "security_headers": {
                "strict_transport_security": {
                    "max_age_seconds": 60,
                    "include_subdomains": true,
                    "preload": true,
                    "override": true,
                },
                "content_type_options": { "override": true },
                "frame_options": { "frame_option": "SAMEORIGIN", "override": true },
                "referrer_policy": { "referrer_policy": "no-referrer", "override": true },
                "content_security_policy": {
                    "content_security_policy": "default-src 'self'",
                    "override": true,
                },
                "xss_protection": {
                    "protection": true,
                    "mode_block": false,
                    "report_uri": "/xss",
                    "override": true,
                },
            },
            "custom_headers": [{ "header": "x-shop", "value": "1", "override": true }],
            "remove_headers": ["server"],
            "server_timing": { "sampling_rate": 12.5 },
        },
    });
    let mut images = behavior.clone();
    images["fixed_response"] =
        json!({ "response_code": 404, "content_type": "text/html", "body": "none" });
    images["path_pattern"] = json!("/images/*");
    json!({
        "name": "shop",
        "aliases": ["shop.example", "*.shop.example"],
        "origins": [{
            "id": "web",
            "domain_name": "origin.example",
            "http_port": 8080,
            "host": "internal.example",
            "connection_timeout_seconds": 1,
            "response_timeout_seconds": 2,
            "keepalive_timeout_seconds": 3,
            "connections_max": 4,
        }],
        "default_cache_behavior": behavior,
        "cache_behaviors": [images],
        "custom_error_responses": [{
            "error_code": 404,
            "response_page_path": "/404.html",
            "response_code": 200,
            "error_caching_min_ttl_seconds": 5,
        }],
        "default_root_object": "index.html",
        "merge_slashes": true,
        "ignore_cookies": ["_ga_*"],
        "limits": { "header_bytes_max": 8192, "header_fields_max": 64 },
        "purging": {
            "freshness": "confirm",
            "when_fenced": "refuse",
            "stop_in_flight": false,
            "expose_tags": true,
            "unsafe_methods": "ignore",
            "viewer_token_sha256": "0f".repeat(32),
        },
    })
}

/// A distribution with only the required keys.
fn plain() -> Value {
    json!({
        "name": "blog",
        "aliases": ["blog.example"],
        "origins": [{ "id": "web", "domain_name": "192.0.2.1" }],
        "default_cache_behavior": { "target_origin_id": "web" },
    })
}

fn distribution(written: Value) -> Distribution {
    let mut site = serde_json::from_value(written).expect("a distribution written in this file");
    restore_defaults(&mut site);
    site
}

/// Defaults are written out, so the files have those of the version that wrote them.
fn restore_defaults(site: &mut Distribution) {
    for origin in &mut site.origins {
        if origin.response_timeout_seconds == RESPONSE_TIMEOUT_SECONDS {
            origin.response_timeout_seconds = EARLIER_RESPONSE_TIMEOUTS_SECONDS[0];
        }
    }
}

fn member(name: &str, instance: u64) -> Member {
    let known = "a name written in this file";
    Member {
        name: name.parse().expect(known),
        instance: Instance(instance),
        region: "eu".parse().expect(known),
        tiers: Tiers::ALL,
        capacity: 100,
        address: "192.0.2.1:7000".parse().expect(known),
    }
}

/// At least one command of every kind; `apply` accepts all of them.
fn commands() -> Vec<Envelope> {
    let (secret, [founder, other, third]) =
        (Secret::new(42), [("a", 1), ("b", 2), ("c", 3)].map(|(name, at)| member(name, at)));
    let purge = |scopes: &[&str], effect| {
        let scope = |scope: &&str| Scope::parse(scope).expect("a scope written in this file");
        let tag = Scope::Tag(Tag::parse("sale").expect("a tag"));
        let scopes = scopes.iter().map(scope).chain([tag]).collect();
        Invalidation { distribution: distribution(elaborate()).name, scopes, effect }
    };
    let changed = Changed::of(&secret, &purge(&["https://shop.example/cart"], Effect::Hard));
    let hard = ["/a", "/images/*", "https://shop.example/b", "/c*.png", "https://shop.example/*"];
    let commands = [
        Command::Form {
            mesh: "golden".into(),
            founder: founder.clone(),
            times: Times { lease_ms: 5_000, recheck_ms: 500 },
            secret,
        },
        Command::Join { member: other.clone(), replaces: None },
        Command::Join {
            member: Member { instance: Instance(4), ..other.clone() },
            replaces: Some(other.instance),
        },
        Command::Join { member: third.clone(), replaces: None },
        Command::Start { node: founder.name.clone(), instance: founder.instance, incarnation: 7 },
        Command::Start { node: third.name.clone(), instance: third.instance, incarnation: 8 },
        Command::Stop { node: founder.name.clone(), incarnation: 6 },
        Command::Leave { name: third.name, instance: third.instance },
        Command::Revoke { name: other.name, issued_before: 1_700_000_000 },
        Command::PutDistribution(distribution(elaborate())),
        Command::PutDistribution(distribution(plain())),
        Command::Invalidate(purge(&hard, Effect::Hard)),
        Command::Invalidate(purge(&["/d"], Effect::Soft)),
        Command::Change(vec![changed]),
        Command::PutDistribution(Distribution {
            name: "gone".parse().expect("a name"),
            aliases: vec!["gone.example".to_owned().try_into().expect("a host")],
            ..distribution(plain())
        }),
        Command::DeleteDistribution("gone".parse().expect("a name")),
    ];
    let ids = (1..).map(CommandId);
    ids.zip(commands).map(|(id, command)| Envelope::new(id, command)).collect()
}

/// The kinds that came later; `apply` accepts them after the first ones.
fn later_commands() -> Vec<Envelope> {
    let (secret, node) = (Digest::of(b"secret"), member("a", 1));
    let (region, tiers) = (node.region.clone(), Tiers::ALL);
    let (made, expires) = (1_800_000_000, 1_800_003_600);
    let commands = [
        Command::Invite(Invitation { secret, name: None, region, tiers, made, expires }),
        Command::Enrol { secret, key: Digest::of(b"key"), now: 1_800_000_060 },
        Command::Renew { node: node.name, instance: node.instance, now: 1_800_000_090 },
    ];
    let ids = (101..).map(CommandId);
    ids.zip(commands).map(|(id, command)| Envelope::new(id, command)).collect()
}

fn all_commands() -> Vec<Envelope> {
    [commands(), later_commands()].concat()
}

/// The kinds that came with the second version of documents, after those.
fn latest_commands() -> Vec<Envelope> {
    let distributions = || [elaborate(), plain()].map(distribution).into();
    let command =
        Command::PutDistributions { distributions: distributions(), known: distributions() };
    vec![Envelope::new(CommandId(201), command)]
}

/// `commands`, whose distributions are as the first version of documents had them: without later
/// keys, and with the defaults of its time.
fn in_version_1(mut commands: Vec<Envelope>) -> Vec<Envelope> {
    for envelope in &mut commands {
        let Command::PutDistribution(distribution) = &mut envelope.command else { continue };
        distribution.ignore_cookies.clear();
        distribution.origins.iter_mut().for_each(|origin| origin.host = None);
        let others = distribution.cache_behaviors.iter_mut();
        for behavior in others.chain([&mut distribution.default_cache_behavior]) {
            behavior.cache_policy.heuristic_max_ttl_seconds = 86_400;
            behavior.fixed_response = None;
        }
    }
    commands
}

#[test]
fn commands_are_read_and_written_as_they_were() {
    assert_eq!(read::<Vec<Envelope>>("commands-1"), in_version_1(commands()));
    check("commands-2", &later_commands());
    check("documents-2", &all_commands());
    check("commands-3", &latest_commands());
}

/// The state after `commands`, with the fingerprint that `of` gives each.
fn state(commands: Vec<Envelope>, of: impl Fn(&Envelope) -> Fingerprint) -> State {
    let mut state = State::default();
    for (index, command) in (1..).zip(commands) {
        let fingerprint = of(&command);
        let position = LogPosition::new(0, index);
        let outcomes = state.apply(position, &[(command, fingerprint)]);
        assert_eq!(outcomes[0].verdict, Ok(()), "{position}");
    }
    state
}

fn fingerprint(command: &Envelope) -> Fingerprint {
    Fingerprint::of(&codec::encode(command))
}

#[test]
fn snapshots_are_read_and_written_as_they_were() {
    let first = in_version_1(commands());
    for (file, commands) in
        [("snapshot-1", first.clone()), ("snapshot-2", [first, later_commands()].concat())]
    {
        let golden: State = read(file);
        // Fingerprints are those of the bytes at that time.
        let noted = |command: &Envelope| {
            golden.outcome(&command.id).map(|outcome| outcome.fingerprint).unwrap_or_default()
        };
        assert_eq!(golden, state(commands, noted), "{file}");
    }
    check("documents-2-snapshot", &state(all_commands(), fingerprint));
}

#[test]
fn tls_terms_are_read_and_written_as_they_were() {
    let mut secured = plain();
    secured["viewer_certificate"] = json!({ "minimum_protocol_version": "TLSv1.3_2025" });
    secured["http_version"] = json!("http2and3");
    check("tls-terms-1", &Command::PutDistribution(distribution(secured)));
}

#[test]
fn sharing_settings_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["ignore_headers"] = json!(["x-trace-*"]);
    site["default_cache_behavior"]["cache_policy"] =
        json!({ "set_cookie": "strip", "collapse_timeout_ms": 250 });
    check("sharing-1", &Command::PutDistribution(distribution(site)));
}

#[test]
fn viewer_cache_control_is_read_and_written_as_it_was() {
    let mut site = plain();
    site["default_cache_behavior"]["cache_policy"] = json!({ "viewer_cache_control": "ignore" });
    check("viewer-cache-control-1", &Command::PutDistribution(distribution(site)));
}

#[test]
fn settings_for_applications_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["index_file"] = json!("index.html");
    site["origins"][0]["rewrite_location"] = json!(true);
    site["purging"] =
        json!({ "allow_from": ["::1"], "tag_headers": [{ "name": "xkey" }], "get_prefix": "/p" });
    site["origin_responses"] = json!([
        { "sets_cookie": "a", "set_headers": [{ "name": "b", "value": "c" }] },
        { "path_pattern": "/d", "content_types": ["text/*"], "remove_headers": ["e"] },
        { "status_codes": [404], "max_ttl_seconds": 1, "browser_ttl_seconds": 0 },
    ]);
    let behavior = &mut site["default_cache_behavior"];
    behavior["bypass"] =
        json!({ "paths": ["/a"], "cookies": ["b*"], "headers": ["c"], "query_strings": ["d"] });
    behavior["cache_policy"] = json!({ "normalize_accept": true });
    (behavior["esi"], behavior["esi_content_types"]) = (json!(true), json!(["text/html"]));
    (behavior["fallback_page"], behavior["prefetch_segments"]) = (json!("/a"), json!(true));
    check("applications-1", &Command::PutDistribution(distribution(site)));
}

#[test]
fn settings_for_cookies_and_default_ttls_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["origin_responses"] = json!([{ "status_codes": [404], "default_ttl_seconds": 1 }]);
    site["default_cache_behavior"]["cache_policy"] = json!({ "share_despite_cookie": "if-equal" });
    check("despite-cookie-1", &Command::PutDistribution(distribution(site)));
}

#[test]
fn cache_shares_are_read_and_written_as_they_were() {
    let mut site = plain();
    site["cache_share"] = json!({ "memory_min_percent": 10, "disk_max_percent": 40 });
    check("cache-share-1", &Command::PutDistribution(distribution(site)));
}

/// Edges, a vault, and what is in it. `apply` accepts all of it after [`all_commands`].
fn secrets() -> Vec<Envelope> {
    let known = "a name written in this file";
    let (node, name): (_, CertificateName) = (member("a", 1), "shop".parse().expect(known));
    let (edge, vault) = (PublicKey([1; 32]), PublicKey([2; 32]));
    let seal = |to| Sealed { to, encapsulated: [3; 32], ciphertext: vec![4; 20] };
    let key = SignedKey { key: edge, certificate: vec![5; 9], signature: vec![6; 64] };
    let drawn = Drawn { generation: 1, key: vault, by: node.name.clone(), signature: vec![7; 64] };
    let secret = SecretName::parse("acme/account").expect(known);
    let certificate = |origin| Certificate {
        origin,
        hosts: vec!["*.shop.example".to_owned().try_into().expect(known)],
        issued: 1_800_000_000,
        expires: 1_808_000_000,
        chain: vec![vec![0x30; 9], vec![0x30; 8]],
    };
    let put = |name: &CertificateName, origin| Command::PutCertificate {
        name: name.clone(),
        certificate: certificate(origin),
        key: seal(vault),
    };
    let keys = || vec![(node.name.clone(), seal(edge))];
    let first = all_commands().len() as u64 + 1;
    let known = LogPosition::new(0, first);
    let commands = [
        Command::Announce { node: node.name.clone(), instance: node.instance, key },
        Command::DrawVault(NewVault { known, drawn, keys: keys(), secrets: Vec::new() }),
        Command::ShareVault { vault, keys: keys() },
        Command::PutSecret { name: secret.clone(), secret: seal(vault) },
        Command::PutSecret { name: SecretName::parse("old").expect("a name"), secret: seal(vault) },
        Command::DeleteSecret(SecretName::parse("old").expect("a name")),
        put(&name, CertificateOrigin::Imported),
        put(&"gone".parse().expect("a name"), CertificateOrigin::Ordered),
        Command::DeleteCertificate("gone".parse().expect("a name")),
    ];
    let ids = (301..).map(CommandId);
    ids.zip(commands).map(|(id, command)| Envelope::new(id, command)).collect()
}

#[test]
fn secrets_are_read_and_written_as_they_were() {
    check("secrets-1", &secrets());
    check("secrets-1-snapshot", &state([all_commands(), secrets()].concat(), fingerprint));
    let mut relying = plain();
    relying["viewer_certificate"] = json!({ "certificate": "auto" });
    check("tls-terms-2", &Command::PutDistribution(distribution(relying)));
}

/// Orders for certificates, one of them under way. `apply` accepts all of it after [`secrets`].
fn orders() -> Vec<Envelope> {
    let known = "a name written in this file";
    let host = |name: &str| Host::parse(name).expect(known);
    let (one, other) = (host("blog.example"), host("www.blog.example"));
    let seal = || Sealed { to: PublicKey([2; 32]), encapsulated: [3; 32], ciphertext: vec![4; 20] };
    let directory = "https://ca.example/directory".to_owned();
    let authority = CertificateAuthority {
        directory: directory.clone(),
        contact: Some("ops@example.org".into()),
        profile: Some("classic".into()),
        eab_key_id: Some("id".into()),
        certificates_per_domain_per_week: None,
        roots: Some("-----BEGIN CERTIFICATE-----".into()),
    };
    let mut automatic = plain();
    automatic["aliases"] = json!(["blog.example", "www.blog.example"]);
    automatic["viewer_certificate"] = json!({ "certificate": "auto" });
    let first = (all_commands().len() + secrets().len()) as u64 + 1;
    let at = |command| LogPosition::new(0, first + command);
    let by = Claimant { node: member("a", 1).name, incarnation: 7 };
    let claim = |host: &Host, replaces| Change::Claim {
        host: host.clone(),
        by: by.clone(),
        lasts_ms: 20_000,
        replaces,
    };
    let place = |host: &Host, claim| Change::Place {
        host: host.clone(),
        claim,
        url: "https://ca.example/order/1".into(),
        challenges: [Proof::Http, Proof::Tls, Proof::Dns]
            .map(|proof| Challenge { proof, token: "token".into() })
            .into(),
        key: seal(),
    };
    let failure =
        |kind| Failure { at: 1_800_000_000, kind, reason: "no".into(), wait_seconds: Some(3_600) };
    let certificate = Certificate {
        origin: CertificateOrigin::Ordered,
        hosts: vec![one.clone()],
        issued: 1_800_000_000,
        expires: 1_808_000_000,
        chain: vec![vec![0x30; 9]],
    };
    let account = Account { thumbprint: "thumb".into() };
    let changes = [
        Change::Use { authority, eab_key: Some(seal()) },
        Change::Register { directory, account, key: seal(), replaces: None },
        claim(&one, None),
        Change::Keep { host: one.clone(), claim: at(3), lasts_ms: 20_000 },
        place(&one, at(3)),
        Change::Issue { host: one.clone(), claim: at(3), certificate, key: seal() },
        Change::Plan { host: one.clone(), expires: 1_808_000_000, renew_at: 1_805_000_000 },
        claim(&other, None),
        Change::Fail { host: other.clone(), claim: at(8), failure: failure(Kind::Refused) },
        Change::Renew { host: other.clone() },
        claim(&other, None),
        place(&other, at(11)),
    ];
    let commands = [Command::PutDistribution(distribution(automatic))].into_iter();
    let commands = commands.chain(changes.map(Command::Acme));
    let ids = (401..).map(CommandId);
    ids.zip(commands).map(|(id, command)| Envelope::new(id, command)).collect()
}

#[test]
fn orders_for_certificates_are_read_and_written_as_they_were() {
    check("orders-1", &orders());
    let all = [all_commands(), secrets(), orders()].concat();
    check("orders-1-snapshot", &state(all, fingerprint));
}

#[test]
fn the_region_of_an_origin_is_read_and_written_as_it_was() {
    let mut site = plain();
    site["origins"][0]["shield"] = json!("auto");
    let (server, region) = ("192.0.2.1:80".to_owned(), "eu".parse().unwrap());
    let commands =
        [Command::PutDistribution(distribution(site)), Command::PlaceShields { server, region }];
    let ids = (501..).map(CommandId);
    let commands: Vec<Envelope> =
        ids.zip(commands).map(|(id, command)| Envelope::new(id, command)).collect();
    check("nearest-1", &commands);
    let all = [all_commands(), commands].concat();
    check("nearest-1-snapshot", &state(all, fingerprint));
}

/// A site with restricted content and an encrypted field.
fn restricted() -> Vec<Envelope> {
    let definitions = json!({
        "public_keys": [{ "name": "signer", "pem": include_str!("../../tests/rsa.pem") }],
        "key_groups": [{ "name": "players", "keys": ["signer"] }],
        "field_level_encryption": [{
            "name": "payment",
            "public_key": "signer",
            "provider": "shop",
            "fields": ["card_*"],
            "content_types": ["application/json"],
        }],
    });
    let mut site = plain();
    (site["name"], site["aliases"]) = (json!("films"), json!(["films.example"]));
    site["default_cache_behavior"]["trusted_key_groups"] = json!(["players"]);
    site["default_cache_behavior"]["field_level_encryption"] = json!("payment");
    site["geo_restriction"] = json!({ "type": "whitelist", "locations": ["CH"] });
    let definitions = serde_json::from_value(definitions).expect("it is written in this file");
    let given = Site { definitions, distributions: vec![distribution(site)] };
    let unused = Definition::KeyGroup("old".parse().expect("a name"));
    let commands =
        [Command::PutSite { given, known: Site::default() }, Command::DeleteDefinition(unused)];
    let ids = (601..).map(CommandId);
    ids.zip(commands).map(|(id, command)| Envelope::new(id, command)).collect()
}

#[test]
fn definitions_are_read_and_written_as_they_were() {
    check("definitions-1", &restricted());
    let mut commands = all_commands();
    commands.extend(restricted().into_iter().take(1));
    check("definitions-1-snapshot", &state(commands, fingerprint));
}

#[test]
fn logs_are_read_and_written_as_they_were() {
    let log = json!({ "real_time_log_configs": [{
        "name": "live",
        "sampling_rate": 100,
        "fields": ["timestamp", "cs-uri-stem"],
        "end_points": [{ "stream_type": "Kinesis", "kinesis_stream_config": {
            "stream_arn": "arn:aws:kinesis:eu-central-1:123456789012:stream/requests",
        }}],
    }]});
    let definitions = serde_json::from_value(log).expect("it is written in this file");
    let given = Site { definitions, distributions: Vec::new() };
    check("logging-2", &Command::PutSite { given, known: Site::default() });
    let mut site = plain();
    site["logging"] = json!({ "include_cookies": true, "prefix": "shop/", "format": "combined" });
    check("logging-1", &Command::PutDistribution(distribution(site)));
}

#[test]
fn the_way_of_viewers_is_read_and_written_as_it_was() {
    let node = || member("a", 1).name;
    let mut cheap = plain();
    cheap["price_class"] = json!("PriceClass_200");
    let zone = Zone { name: Host::parse("cdn.example").expect("a host"), ttl_seconds: 20 };
    let commands = [
        Command::Drain(node()),
        Command::Undrain(node()),
        Command::Drain(node()),
        Command::ServeZone(zone),
        Command::PutDistribution(distribution(cheap)),
    ];
    let ids = (601..).map(CommandId);
    let commands = ids.zip(commands).map(|(id, command)| Envelope::new(id, command));
    let commands: Vec<Envelope> = commands.collect();
    check("routing-1", &commands);
    check("routing-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

#[test]
fn functions_are_read_and_written_as_they_were() {
    let name = |name: &str| name.parse::<DefinitionName>().expect("a name");
    let code = "function handler(event) { return event.request; }".to_owned();
    let [first, second] = [("a", Some("b")), ("c", None)];
    let values = [first, second].map(|(key, value)| (key.to_owned(), value.map(str::to_owned)));
    let store = functions::Change::Store { store: name("moved"), values: values.into(), date: 9 };
    let put = functions::Change::Put { name: name("rewrite"), code, store: Some(name("moved")) };
    let version = LogPosition::new(0, all_commands().len() as u64 + 2);
    let publish = functions::Change::Publish { name: name("rewrite"), version };
    let mut site = plain();
    let functions = json!({ "viewer_request": "rewrite", "viewer_response": "rewrite" });
    site["default_cache_behavior"]["functions"] = functions;
    let commands = [
        Command::Functions(store),
        Command::Functions(put),
        Command::Functions(publish),
        Command::PutDistribution(distribution(site)),
    ];
    let ids = (701..).map(CommandId);
    let commands = ids.zip(commands).map(|(id, command)| Envelope::new(id, command));
    let commands: Vec<Envelope> = commands.collect();
    check("functions-1", &commands);
    check("functions-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}

/// A node is revoked that could read the private key of an ordered certificate, and the authority
/// finds no proof for another one. `apply` accepts all of it after [`orders`].
fn distrust() -> Vec<Envelope> {
    let all = all_commands().len() + secrets().len() + orders().len();
    let claim = LogPosition::new(0, all as u64 - 1);
    let host = Host::parse("www.blog.example").expect("a name written in this file");
    let (kind, reason) = (Kind::Unproven, "no".to_owned());
    let failure = Failure { at: 1_800_000_000, kind, reason, wait_seconds: None };
    let commands = [
        Command::Acme(Change::Fail { host, claim, failure }),
        Command::Revoke { name: member("gone", 9).name, issued_before: 1 },
        Command::Acme(Change::Revoked { certificate: Digest::of(b"another") }),
    ];
    let ids = (501..).map(CommandId);
    ids.zip(commands).map(|(id, command)| Envelope::new(id, command)).collect()
}

#[test]
fn distrusted_certificates_are_read_and_written_as_they_were() {
    check("orders-2", &distrust());
    let state = state([all_commands(), secrets(), orders(), distrust()].concat(), fingerprint);
    assert_eq!(state.distrusted().count(), 1);
    check("orders-2-snapshot", &state);
}

#[test]
fn the_rate_limit_of_a_ca_is_read_and_written_as_it_was() {
    let written =
        json!({ "directory": "https://ca.example/", "certificates_per_domain_per_week": 9 });
    let authority = serde_json::from_value(written).unwrap();
    check("rate-limit-1", &Command::Acme(Change::Use { authority, eab_key: None }));
}
