//! A URL that is pasted from a browser means the same to every command that takes one.

use anyhow::{Result, ensure};

use crate::cluster::program::{purge, shoal_at};
use crate::cluster::stage::{Stage, cast, field, get, long_timeouts, name};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_take_urls_as_pasted() -> Result<()> {
    let stage = Stage::serving(&long_timeouts(cast(&["mid-eu-1", "edge-eu-1"])), 1).await?;
    let edge = stage.mesh.node(&name("edge-eu-1"));
    let is_hit = async |target: &str| -> Result<bool> {
        Ok(field(&get(edge.http, target).await?, "x-cache").starts_with("Hit"))
    };
    let run = async |words: &[&str]| shoal_at(edge.admin, words).await?.well();

    for (pasted, covered, spared) in [
        ("HTTP://Demo.Example/my café.jpg#top", "/my%20caf%C3%A9.jpg", "/my"),
        ("http://demo.example", "/", "/page"),
        ("demo.example/a@2x.png", "/a%402x.png", "/a%25402x.png"),
        ("/%40me/*", "/@me/a", "/me/a"),
        ("/*.css", "/a.css?ver=6", "/a.css.map"),
    ] {
        for target in [covered, spared] {
            get(edge.http, target).await?;
            ensure!(is_hit(target).await?, "{target} is not cached");
        }
        purge(edge.admin, pasted, &["--wait", "FENCED"]).await?;
        ensure!(!is_hit(covered).await?, "{pasted} does not cover {covered}");
        ensure!(is_hit(spared).await?, "{pasted} covers {spared}");
    }

    run(&["warm", "http://demo.example/né w#top", "--region", "EU"]).await?;
    ensure!(is_hit("/n%C3%A9%20w").await?, "warm requested another URL");
    let traced = run(&["trace", "http://demo.example/né w#top"]).await?;
    ensure!(traced.contains("status 200") && traced.contains("hit"), "{traced}");
    let listed = run(&["cache", "ls", "demo.example/né"]).await?;
    ensure!(listed.contains("/n%C3%A9%20w"), "{listed}");

    // As a browser sends it, and as curl does.
    for (target, pasted) in [("/%7Ba%7D", "demo.example/{a}"), ("/{b}", "demo.example/{b}")] {
        get(edge.http, target).await?;
        let explained = run(&["explain", pasted]).await?;
        ensure!(explained.contains("edge-eu-1") && explained.contains("fresh"), "{explained}");
    }
    stage.end().await
}
