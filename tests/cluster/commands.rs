//! Commands: what operators type, through a node that neither leads nor votes, and what they read.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use http::StatusCode;
use local::client::{self, Call};
use manage::view::{Receipt, Status};
use model::Distribution;

use crate::cluster::program::{purge, shoal, shoal_at};
use crate::cluster::stage::{DEADLINE, Stage, cast, eventually, get, long_timeouts, name};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_command_does_what_it_says_through_any_node() -> Result<()> {
    let stage = Stage::set(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1).await?;
    distributions_are_applied_read_back_and_deleted(&stage).await?;
    settings_without_effect_get_warnings(&stage).await?;
    the_reference_of_all_keys_serves_a_site(&stage).await?;
    the_status_has_everyone(&stage).await?;
    stage.end().await
}

/// A site as people write it.
fn site(stage: &Stage) -> String {
    let origin = stage.origin.address;
    format!(
        "[[distribution]]\nname = \"demo\"\naliases = [\"demo.example\"]\n\
         origin = \"http://{origin}\"\n"
    )
}

async fn settings_without_effect_get_warnings(stage: &Stage) -> Result<()> {
    let at = stage.mesh.node(&name("edge-eu-1")).admin;
    let file = stage.directory().join("typed.toml").display().to_string();
    let text = format!(
        "[[distribution]]\nname = 'demo'\naliases = ['.demo.example']\n\
         origins = [{{ domain_name = '{}' }}]\n\
         cache_behaviors = [{{ path_pattern = '/*' }}, {{ path_pattern = '/img/*' }}]\n",
        stage.origin.address
    );
    std::fs::write(&file, text)?;
    let (check, apply) = (["apply", "--check", "-f", &file], ["apply", "-f", &file]);
    let (get, warning) = (["get", "distributions"], "cache_behaviors[1].path_pattern: ");

    for command in [&check[..], &apply] {
        let strict = shoal_at(at, &[command, &["--strict"]].concat()).await?;
        strict.refuses(&["typed.toml:5:", warning])?;
    }
    let all = shoal_at(at, &["get", "distributions", "--json"]).await?.well()?;
    ensure!(all.trim() == "[]", "--strict wrote {all}");
    for command in [&check[..], &apply, &get] {
        let said = shoal_at(at, command).await?;
        ensure!(said.err.starts_with("warning: ") && said.err.contains(warning), "{said:?}");
        ensure!(!said.well()?.contains(warning));
        let said = shoal_at(at, &[command, &["--json"]].concat()).await?;
        let json = if command == get { &said.err } else { &said.out };
        let json: serde_json::Value = serde_json::from_str(json)?;
        ensure!(json["warnings"][0].to_string().contains(warning), "{said:?}");
    }
    shoal_at(at, &["get", "distributions", "--strict"]).await?.refuses(&[warning])?;
    stage.is_served("/page", 0).await?;
    let again = shoal_at(at, &apply).await?.well()?;
    ensure!(again == "site demo unchanged\n", "{again}");
    shoal_at(at, &["delete", "distribution", "demo"]).await?.well().map(drop)
}

async fn distributions_are_applied_read_back_and_deleted(stage: &Stage) -> Result<()> {
    let node = stage.mesh.node(&name("edge-eu-1"));
    let (door, at) = (node.http, node.admin);
    let written = stage.directory().join("site.toml");
    std::fs::write(&written, site(stage))?;
    let apply = |file: &std::path::Path| file.display().to_string();
    let (file, none) = (apply(&written), "[]");

    let good = shoal(&["apply", "--check", "-f", &file]).await?.well()?;
    ensure!(good == "no mistakes found in demo\n", "{good}");
    let dry = shoal_at(at, &["apply", "-f", &file, "--dry-run"]).await?.well()?;
    ensure!(dry == "site demo created\ndry run: nothing was written\n", "{dry}");
    let all = shoal_at(at, &["get", "distributions", "--json"]).await?.well()?;
    ensure!(all.trim() == none, "a dry run made {all}");

    let made = shoal_at(at, &["apply", "-f", &file]).await?.well()?;
    ensure!(made == "site demo created\n", "{made}");
    stage.is_served("/page", 0).await?;
    let toml = shoal_at(at, &["get", "distributions"]).await?.well()?;
    ensure!(toml == site(stage), "{toml}");
    let whole = shoal_at(at, &["get", "distributions", "--all"]).await?.well()?;
    ensure!(whole.contains("heuristic_max_ttl_seconds = 120"), "{whole}");
    let read_back = stage.directory().join("read-back.toml");
    std::fs::write(&read_back, &whole)?;
    let same = shoal_at(at, &["apply", "-f", &apply(&read_back)]).await?.well()?;
    ensure!(same == "site demo unchanged\n", "{same}");
    let again = shoal_at(at, &["get", "distribution", "demo"]).await?.well()?;
    ensure!(again == toml, "{again}\nis not\n{toml}");
    let json = shoal_at(at, &["get", "distributions", "demo", "--json"]).await?.well()?;
    let parsed: Vec<Distribution> = serde_json::from_str(&json)?;
    ensure!(parsed.len() == 1 && parsed[0].name.as_str() == "demo", "{json}");
    the_receipt_says_it_all(stage).await?;

    let gone = shoal_at(at, &["delete", "distribution", "demo"]).await?.well()?;
    ensure!(gone == "site demo deleted\n", "{gone}");
    let answer = get(door, "/page").await?;
    ensure!(answer.status == StatusCode::MISDIRECTED_REQUEST, "{}", answer.status);
    shoal_at(at, &["get", "distribution", "demo"]).await?.refuses(&["demo"])?;
    shoal_at(at, &["delete", "distribution", "demo"]).await?.refuses(&["demo"])?;
    shoal_at(at, &["purge", "/x", "-d", "demo"]).await?.refuses(&["demo"])
}

