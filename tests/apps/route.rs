//! What stands between a viewer and an application: nothing, or Shoal with its defaults.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Result, ensure};
use http::Method;
use local::{CheckedChild, LocalMesh, Spec, client};
use model::Distribution;
use tokio::process::Command;

use super::script::tail;
use crate::cluster::connector::{self, Connector};
use crate::cluster::stage::{command, eventually, long_timeouts};
use crate::conformance::shapes::{met, three_tiers};

const SHOAL: &str = env!("CARGO_BIN_EXE_shoal");

/// How viewers reach an application.
#[derive(Clone, Copy, Debug)]
pub(super) enum Route {
    Direct,
    /// `shoal serve --origin`.
    Serve,
    /// An edge, a regional and a shield, with the site that `--origin` would write.
    ThreeTiers,
    /// The same, with the application behind a tunnel.
    Tunnel,
}

/// A route that is set up. Its nodes end with it.
pub(super) struct Proxy {
    /// Where viewers connect.
    pub(super) address: SocketAddr,
    nodes: Nodes,
}

enum Nodes {
    None,
    One { _process: Box<CheckedChild>, log: PathBuf },
    Mesh { mesh: LocalMesh, _connector: Option<Box<Connector>> },
}

impl Route {
    /// Sets it up in front of `origin`, with its files in `directory`.
    pub(super) async fn start(self, origin: SocketAddr, directory: &Path) -> Result<Proxy> {
        let url = format!("http://{origin}");
        match self {
            Route::Direct => Ok(Proxy { address: origin, nodes: Nodes::None }),
            Route::Serve => serve(&url, &[], directory).await,
            Route::ThreeTiers => mesh(&url, directory).await,
            Route::Tunnel => {
                let mut proxy = mesh("tunnel://site", directory).await?;
                let token = connector::create(proxy.admins()[0], "site").await?;
                let connector = Connector::start(&token, &url, directory)?;
                connector.says("is connected to", 3).await?;
                if let Nodes::Mesh { _connector, .. } = &mut proxy.nodes {
                    *_connector = Some(Box::new(connector));
                }
                Ok(proxy)
            }
        }
    }
}

impl Proxy {
    /// The admin API of each node of a mesh.
    pub(super) fn admins(&self) -> Vec<SocketAddr> {
        match &self.nodes {
            Nodes::Mesh { mesh, .. } => mesh.nodes.iter().map(|node| node.admin).collect(),
            Nodes::None | Nodes::One { .. } => Vec::new(),
        }
    }

    /// The end of each node's log.
    pub(super) fn log_tail(&self) -> String {
        match &self.nodes {
            Nodes::None => String::new(),
            Nodes::One { log, .. } => format!("the node:\n{}", tail(log)),
            Nodes::Mesh { mesh, .. } => {
                let nodes = mesh.nodes.iter();
                let logs =
                    nodes.map(|node| format!("{}:\n{}", node.spec.name, node.last_log_lines()));
                logs.collect::<Vec<_>>().join("\n")
            }
        }
    }
}

/// An address on loopback where nothing listens.
pub(super) fn free_address() -> Result<SocketAddr> {
    Ok((Ipv4Addr::LOCALHOST, local::free_port()?).into())
}

/// `shoal serve` with further `flags`.
pub(super) async fn serve(origin: &str, flags: &[&str], directory: &Path) -> Result<Proxy> {
    let (address, log) = (free_address()?, directory.join("shoal.log"));
    let output = File::create(&log)?;
    let mut node = Command::new(SHOAL);
    node.args(["serve", "--origin", origin, &format!("--http={address}")]).args(flags);
    for flag in ["--https", "--listen", "--admin-listen"] {
        node.arg(format!("{flag}={}", free_address()?));
    }
    node.env_clear().current_dir(directory).kill_on_drop(true);
    let process = node.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output).spawn()?;
    let process = CheckedChild::new(process, &log)?;
    eventually("`shoal serve` prints its URL", async || {
        let printed = tail(&log);
        ensure!(printed.contains("curl -I http://"), "{printed}");
        Ok(())
    })
    .await?;
    Ok(Proxy { address, nodes: Nodes::One { _process: Box::new(process), log } })
}

async fn mesh(origin: &str, directory: &Path) -> Result<Proxy> {
    let mesh =
        LocalMesh::start(directory, Path::new(SHOAL), &long_timeouts(three_tiers()), &[]).await?;
    met(&mesh).await?;
    let site = serde_json::to_value(Distribution::of_origin("site".parse()?, origin)?)?;
    let target = "/v1/distributions/site?wait=applied";
    let answer = command(mesh.nodes[0].admin, Method::PUT, target, &site).await?;
    ensure!(answer.status.is_success(), "{}", client::problem(&answer));
    Ok(Proxy { address: mesh.edges()[0].http, nodes: Nodes::Mesh { mesh, _connector: None } })
}

/// Three tiers with two edges, and a site with these `keys` that loopback may purge. Returns the
/// second edge too.
pub(super) async fn with_site(
    origin: SocketAddr,
    keys: &str,
    directory: &Path,
) -> Result<(Proxy, SocketAddr)> {
    let specs = [&three_tiers()[..], &[Spec::new("other-edge", "eu", "edge")]].concat();
    let mesh = LocalMesh::start(directory, Path::new(SHOAL), &long_timeouts(specs), &[]).await?;
    met(&mesh).await?;
    apply_site(&mesh, origin, keys, directory).await?;
    let [address, other] = [0, 1].map(|at| mesh.edges()[at].http);
    Ok((Proxy { address, nodes: Nodes::Mesh { mesh, _connector: None } }, other))
}

/// Gives `mesh` such a site.
pub(super) async fn apply_site(
    mesh: &LocalMesh,
    origin: SocketAddr,
    keys: &str,
    directory: &Path,
) -> Result<()> {
    let site = format!(
        "[[distribution]]\nname = 'site'\norigin = 'http://{origin}'\n\
         purging.allow_from = ['127.0.0.1']\n{keys}"
    );
    let file = directory.join("site.toml");
    std::fs::write(&file, site)?;
    let mut apply = Command::new(SHOAL);
    apply.args(["apply", "--admin", &format!("http://{}", mesh.nodes[0].admin), "-f"]).arg(file);
    let applied = apply.env_clear().output().await?;
    ensure!(applied.status.success(), "{}", String::from_utf8_lossy(&applied.stderr));
    Ok(())
}
