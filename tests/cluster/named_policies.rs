//! Named policies and the versions of resources, through the command line.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use http_client::Call;
use serde_json::Value;

use crate::cluster::program::{Said, shoal_at};
use crate::cluster::stage::{DEADLINE, Stage, cast, eventually, field, long_timeouts};

const SITES: [&str; 2] = ["blog", "shop"];

const OTHER_POLICIES: &str = r#"
[[cache_policy]]
name = "pages"
query_strings = { whitelist = ["page"] }
[[origin_request_policy]]
name = "sessions"
cookies = "all"
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_named_policy_governs_two_distributions() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1).await?;
    let unknown = apply(&stage, &distributions(&stage), &[]).await?;
    unknown.refuses(&["nothing was written", "pages"])?;
    let whole = [OTHER_POLICIES, &headers_policy("red"), &distributions(&stage)].concat();
    apply(&stage, &whole, &["--check"]).await?.well()?;
    let created = apply(&stage, &whole, &[]).await?.well()?;
    ensure!(created.contains("response headers policy branding created"), "{created}");
    wait_for_colour(&stage, "red").await?;
    let explained = run(&stage, "explain http://shop.example/a?page=2&b=1").await?.well()?;
    ensure!(explained.contains("page"), "{explained}");
    printed_resources_apply_unchanged(&stage).await?;

    let stale = version(&stage).await?;
    let planned = apply(&stage, &headers_policy("blue"), &["--dry-run"]).await?.well()?;
    ensure!(planned.contains(r#"custom_headers["x-colour"].value: "red" -> "blue""#), "{planned}");
    ensure!(version(&stage).await? == stale);
    apply(&stage, &headers_policy("blue"), &[]).await?.well()?;
    wait_for_colour(&stage, "blue").await?;

    deletion_needs_no_users_and_the_current_version(&stage, &stale).await?;
    stage.end().await
}

async fn printed_resources_apply_unchanged(stage: &Stage) -> Result<()> {
    let mut file = String::new();
    for kind in
        ["cache-policies", "origin-request-policies", "response-headers-policies", "distributions"]
    {
        file += &run(stage, &format!("get {kind}")).await?.well()?;
    }
    ensure!(file.contains("cache_policy = \"pages\""), "{file}");
    let report = apply(stage, &file, &[]).await?.well()?;
    ensure!(report.lines().filter(|line| line.ends_with(" unchanged")).count() == 5, "{report}");
    Ok(())
}

async fn deletion_needs_no_users_and_the_current_version(stage: &Stage, stale: &str) -> Result<()> {
    let delete = "delete response-headers-policy branding";
    run(stage, delete).await?.refuses(&["branding", "blog"])?;
    for site in SITES {
        run(stage, &format!("delete site {site}")).await?.well()?;
    }
    let refused = run(stage, &format!("{delete} --if-version {stale}")).await?;
    refused.refuses(&["branding", "changed"])?;
    let current = version(stage).await?;
    let listed = run(stage, "get resources").await?.well()?;
    ensure!(listed.lines().any(|it| it.contains("branding") && it.contains(&current)), "{listed}");
    let deleted = run(stage, &format!("{delete} --if-version {current}")).await?.well()?;
    ensure!(deleted == "response headers policy branding deleted\n", "{deleted}");
    run(stage, "get response-headers-policy branding").await?.refuses(&["branding"])?;
    run(stage, "delete cache-policy pages").await?.well().map(drop)
}

fn headers_policy(colour: &str) -> String {
    format!(
        "[[response_headers_policy]]\nname = 'branding'\n\
         custom_headers = [{{ header = 'x-colour', value = '{colour}' }}]\n"
    )
}

fn distributions(stage: &Stage) -> String {
    let origin = stage.origin.address;
    let table = |name| {
        format!(
            "[[distribution]]\nname = '{name}'\naliases = ['{name}.example']\n\
             origin = 'http://{origin}'\n[distribution.default_cache_behavior]\n\
             cache_policy = 'pages'\norigin_request_policy = 'sessions'\n\
             response_headers_policy = 'branding'\n"
        )
    };
    SITES.map(table).concat()
}

async fn wait_for_colour(stage: &Stage, colour: &str) -> Result<()> {
    for host in SITES.map(|site| format!("{site}.example")) {
        eventually(&format!("{host} is {colour}"), async || {
            let call = Call::get(&host, "/page");
            let answer = http_client::send(stage.doors()[0], call, DEADLINE).await?;
            ensure!(field(&answer, "x-colour") == colour, "{:?}", answer.headers);
            Ok(())
        })
        .await?;
    }
    Ok(())
}

async fn version(stage: &Stage) -> Result<String> {
    let json = run(stage, "get response-headers-policy branding --json").await?.well()?;
    let found: Value = serde_json::from_str(&json)?;
    found["resources"][0]["version"].as_str().map(str::to_owned).context(json)
}

async fn apply(stage: &Stage, text: &str, flags: &[&str]) -> Result<Said> {
    let file = stage.directory().join("site.toml");
    std::fs::write(&file, text)?;
    let file = format!("--file={}", file.display());
    shoal_at(admin(stage)?, &[&["apply", &file], flags].concat()).await
}

async fn run(stage: &Stage, line: &str) -> Result<Said> {
    shoal_at(admin(stage)?, &line.split(' ').collect::<Vec<_>>()).await
}

fn admin(stage: &Stage) -> Result<SocketAddr> {
    Ok(stage.anyone()?.admin)
}
