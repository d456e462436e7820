//! A topology: the nodes of each region, the origins, and the links between regions. It is read
//! from TOML and validated once.
//!
//! Delays are one way. Every pair of regions needs an entry, since a forgotten link would have no
//! delay.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use local::{Bottleneck, Link, Matrix, Shape, Spec};
use model::{NodeName, Region, Tiers};
use serde::{Deserialize, Serialize};

use crate::viewer_host::{MOBILE_DOWNLINK, MOBILE_UPLINK, ViewerHost};

/// The maximum number of nodes and origins: their addresses differ in one byte.
const MEMBERS_MAX: usize = 200;
/// The highest plausible one-way delay on earth.
const DELAY_MS_MAX: f64 = 2_000.0;
/// The buffer of a link that has a bandwidth and no `buffer_ms`.
pub(crate) const BUFFER: Duration = Duration::from_millis(100);
pub(crate) const BYTES_PER_MEGABIT: u64 = 125_000;

/// The topologies that are part of the program.
const SHIPPED: [(&str, &str); 5] = [
    ("one-node", include_str!("../../cluster/one-node.toml")),
    ("three-regions", include_str!("../../cluster/three-regions.toml")),
    ("three-continents", include_str!("../../cluster/three-continents.toml")),
    ("twenty-nodes", include_str!("../../cluster/twenty-nodes.toml")),
    ("two-regions", include_str!("../../cluster/two-regions.toml")),
];

/// The nodes, origins and links.
#[derive(Debug)]
pub(crate) struct Topology {
    pub(crate) name: String,
    /// The file that it was read from.
    pub(crate) file: PathBuf,
    pub(crate) mesh: Mesh,
    pub(crate) nodes: Vec<Spec>,
    pub(crate) origins: Vec<OriginSpec>,
    within: Shape,
    between: BTreeMap<(Region, Region), Shape>,
}

/// Settings that all nodes share.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mesh {
    #[serde(default)]
    pub(crate) setup: Setup,
    /// The nodes' `raft.distance`.
    pub(crate) raft_distance: Option<String>,
    /// The lease of the new mesh.
    pub(crate) lease_seconds: Option<u64>,
    /// The size of each node's cache.
    pub(crate) memory_mib: Option<u64>,
}

/// How the nodes become a mesh.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Setup {
    /// `shoal node`, with certificates that name regions and tiers.
    #[default]
    Certificates,
    /// `shoal serve` and `shoal invite`, without any setting.
    Tutorial,
}

/// An origin and its region.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OriginSpec {
    pub(crate) name: NodeName,
    pub(crate) region: Region,
    /// If not 0, nodes reach it through a tunnel with this many connectors.
    #[serde(default)]
    pub(crate) connectors: u8,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    name: String,
    #[serde(default)]
    mesh: Mesh,
    regions: BTreeMap<Region, RegionTable>,
    node: Vec<NodeTable>,
    origin: Vec<OriginSpec>,
    #[serde(default)]
    within: ShapeTable,
    #[serde(default)]
    link: Vec<LinkTable>,
}

/// A region has no settings yet.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RegionTable {}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeTable {
    name: NodeName,
    region: Region,
    tiers: Option<Tiers>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct ShapeTable {
    #[serde(default)]
    delay_ms: f64,
    #[serde(default)]
    jitter_ms: f64,
    #[serde(default)]
    loss_percent: f64,
    #[serde(default)]
    reorder_percent: f64,
    megabits_per_second: Option<u64>,
    buffer_ms: Option<f64>,
}

#[derive(Deserialize)]
struct LinkTable {
    between: (Region, Region),
    #[serde(flatten)]
    shape: ShapeTable,
}

/// Bytes of a topology or a schedule.
pub(crate) const FILE_BYTES_MAX: usize = 16 << 20;

impl Topology {
    /// Reads a file, or the topology of that name which is part of the program.
    pub(crate) fn load(given: &Path) -> anyhow::Result<Topology> {
        let shipped = SHIPPED.iter().find(|(name, _)| given == Path::new(name));
        let (file, text) = match shipped {
            Some((_, text)) if !given.is_file() => (given.to_owned(), (*text).to_owned()),
            Some(_) | None => {
                let names = SHIPPED.map(|(name, _)| name).join(", ");
                let text = text::read(given, FILE_BYTES_MAX).map_err(|it| it.cause).with_context(
                    || {
                        format!(
                            "--topology {}: expected a file, or one of {names}",
                            given.display()
                        )
                    },
                )?;
                (std::path::absolute(given)?, text)
            }
        };
        let read = Topology::read(&text).with_context(|| given.display().to_string())?;
        Ok(Topology { file, ..read })
    }

