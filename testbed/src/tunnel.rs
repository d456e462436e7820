//! The link emulator: all packets between hosts pass through this process.
//!
//! Each host has one network device, whose other end is here. When a host sends an IP packet, the
//! emulator reads it, asks the matrix what should happen to it, and writes it unchanged to the
//! receiver's device when its delay is over. So delay, jitter, loss, reordering, bandwidth and cuts
//! apply to QUIC and TCP, without `sch_netem` in the kernel, and hosts notice nothing. Viewers on
//! this machine have no name, and are near all nodes.
//!
//! It has a thread of its own with a raised priority, so that busy nodes do not add to the delays.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Context;
use local::{Matrix, Pace, Protocol, Route, Way};
use model::NodeName;
use parking_lot::RwLock;
use tokio::runtime::{Builder, Handle};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tokio_tun::Tun;

/// The size of the largest packet in bytes.
pub(crate) const MTU: i32 = 1_500;
/// The number of packets on their way in one direction, and of those that a device keeps for the
/// emulator: 48 MB/s for a second.
pub(crate) const UNDER_WAY_MAX: usize = 32_000;
/// The number of packets that are taken from a queue at once.
const BATCH_MAX: usize = 64;
/// The nice value of the emulator's thread.
const PRIORITY: i32 = -10;
/// The number of TCP in an IP header, and its offset there (RFC 791).
const TCP: u8 = 6;
const PROTOCOL_AT: usize = 9;

/// A network of hosts.
#[derive(Clone)]
pub(crate) struct Tunnels {
    inner: Arc<Inner>,
}

struct Inner {
    matrix: Arc<RwLock<Matrix>>,
    /// The number of changes of the matrix.
    generation: AtomicU64,
    /// The hosts by address; viewers on this machine have no name.
    hosts: Mutex<BTreeMap<Ipv4Addr, Host>>,
    carried_bytes: Mutex<BTreeMap<Way, Arc<AtomicU64>>>,
    runtime: Handle,
    tasks: Mutex<JoinSet<()>>,
}

#[derive(Clone)]
struct Host {
    name: Option<NodeName>,
    device: Arc<Tun>,
}

/// One direction between two addresses.
struct Lane {
    way: Way,
    /// The route in one generation of the matrix.
    route: Option<(u64, Option<Route>)>,
    pace: Pace,
    queue: mpsc::Sender<Packet>,
    /// For packets that overtake the queue.
    express: mpsc::Sender<Packet>,
}

struct Packet {
    due: Instant,
    bytes: Vec<u8>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Tunnels {
    /// A network without hosts. Its thread runs until the process ends.
    pub(crate) fn over(matrix: Arc<RwLock<Matrix>>) -> anyhow::Result<Tunnels> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let inner = Inner {
            matrix,
            generation: AtomicU64::new(0),
            hosts: Mutex::default(),
            carried_bytes: Mutex::default(),
            runtime: runtime.handle().clone(),
            tasks: Mutex::default(),
        };
        std::thread::Builder::new().name("emulator".into()).spawn(move || {
            // Without the capability for it, delays are only less exact under load.
            let _ = rustix::process::setpriority_process(Some(rustix::thread::gettid()), PRIORITY);
            runtime.block_on(std::future::pending::<()>());
        })?;
        Ok(Tunnels { inner: Arc::new(inner) })
    }

    /// Makes packets follow the matrix as it is now.
    pub(crate) fn reload_matrix(&self) {
        self.inner.generation.fetch_add(1, Ordering::Release);
    }

    /// Creates a device whose other end is here, in our own namespace; the caller moves it to the
    /// host's. If a host attaches again, the new device replaces the old one.
    pub(crate) fn attach(
        &self,
        device: &str,
        addresses: &[(Ipv4Addr, Option<NodeName>)],
    ) -> anyhow::Result<()> {
        let _emulator = self.inner.runtime.enter();
        let tun = Tun::builder().name(device).mtu(MTU).build();
        let tun = tun.with_context(|| format!("a TUN device {device} (are you root?)"))?;
        let tun = Arc::new(tun.into_iter().next().context("no TUN device was made")?);
        for (address, name) in addresses {
            let host = Host { name: name.clone(), device: Arc::clone(&tun) };
            lock(&self.inner.hosts).insert(*address, host);
        }
        lock(&self.inner.tasks).spawn(read(Arc::clone(&self.inner), tun));
        Ok(())
    }

    /// Delivers packets for `alias` to the host at `address` too.
    pub(crate) fn alias(&self, address: Ipv4Addr, alias: Ipv4Addr) -> anyhow::Result<()> {
        let mut hosts = lock(&self.inner.hosts);
        let host = hosts.get(&address).with_context(|| format!("no host has {address}"))?.clone();
        hosts.insert(alias, host);
        Ok(())
    }

