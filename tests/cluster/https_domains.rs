//! The domains for which the console's Password form redirects to HTTPS.

use anyhow::{Result, ensure};
use http::Method;
use local::Spec;
use serde_json::json;

use crate::cluster::stage::{Stage, certify, command, long_timeouts, secured_by};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wildcard_in_the_file_of_a_node_counts() -> Result<()> {
    let files = tempfile::tempdir()?;
    certify(files.path(), "shop", &["*.shop.example"])?;
    let specs = long_timeouts([Spec::new("a", "eu", "edge,regional,shield")]);
    let stage = Stage::set_with(&specs, 1, &secured_by(files.path(), "shop")).await?;
    let mut site = stage.origin.distribution("shop");
    site["aliases"] = json!(["www.shop.example", "plain.example"]);
    stage.put_site("shop", &site).await?;
    let target = "/v1/distributions/shop/https";
    let answer = command(stage.anyone()?.admin, Method::GET, target, &json!({})).await?;
    ensure!(answer.body == r#"{"domains":["www.shop.example"]}"#, "{:?}", answer.body);
    stage.end().await
}