    fn read(text: &str) -> anyhow::Result<Topology> {
        let file: File = toml::from_str(text)?;
        let regions: Vec<&Region> = file.regions.keys().collect();
        let mut between = BTreeMap::new();
        for LinkTable { between: (one, other), shape } in &file.link {
            for end in [one, other] {
                ensure!(file.regions.contains_key(end), "link: {end} is no region");
            }
            let shape = shape.lower()?;
            between.insert((one.clone(), other.clone()), shape);
            between.insert((other.clone(), one.clone()), shape);
        }
        for one in &regions {
            for other in regions.iter().filter(|other| other != &one) {
                let known = between.contains_key(&((*one).clone(), (*other).clone()));
                ensure!(known, "no link between {one} and {other}: say how long it is");
            }
        }
        ensure!(!file.node.is_empty() && !file.origin.is_empty(), "no nodes, or no origin");
        ensure!(file.node.len() + file.origin.len() <= MEMBERS_MAX, "more than {MEMBERS_MAX}");
        let named = file.node.iter().map(|node| (&node.name, &node.region));
        let named = named.chain(file.origin.iter().map(|origin| (&origin.name, &origin.region)));
        let mut seen = std::collections::BTreeSet::new();
        for (name, region) in named {
            ensure!(seen.insert(name.clone()), "{name} is there twice");
            ensure!(file.regions.contains_key(region), "{name}: {region} is no region");
        }
        if file.mesh.setup == Setup::Tutorial {
            file.check_tutorial().context("setup = \"tutorial\"")?;
        }
        let nodes = file.node.into_iter();
        let nodes = nodes.map(|NodeTable { name, region, tiers }| Spec {
            workers: None,
            name,
            region,
            tiers: tiers.unwrap_or(Tiers::ALL),
            flags: Vec::new(),
            environment: Vec::new(),
            address: std::net::Ipv4Addr::LOCALHOST,
        });
        Ok(Topology {
            name: file.name,
            file: PathBuf::new(),
            mesh: file.mesh,
            nodes: nodes.collect(),
            origins: file.origin,
            within: file.within.lower()?,
            between,
        })
    }

    /// The network between all nodes, origins and `viewers`, without faults.
    pub(crate) fn matrix(&self, viewers: &[ViewerHost]) -> Matrix {
        let nodes = self.nodes.iter().map(|node| (node.name.clone(), node.region.clone()));
        let origins = self.origins.iter().map(|it| (it.name.clone(), it.region.clone()));
        let placed = viewers.iter().filter_map(|it| Some((it.name.clone(), it.region.clone()?)));
        let links = self.between.iter().map(|(pair, shape)| (pair.clone(), Link::new(*shape)));
        let regions: BTreeMap<NodeName, Region> = nodes.chain(origins).chain(placed).collect();
        let mut ways = BTreeMap::new();
        for (from, here) in &regions {
            for (to, _) in regions.iter().filter(|(to, there)| *to != from && *there == here) {
                ways.insert((from.clone(), to.clone()), self.within);
            }
            for mobile in viewers.iter().filter(|host| host.region.is_none()) {
                ways.insert((from.clone(), mobile.name.clone()), MOBILE_DOWNLINK);
                ways.insert((mobile.name.clone(), from.clone()), MOBILE_UPLINK);
            }
        }
        Matrix { ways, regions, links: links.collect(), ..Matrix::default() }
    }
}

impl File {
    /// Refuses what the tutorial's commands would ignore.
    fn check_tutorial(&self) -> anyhow::Result<()> {
        let Mesh { setup: _, raft_distance: None, lease_seconds: None, memory_mib: None } =
            self.mesh
        else {
            bail!("nodes have their defaults: remove the other keys of [mesh]");
        };
        for (number, NodeTable { name, region: _, tiers }) in (1..).zip(&self.node) {
            let given = format!("node-{number}");
            ensure!(name.as_str() == given, "the mesh names its nodes: rename {name} to {given}");
            ensure!(tiers.is_none(), "every node has all tiers: remove those of {name}");
        }
        Ok(())
    }
}

