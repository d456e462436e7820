//! Where cases are played: one node that does everything, and three that do one tier each. What a
//! viewer gets must not depend on which.
//!
//! Both meshes stand until the program ends, since hundreds of cases share them. A shell that waits
//! for our end ends them then, however we end.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use http::Method;
use local::client;
use local::{LocalMesh, Spec};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::OnceCell;

use crate::cluster::stage::{certify, command, eventually, long_timeouts, secured_by};
use crate::conformance::origin::Origin;
use crate::conformance::viewer::Version;

/// A mesh and its origin.
pub(crate) struct Shape {
    /// What failures call it.
    pub(crate) name: &'static str,
    /// The versions of HTTP that viewers use here.
    pub(crate) versions: &'static [Version],
    pub(crate) origin: Origin,
    /// The certificate of the node that serves viewers.
    pub(crate) certificate: CertificateDer<'static>,
    mesh: LocalMesh,
    _reaper: (Child, ChildStdin),
}

/// The host for which viewers connect with TLS. The connection then carries requests for all hosts,
/// since their terms are the same.
pub(crate) const SECURED_FOR: &str = "viewers.secured.test";

/// What ends nodes and removes their files once nobody holds its standard input any more.
const REAPER: &str = "trap '' INT TERM; cat >/dev/null; directory=$1; shift; \
    kill -KILL \"$@\"; rm -rf \"$directory\"";

static SHAPES: OnceCell<[Shape; 2]> = OnceCell::const_new();

/// Both of them.
pub(crate) async fn shapes() -> Result<&'static [Shape; 2]> {
    SHAPES.get_or_try_init(raise).await
}

/// Fail the test that holds them if a node of either shape has panicked.
pub(crate) async fn panic_checks() -> Result<Vec<local::PanicCheck>> {
    let nodes = shapes().await?.iter().flat_map(|shape| &shape.mesh.nodes);
    nodes.map(local::Process::panic_check).collect()
}

async fn raise() -> Result<[Shape; 2]> {
    let alone = [Spec::new("alone", "eu", "edge,regional,shield")];
    let all = &[Version::Http1, Version::Http2, Version::Http3];
    let alone = Shape::raise("one node", all, &alone).await?;
    Ok([alone, Shape::raise("three tiers", &[Version::Http1], &three_tiers()).await?])
}

/// A node for each tier.
pub(crate) fn three_tiers() -> [Spec; 3] {
    [
        Spec::new("the-shield", "eu", "shield"),
        Spec::new("the-regional", "eu", "regional"),
        Spec::new("the-edge", "eu", "edge"),
    ]
}

impl Shape {
    async fn raise(
        name: &'static str,
        versions: &'static [Version],
        specs: &[Spec],
    ) -> Result<Shape> {
        let directory = tempfile::Builder::new().prefix("shoal-conformance-").tempdir()?.keep();
        certify(&directory, "viewers", &[SECURED_FOR])?;
        let certificate = CertificateDer::from_pem_file(directory.join("viewers.pem"))?;
        let config = directory.join("node.toml");
        std::fs::write(&config, secured_by(&directory, "viewers"))?;
        let program = Path::new(env!("CARGO_BIN_EXE_shoal"));
        // An eighth is for bodies that arrive. Beyond that they are not stored, so it must have
        // room for the large objects of all cases that run at once.
        let flags = ["--memory-mib=2048", &format!("--config={}", config.display())];
        let mesh =
            LocalMesh::start(&directory, program, &long_timeouts(specs.to_vec()), &flags).await?;
        met(&mesh).await?;
        let _reaper = reaper(&mesh, &directory)?;
        let origin = Origin::start().await?;
        let shape = Shape { name, versions, origin, certificate, mesh, _reaper };
        shape.publish("secured", &toml::Table::new()).await?;
        Ok(shape)
    }

    /// Where viewers are served.
    pub(crate) fn door(&self) -> SocketAddr {
        self.mesh.edges()[0].http
    }

    /// The admin API of each node.
    pub(crate) fn admins(&self) -> Vec<SocketAddr> {
        self.mesh.nodes.iter().map(|node| node.admin).collect()
    }

    /// Where viewers are served with TLS, for HTTP/3.
    pub(crate) fn secure_door(&self) -> Result<SocketAddr> {
        self.mesh.edges()[0].https()
    }

    /// Makes `distribution`, which differs from the ordinary one in `differences`, known to every
    /// node. It answers for all hosts below its own name.
    pub(crate) async fn publish(&self, name: &str, differences: &toml::Table) -> Result<()> {
        let mut distribution = self.ordinary(name);
        merge(&mut distribution, differences);
        let body = serde_json::to_value(&distribution)?;
        let target = format!("/v1/distributions/{name}?wait=applied");
        let answer = command(self.mesh.nodes[0].admin, Method::PUT, &target, &body).await?;
        ensure!(answer.status.is_success(), "{name}: {}", client::problem(&answer));
        Ok(())
    }

    fn ordinary(&self, name: &str) -> toml::Table {
        let port = self.origin.address.port();
        let text = format!(
            "name = \"{name}\"\naliases = [\"*.{name}.test\"]\nhttp_version = \"http2and3\"\n\
             [[origins]]\nid = \"scripted\"\ndomain_name = \"127.0.0.1\"\nhttp_port = {port}\n\
             [default_cache_behavior]\ntarget_origin_id = \"scripted\"\n"
        );
        text.parse().expect("it is written above")
    }
}

/// Waits until every node sees every other alive: what is asked before goes past the tiers.
pub(crate) async fn met(mesh: &LocalMesh) -> Result<()> {
    for node in &mesh.nodes {
        eventually("every node sees every other", async || {
            let status = mesh.status(node.admin).await?;
            let living = status.nodes.iter().filter(|node| node.alive).count();
            ensure!(living == mesh.nodes.len(), "{} sees {living}", node.spec.name);
            Ok(())
        })
        .await?;
    }
    Ok(())
}

/// Tables are merged key by key, as are the tables of a list; everything else is replaced.
fn merge(into: &mut toml::Table, from: &toml::Table) {
    for (key, new) in from {
        match (into.get_mut(key), new) {
            (Some(toml::Value::Table(old)), toml::Value::Table(new)) => merge(old, new),
            (Some(toml::Value::Array(old)), toml::Value::Array(new)) => merge_lists(old, new),
            (Some(_), new) | (None, new) => drop(into.insert(key.clone(), new.clone())),
        }
    }
}

fn merge_lists(into: &mut Vec<toml::Value>, from: &[toml::Value]) {
    for (at, new) in from.iter().enumerate() {
        match (into.get_mut(at), new) {
            (Some(toml::Value::Table(old)), toml::Value::Table(new)) => merge(old, new),
            (Some(old), new) => *old = new.clone(),
            (None, new) => into.push(new.clone()),
        }
    }
}

fn reaper(mesh: &LocalMesh, directory: &Path) -> Result<(Child, ChildStdin)> {
    let ids = mesh.nodes.iter().filter_map(|node| node.id()).map(|id| id.to_string());
    let mut shell = Command::new("sh");
    shell.args(["-c", REAPER, "reaper"]).arg(directory).args(ids);
    shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let mut child = shell.spawn().context("sh")?;
    let stdin = child.stdin.take().context("a pipe was asked for")?;
    Ok((child, stdin))
}
