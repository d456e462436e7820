//! Walks every route with every kind of token.

use std::sync::Arc;

use control::{Change, Command};
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use model::{Right, Token, TokenSecret};
use serde_json::{Value, json};

use crate::api::openapi;
use crate::testing::{Answer, Caller, FakeBackend, distribution};

const SECRET: TokenSecret = TokenSecret::new([1, 2]);
const RIGHTS: [Right; 4] = [Right::Read, Right::Purge, Right::Write, Right::Admin];
/// What only administrators may do, stated apart from the rules that are tested.
const ADMIN_PATHS: [&str; 10] = [
    "/v1/audit",
    "/v1/backup",
    "/v1/caches/verify",
    "/v1/invites",
    "/v1/mesh-settings",
    "/v1/nodes",
    "/v1/reload",
    "/v1/restart",
    "/v1/restore",
    "/v1/tokens",
];
/// What a token that can only purge may send, beside some `GET`s.
const PURGES: [&str; 3] = ["POST /v1/invalidations", "POST /v1/warm", "DELETE /v1/caches/entries"];

/// A mesh whose token `t` has `right` for `sites`, or for all.
fn mesh_with(right: Right, sites: Option<&str>, expires: Option<u64>) -> Arc<FakeBackend> {
    let backend = FakeBackend::new();
    let distributions = sites.map(|name| [name.parse().unwrap()].into());
    let (name, can, digest) = ("t".parse().unwrap(), [right].into(), Some(SECRET.digest()));
    let token = Token { name, can, distributions, expires, digest, access_key_id: None };
    backend.say(Command::Apply(vec![Change::put(token)].into()));
    let scopes = vec![model::Scope::parse("/of-blog").unwrap()];
    let (distribution, effect) = ("blog".parse().unwrap(), model::Effect::Hard);
    backend.say(Command::Invalidate(model::Invalidation { distribution, scopes, effect }));
    backend
}

/// Method, path template and documented right of every route.
fn routes() -> Vec<(String, String, String)> {
    let document: Value = serde_json::from_str(openapi()).unwrap();
    let mut all = Vec::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let right = operation["x-shoal-right"].as_str();
            let right = right.unwrap_or_else(|| panic!("{method} {path} has no rule"));
            all.push((method.to_uppercase(), path.clone(), right.to_owned()));
        }
    }
    all
}

/// A well-formed request about `site`, whose host is `host`.
async fn send(
    backend: &Arc<FakeBackend>,
    method: &str,
    path: &str,
    [site, host]: [&str; 2],
) -> Answer {
    let url = format!("https://{host}/a");
    let document = distribution(site, host);
    let put = json!({ "kind": "distribution", "name": site, "document": document });
    let (query, body) = match path {
        "/v1/caches/entries" | "/v1/handling" => (format!("?url={url}"), json!({})),
        "/v1/requests" => ("?watch=1".into(), json!({})),
        "/v1/advice" | "/v1/timeline" | "/v1/traffic" => {
            (format!("?distribution={site}"), json!({}))
        }
        _ => (
            String::new(),
            match path {
                "/v1/distributions" => json!({ "distributions": [document], "known": [] }),
                "/v1/distributions/{name}" => document,
                "/v1/resources" => {
                    json!({ "changes": [{ "kind": "distribution", "name": site, "delete": true }] })
                }
                "/v1/rehearsals" => json!({ "changes": [put] }),
                "/v1/rollouts" => json!({ "candidate": { "changes": [put] } }),
                "/v1/resources/{kind}/{name}" => json!({ "document": document }),
                "/v1/invalidations" => json!({ "distribution": site, "all": true }),
                "/v1/site-file/check" => {
                    json!({ "toml": format!("[[distribution]]\nname = '{site}'\norigin = 'http://a'") })
                }
                "/v1/password-hash" => json!({ "password": "a" }),
                "/v1/site-check" => json!({ "domains": [host], "origin": "a" }),
                "/v1/trace" => json!({ "url": url }),
                "/v1/warm" => json!({ "url": url, "region": "eu" }),
                "/v1/tokens" => json!({ "name": "u", "can": ["read"], "distributions": [site] }),
                "/v1/functions/{name}" => json!({ "code": "" }),
                "/v1/stores/{name}" => json!({ "values": { "a": "b" } }),
                _ => json!({}),
            },
        ),
    };
    let target = path.replace("{kind}", "distribution").replace("{table}", "key_group");
    let target = target.replace("{name}", site).replace("{id}", "1") + &query;
    let bearer = format!("Bearer {}", SECRET.expose());
    let headers = [(AUTHORIZATION, bearer.as_str()), (CONTENT_TYPE, "application/json")];
    Caller::of(backend).ask(method, &target, &headers, body.to_string()).await
}

