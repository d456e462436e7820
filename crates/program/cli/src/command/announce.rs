//! `shoal announce`: gives this machine the anycast addresses of an edge, as long as the edge
//! answers.
//!
//! It is a process of its own, since a node needs no rights to change the network. The addresses
//! stand on two devices, whose names tell BIRD how to announce them.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{bail, ensure};
use edge::HEALTH_HOST;
use http::{Method, StatusCode};
use http_client::{Call, send};
use netlink::{Device, NetlinkError};
use node::config::Config;
use node::logging;
use placement::routing::{Announcer, Door, Stand};
use terminal::signals;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use crate::command::run_node;

/// The devices for ordinary announcements, and for those of the last resort.
const DEVICES: [&str; 2] = ["shoal0", "shoal1"];
const EVERY: Duration = Duration::from_millis(200);
/// How often the creation of a device is tried again.
const CREATED_WITHIN: usize = 10;
/// How long the edge may take to answer.
const PATIENCE: Duration = Duration::from_millis(400);
/// How long the kernel keeps an address that nobody renews.
const LEASE: Duration = Duration::from_secs(3);
const RENEW: Duration = Duration::from_secs(1);

/// Announce the anycast addresses of an edge, while it is healthy.
///
/// Reads the addresses from [anycast] in the node's file, and puts them on the network devices
/// shoal0 and shoal1, from where BIRD announces them. See docs/guides/dns.md. Needs
/// CAP_NET_ADMIN.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The file of the node on this machine.
    #[arg(long, env = "SHOAL_CONFIG", value_name = "FILE")]
    config: PathBuf,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let flags =
        run_node::Arguments { config: Some(arguments.config), ..run_node::Arguments::default() };
    let config = Config::load(flags)?;
    ensure!(!config.announced.is_empty(), "anycast.announce: no addresses, expected some");
    let _log = logging::start(config.log);
    let stop = signals::stop()?;
    let [ordinary, last] = DEVICES;
    let (ordinary, last) = (create(ordinary).await?, create(last).await?);
    let admin = config.https.map(|_| door(config.admin.listen));
    let devices = Devices { ordinary, last, addresses: config.announced };
    tokio::select! {
        biased;
        () = stop => Ok(()),
        error = keep(devices, door(config.http), admin) => bail!(error),
    }
}

/// Creates a device. That of a process that was just killed may still be there for a moment.
async fn create(name: &str) -> Result<Device, NetlinkError> {
    for _ in 0..CREATED_WITHIN {
        if let Ok(device) = Device::create(name) {
            return Ok(device);
        }
        tokio::time::sleep(EVERY).await;
    }
    Device::create(name)
}

/// Where this machine reaches the edge.
fn door(listen: SocketAddr) -> SocketAddr {
    // `[::]` takes IPv4 too, and `::1` may be switched off.
    let ip = if listen.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { listen.ip() };
    SocketAddr::new(ip, listen.port())
}

/// Announces until the kernel refuses.
async fn keep(devices: Devices, door: SocketAddr, admin: Option<SocketAddr>) -> NetlinkError {
    let (mut announcer, mut stand, began) = (Announcer::default(), Stand::Nowhere, Instant::now());
    let mut renewed = began;
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let state = match tokio::join!(ask(door), is_unready(admin)) {
            (Door::Serving, true) => Door::Fenced,
            (state, _) => state,
        };
        let next = announcer.hear(began.elapsed(), state);
        let is_change = next != stand;
        if is_change {
            tracing::info!("{}", describe(next));
            stand = next;
        }
        if is_change || renewed.elapsed() >= RENEW {
            renewed = Instant::now();
            if let Err(error) = devices.show(stand, is_change) {
                return error;
            }
        }
    }
}

fn describe(stand: Stand) -> &'static str {
    match stand {
        Stand::Nowhere => "the edge does not answer: its addresses are withdrawn",
        Stand::Ordinary => "the edge serves: its addresses are announced",
        Stand::LastResort => "the edge should get no new viewers: it is the last resort",
    }
}

async fn ask(door: SocketAddr) -> Door {
    let call = Call { method: Method::GET, host: HEALTH_HOST, ..Call::get(HEALTH_HOST, "/") };
    match timeout(PATIENCE, send(door, call, PATIENCE)).await {
        Ok(Ok(answer)) => Door::read(&String::from_utf8_lossy(&answer.body)),
        Ok(Err(http_client::Error::Connect(_))) => Door::Closed,
        Ok(Err(_)) | Err(_) => Door::Silent,
    }
}

/// Whether the edge with this `admin` port says that it is not ready. An edge with HTTPS may serve
/// HTTP while it still waits for its certificates.
async fn is_unready(admin: Option<SocketAddr>) -> bool {
    let Some(admin) = admin else { return false };
    let answer = timeout(PATIENCE, send(admin, Call::get("localhost", "/readyz"), PATIENCE)).await;
    matches!(answer, Ok(Ok(answer)) if answer.status == StatusCode::SERVICE_UNAVAILABLE)
}

/// The devices with what is announced.
struct Devices {
    ordinary: Device,
    last: Device,
    addresses: Vec<(IpAddr, u8)>,
}

impl Devices {
    /// Renews the addresses on the device of `stand`. After a change, it then takes them from the
    /// other one, so that they never vanish in between.
    fn show(&self, stand: Stand, is_change: bool) -> Result<(), NetlinkError> {
        let (used, unused) = match stand {
            Stand::Ordinary => (Some(&self.ordinary), vec![&self.last]),
            Stand::LastResort => (Some(&self.last), vec![&self.ordinary]),
            Stand::Nowhere => (None, vec![&self.ordinary, &self.last]),
        };
        for address in &self.addresses {
            if let Some(device) = used {
                device.lease(*address, LEASE)?;
            }
            if is_change {
                // It may not be there, or have expired already.
                unused.iter().for_each(|device| drop(device.release(*address)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_edge_is_unready_only_if_it_says_so() {
        let edge = local::Origin::start().await.unwrap();
        assert!(!is_unready(None).await && !is_unready(Some(edge.address)).await);
        edge.ail(Some(StatusCode::SERVICE_UNAVAILABLE));
        assert!(is_unready(Some(edge.address)).await);
    }
}
