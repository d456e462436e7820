//! The web console in Chromium, against three tiers with two edges.
//!
//! With `CONSOLE_SCREENSHOTS=DIRECTORY`, it leaves a picture of each view there.

use std::sync::{Arc, Mutex};

use super::rules::works_with;
use super::script::{self, Script};
use crate::clients::pebble::{Open, Pebble};
use crate::clients::with_all;
use crate::cluster::serve_process::{ServeProcess, free_address};
use crate::cluster::stage;

#[test]
fn chromium_operates_the_mesh_through_accessible_views() {
    let axe = script::root().join("target/axe-tools").display().to_string();
    let screenshots = std::env::var("CONSOLE_SCREENSHOTS").unwrap_or_default();
    let programs = ["chromium", "chromedriver", &format!("{axe}/bin/python")];
    works_with("console", &[&axe, &screenshots], &programs, stage::turn_alone());
}

#[test]
fn forms_alone_lead_from_an_empty_node_to_a_protected_site_with_https() {
    let axe = script::root().join("target/axe-tools").display().to_string();
    let screenshots = std::env::var("CONSOLE_SCREENSHOTS").unwrap_or_default();
    let programs = ["chromium", "chromedriver", "pebble", &format!("{axe}/bin/python")];
    with_all(&programs, async || {
        let _turn = stage::turn_alone().await?;
        let home = tempfile::tempdir()?;
        let origin = free_address()?;
        let port = [origin.port().to_string()];
        let mut server = Script::start("console_forms", "serve", &port, home.path())?;
        server.listens_on(origin).await?;
        let mut node = ServeProcess::new(&home.path().join("node"))?;
        node.start(&format!("--origin {origin} {}", node.ports())).await?;
        node.run("delete site site").await?.well()?;
        let pebble = Pebble::start(Open::Https, &Arc::new(Mutex::new(vec![node.https]))).await?;
        let mut given = vec![axe.clone(), screenshots.clone()];
        given.extend([node.admin, node.https, origin].map(|address| address.to_string()));
        given.push(pebble.directory_url());
        given.extend(["ca.pem", "root.pem"].map(|name| pebble.path(name).display().to_string()));
        Script::start("console_forms", "visit", &given, home.path())?.succeeds().await?;
        node.stop().await
    });
}
