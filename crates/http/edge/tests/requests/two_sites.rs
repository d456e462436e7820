//! The token of one site writes what belongs to another into every key of the schema that takes
//! text.

use std::collections::{BTreeMap, BTreeSet};

use control::{Batch, Change, Command};
use lab::{ALIAS, Ask, Gate, Lab, Reply};
use model::resource::{Document, Kind};
use model::{Token, TokenSecret};
use serde_json::{Value, json};

const OPENAPI: &str = include_str!("../../../../management/admin/openapi.json");
/// `{"alg":"RS256"}` and `{"exp":9000000000,"aud":"a"}`.
const BEARER: &str =
    "authorization:Bearer eyJhbGciOiJSUzI1NiJ9.eyJleHAiOjkwMDAwMDAwMDAsImF1ZCI6ImEifQ.x";

pub(super) fn put(kind: Kind, name: &str, mut keys: Value) -> Change {
    keys["name"] = name.into();
    Change::put(control::document_from_json(kind, keys).unwrap())
}

/// A public key, an encryption of `cvv`, and a function that requires `X-Staff`.
pub(super) fn definitions(name: &str) -> Vec<Change> {
    let pem = include_str!("../../../../mesh/control/tests/rsa.pem");
    let encryption = json!({
        "public_key": name, "provider": "shop", "fields": ["cvv"],
        "content_types": ["application/x-www-form-urlencoded"],
    });
    let code = json!({ "code": "x-staff" });
    vec![
        put(Kind::PublicKey, name, json!({ "pem": pem })),
        put(Kind::FieldLevelEncryption, name, encryption),
        put(Kind::Function, name, json!({ "development": code, "live": code })),
    ]
}

pub(super) fn token(name: &str, right: &str, site: &str) -> Token {
    let digest = Some(TokenSecret::new([1, name.len() as u128]).digest());
    let keys = json!({ "name": name, "can": [right], "distributions": [site] });
    Token { digest, ..serde_json::from_value(keys).unwrap() }
}

/// Each kind has a resource `theirs`, which is not the shop's. The tunnel `ours` is.
fn lab() -> Lab {
    let stream = json!({ "stream_arn": "arn:aws:kinesis:eu-central-1:123456789012:stream/a" });
    let end_points = json!([{ "stream_type": "Kinesis", "kinesis_stream_config": stream }]);
    let log = json!({ "sampling_rate": 100, "fields": ["timestamp"], "end_points": end_points });
    let mut changes = definitions("theirs");
    changes.extend(Kind::POLICIES.map(|kind| put(kind, "theirs", json!({}))));
    changes.extend([
        put(Kind::KeyGroup, "theirs", json!({ "keys": ["theirs"] })),
        put(Kind::AddressSet, "theirs", json!({})),
        put(Kind::RedirectList, "theirs", json!({ "redirects": [{ "from": "/a", "to": "/b" }] })),
        put(Kind::RealTimeLogConfig, "theirs", log),
        other_site(json!({ "domain_name": "tunnel://theirs" })),
        Change::put(token("theirs", "tunnel", "other")),
        Change::put(token("ours", "tunnel", "shop")),
    ]);
    let lab = Lab::alone();
    write(&lab, changes);
    lab.origin.otherwise(|_| Reply::new("cache-control:no-store", ""));
    lab
}

fn other_site(mut origin: Value) -> Change {
    origin["id"] = "origin".into();
    put(Kind::Distribution, "other", json!({ "aliases": ["other.example"], "origins": [origin] }))
}

fn write(lab: &Lab, changes: Vec<Change>) {
    lab.log(Command::Apply(changes.into()));
    lab.catch_up_all();
}

/// Adds the JSON pointer of each text below `schema`, and whether it is the name of a resource.
fn find_keys(all: &Value, schema: &Value, at: &str, found: &mut BTreeMap<String, bool>) {
    if let Some(target) = schema["$ref"].as_str() {
        found.extend(target.ends_with("/DefinitionName").then(|| (at.to_owned(), true)));
        return find_keys(all, all.pointer(&target[1..]).unwrap(), at, found);
    }
    if schema["type"].to_string().contains("string") && schema["enum"].is_null() {
        let is_policy = at.ends_with("_policy") && !at.contains("/security_headers/");
        found.entry(at.to_owned()).or_insert(is_policy || at.ends_with("_set"));
    }
    for one in ["oneOf", "allOf", "anyOf"].iter().filter_map(|it| schema[it].as_array()).flatten() {
        find_keys(all, one, at, found);
    }
    let keys = schema["properties"].as_object().into_iter().flatten().map(|it| (&**it.0, it.1));
    for (key, inner) in keys.chain(schema.get("items").map(|items| ("0", items))) {
        if !at.ends_with("/not") || key != "not" {
            find_keys(all, inner, &format!("{at}/{key}"), found);
        }
    }
}

