//! The scene: one topology with its backend and all addresses. It is stored in the state directory,
//! so that every command finds the running mesh, and `down` knows what to remove even if the daemon
//! has died.
//!
//! The addresses, on loopback or in a private network, are derived from the path of the state
//! directory, so that two testbeds do not collide. If the first choice is in use, the next is
//! tried.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context;
use model::NodeName;
use serde::{Deserialize, Serialize};
use tokio::process::Command;

use crate::folder;
use crate::topology::{Setup, Topology};

/// The port of a node's relay, on its own loopback address.
const MESH_PORT: u16 = 27_400;
/// The port at which nodes other than edges answer DNS queries.
const DNS_PORT: u16 = 27_053;
/// The zone for which they do.
pub(crate) const ZONE: &str = "cdn.test";

/// What runs the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Backend {
    /// Processes on loopback addresses. Links between nodes are emulated, links to viewers and
    /// origins are not.
    #[default]
    Process,
    /// A network namespace for each node. All links are emulated. Needs root.
    Netns,
    /// A container for each node. All links are emulated. Needs root and a Docker engine.
    Docker,
}

impl std::fmt::Display for Backend {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Backend::Process => "process",
            Backend::Netns => "netns",
            Backend::Docker => "docker",
        })
    }
}

/// The addresses of a node.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) name: NodeName,
    pub(crate) region: String,
    pub(crate) tiers: String,
    /// The address on which it listens for peers.
    pub(crate) listen: SocketAddr,
    /// The address to which peers connect.
    pub(crate) mesh: SocketAddr,
    pub(crate) http: SocketAddr,
    pub(crate) admin: SocketAddr,
    /// The network namespace on whose loopback `admin` is, if not this machine's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) admin_namespace: Option<String>,
}

/// The address of an origin.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OriginPlace {
    pub(crate) name: NodeName,
    pub(crate) region: String,
    pub(crate) address: SocketAddr,
    /// The connectors of its tunnel, if it has one.
    #[serde(default)]
    pub(crate) connectors: u8,
}

/// A testbed with all its addresses.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Scene {
    pub(crate) topology: String,
    pub(crate) topology_file: PathBuf,
    pub(crate) backend: Backend,
    #[serde(default)]
    pub(crate) setup: Setup,
    /// The prefix of all names outside of the state directory.
    pub(crate) tag: String,
    pub(crate) state: PathBuf,
    /// The process id of the daemon.
    pub(crate) daemon: u32,
    pub(crate) lease_ms: u64,
    pub(crate) nodes: Vec<Place>,
    pub(crate) origins: Vec<OriginPlace>,
}

impl Place {
    /// The same node with addresses for peers that it has not had before. Those for viewers and
    /// operators stay.
    pub(crate) fn moved(&self) -> Place {
        let next = |address: SocketAddr| {
            let IpAddr::V4(ip) = address.ip() else { return address };
            // Odd parts are those of nodes, even ones those of their relays, and 0 is for origins.
            let [network, number, part, host] = ip.octets();
            let (part, port) = match part {
                ..253 => (part + 2, address.port()),
                _ => (part - 250, address.port() + 1),
            };
            (Ipv4Addr::new(network, number, part, host), port).into()
        };
        Place { listen: next(self.listen), mesh: next(self.mesh), ..self.clone() }
    }

    /// Whether it serves viewers.
    pub(crate) fn is_edge(&self) -> bool {
        self.tiers.split(',').any(|tier| tier == "edge")
    }

    /// Where it answers DNS queries, unless it is an edge.
    pub(crate) fn dns(&self) -> SocketAddr {
        (self.http.ip(), DNS_PORT).into()
    }

    /// The settings that have no flags.
    pub(crate) fn settings(&self, home: &Path) -> String {
        // The hosts are on this machine, whatever their addresses.
        let common = format!(
            "[admin]\nallow_http = true\n[local_origins]\n{} = {:?}\n",
            folder::site(&self.name),
            folder::path(home)
        );
        match self.is_edge() {
            true => common,
            false => format!(
                "{common}[dns]\nlisten = \"{}\"\nzone = \"{ZONE}\"\nnameservers = [\"ns.{ZONE}\"]\n\
                 ttl_seconds = 2\n",
                self.dns()
            ),
        }
    }
}

