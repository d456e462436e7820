//! Counts and rights are checked before documents are parsed, and no refusal quotes a secret.
//!
//! The first regular expression of each document is invalid, so a refusal for another reason shows
//! that none was compiled.

use control::{Change, Command};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use model::limits::functions::{CODE_BYTES_MAX, FUNCTIONS_MAX};
use model::limits::management::{DOCUMENT_VALUES_MAX, RESOURCE_CHANGES_MAX};
use model::limits::rules::REGEXES_MAX;
use model::{Right, Token, TokenSecret};
use serde_json::{Value, json};

use crate::testing::{Answer, Caller, FakeBackend};

const SECRET: TokenSecret = TokenSecret::new([1, 2]);
const COMPILED: &str = "not a regular expression";

fn site(name: &str, regexes: usize) -> Value {
    let when = json!({ "path_regex": "(", "not": { "path_regex": vec!["a"; regexes - 1] } });
    json!({ "name": name, "origin": "http://app", "rules": [{ "block": true, "when": when }] })
}

fn change(site: &Value) -> Value {
    json!({ "kind": "distribution", "name": site["name"], "document": site })
}

/// Every request that has the distribution `site`, except a restore.
fn requests(site: &Value) -> Vec<(&'static str, String, Value)> {
    let name = site["name"].as_str().unwrap();
    let changes = json!({ "changes": [change(site)] });
    vec![
        ("PUT", format!("/v1/distributions/{name}"), site.clone()),
        ("POST", "/v1/distributions".into(), json!({ "distributions": [site], "known": [] })),
        ("POST", "/v1/distributions".into(), json!({ "distributions": [], "known": [site] })),
        ("PUT", format!("/v1/resources/distribution/{name}"), json!({ "document": site })),
        ("POST", "/v1/resources".into(), changes.clone()),
        ("POST", "/v1/rollouts".into(), json!({ "candidate": changes })),
        ("POST", "/v1/rehearsals".into(), changes),
    ]
}

/// Sends `body` with a token for the distribution `shop`.
async fn as_shop(method: &str, uri: &str, body: impl ToString) -> Answer {
    let backend = FakeBackend::new();
    let token = Token {
        name: "t".parse().unwrap(),
        can: [Right::Write].into(),
        distributions: Some(["shop".parse().unwrap()].into()),
        expires: None,
        digest: Some(SECRET.digest()),
        access_key_id: None,
    };
    backend.say(Command::Apply(vec![Change::put(token)].into()));
    let bearer = format!("Bearer {}", SECRET.expose());
    let fields = [(CONTENT_TYPE, "application/json"), (AUTHORIZATION, bearer.as_str())];
    Caller::of(&backend).ask(method, uri, &fields, body.to_string()).await
}

#[tokio::test]
async fn regular_expressions_are_counted_before_they_are_compiled() {
    for (regexes, words) in [(REGEXES_MAX, COMPILED), (REGEXES_MAX + 1, "rules: 101 regular")] {
        for (method, uri, body) in requests(&site("shop", regexes)) {
            as_shop(method, &uri, body).await.is_problem(400, "malformed", words);
        }
    }
    let resource = json!({ "kind": "distribution", "document": site("shop", REGEXES_MAX + 1) });
    let body = json!({ "backup": { "resources": [resource] } });
    let answer = Caller::of(&FakeBackend::new()).send("POST", "/v1/restore", body).await;
    answer.is_problem(400, "malformed", "backup.resources[0].document.rules: 101 regular");
}

#[tokio::test]
async fn rights_are_checked_before_parsing() {
    for (method, uri, body) in requests(&site("blog", 2)) {
        as_shop(method, &uri, body).await.is_problem(403, "forbidden", "site blog");
    }
    for uri in ["/v1/stores/other", "/v1/address-sets/other"] {
        as_shop("POST", uri, "{ unparsed").await.is_problem(403, "forbidden", "other");
    }
    let toml = "[[distribution]]\nname = 'blog'\nrules = [{ when.path_regex = '(' }]";
    let report = as_shop("POST", "/v1/site-file/check", json!({ "toml": toml })).await;
    assert!(report.text.contains("not for the site blog"), "{}", report.text);
}

