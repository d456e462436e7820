//! A deleted public key: once that was acknowledged, no node accepts what its owner has signed, not
//! even one that stood still meanwhile.

use anyhow::{Result, ensure};

use crate::clients::access::make_key;
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{HOST, Stage, cast, get, name};

const SITE: &str = r#"
[[public_key]]
name = "signer"
pem_file = "signer.pub"
[[key_group]]
name = "players"
keys = ["signer"]
[[distribution]]
name = "films"
origin = "http://127.0.0.1:9"
[distribution.default_cache_behavior]
trusted_key_groups = ["players"]
fixed_response = { body = "film" }
[distribution.purging]
when_fenced = "refuse"
"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_a_deleted_key_has_signed_opens_nothing_anywhere() -> Result<()> {
    let nodes = cast(&["mid-eu-1", "mid-eu-2", "mid-us-1", "edge-eu-1", "edge-us-1"]);
    let stage = Stage::set(&nodes, 3).await?;
    let directory = stage.directory();
    make_key(directory, "signer", &["RSA"]).await?;
    let file = |name: &str| directory.join(name).display().to_string();
    std::fs::write(file("site.toml"), SITE)?;
    let through = stage.anyone()?.admin;
    shoal_at(through, &["apply", "-f", &file("site.toml")]).await?.well()?;
    let key = format!("--private-key={}", file("signer.pem"));
    let url = format!("http://{HOST}/film");
    let sign = ["sign", &url, "--expires=1h", "--key=signer", &key];
    let signed = shoal_at(through, &sign).await?.well()?;
    let target = signed.trim().trim_start_matches("http://").trim_start_matches(HOST).to_owned();
    for door in stage.doors() {
        ensure!(get(door, &target).await?.status == 200, "{signed}");
    }
    let still = stage.mesh.node(&name("edge-eu-1"));
    still.pause().await?;
    let said = shoal_at(through, &["delete", "key", "signer"]).await?.well()?;
    ensure!(said.contains("no node accepts its signatures any more"), "{said}");
    still.resume()?;
    for door in stage.doors() {
        let status = get(door, &target).await?.status.as_u16();
        ensure!([403, 503].contains(&status), "{status}");
    }
    stage.end().await
}