impl Scene {
    /// Chooses all addresses.
    pub(crate) fn plan(topology: &Topology, backend: Backend, state: &Path) -> Scene {
        let number = free_number(state);
        let (network, [mesh, http, admin]) = match backend {
            Backend::Process => (127, [MESH_PORT, 27_080, 27_480]),
            Backend::Netns | Backend::Docker => (10, [7_400, 8_080, 7_480]),
        };
        let at = |part: u8, host: usize| -> IpAddr {
            let host = u8::try_from(host).expect("a topology has at most 200 members");
            Ipv4Addr::new(network, number, part, host).into()
        };
        let nodes = topology.nodes.iter().enumerate().map(|(index, spec)| {
            let own = at(1, index + 1);
            let front = match backend {
                Backend::Process => at(2, index + 1),
                Backend::Netns | Backend::Docker => own,
            };
            Place {
                name: spec.name.clone(),
                region: spec.region.to_string(),
                tiers: spec.tiers.to_string(),
                listen: (own, mesh).into(),
                mesh: (front, mesh).into(),
                http: (own, http).into(),
                admin: (own, admin).into(),
                admin_namespace: None,
            }
        });
        let origins = topology.origins.iter().enumerate().map(|(index, origin)| OriginPlace {
            name: origin.name.clone(),
            region: origin.region.to_string(),
            address: (at(0, 10 + index), 28_000).into(),
            connectors: origin.connectors,
        });
        let scene = Scene {
            setup: topology.mesh.setup,
            topology: topology.name.clone(),
            topology_file: topology.file.clone(),
            backend,
            tag: format!("shoal{number}"),
            state: state.to_owned(),
            daemon: std::process::id(),
            lease_ms: topology.mesh.lease_seconds.unwrap_or(10) * 1_000,
            nodes: nodes.collect(),
            origins: origins.collect(),
        };
        match scene.setup {
            Setup::Certificates => scene,
            Setup::Tutorial => scene.with_tutorial_addresses(),
        }
    }

    /// The ports of `shoal serve`. It listens on all addresses, so the one for peers is not that
    /// for viewers: a move can then take it away.
    fn with_tutorial_addresses(self) -> Scene {
        let nodes = self.nodes.iter().map(|place| Place {
            http: (place.http.ip(), 80).into(),
            admin: (Ipv4Addr::LOCALHOST, place.admin.port()).into(),
            admin_namespace: Some(self.cell(&place.name)),
            ..place.moved()
        });
        Scene { nodes: nodes.collect(), ..self }
    }

    /// Reads the scene in a state directory.
    pub(crate) fn load(state: &Path) -> anyhow::Result<Scene> {
        let file = state.join("scene.json");
        let text = std::fs::read_to_string(&file).with_context(|| {
            format!(
                "no mesh is running in {}: start one with `testbed up`, or name its --state",
                state.display()
            )
        })?;
        serde_json::from_str(&text).with_context(|| file.display().to_string())
    }

    pub(crate) fn save(&self) -> anyhow::Result<()> {
        // Commands may read it meanwhile.
        let draft = self.state.join("scene.json.new");
        std::fs::write(&draft, serde_json::to_vec_pretty(self)?)?;
        Ok(std::fs::rename(draft, self.state.join("scene.json"))?)
    }

    /// Whether packets go through the link emulator, which needs its own network.
    pub(crate) fn is_tunnelled(&self) -> bool {
        match self.backend {
            Backend::Process => false,
            Backend::Netns | Backend::Docker => true,
        }
    }

    /// How long nodes may serve copies without hearing of later purges.
    pub(crate) fn lease(&self) -> Duration {
        Duration::from_millis(self.lease_ms)
    }

    pub(crate) fn node(&self, name: &str) -> anyhow::Result<&Place> {
        let found = self.nodes.iter().find(|place| place.name.as_str() == name);
        found.with_context(|| {
            let names: Vec<&str> = self.nodes.iter().map(|place| place.name.as_str()).collect();
            format!("no node is called {name}: expected one of {}", names.join(", "))
        })
    }

    pub(crate) fn edges(&self) -> impl Iterator<Item = &Place> {
        self.nodes.iter().filter(|place| place.is_edge())
    }