const SHOP: [&str; 2] = ["shop", "www.shop.example"];

#[tokio::test]
async fn token_for_the_mesh_may_do_what_its_right_says_and_no_more() {
    for (method, path, documented) in routes() {
        for right in RIGHTS {
            let backend = mesh_with(right, None, None);
            let answer = send(&backend, &method, &path, SHOP).await;
            let route = format!("{method} {path}");
            let is_for_admins = ADMIN_PATHS.iter().any(|start| path.starts_with(start))
                || route == "POST /v1/tunnels";
            let is_reading = method == "GET" || path == "/v1/trace";
            let is_purge = PURGES.contains(&route.as_str());
            let is_allowed = match right {
                Right::Admin => true,
                Right::Tunnel => unreachable!("it is no credential for the API"),
                Right::Write => !is_for_admins && !is_purge,
                Right::Read => !is_for_admins && is_reading,
                Right::Purge => is_purge || ["none", "any"].contains(&documented.as_str()),
            };
            assert_ne!(answer.status, 401, "{route}");
            assert_eq!(answer.status != 403, is_allowed, "{route} with {right}: {}", answer.text);
            assert!(is_allowed || backend.is_untouched(), "{route} with {right}");
        }
    }
}

#[tokio::test]
async fn token_for_one_site_neither_sees_nor_changes_the_other() {
    for (method, path, documented) in routes() {
        for right in RIGHTS {
            let route = format!("{method} {path} with {right}");
            let own = send(&mesh_with(right, Some("shop"), None), &method, &path, SHOP).await;
            assert!(path == "/openapi.json" || !own.text.contains("blog"), "{route}: {}", own.text);
            assert!(!documented.ends_with("whole mesh") || own.status == 403, "{route}");
            let backend = mesh_with(right, Some("shop"), None);
            // It names no site, and undoes the last change of the token's own, however often.
            if path == "/v1/rollback" {
                for _ in 0..3 {
                    send(&backend, &method, &path, SHOP).await;
                }
                let state = backend.state.lock();
                assert!(state.distribution(&"blog".parse().unwrap()).is_some(), "{route}");
                continue;
            }
            // The answers for a site that exists and for one that does not are alike.
            let other = send(&backend, &method, &path, ["blog", "blog.example"]).await;
            let missing = send(&backend, &method, &path, ["none", "none.example"]).await;
            let is_timed = path == "/v1/audit";
            assert_eq!(other.status, missing.status, "{route}");
            assert!(
                is_timed || other.text.replace("blog", "none") == missing.text,
                "{route}: {}",
                other.text
            );
            assert!(backend.is_untouched(), "{route}");
        }
    }
}

#[tokio::test]
async fn expired_revoked_and_unleased_tokens_get_nothing() {
    let expired = mesh_with(Right::Admin, None, Some(1));
    let (revoked, unleased) =
        (mesh_with(Right::Admin, None, None), mesh_with(Right::Admin, None, None));
    assert_eq!(send(&revoked, "DELETE", "/v1/tokens/{name}", ["t", "a"]).await.status, 200);
    assert_eq!(revoked.last().level, model::Level::Fenced);
    *unleased.is_alone.lock() = true;
    for (method, path, _) in routes().into_iter().filter(|(.., right)| right != "none") {
        send(&expired, &method, &path, SHOP).await.is_problem(401, "unauthorized", "t has expired");
        send(&revoked, &method, &path, SHOP).await.is_problem(401, "unauthorized", "revoked");
        send(&unleased, &method, &path, SHOP).await.is_problem(503, "no-lease", "token_file");
    }
    let audit = Caller::of(&unleased).get("/v1/audit").await;
    assert!(audit.text.contains("GET /metrics: this node has no lease"), "{}", audit.text);
}

#[tokio::test]
async fn reader_gets_neither_secrets_nor_tokens() {
    let backend = mesh_with(Right::Read, None, None);
    for path in [
        "/v1/distributions?secrets=true",
        "/v1/distributions/shop?secrets=true",
        "/v1/resources/token",
        "/v1/resources/token/t",
        "/v1/resources/token/t/history",
    ] {
        send(&backend, "GET", path, SHOP).await.is_problem(403, "forbidden", "with the right");
    }
    assert!(!send(&backend, "GET", "/v1/resources", SHOP).await.text.contains(r#""kind":"token""#));
    let writer = mesh_with(Right::Write, None, None);
    send(&writer, "DELETE", "/v1/resources/token/t", SHOP).await.is_problem(
        403,
        "forbidden",
        "admin",
    );
}
