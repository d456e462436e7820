//! Session tickets, as `openssl s_client` sees them.

use super::*;
use crate::cluster::stage::name;

/// Requests a page from `node`, with this `option` for the session's file.
async fn connect(site: &Site, node: &Process, option: &str, expected: &str) -> Result<()> {
    let to = format!("-connect {} -servername {SHOP} {option} session", node.https()?);
    let request = format!("printf 'GET /page HTTP/1.0\r\nHost: {SHOP}\r\n\r\n'");
    let line = format!("{request} | openssl s_client {to} -ign_eof");
    let output = run("sh", &["-c", &line], site.directory.path()).await?;
    let text = String::from_utf8_lossy(&output.stdout);
    ensure!(text.contains(expected) && text.contains("/page version"), "{text}");
    Ok(())
}

async fn resume_on_every_node(site: &Site) -> Result<()> {
    for node in site.stage.running() {
        connect(site, node, "-sess_in", "Reused, TLS").await?;
    }
    Ok(())
}

#[test]
fn session_resumes_on_other_nodes_also_after_two_restart_at_once() {
    with("openssl", async || {
        let mut site = Site::with_nodes(&["all-eu-1", "all-eu-2", "all-eu-3"]).await?;
        eventually("all nodes have the same key", async || {
            connect(&site, site.stage.anyone()?, "-sess_out", "New, TLS").await?;
            resume_on_every_node(&site).await
        })
        .await?;

        let restarted = ["all-eu-1", "all-eu-2"].map(name);
        for node in &restarted {
            site.stage.kill(node).await?;
        }
        for node in &restarted {
            site.stage.mesh.node_mut(node).start()?;
        }
        site.stage.settled(3).await?;
        eventually("they have it again", async || resume_on_every_node(&site).await).await?;
        site.stage.end().await
    });
}

#[test]
fn session_resumes_though_the_first_edges_have_no_https() {
    with("openssl", async || {
        let names = ["all-eu-1", "all-eu-2", "all-eu-3", "all-eu-4"];
        let mut site = Site::with_nodes(&names).await?;
        let nodes = names.map(name);
        let empty = site.directory.path().join("empty.toml");
        fs::write(&empty, "")?;
        for node in &nodes {
            site.stage.kill(node).await?;
        }
        for node in &nodes[..2] {
            site.stage.mesh.node_mut(node).set_flag("config", empty.display());
        }
        for node in &nodes {
            site.stage.mesh.node_mut(node).start()?;
        }
        site.stage.settled(3).await?;
        eventually("the other two have the same key", async || {
            connect(&site, site.stage.mesh.node(&nodes[2]), "-sess_out", "New, TLS").await?;
            connect(&site, site.stage.mesh.node(&nodes[3]), "-sess_in", "Reused, TLS").await
        })
        .await?;
        site.stage.end().await
    });
}