    /// The bytes of IP packets delivered between each pair of known hosts.
    pub(crate) fn carried_bytes(&self) -> Vec<(NodeName, NodeName, u64)> {
        let carried = lock(&self.inner.carried_bytes);
        let known = carried.iter().filter_map(|(way, bytes)| {
            Some((way.from.clone()?, way.to.clone()?, bytes.load(Ordering::Relaxed)))
        });
        known.collect()
    }
}

/// Reads what one host sends, until its device is gone.
async fn read(inner: Arc<Inner>, device: Arc<Tun>) {
    let mut buffer = vec![0; 65_536];
    let mut lanes = BTreeMap::new();
    while let Ok(length) = device.recv(&mut buffer).await {
        let packet = &buffer[..length];
        let Some((from, to)) = ends(packet) else { continue };
        let lane = match lanes.entry((from.to_bits(), to.to_bits())) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => match inner.lane(from, to) {
                Some(lane) => new.insert(lane),
                None => continue,
            },
        };
        lane.put(&inner, packet);
        // Due packets must leave even while a host sends without pause.
        tokio::task::coop::consume_budget().await;
    }
}

/// Source and destination of an IPv4 packet.
fn ends(packet: &[u8]) -> Option<(Ipv4Addr, Ipv4Addr)> {
    if packet.first()? >> 4 != 4 {
        return None;
    }
    let address = |at: usize| -> Option<Ipv4Addr> {
        let bytes: [u8; 4] = packet.get(at..at + 4)?.try_into().ok()?;
        Some(bytes.into())
    };
    Some((address(12)?, address(16)?))
}

impl Inner {
    fn lane(self: &Arc<Self>, from: Ipv4Addr, to: Ipv4Addr) -> Option<Lane> {
        let way = {
            let hosts = lock(&self.hosts);
            Way { from: hosts.get(&from)?.name.clone(), to: hosts.get(&to)?.name.clone() }
        };
        let carried = Arc::clone(lock(&self.carried_bytes).entry(way.clone()).or_default());
        let [queue, express] = [(), ()].map(|()| {
            let (queue, queued) = mpsc::channel(UNDER_WAY_MAX);
            lock(&self.tasks).spawn(deliver(Arc::clone(self), to, queued, Arc::clone(&carried)));
            queue
        });
        Some(Lane { way, route: None, pace: Pace::default(), queue, express })
    }

    fn route(&self, way: &Way) -> Option<Route> {
        match way.from.is_none() || way.to.is_none() {
            true => Matrix::default().route(way),
            false => self.matrix.read().route(way),
        }
    }
}

impl Lane {
    fn put(&mut self, inner: &Inner, bytes: &[u8]) {
        let generation = inner.generation.load(Ordering::Acquire);
        if self.route.as_ref().is_none_or(|(known, _)| *known != generation) {
            self.route = Some((generation, inner.route(&self.way)));
        }
        let Some((_, Some(route))) = &self.route else { return };
        let protocol = if bytes[PROTOCOL_AT] == TCP { Protocol::Tcp } else { Protocol::Udp };
        if let Some(arrival) = self.pace.arrival(Instant::now(), route, protocol, bytes.len()) {
            let queue = if arrival.overtakes { &self.express } else { &self.queue };
            // A full queue drops packets, like a real network.
            drop(queue.try_send(Packet { due: arrival.at, bytes: bytes.to_vec() }));
        }
    }
}

/// Writes packets for the host at `to` when they are due.
async fn deliver(
    inner: Arc<Inner>,
    to: Ipv4Addr,
    mut queued: mpsc::Receiver<Packet>,
    carried: Arc<AtomicU64>,
) {
    let mut batch = Vec::new();
    while queued.recv_many(&mut batch, BATCH_MAX).await > 0 {
        let device = lock(&inner.hosts).get(&to).map(|host| Arc::clone(&host.device));
        let mut now = Instant::now();
        for packet in batch.drain(..) {
            if packet.due > now {
                sleep_until(packet.due).await;
                now = Instant::now();
            }
            // A write to a TUN device never blocks. Packets to a host that is down are lost.
            if let Some(Ok(bytes)) = device.as_ref().map(|device| device.try_send(&packet.bytes)) {
                carried.fetch_add(bytes as u64, Ordering::Relaxed);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ipv4_has_ends() {
        let mut packet = vec![0_u8; 20];
        packet[0] = 0x45;
        packet[12..16].copy_from_slice(&[10, 1, 2, 3]);
        packet[16..20].copy_from_slice(&[10, 9, 8, 7]);
        let [from, to] = [[10, 1, 2, 3], [10, 9, 8, 7]].map(Ipv4Addr::from);
        assert_eq!(ends(&packet), Some((from, to)));
        assert_eq!(ends(&packet[..19]), None);
        packet[0] = 0x60;
        assert_eq!(ends(&packet), None);
        assert_eq!(ends(&[]), None);
    }
}
