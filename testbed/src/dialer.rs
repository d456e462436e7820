//! Sockets at a place in the emulated network: in a region, behind a mobile link, or on a node.
//!
//! A socket belongs to the network namespace of the thread that creates it, and can then be used
//! from any thread.

use std::fs::File;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::AsFd;
use std::sync::Arc;

use anyhow::{Context, ensure};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tokio::net::{TcpSocket, TcpStream};

use crate::scene::{Place, Scene};
use crate::viewer_host::ViewerHost;

/// Creates TCP sockets at one place.
#[derive(Clone)]
pub(crate) struct Dialer {
    namespace: Option<Arc<File>>,
    address: IpAddr,
}

impl Dialer {
    /// On this machine, without delay to any node or origin.
    pub(crate) fn local() -> Dialer {
        Dialer { namespace: None, address: Ipv4Addr::UNSPECIFIED.into() }
    }

    /// In `region`, with the same links to nodes and origins as the region's nodes.
    pub(crate) fn in_region(scene: &Scene, region: &str) -> anyhow::Result<Dialer> {
        Dialer::on_host(scene, &ViewerHost::in_region(scene, region)?, 0)
    }

    /// Behind the mobile link of viewer `number`.
    pub(crate) fn mobile(scene: &Scene, number: usize) -> anyhow::Result<Dialer> {
        Dialer::on_host(scene, &ViewerHost::mobile(scene)?, number)
    }

    /// On a running node, so that requests to that node cost the emulator no CPU.
    pub(crate) fn on_node(scene: &Scene, place: &Place) -> anyhow::Result<Dialer> {
        let id = std::fs::read_to_string(scene.home(&place.name).join("pid"))?;
        let namespace = File::open(format!("/proc/{id}/ns/net"))
            .with_context(|| format!("{} is not running: see `testbed status`", place.name))?;
        Ok(Dialer { namespace: Some(Arc::new(namespace)), address: place.http.ip() })
    }

    /// At the address `number` of a host for viewers.
    pub(crate) fn on_host(
        scene: &Scene,
        host: &ViewerHost,
        number: usize,
    ) -> anyhow::Result<Dialer> {
        ensure!(
            scene.is_tunnelled(),
            "the backend process does not emulate links to viewers: start the mesh with `testbed \
             up --backend netns` or `docker`"
        );
        let count = host.addresses.len();
        let address = host.addresses.get(number);
        let address = address.with_context(|| format!("expected at most {count} viewers"))?;
        Dialer::in_namespace(&scene.cell(&host.name), (*address).into())
    }

    /// Where the admin port of a node can be reached.
    pub(crate) fn for_admin(place: &Place) -> anyhow::Result<Dialer> {
        match &place.admin_namespace {
            Some(name) => Dialer::in_namespace(name, place.admin.ip()),
            None => Ok(Dialer::local()),
        }
    }

    fn in_namespace(name: &str, address: IpAddr) -> anyhow::Result<Dialer> {
        let path = format!("/run/netns/{name}");
        let namespace = File::open(&path).context(path)?;
        Ok(Dialer { namespace: Some(Arc::new(namespace)), address })
    }

    /// Opens a connection to `address`.
    pub(crate) async fn connect(&self, address: SocketAddr) -> io::Result<TcpStream> {
        self.socket()?.connect(address).await
    }

    /// A socket at this place. In the emulated network it is bound to a free port.
    pub(crate) fn socket(&self) -> io::Result<TcpSocket> {
        let socket = self.enter(TcpSocket::new_v4)?;
        if self.namespace.is_some() {
            socket.bind((self.address, 0).into())?;
        }
        Ok(socket)
    }

    /// Runs `work` in the network namespace of this place.
    pub(crate) fn enter<T: Send>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send,
    ) -> io::Result<T> {
        let Some(namespace) = &self.namespace else { return work() };
        let inside = || {
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
            work()
        };
        let joined = std::thread::scope(|scope| scope.spawn(inside).join());
        joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}