impl ShapeTable {
    fn lower(&self) -> anyhow::Result<Shape> {
        let time = |ms: f64| match (0.0..=DELAY_MS_MAX).contains(&ms) {
            true => Ok(Duration::from_secs_f64(ms / 1_000.0)),
            false => bail!("a time of {ms} ms: expected 0 to {DELAY_MS_MAX}"),
        };
        let share = |percent: f64| match (0.0..=100.0).contains(&percent) {
            true => Ok(percent / 100.0),
            false => bail!("{percent} percent: expected 0 to 100"),
        };
        ensure!(
            self.buffer_ms.is_none() || self.megabits_per_second.is_some(),
            "buffer_ms has no effect without a bandwidth: add megabits_per_second"
        );
        let buffer = self.buffer_ms.map_or(Ok(BUFFER), time)?;
        Ok(Shape {
            delay: time(self.delay_ms)?,
            jitter: time(self.jitter_ms)?,
            loss: share(self.loss_percent)?,
            reorder: share(self.reorder_percent)?,
            bottleneck: self.megabits_per_second.map(|megabits| Bottleneck {
                bytes_per_second: megabits * BYTES_PER_MEGABIT,
                buffer,
            }),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_topologies_that_we_ship_are_read() {
        for (name, nodes, regions) in [
            ("one-node", 1, 1),
            ("three-regions", 9, 3),
            ("three-continents", 3, 3),
            ("twenty-nodes", 20, 5),
            ("two-regions", 2, 2),
        ] {
            let topology = Topology::load(Path::new(name)).unwrap();
            assert_eq!(topology.nodes.len(), nodes);
            assert!(topology.mesh.raft_distance.is_none() && topology.mesh.lease_seconds.is_none());
            let links = regions * (regions - 1);
            assert_eq!(topology.between.len(), links, "{}", topology.name);
            let matrix = topology.matrix(&[]);
            assert_eq!(matrix.regions.len(), nodes + topology.origins.len());
            assert_eq!(matrix.links.len(), links);
            let far = topology.between.values().map(|shape| shape.delay).max();
            assert!(far.is_none_or(|far| far <= Duration::from_millis(250)));
        }
    }

    #[test]
    fn a_topology_that_is_not_there_is_answered_with_those_that_are() {
        let error = format!("{:#}", Topology::load(Path::new("four-regions")).unwrap_err());
        assert!(error.contains("--topology four-regions: expected a file, or one of one-node, th"));
    }

    #[test]
    fn what_is_wrong_is_named() {
        let node = "[[node]]\nname = \"a\"\nregion = \"eu\"\ntiers = [\"edge\"]\n";
        let origin = "[[origin]]\nname = \"o\"\nregion = \"eu\"\n";
        let two = "[regions.eu]\n[regions.us]\n";
        let tutorial = "[regions.eu]\n[mesh]\nsetup = \"tutorial\"\n";
        let first = node.replace("\"a\"", "\"node-1\"");
        for (body, names) in [
            (format!("{tutorial}lease_seconds = 3\n{node}{origin}"), "remove the other keys"),
            (format!("{tutorial}{node}{origin}"), "rename a to node-1"),
            (format!("{tutorial}{first}{origin}"), "remove those of node-1"),
            (format!("[regions.eu]\n{node}{node}{origin}"), "a is there twice"),
            (format!("[regions.us]\n{node}{origin}"), "eu is no region"),
            (format!("{two}{node}{origin}"), "no link between eu and us"),
            (format!("[regions.eu]\n[within]\ndelay_ms = 9999\n{node}{origin}"), "9999 ms"),
            (format!("[regions.eu]\n[within]\nspeed = 1\n{node}{origin}"), "unknown field"),
            (format!("[regions.eu]\n[within]\nbuffer_ms = 1\n{node}{origin}"), "add megabits"),
        ] {
            let error = Topology::read(&format!("name = \"x\"\n{body}")).unwrap_err();
            assert!(format!("{error:#}").contains(names), "{body}: {error:#}");
        }
    }
}
