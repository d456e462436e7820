//! Connects hosts to the link emulator: creates a network device whose other end is in the
//! emulator, moves it into the host's network namespace, and sets its address there.

use std::net::{IpAddr, Ipv4Addr};

use anyhow::{Context, bail};
use model::NodeName;

use crate::dialer::Dialer;
use crate::disk;
use crate::scene::{Backend, Place, Scene};
use crate::tool;
use crate::topology::Setup;
use crate::tunnel::{MTU, Tunnels, UNDER_WAY_MAX};
use crate::viewer_host::ViewerHost;

/// TCP's settings on hosts for viewers: buffers that never limit a connection, and nothing that one
/// connection learns from an earlier one.
const VIEWER_SYSCTLS: [(&str, &str); 3] = [
    ("/proc/sys/net/ipv4/tcp_rmem", "4096 131072 67108864"),
    ("/proc/sys/net/ipv4/tcp_wmem", "4096 16384 67108864"),
    ("/proc/sys/net/ipv4/tcp_no_metrics_save", "1"),
];

/// The emulator and the scene it connects.
#[derive(Clone)]
pub(crate) struct Plug {
    scene: Scene,
    tunnels: Tunnels,
}

impl Plug {
    pub(crate) fn new(scene: &Scene, tunnels: Tunnels) -> Plug {
        Plug { scene: scene.clone(), tunnels }
    }

    /// Connects viewers, operators and origins, which run directly on this machine.
    pub(crate) async fn connect_outside(&self) -> anyhow::Result<()> {
        let device = format!("{}h", self.scene.tag);
        let viewers = v4(self.scene.viewers().context("a scene without nodes")?)?;
        let mut addresses: Vec<(Ipv4Addr, Option<NodeName>)> = vec![(viewers, None)];
        for origin in &self.scene.origins {
            addresses.push((v4(origin.address.ip())?, Some(origin.name.clone())));
        }
        self.tunnels.attach(&device, &addresses)?;
        for (address, _) in &addresses {
            let address = format!("{address}/16");
            tool::run("ip", &["address", "add", &address, "dev", &device]).await?;
        }
        up(None, &device).await
    }

    /// Creates the namespace of a host for viewers, and connects it.
    pub(crate) async fn connect_viewers(
        &self,
        host: &ViewerHost,
        number: usize,
    ) -> anyhow::Result<()> {
        let (device, cell) = (format!("{}v{number}", self.scene.tag), self.scene.cell(&host.name));
        let namespace = format!("--net=/run/netns/{cell}");
        let named = host.addresses.iter().map(|address| (*address, Some(host.name.clone())));
        let first = *host.addresses.first().context("a host without an address")?;
        tool::run("ip", &["netns", "add", &cell]).await?;
        self.tunnels.attach(&device, &named.collect::<Vec<_>>())?;
        tool::run("ip", &["link", "set", &device, "netns", &cell]).await?;
        add_address(&namespace, &device, first).await?;
        tool::run("nsenter", &[&namespace, "ip", "link", "set", "lo", "up"]).await?;
        if host.addresses.len() > 1 {
            // On loopback, an address makes its whole subnet local.
            let subnet = format!("{first}/24");
            tool::run("nsenter", &[&namespace, "ip", "address", "add", &subnet, "dev", "lo"])
                .await?;
        }
        let set = || VIEWER_SYSCTLS.iter().try_for_each(|(key, value)| std::fs::write(key, value));
        let dialer = Dialer::on_host(&self.scene, host, 0)?;
        dialer.enter(set).with_context(|| format!("setting /proc/sys/net/ipv4 in {cell}"))?;
        up(Some(&namespace), &device).await
    }

    /// Creates the network namespaces of nodes, and connects them.
    pub(crate) async fn connect_namespaces(&self) -> anyhow::Result<()> {
        for place in &self.scene.nodes {
            tool::run("ip", &["netns", "add", &self.scene.cell(&place.name)]).await?;
            self.connect(place, None).await?;
        }
        Ok(())
    }

