//! No command removes a guard that its operator has not seen, and a guard that cannot work closes.

use anyhow::{Result, ensure};
use http::Method;
use local::Spec;
use serde_json::json;

use crate::cluster::operator::{Operator, page, site};
use crate::cluster::stage::{Stage, command};

const NODE: &str = "all-eu-1";
const BLOCK: &str = "[[distribution.rules]]\nblock = true";

async fn stage() -> Result<Stage> {
    Stage::set(&[Spec::new(NODE, "eu", "edge,regional,shield")], 1).await
}

async fn is_blocked(stage: &Stage) -> Result<bool> {
    Ok(page(stage, "shop", "/a").await?.starts_with("403"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_removes_a_guard_that_was_set_by_hand_only_with_yes() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    owner.write("closed.toml", site(&stage, "shop", BLOCK))?;
    owner.write("open.toml", site(&stage, "shop", ""))?;
    owner.ok("apply closed.toml").await?;
    owner.ok("apply open.toml").await?;
    ensure!(!is_blocked(&stage).await?, "a file removes its own guard");

    let origin = format!("http://{}", stage.origin.address);
    let edited = json!({
        "name": "shop", "aliases": ["shop.example"], "origin": origin, "rules": [{ "block": true }],
    });
    let wrapped = json!({ "document": edited });
    for (target, body) in [("/v1/distributions/shop", edited), ("/v1/resources/site/shop", wrapped)]
    {
        let answer = command(owner.admin, Method::PUT, target, &body).await?;
        ensure!(answer.status.is_success(), "{:?}", answer.body);
        let refused = owner.run("apply open.toml").await?;
        ensure!(refused.code == 1 && refused.err.contains("block for all requests"), "{refused:?}");
        ensure!(refused.err.contains("--yes") && is_blocked(&stage).await?, "{refused:?}");
        let renamed = site(&stage, "shop", "").replacen("shop", "store", 1);
        owner.write("renamed.toml", renamed)?;
        let refused = owner.run("apply renamed.toml --prune").await?;
        ensure!(refused.code == 1 && refused.err.contains("block for all requests"), "{refused:?}");
        owner.ok("apply open.toml --yes").await?;
        ensure!(!is_blocked(&stage).await?);
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_asks_before_it_removes_a_guard_that_a_rollback_has_restored() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    for (name, rollback) in [("shop", "rollback"), ("blog", "rollback site blog")] {
        for keys in [BLOCK, ""] {
            owner.write("site.toml", site(&stage, name, keys))?;
            owner.ok("apply site.toml").await?;
        }
        owner.ok(rollback).await?;
        let refused = owner.run("apply site.toml").await?;
        ensure!(refused.code == 1 && refused.err.contains("--yes"), "{rollback}: {refused:?}");
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn apply_admits_nobody_again_who_was_locked_out_by_hand() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    let password = |hash: &str| format!("[[distribution.rules]]\nbasic_auth.users.a = '{hash}'");
    let leaked = password("{SHA}UWuXg/ylF+7L0dBk2i0WUxCxl1k=");
    let allow =
        |list| format!("[[distribution.rules]]\nwhen.address = {list}\nallow = true\n{BLOCK}");
    let set = |list| format!("[[address_set]]\nname = 'bad'\naddresses = {list}");
    let (one, both) = ("['192.0.2.1']", "['192.0.2.1', '192.0.2.2']");
    for (in_file, by_hand) in [
        (leaked, password("{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=")),
        (allow(both), allow(one)),
        (set(one), set(both)),
        (String::new(), "[[distribution.rules]]\nrespond.status = 410".to_owned()),
        (
            String::new(),
            "[distribution.default_cache_behavior]\ncache_policy = 'CachingDisabled'".to_owned(),
        ),
    ] {
        owner.write("shop.toml", site(&stage, "shop", &in_file))?;
        owner.ok("apply shop.toml").await?;
        let text = json!({ "toml": site(&stage, "shop", &by_hand) });
        let plan = command(owner.admin, Method::POST, "/v1/site-file/check", &text).await?;
        let plan: serde_json::Value = serde_json::from_slice(&plan.body)?;
        let changes = json!({ "changes": [plan["changes"][0]["change"]] });
        let answer = command(owner.admin, Method::POST, "/v1/resources", &changes).await?;
        ensure!(answer.status.is_success(), "{plan}: {:?}", answer.body);
        let refused = owner.run("apply shop.toml").await?;
        ensure!(refused.code == 1 && refused.err.contains("--yes"), "{by_hand}: {refused:?}");
        owner.ok("apply shop.toml --yes").await?;
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollback_undoes_the_last_change_or_names_it() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    owner.write("f.js", "function handler(event) { return event.request; }")?;
    owner.ok("function put f.js").await?;
    owner.ok("function publish f").await?;
    let refused = owner.run("rollback").await?;
    ensure!(refused.code == 1 && refused.err.contains("was not published"), "{refused:?}");
    owner.write("f.js", "function handler(other) { return other.request; }")?;
    owner.ok("function put f.js").await?;
    for keys in ["", BLOCK] {
        owner.write("shop.toml", site(&stage, "shop", keys))?;
        owner.ok("apply shop.toml").await?;
    }
    owner.ok("function publish f").await?;
    owner.ok("purge /a --site shop").await?;
    let undone = owner.ok("rollback").await?;
    ensure!(undone.contains("function f") && is_blocked(&stage).await?, "{undone}");
    for (words, name) in
        [("block 192.0.2.1", "192.0.2.1"), ("token create ci --can read", "token ci")]
    {
        owner.ok(words).await?;
        let refused = owner.run("rollback").await?;
        ensure!(refused.code == 1 && refused.err.contains(name), "{refused:?}");
        ensure!(is_blocked(&stage).await?);
    }
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn block_of_countries_closes_at_an_edge_that_knows_none() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    let rule = format!("{BLOCK}\nwhen = {{ country = ['DE'], path = '/films/*' }}");
    owner.write("shop.toml", site(&stage, "shop", &rule))?;
    owner.ok("apply shop.toml").await?;
    let closed = page(&stage, "shop", "/films/a").await?;
    ensure!(closed.starts_with("503") && closed.contains("database of countries"), "{closed}");
    ensure!(page(&stage, "shop", "/a").await?.starts_with("/a"));
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn function_leads_past_no_other_function_and_to_no_guarded_server() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    let (host, port) = (stage.origin.address.ip(), stage.origin.address.port());
    let server =
        format!("domainName: '{host}', customOriginConfig: {{ port: {port}, protocol: 'http' }}");
    let back = "{ value: '/en' + event.request.uri }";
    for (name, code) in [
        ("strip", "event.request.uri = event.request.uri.replace('/en', '');".to_owned()),
        ("gate", "return { statusCode: 401, body: '401' };".to_owned()),
        ("clean", format!("return {{ statusCode: 301, headers: {{ location: {back} }} }};")),
        ("route", format!("cf.updateRequestOrigin({{ {server} }});")),
    ] {
        let code = format!("function handler(event) {{ {code} return event.request; }}");
        owner.write(&format!("{name}.js"), format!("import cf from 'cloudfront';\n{code}"))?;
        owner.ok(&format!("function put {name}.js")).await?;
        owner.ok(&format!("function publish {name}")).await?;
    }
    let keys = "[distribution.default_cache_behavior]\nfunctions.viewer_request = 'strip'\n\
        [[distribution.cache_behaviors]]\npath_pattern = '/staff/*'\nfunctions.viewer_request = 'gate'\n\
        [[distribution.cache_behaviors]]\npath_pattern = '/docs/*'\nfunctions.viewer_request = 'clean'";
    owner.write("shop.toml", site(&stage, "shop", keys))?;
    owner.ok("apply shop.toml").await?;
    ensure!(page(&stage, "shop", "/en/a").await?.starts_with("/a"));
    ensure!(page(&stage, "shop", "/en/docs/a").await?.starts_with("/docs/a"));
    ensure!(page(&stage, "shop", "/en/staff/a").await?.starts_with("401"));

    let blog = "[[site]]\nname = 'blog'\ndomains = ['blog.example']\norigin = 'http://127.0.0.1:1'\n\
        default_cache_behavior.functions.viewer_request = 'route'";
    owner.write("blog.toml", blog)?;
    owner.ok("apply blog.toml").await?;
    for guard in [keys, BLOCK] {
        owner.write("shop.toml", site(&stage, "shop", guard))?;
        owner.ok("apply shop.toml").await?;
        let refused = page(&stage, "blog", "/c").await?;
        ensure!(refused.starts_with("502") && refused.contains("another site guards"), "{refused}");
    }
    owner.write("shop.toml", site(&stage, "shop", ""))?;
    owner.ok("apply shop.toml").await?;
    ensure!(page(&stage, "blog", "/b").await?.starts_with("/b"));
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn function_refuses_after_a_rewrite_in_each_way_and_routers_go_on() -> Result<()> {
    let stage = stage().await?;
    let owner = Operator::at(&stage, NODE);
    let redirect = |to| {
        format!(
            "return {{ statusCode: 302, headers: {{ location: {{ value: {to} }} }}, body: '302' }};"
        )
    };
    for (name, code) in [
        ("strip", "r.uri = r.uri.replace(/^.(en|de)/, '');".to_owned()),
        ("index", "r.uri += '/index.html';".to_owned()),
        ("app", "if (r.uri != '/login/') r.uri = '/staff/app.html';".to_owned()),
        ("deny", "return { statusCode: 401, body: '401' };".to_owned()),
        ("login", redirect("'/login/'")),
        ("login-page", "r.uri = '/login.html';".to_owned()),
        ("strip-again", "r.uri = r.uri.replace(/^.(en|de)/, '');".to_owned()),
        ("teaser", "r.uri = '/teaser' + r.uri;".to_owned()),
        ("home", redirect("'/en/'")),
        ("clean", redirect("r.uri.replace('.html', '')")),
        ("language", redirect("'/en' + r.uri")),
    ] {
        let code = format!("function handler(event) {{ var r = event.request; {code} return r; }}");
        owner.write(&format!("{name}.js"), code)?;
        owner.ok(&format!("function put {name}.js")).await?;
        owner.ok(&format!("function publish {name}")).await?;
    }
    for (default, pattern, listed, path, expected) in [
        ("index", "/staff/*", "deny", "/staff", "401"),
        ("app", "/staff/*", "login", "/", "302"),
        ("strip", "/staff/*", "login-page", "/en/staff/a", "/login.html"),
        ("strip", "/staff/*", "teaser", "/en/staff/a", "/teaser/staff/a"),
        ("strip", "/de/*", "strip-again", "/en/de/closed", "403"),
        ("deny", "/about", "index", "/about", "/about/index.html"),
        ("home", "/??/*", "app", "/de/settings", "/staff/app.html"),
        ("login", "/en/*", "strip", "/en/a", "302"),
        ("login", "/en/*", "strip", "/en/", "302"),
        ("app", "*.html", "clean", "/settings", "/staff/app.html"),
        ("language", "/??/*", "strip", "/de/a", "/a"),
        ("language", "/??/*", "strip", "/de/", "/"),
    ] {
        let keys = format!(
            "[distribution.default_cache_behavior]\nfunctions.viewer_request = '{default}'\n\
             [[distribution.cache_behaviors]]\npath_pattern = '{pattern}'\n\
             functions.viewer_request = '{listed}'\n{BLOCK}\nwhen.path = '/closed'"
        );
        owner.write("shop.toml", site(&stage, "shop", &keys))?;
        owner.ok("apply shop.toml").await?;
        let got = page(&stage, "shop", path).await?;
        ensure!(got.starts_with(expected), "{path} with {keys}: {got}");
    }
    stage.end().await
}