/// The shop with `value` at `pointer`, and with the other keys that its table needs.
fn shop_with(pointer: &str, value: &str) -> Option<Document> {
    let origins = json!([{ "id": "origin", "domain_name": "app.example" }]);
    let mut site = json!({ "name": "shop", "aliases": [ALIAS], "origins": origins });
    let mut set = |pointer: &str, value: Value| {
        *pointer.split('/').skip(1).fold(&mut site, |table, key| match key {
            "0" if table.is_array() => &mut table[0],
            "0" => {
                *table = json!([null]);
                &mut table[0]
            }
            key => &mut table[key],
        }) = value;
    };
    for (table, key, needed) in [
        ("/cache_behaviors/", "/cache_behaviors/0/path_pattern", json!("*")),
        ("/crawlers/", "/crawlers/0/user_agent", json!("bot")),
        ("/rules/0/when/", "/rules/0/block", json!(true)),
        ("/rules/0/jwt/", "/rules/0/jwt/algorithm", json!("RS256")),
        ("/rules/0/jwt/", "/rules/0/jwt/audience", json!("a")),
        ("/rules/0/forward_auth/", "/rules/0/forward_auth/url", json!("http://sso.example")),
    ] {
        if pointer.starts_with(table) {
            set(key, needed);
        }
    }
    set(pointer, value.into());
    control::document_from_json(Kind::Distribution, site).ok()
}

#[test]
fn no_key_gives_a_site_the_resource_or_tunnel_of_another() {
    let all: Value = serde_json::from_str(OPENAPI).unwrap();
    let mut keys = BTreeMap::new();
    find_keys(&all, &all["components"]["schemas"]["Distribution"], "", &mut keys);
    let lab = lab();
    let token = token("deploy", "admin", "shop");
    let mut denied = BTreeSet::new();
    let mut reach_own_tunnel = BTreeSet::new();
    for key in keys.keys() {
        for value in ["theirs", "tunnel://theirs", "tunnel://ours"] {
            let Some(site) = shop_with(key, value) else { continue };
            let batch = Batch::from(vec![Change::put(site)]);
            let state = lab.world("n1").ledger.state().clone();
            if state.authorize_batch(&token, &batch).is_err() {
                denied.insert(key);
            } else if state.preview(&batch).is_ok() {
                write(&lab, batch.changes);
                let before = lab.origin.count();
                lab.ask("n1", Ask::get("/").with(BEARER));
                for seen in &lab.origin.seen()[before..] {
                    assert_ne!(seen.server, "tunnel://theirs", "{key}");
                    reach_own_tunnel.extend((seen.server == "tunnel://ours").then_some(&**key));
                }
            }
        }
    }
    let names = keys.iter().filter(|(key, is_name)| **is_name && !key.ends_with("/name"));
    let allowed: Vec<_> = names.clone().filter(|(key, _)| !denied.contains(key)).collect();
    assert!(allowed.is_empty() && names.count() > 15, "{allowed:?}");
    let expected = ["/origins/0/domain_name", "/rules/0/forward_auth/url", "/rules/0/jwt/jwks_url"];
    assert_eq!(reach_own_tunnel, expected.into());
}

#[test]
fn no_site_lowers_the_limit_of_another() {
    for server in ["tunnel://theirs", "app.example"] {
        let lab = lab();
        let origins = json!([{ "id": "origin", "domain_name": server, "requests_max": 1 }]);
        let shop =
            put(Kind::Distribution, "shop", json!({ "aliases": [ALIAS], "origins": origins }));
        write(&lab, vec![shop, other_site(json!({ "domain_name": server, "requests_max": 8 }))]);
        lab.get("n1", "/");
        let before = lab.origin.count();
        let gate = Gate::default();
        lab.origin.otherwise(move |_| Reply::new("", "").held_at(&gate));
        let get = |page| lab.ask("n1", Ask::get(&format!("/{page}")).at_host("other.example"));
        let _viewers: Vec<_> = (0..10).map(get).collect();
        assert_eq!(lab.origin.count() - before, 8, "{server}");
    }
}

#[test]
fn other_names_of_a_guarded_private_origin_count_as_that() {
    let lab = lab();
    let origins = json!([{ "id": "origin", "domain_name": "hr" }]);
    let keys =
        json!({ "aliases": ["other.example"], "origins": origins, "rules": [{ "block": true }] });
    write(&lab, vec![put(Kind::Distribution, "other", keys)]);
    let state = lab.world("n1").ledger.state();
    let is_it = |url| {
        model::Origin::at(url).unwrap().servers().any(|it| state.may_be_other_name_of_guarded(&it))
    };
    assert!(["http://app", "http://app.internal", "http://127.1"].into_iter().all(is_it));
    assert!(!["http://app.example", "http://app:81"].into_iter().any(is_it));
}

#[test]
fn first_site_closes_beside_a_function_that_may_guard_its_origin() {
    let lab = lab();
    let origins = json!([{ "id": "origin", "domain_name": "app.example" }]);
    let first = put(Kind::Distribution, "site", json!({ "aliases": ["*"], "origins": origins }));
    write(&lab, vec![first, other_site(json!({ "domain_name": "app.example" }))]);
    let status = || lab.ask("n1", Ask::get("/").at_host("192.0.2.1")).status();
    assert_eq!(status(), 200);
    let behavior =
        json!({ "functions": { "viewer_request": "theirs" }, "target_origin_id": "origin" });
    let keys = json!({ "aliases": ["other.example"], "origins": origins, "default_cache_behavior": behavior });
    write(&lab, vec![put(Kind::Distribution, "other", keys)]);
    assert_eq!(status(), 421);
}
