//! A deploy of a real application behind three kinds of origins, with browsers as its viewers:
//! `deploys.py`.

use std::path::Path;

use anyhow::{Result, ensure};
use local::{LocalMesh, Spec};
use rustix::process::Signal;

use super::route;
use super::script::{self, Script};
use crate::clients::with_all;
use crate::cluster::stage;
use crate::conformance::shapes::met;

const SHOAL: &str = env!("CARGO_BIN_EXE_shoal");

#[test]
fn open_tabs_and_deltas_behind_nginx() {
    deploy("nginx", "");
}

#[test]
fn open_tabs_and_deltas_behind_whitenoise() {
    deploy("whitenoise", "");
}

#[test]
fn open_tabs_and_deltas_behind_a_server_without_cache_control() {
    // As the guide advises: without `immutable`, nine of the 202 names count as pages.
    deploy("files", "versioned_files = ['/static/*']");
}

fn deploy(kind: &str, keys: &str) {
    let tools = [
        "app-tools/bin/python",
        "deploy-tools/bin/python",
        "firefox-tools/bin/geckodriver",
        "streamlit-1.66.0/bin/python",
        "streamlit-1.66.1/bin/python",
    ];
    let tools = tools.map(|it| script::root().join("target").join(it).display().to_string());
    let mut programs = vec!["/usr/sbin/nginx", "chromium", "chromedriver", "firefox-esr"];
    programs.extend(tools.iter().map(String::as_str));
    with_all(&programs, async || {
        // Three browsers and the computation of deltas keep two CPUs busy.
        let _turn = stage::turn_alone().await?;
        let directory = tempfile::Builder::new().prefix("shoal-apps-").tempdir()?;
        let directory = directory.path();
        let origin = route::free_address()?;
        let mut server =
            Script::start("deploy_origins", kind, &[origin.port().to_string()], directory)?;
        server.listens_on(origin).await?;
        let specs = ["a", "b", "c"]
            .map(|name| Spec::new(name, "eu", "edge,regional,shield").with("--disk-gib=1"));
        let mut mesh =
            LocalMesh::start(directory, Path::new(SHOAL), &stage::long_timeouts(specs), &[])
                .await?;
        met(&mesh).await?;
        route::apply_site(&mesh, origin, &format!("preset = 'spa'\n{keys}"), directory).await?;
        let urls = [mesh.nodes[2].http, mesh.nodes[1].http, mesh.nodes[0].admin]
            .map(|it| format!("http://{it}"));
        let arguments = [&urls[..], &[SHOAL.to_owned()]].concat();
        let visit = Script::start("deploys", "visit", &arguments, directory)?.succeeds();
        tokio::try_join!(visit, restart_when_asked(&mut mesh, directory))?;
        eprintln!("{kind}: {}", script::tail(&directory.join("visit.log")));
        Ok(())
    });
}

/// Restarts the browsers' edge once the script has made the file `restart`, and then removes that.
async fn restart_when_asked(mesh: &mut LocalMesh, directory: &Path) -> Result<()> {
    let request = directory.join("restart");
    while !request.exists() {
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    let node = &mut mesh.nodes[2];
    node.signal(Signal::TERM)?;
    ensure!(node.ended().await?, "{}", node.last_log_lines());
    node.start()?;
    mesh.ready(&mesh.nodes[2].spec.name).await?;
    met(mesh).await?;
    Ok(std::fs::remove_file(request)?)
}