    /// Connects one node: by its process id if it is a container, else by its namespace.
    pub(crate) async fn connect(&self, place: &Place, id: Option<u32>) -> anyhow::Result<()> {
        let (device, namespace) = (self.device(place)?, self.namespace(place, id));
        let address = v4(place.http.ip())?;
        self.tunnels.attach(&device, &[(address, Some(place.name.clone()))])?;
        let target = id.map_or_else(|| self.scene.cell(&place.name), |id| id.to_string());
        tool::run("ip", &["link", "set", &device, "netns", &target]).await?;
        add_address(&namespace, &device, address).await?;
        tool::run("nsenter", &[&namespace, "ip", "link", "set", "lo", "up"]).await?;
        up(Some(&namespace), &device).await?;
        if place.listen.ip() != place.http.ip() {
            self.add_peer_address(place, id).await?;
        }
        Ok(())
    }

    /// Gives a connected node the address for peers to which it has moved.
    pub(crate) async fn add_peer_address(
        &self,
        place: &Place,
        id: Option<u32>,
    ) -> anyhow::Result<()> {
        let address = v4(place.listen.ip())?;
        self.tunnels.alias(v4(place.http.ip())?, address)?;
        let namespace = self.namespace(place, id);
        let device = self.device(place)?;
        match self.scene.setup {
            Setup::Certificates => add_address(&namespace, &device, address).await,
            Setup::Tutorial => replace_addresses(&namespace, &device, place).await,
        }
    }

    fn device(&self, place: &Place) -> anyhow::Result<String> {
        let index = self.scene.nodes.iter().position(|other| other.name == place.name);
        Ok(format!("{}n{}", self.scene.tag, index.context("a node of another scene")?))
    }

    /// The option with which `nsenter` enters a node's network.
    fn namespace(&self, place: &Place, id: Option<u32>) -> String {
        match id {
            Some(id) => format!("--net=/proc/{id}/ns/net"),
            None => format!("--net=/run/netns/{}", self.scene.cell(&place.name)),
        }
    }
}

async fn add_address(namespace: &str, device: &str, address: Ipv4Addr) -> anyhow::Result<()> {
    let address = format!("{address}/16");
    tool::run("nsenter", &[namespace, "ip", "address", "replace", &address, "dev", device]).await?;
    Ok(())
}

/// Leaves a host only the addresses of `place`. A node detects its own by the default route, which
/// ends in the emulator.
async fn replace_addresses(namespace: &str, device: &str, place: &Place) -> anyhow::Result<()> {
    for command in [
        "address flush".to_owned(),
        format!("address add {}/32", place.listen.ip()),
        format!("address add {}/32", place.http.ip()),
        format!("route replace default src {}", place.listen.ip()),
    ] {
        let words = [namespace, "ip"].into_iter().chain(command.split(' ')).chain(["dev", device]);
        tool::run("nsenter", &words.collect::<Vec<_>>()).await?;
    }
    Ok(())
}

async fn up(namespace: Option<&str>, device: &str) -> anyhow::Result<()> {
    let (mtu, queue) = (MTU.to_string(), UNDER_WAY_MAX.to_string());
    let set = ["ip", "link", "set", device, "mtu", &mtu, "txqueuelen", &queue, "up"];
    match namespace {
        None => tool::run(set[0], &set[1..]).await?,
        Some(namespace) => {
            let enter: Vec<&str> = std::iter::once(namespace).chain(set).collect();
            tool::run("nsenter", &enter).await?
        }
    };
    Ok(())
}

/// Removes everything that a testbed has created outside of its directory.
pub(crate) async fn sweep(scene: &Scene) -> anyhow::Result<()> {
    match scene.backend {
        Backend::Process => {}
        Backend::Netns => {
            for place in &scene.nodes {
                tool::attempt("ip", &["netns", "delete", &scene.cell(&place.name)]).await;
            }
        }
        Backend::Docker => {
            if let Ok(engine) = crate::engine::Engine::find().await {
                engine.sweep(&scene.label()).await?;
            }
        }
    }
    if scene.is_tunnelled() {
        for host in ViewerHost::all(scene)? {
            tool::attempt("ip", &["netns", "delete", &scene.cell(&host.name)]).await;
        }
    }
    disk::sweep(scene).await;
    Ok(())
}

fn v4(address: IpAddr) -> anyhow::Result<Ipv4Addr> {
    match address {
        IpAddr::V4(address) => Ok(address),
        IpAddr::V6(address) => bail!("{address}: the testbed's network is IPv4"),
    }
}