/// The file that we ship is applied as it is, apart from the port of its origin.
async fn the_reference_of_all_keys_serves_a_site(stage: &Stage) -> Result<()> {
    let node = stage.mesh.node(&name("edge-eu-1"));
    let port = format!("{}", stage.origin.address.port());
    let file = stage.directory().join("reference.toml");
    std::fs::write(&file, include_str!("../../cluster/site.toml").replace("3000", &port))?;
    let applied = shoal_at(node.admin, &["apply", "-f", &file.display().to_string()]).await?;
    applied.well()?;
    let ask = || client::send(node.http, Call::get("www.example.org", "/"), DEADLINE);
    stage.origin.close();
    let down = ask().await?;
    let text = String::from_utf8_lossy(&down.body);
    ensure!(down.status == StatusCode::SERVICE_UNAVAILABLE, "{} {text}", down.status);
    ensure!(text.contains(&format!("does not answer: http://127.0.0.1:{port}")), "{text}");
    stage.origin.open()?;
    let up = ask().await?;
    ensure!(up.status == StatusCode::OK && up.body.starts_with(b"/index.html"), "{:?}", up.body);
    shoal_at(node.admin, &["delete", "distribution", "example"]).await?.well()?;
    Ok(())
}

async fn the_receipt_says_it_all(stage: &Stage) -> Result<()> {
    let node = stage.mesh.node(&name("edge-eu-1"));
    let receipt = purge(node.admin, "/page", &["--idempotency-key=release-7"]).await?;
    let mut applied: Vec<&str> = receipt.applied.iter().map(|node| node.node.as_str()).collect();
    applied.sort_unstable();
    ensure!(applied == ["edge-eu-1", "mid-eu-1"], "{receipt:?}");
    ensure!(receipt.idempotency_key == "release-7" && receipt.id.len() == 32, "{receipt:?}");
    ensure!(receipt.level >= model::Level::Applied && receipt.pending.is_empty(), "{receipt:?}");
    ensure!(receipt.log_index > 0 && receipt.epoch == 0, "{receipt:?}");

    let committed = purge(node.admin, "/page", &["--wait=committed"]).await?;
    ensure!(committed.level >= model::Level::Committed, "{committed:?}");
    for node in &stage.mesh.nodes {
        eventually("the purge is applied", async || {
            ensure!(stage.status(node).await?.log.applied_index >= committed.log_index);
            Ok(())
        })
        .await?;
    }
    get(node.http, "/page").await?;
    let all = ["purge", "--all"];
    let text = shoal_at(node.admin, &all).await?.well()?;
    ensure!(text.starts_with("purge of everything in demo: fenced\n"), "{text}");
    ensure!(text.contains("  removed 2 copies in 2 caches, "), "{text}");
    let again = shoal_at(node.admin, &all).await?.well()?;
    ensure!(again.contains("  nothing in the caches matched\n"), "{again}");
    for node in ["edge-eu-1 applied in ", "mid-eu-1 applied in "] {
        ensure!(text.contains(node), "{text}");
    }
    purges_are_listed(node.admin, &receipt).await
}

