//! The servers for one kind of work. They are started anew for each, in front of one origin.

use std::fs::Permissions;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};
use local::cost::{resident, worked};
use local::{LocalMesh, Origin, Process};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::work::{Load, Work};
use crate::{esi, nodes, programs};

/// The host that viewers ask for.
pub(crate) const HOST: &str = "demo.example";
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

/// A program with its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setup {
    /// One node of Shoal.
    Node,
    /// An edge, a regional and a shield.
    Tiers,
    /// A node with little memory and a disk.
    WithDisk,
    /// The same with an access log, while others cause misses and purges.
    Busy,
    /// The same while others have it read and write the disk.
    BusyDisk,
    /// The same requests to a node with enough memory and no disk.
    BusyMemory,
    Nginx,
    /// Without `sendfile`.
    NginxCopying,
    Varnish,
}

impl Setup {
    /// Whether others ask for the objects of the work for disks meanwhile.
    pub(crate) fn is_churned(self) -> bool {
        matches!(self, Setup::BusyDisk | Setup::BusyMemory)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Setup::Node | Setup::WithDisk => "Shoal",
            Setup::Tiers => "Shoal, three tiers",
            Setup::Busy | Setup::BusyDisk => "Shoal, busy",
            Setup::BusyMemory => "Shoal, busy, no disk",
            Setup::Nginx => "nginx",
            Setup::NginxCopying => "nginx, no sendfile",
            Setup::Varnish => "Varnish",
        }
    }
}

/// What all servers of one kind of work share.
pub(crate) struct Stage {
    pub(crate) work: &'static Work,
    pub(crate) origin: Origin,
    pub(crate) directory: TempDir,
}

impl Stage {
    pub(crate) async fn set(work: &'static Work) -> Result<Stage> {
        let directory = tempfile::tempdir()?;
        // Varnish never runs as root, and must reach its files.
        std::fs::set_permissions(&directory, Permissions::from_mode(0o755))?;
        let origin = Origin::start().await?;
        if work.load == Load::Esi {
            esi::prepare(&origin, work);
        }
        Ok(Stage { work, origin, directory })
    }

    /// Starts a server, and waits until it is ready. Shoal's nodes run `build`.
    pub(crate) async fn start(&self, setup: Setup, build: &Path) -> Result<Server> {
        let port = local::free_port()?;
        let home = self.directory.path().join(port.to_string());
        std::fs::create_dir(&home)?;
        let mut command = match setup {
            Setup::Node
            | Setup::Tiers
            | Setup::WithDisk
            | Setup::Busy
            | Setup::BusyDisk
            | Setup::BusyMemory => return nodes::start(self, setup, build, &home).await,
            Setup::Nginx => programs::nginx(self, &home, port, "on"),
            Setup::NginxCopying => programs::nginx(self, &home, port, "off"),
            Setup::Varnish => programs::varnish(self, &home, port),
        }?;
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let (name, address) = (setup.name(), SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let running = Running::Other(command.spawn().context(name)?);
        let accepts = async {
            while TcpStream::connect(address).await.is_err() {
                sleep(Duration::from_millis(50)).await;
            }
        };
        timeout(PATIENCE, accepts).await.with_context(|| format!("{name} does not start"))?;
        Ok(Server { setup, address, running })
    }
}

/// A server that runs.
pub(crate) struct Server {
    pub(crate) setup: Setup,
    /// Where viewers ask.
    pub(crate) address: SocketAddr,
    pub(crate) running: Running,
}

/// Its processes.
pub(crate) enum Running {
    Shoal(LocalMesh),
    Other(Child),
}

impl Server {
    pub(crate) fn ids(&self) -> Vec<u32> {
        match &self.running {
            Running::Shoal(mesh) => mesh.nodes.iter().filter_map(Process::id).collect(),
            Running::Other(child) => vec![child.id()],
        }
    }

    /// Microseconds of processor time so far.
    pub(crate) fn worked(&self) -> Result<f64> {
        self.ids().into_iter().map(worked).sum()
    }

    pub(crate) fn resident_mib(&self) -> Result<f64> {
        self.ids().into_iter().map(resident).sum()
    }

    pub(crate) fn mesh(&self) -> Result<&LocalMesh> {
        match &self.running {
            Running::Shoal(mesh) => Ok(mesh),
            Running::Other(_) => anyhow::bail!("{} is no mesh", self.setup.name()),
        }
    }

    /// Lets nodes end by themselves: only then does an instrumented build write its profile.
    pub(crate) async fn stop(mut self) -> Result<()> {
        let Running::Shoal(mesh) = &mut self.running else { return Ok(()) };
        mesh.nodes.iter().try_for_each(|node| node.signal(Signal::TERM))?;
        for node in &mut mesh.nodes {
            timeout(PATIENCE, node.ended()).await.context("a node does not end")??;
        }
        Ok(())
    }
}

impl Drop for Running {
    /// Asks it to end: if it were killed, its children would stay.
    fn drop(&mut self) {
        let Running::Other(child) = self else { return };
        // Both fail only if it has ended.
        let _ = kill_process(Pid::from_child(child), Signal::TERM);
        let _ = child.wait();
    }
}