#[tokio::test]
async fn other_forms_of_a_request_are_counted_too() {
    let (few, many) = (site("shop", 2), site("shop", REGEXES_MAX + 1));
    let with_rules = |rules| json!({ "name": "shop", "origin": "http://app", "rules": rules });
    let listed = with_rules(json!([{ "when": [["a"], ["/"], ["("]] }]));
    let mut raw = change(&many);
    raw["document"] = json!({ "$serde_json::private::RawValue": many.to_string() });
    for (body, words) in [
        (json!({ "changes": [raw] }), "reserved"),
        (json!({ "changes": [change(&few), change(&few)] }), "given twice"),
        (json!({ "changes": [["distribution", "shop", many]] }), "101 regular"),
        (json!({ "changes": [change(&listed)] }), "expected a table"),
    ] {
        as_shop("POST", "/v1/resources", body).await.is_problem(400, "malformed", words);
    }
    let rollout = json!({ "candidate": [[change(&many)]] });
    as_shop("POST", "/v1/rollouts", rollout).await.is_problem(400, "malformed", "101 regular");
    let twice = format!(r#"{{"rules": {}, "rules": []}}"#, many["rules"]);
    let answer = as_shop("PUT", "/v1/distributions/shop", twice).await;
    answer.is_problem(400, "malformed", "101 regular");
}

#[tokio::test]
async fn changes_and_values_are_counted_before_they_are_kept() {
    let changes =
        |count| format!(r#"{{"changes": [{}]}}"#, vec![r#"{"kind":"store"}"#; count].join(","));
    // The document and its list are values too.
    let values = |count: usize| {
        let document = format!(r#"{{"a": [{}0]}}"#, "0,".repeat(count - 3));
        format!(r#"{{"b": 0, "changes": [{{"kind": "key_group", "document": {document}}}]}}"#)
    };
    for (body, words) in [
        (changes(RESOURCE_CHANGES_MAX), "missing field `name`"),
        (changes(RESOURCE_CHANGES_MAX + 1), "expected at most 100000"),
        (values(DOCUMENT_VALUES_MAX), "unknown field `b`"),
        (values(DOCUMENT_VALUES_MAX + 1), "4000001 values"),
    ] {
        as_shop("POST", "/v1/resources", body).await.is_problem(400, "malformed", words);
    }
}

#[tokio::test]
async fn functions_are_measured_and_counted_before_they_are_compiled() {
    let backend = FakeBackend::new();
    let caller = Caller::of(&backend);
    let trial = |bytes| json!({ "code": " ".repeat(bytes), "event": {} });
    let tried = caller.send("POST", "/v1/functions/trial", trial(CODE_BYTES_MAX)).await;
    assert_eq!(tried.status, 200, "{}", tried.text);
    let tried = caller.send("POST", "/v1/functions/trial", trial(CODE_BYTES_MAX + 1)).await;
    tried.is_problem(400, "malformed", "10241 bytes");
    let code = json!({ "code": " ".repeat(CODE_BYTES_MAX + 1) });
    caller.send("PUT", "/v1/functions/a", code).await.is_problem(400, "malformed", "10241 bytes");
    let publish = json!({ "publish": vec!["a"; FUNCTIONS_MAX + 1] });
    caller.send("POST", "/v1/rehearsals", publish).await.is_problem(400, "malformed", "101 func");
    assert!(backend.is_untouched());
}

#[tokio::test]
async fn no_refusal_quotes_a_secret() {
    let origin =
        |headers| json!({ "origins": [{ "domain_name": "a", "custom_headers": headers }] });
    let rule = |rule| json!({ "origin": "http://app", "rules": [rule] });
    for mut site in [
        origin(json!([{ "name": "a", "value": "hunter2\n" }])),
        origin(json!([{ "name": "a: hunter2", "value": "" }])),
        origin(json!(["a: hunter2"])),
        rule(json!({ "basic_auth": { "users": "alice:hunter2" } })),
        rule(json!({ "jwt": { "algorithm": "HS256", "key": "hunter2" } })),
        json!({ "origin": "ftp://alice:hunter2@app" }),
        json!({ "origins": r#"[{"custom_headers": [{"value": "hunter2"}]}]"# }),
    ] {
        site["name"] = "shop".into();
        for (method, uri, body) in requests(&site) {
            let answer = as_shop(method, &uri, body).await;
            assert!(answer.status == 400 && !answer.text.contains("hunter2"), "{}", answer.text);
        }
    }
}
