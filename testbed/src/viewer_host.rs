//! Hosts for viewers in the emulated network: one in each region, and one behind mobile links. Each
//! is a network namespace without a process; `dialer` creates sockets in it.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use anyhow::{Context, bail};
use local::{Bottleneck, Shape};
use model::{NodeName, Region};

use crate::scene::Scene;

/// The third byte of the addresses. Nodes have odd ones, and origins 0.
const REGIONS_SUBNET: u8 = 2;
const MOBILE_SUBNET: u8 = 4;
/// The number of addresses behind mobile links; each has a link of its own to every node.
const MOBILE_VIEWERS_MAX: u8 = 250;

/// From a node to a mobile viewer: an ordinary LTE connection, with its deep buffer.
pub(crate) const MOBILE_DOWNLINK: Shape = Shape {
    delay: Duration::from_millis(30),
    jitter: Duration::from_millis(10),
    loss: 0.005,
    reorder: 0.0,
    bottleneck: Some(Bottleneck { bytes_per_second: 2_500_000, buffer: Duration::from_secs(1) }),
};
/// From a mobile viewer to a node.
pub(crate) const MOBILE_UPLINK: Shape = Shape {
    bottleneck: Some(Bottleneck { bytes_per_second: 625_000, buffer: Duration::from_secs(1) }),
    ..MOBILE_DOWNLINK
};

/// A host for viewers.
pub(crate) struct ViewerHost {
    pub(crate) name: NodeName,
    /// `None` for the one behind mobile links.
    pub(crate) region: Option<Region>,
    pub(crate) addresses: Vec<Ipv4Addr>,
}

impl ViewerHost {
    /// All hosts of a scene.
    pub(crate) fn all(scene: &Scene) -> anyhow::Result<Vec<ViewerHost>> {
        let hosts = regions(scene).into_iter().map(|region| ViewerHost::in_region(scene, region));
        hosts.chain([ViewerHost::mobile(scene)]).collect()
    }

    pub(crate) fn in_region(scene: &Scene, region: &str) -> anyhow::Result<ViewerHost> {
        let index = regions(scene).iter().position(|other| *other == region);
        let index = index.with_context(|| format!("no node or origin is in region {region}"))?;
        Ok(ViewerHost {
            name: format!("testbed-viewers-{index}").parse()?,
            region: Some(region.parse()?),
            addresses: vec![address(scene, REGIONS_SUBNET, u8::try_from(index + 1)?)?],
        })
    }

    pub(crate) fn mobile(scene: &Scene) -> anyhow::Result<ViewerHost> {
        let addresses = (1..=MOBILE_VIEWERS_MAX).map(|host| address(scene, MOBILE_SUBNET, host));
        let addresses = addresses.collect::<anyhow::Result<_>>()?;
        Ok(ViewerHost { name: "testbed-viewers-mobile".parse()?, region: None, addresses })
    }
}

fn regions(scene: &Scene) -> BTreeSet<&str> {
    let origins = scene.origins.iter().map(|origin| origin.region.as_str());
    scene.nodes.iter().map(|place| place.region.as_str()).chain(origins).collect()
}

fn address(scene: &Scene, subnet: u8, host: u8) -> anyhow::Result<Ipv4Addr> {
    let Some(IpAddr::V4(any)) = scene.viewers() else { bail!("a scene without nodes") };
    let [network, number, ..] = any.octets();
    Ok(Ipv4Addr::new(network, number, subnet, host))
}