/// With when they were sent and how far they got, also those with a key that somebody chose.
async fn purges_are_listed(admin: SocketAddr, one: &Receipt) -> Result<()> {
    let text = shoal_at(admin, &["invalidations"]).await?.well()?;
    let line = text.lines().find(|line| line.contains(&one.id[..8]));
    let line = line.with_context(|| format!("{} is not in {text}", one.id))?;
    ensure!(line.contains(" ago  fenced  ") || line.contains("just now  fenced  "), "{line}");
    ensure!(line.ends_with("/page in demo"), "{line}");
    for (site, is_listed) in [("demo", true), ("other", false)] {
        let text = shoal_at(admin, &["invalidations", "--site", site]).await?.well()?;
        ensure!(text.contains(&one.id[..8]) == is_listed, "{text}");
        ensure!(text.contains("no purges of a site named other") != is_listed, "{text}");
    }
    let short = shoal_at(admin, &["invalidations", &one.id[..8]]).await?.well()?;
    ensure!(short.contains(&one.id) && short.contains("  sent "), "{short}");
    shoal_at(admin, &["invalidations", "release-8"]).await?.refuses(&["no purge release-8"])
}

/// Refusals of the API, in the words of the command line.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_name_flags_and_are_json_if_asked_for() -> Result<()> {
    let stage = Stage::serving(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1).await?;
    let (node, viewers) = (stage.mesh.node(&name("mid-eu-1")), stage.doors()[0]);
    let second = stage.directory().join("second.toml");
    let text = site(&stage).replace("demo", "blog");
    std::fs::write(&second, text)?;
    let second = second.display().to_string();
    shoal_at(node.admin, &["apply", "-f", &second]).await?.well()?;
    for (words, expected) in [
        (&["delete", "node", "edge-eu-1"][..], &["edge-eu-1 is alive", "add --force"][..]),
        (&["delete", "node", "edge-eu-7"], &["no node is called edge-eu-7"]),
        (&["purge", "--all"], &["--site: expected blog or demo"]),
        (&["purge", "/a", "--wait", "ever"], &["--wait", "committed, applied, fenced"]),
    ] {
        let said = shoal_at(node.admin, words).await?;
        said.refuses(expected)?;
        ensure!(!said.err.contains("?force") && !said.err.contains("http"), "{said:?}");
        let json = shoal_at(node.admin, &[&["--json"][..], words].concat()).await?;
        let value: serde_json::Value = serde_json::from_str(&json.out)?;
        ensure!(json.code == 1 && json.err.is_empty(), "{json:?}");
        ensure!(value["error"].as_str().is_some_and(|error| error.contains(expected[0])));
    }
    shoal_at(viewers, &["status"]).await?.refuses(&["not as a node does", "--admin"])?;
    stage.end().await
}

async fn the_status_has_everyone(stage: &Stage) -> Result<()> {
    for node in &stage.mesh.nodes {
        let json = shoal_at(node.admin, &["status", "--json"]).await?.well()?;
        let status: Status = serde_json::from_str(&json)?;
        let text = shoal_at(node.admin, &["status"]).await?.well()?;
        for known in &stage.mesh.nodes {
            let name = known.spec.name.as_str();
            let line = status.nodes.iter().find(|node| node.name == name);
            let line = line.with_context(|| format!("{name} is not in {json}"))?;
            ensure!(line.alive && line.http == Some(known.http), "{line:?}");
            ensure!(line.admin == Some(known.admin), "{line:?}");
            ensure!(text.contains(name), "{name} is not in {text}");
        }
    }
    Ok(())
}

#[tokio::test]
async fn the_program_explains_itself() -> Result<()> {
    let commands =
        ["demo", "node", "ca", "apply", "get", "delete", "purge", "status", "completions", "man"];
    let help = shoal(&["--help"]).await?.well()?;
    for command in commands {
        ensure!(help.contains(&format!("  {command} ")), "{command} is not in {help}");
        let own = shoal(&[command, "--help"]).await?.well()?;
        ensure!(own.contains(&format!("Usage: shoal {command}")), "{own}");
    }
    let completions = shoal(&["completions", "bash"]).await?.well()?;
    ensure!(completions.contains("complete -F _shoal"), "{completions}");
    let manual = shoal(&["man"]).await?.well()?;
    ensure!(manual.contains(".TH SHOAL 1") && manual.contains("purge"), "{manual}");
    let version = shoal(&["--version"]).await?.well()?;
    ensure!(version == format!("shoal {}\n", env!("LONG_VERSION")), "{version}");
    Ok(())
}
