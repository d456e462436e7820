//! Certificates that the mesh orders itself, from pebble.

use std::sync::{Arc, Mutex, PoisonError};

use super::*;
use crate::clients::pebble::{Open, Pebble};
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{cast, name};

const HTTPS: &str = "[https]\nlisten = \"127.0.0.1:0\"\n";
const EDGES: [&str; 3] = ["edge-eu-1", "edge-eu-2", "edge-us-1"];

impl Open {
    /// Where it leads, as the DNS would: to the living edges.
    fn doors(self, stage: &Stage) -> Result<Vec<SocketAddr>> {
        match self {
            Open::Http => Ok(stage.doors()),
            Open::Https => stage.mesh.edges().into_iter().map(Process::https).collect(),
        }
    }
}

/// Writes a site file whose certificate comes from `pebble`, and returns its path.
fn site(pebble: &Pebble, stage: &Stage) -> Result<String> {
    let (directory, origin) = (pebble.directory_url(), stage.origin.address);
    let site = format!(
        "[acme]\ndirectory = \"{directory}\"\nca_file = \"ca.pem\"\n\
         [[distribution]]\nname = \"shop\"\naliases = [\"{SHOP}\"]\n\
         origin = \"http://{origin}\"\n\
         [distribution.viewer_certificate]\ncertificate = \"auto\"\n"
    );
    let file = pebble.path("site.toml");
    fs::write(&file, site)?;
    Ok(file.display().to_string())
}

#[test]
fn three_edges_get_one_certificate_though_the_one_that_orders_it_dies() {
    with("pebble", async || {
        let names = [&["mid-eu-1"][..], &EDGES].concat();
        let mut stage = Stage::set_with(&cast(&names), 1, HTTPS).await?;
        // None yet: an edge that died while pebble looks at it would make the order fail.
        let doors = Arc::default();
        let pebble = Pebble::start(Open::Https, &doors).await?;
        let admin = stage.mesh.node(&name("mid-eu-1")).admin;
        shoal_at(admin, &["apply", "-f", &site(&pebble, &stage)?]).await?.well()?;

        // It dies after it has told the authority to look, and before it has the certificate.
        let claimant = eventually("an edge has asked pebble to look", async || {
            ensure!(pebble.said("Pulled a task")? > 0, "nobody has");
            claimants(&stage)?.into_iter().next().context("nobody orders it")
        })
        .await?;
        stage.kill(&claimant).await?;
        *doors.lock().unwrap_or_else(PoisonError::into_inner) = Open::Https.doors(&stage)?;
        eventually("another edge continues", async || {
            ensure!(claimants(&stage)?.len() > 1, "nobody does");
            Ok(())
        })
        .await?;
        stage.revive(&claimant).await?;
        for edge in EDGES.map(name) {
            is_served(&stage, &edge, &pebble.path("root.pem")).await?;
        }
        ensure!(pebble.said("Issued certificate")? == 1, "more than one was issued");
        eventually("operators see that", async || {
            let shown = shoal_at(admin, &["get", "certificates"]).await?.well()?;
            ensure!(shown.contains(SHOP) && !shown.contains("not served"), "{shown}");
            Ok(())
        })
        .await?;
        stage.end().await
    });
}

/// The edges that have worked on the order.
fn claimants(stage: &Stage) -> Result<Vec<NodeName>> {
    let mut found = Vec::new();
    for edge in EDGES.map(name) {
        if stage.mesh.node(&edge).log()?.contains("ordering a certificate") {
            found.push(edge);
        }
    }
    Ok(found)
}

/// The mesh does not see which port is open, and tries the other one first. Later somebody steals
/// an edge.
#[test]
fn a_refused_order_goes_another_way_and_a_stolen_key_is_replaced_and_revoked() {
    with("pebble", async || {
        let names = ["all-eu-1", "all-eu-2"];
        let specs = names.map(|name| Spec::new(name, "eu", "edge,regional,shield"));
        let mut stage = Stage::set_with(&specs, 1, HTTPS).await?;
        let doors = Arc::new(Mutex::new(Open::Http.doors(&stage)?));
        let pebble = Pebble::start(Open::Http, &doors).await?;
        let admin = stage.mesh.node(&name(names[0])).admin;
        shoal_at(admin, &["apply", "-f", &site(&pebble, &stage)?]).await?.well()?;
        eventually("the closed port is found out", async || {
            ensure!(shoal_at(admin, &["get", "certificates"]).await?.well()?.contains("port 443"));
            Ok(())
        })
        .await?;
        let root = pebble.path("root.pem");
        for edge in names.map(name) {
            is_served(&stage, &edge, &root).await?;
        }
        stage.kill(&name(names[1])).await?;
        let said = shoal_at(admin, &["delete", "node", names[1], "--revoke"]).await?.well()?;
        ensure!(said.contains(&format!("has the old ones revoked: {SHOP}")), "{said}");
        eventually("the certificate is replaced", async || {
            ensure!(pebble.said("Issued certificate")? == 2);
            Ok(())
        })
        .await?;
        eventually("the old one is revoked", async || {
            let log = stage.mesh.node(&name(names[0])).log()?;
            ensure!(log.contains("has revoked a certificate"), "{log}");
            Ok(())
        })
        .await?;
        is_served(&stage, &name(names[0]), &root).await?;
        stage.end().await
    });
}
