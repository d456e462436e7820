//! The page of operators, in a browser that is driven like a person drives it.

use std::time::Duration;

use super::*;
use crate::cluster::stage::{Stage, get};
use local::Spec;

const VISIT: &str = include_str!("page.py");

#[test]
fn the_page_of_a_node_shows_what_is_wrong() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let python = root.join("target/page-tools/bin/python").display().to_string();
    with_all(&["chromium", "chromedriver", &python], async || {
        let specs = [Spec::new("all-eu-1", "eu", "edge,regional,shield")];
        let stage = Stage::serving(&specs, 1).await?;
        let node = stage.anyone()?;
        get(node.http, "/page").await?;
        stage.origin.ail(Some(http::StatusCode::BAD_GATEWAY));
        get(node.http, "/fails").await?;
        let url = format!("http://{}/", node.admin);
        // The page shows recent traffic, and a browser may take minutes on a busy machine.
        let traffic = async {
            loop {
                tokio::time::sleep(Duration::from_secs(1)).await;
                drop(get(node.http, "/page").await);
                drop(get(node.http, "/fails").await);
            }
        };
        let arguments = ["-c", VISIT, &url];
        let said = tokio::select! {
            said = run(&python, &arguments, stage.directory()) => said?,
            never = traffic => never,
        };
        let words = String::from_utf8_lossy(&said.stderr);
        ensure!(said.status.success(), "{words}");
        let said = String::from_utf8_lossy(&said.stdout);
        ensure!(said.starts_with("The origin origin of demo fails since"), "{said}");
        stage.end().await
    });
}