    /// A shield that is no edge, preferably one that is in use: in the region of the first origin.
    pub(crate) fn shield(&self) -> Option<&Place> {
        let region = self.origins.first().map(|origin| &origin.region);
        let shields =
            self.nodes.iter().filter(|node| node.tiers.contains("shield") && !node.is_edge());
        shields.max_by_key(|node| Some(&node.region) == region)
    }

    /// The address from which viewers send requests if there is a link emulator.
    pub(crate) fn viewers(&self) -> Option<IpAddr> {
        let IpAddr::V4(any) = self.nodes.first()?.http.ip() else { return None };
        let [network, number, ..] = any.octets();
        Some(Ipv4Addr::new(network, number, 0, 1).into())
    }

    /// The directory of one node: disk and log.
    pub(crate) fn home(&self, name: &NodeName) -> PathBuf {
        self.state.join("nodes").join(name.as_str())
    }

    pub(crate) fn log_file(&self, name: &NodeName) -> PathBuf {
        self.state.join("logs").join(format!("{name}.txt"))
    }

    /// The first panic in the log of each node that has one.
    pub(crate) fn panics(&self) -> Vec<String> {
        let first = |place: &Place| {
            let log = std::fs::read(self.log_file(&place.name)).ok()?;
            Some(format!("{}: {}", place.name, local::first_panic(&String::from_utf8_lossy(&log))?))
        };
        self.nodes.iter().filter_map(first).collect()
    }

    /// The network namespace or container of a node.
    pub(crate) fn cell(&self, name: &NodeName) -> String {
        format!("{}-{name}", self.label())
    }

    /// `program` in the directory of a node, and in its namespace if it has one, without the
    /// caller's settings for Shoal.
    pub(crate) fn command(&self, name: &NodeName, program: &Path) -> Command {
        let mut command = match self.backend {
            Backend::Netns => {
                let mut command = Command::new("ip");
                command.args(["netns", "exec", &self.cell(name)]).arg(program);
                command
            }
            Backend::Process | Backend::Docker => Command::new(program),
        };
        command.current_dir(self.home(name)).stdin(Stdio::null()).kill_on_drop(true);
        for (variable, _) in std::env::vars().filter(|(name, _)| name.starts_with("SHOAL_")) {
            command.env_remove(variable);
        }
        command
    }

    /// The label of this testbed's namespaces and containers.
    pub(crate) fn label(&self) -> String {
        format!("{}-{}", self.tag, self.daemon)
    }

    /// The file with the admin token, if the nodes have one.
    pub(crate) fn token_file(&self) -> Option<PathBuf> {
        (self.setup == Setup::Certificates).then(|| self.state.join("admin.token"))
    }

    pub(crate) fn token(&self) -> anyhow::Result<Option<String>> {
        let Some(file) = self.token_file() else { return Ok(None) };
        let text = std::fs::read_to_string(&file).with_context(|| file.display().to_string())?;
        Ok(Some(text.trim().to_owned()))
    }
}

/// A number from 64 to 127, derived from the path, or the next free one.
fn free_number(state: &Path) -> u8 {
    let first = hash(state);
    let numbers = (0..64_u8).map(|more| 64 + (first.wrapping_add(more) & 63));
    numbers.into_iter().find(|number| is_free(*number)).unwrap_or(64 + (first & 63))
}

/// Whether no other testbed has this number.
fn is_free(number: u8) -> bool {
    let device = PathBuf::from(format!("/sys/class/net/shoal{number}h"));
    let relay = (Ipv4Addr::new(127, number, 2, 1), MESH_PORT);
    !device.exists() && std::net::UdpSocket::bind(relay).is_ok()
}

fn hash(state: &Path) -> u8 {
    let bytes = state.as_os_str().as_encoded_bytes().iter();
    // FNV-1a, since the hash must be stable: the same directory must find its old addresses again.
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    (hash >> 24 & 63) as u8
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn moved_node_never_has_an_earlier_address() {
        let topology = Topology::load(Path::new("one-node")).unwrap();
        let first = Scene::plan(&topology, Backend::Process, Path::new("state")).nodes.remove(0);
        let places = std::iter::successors(Some(first), |place| Some(place.moved())).take(300);
        let addresses: BTreeSet<_> = places.flat_map(|place| [place.listen, place.mesh]).collect();
        assert_eq!(addresses.len(), 600);
        assert!(addresses.iter().all(|address| address.ip().is_loopback()));
    }
}
