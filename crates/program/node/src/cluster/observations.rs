//! Asks peers how they see this node, and corrects its address and its dates by that.
//!
//! Many parts know the advertised address from their start, so a new one restarts the process.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use follow::{Replica, join_all};
use machine::Machine;
use membership::Gossip;
use model::Moment;
use parking_lot::Mutex;
use transport::{Links, PeerIdentity};
use wire::observation::Observation;

use crate::cluster::clock::{Reading, Skew};
use crate::cluster::foundation::Foundation;
use crate::config::Config;
use crate::data::address_file::AddressFile;
use crate::mesh::directory::Directory;
use crate::mesh::observation;
use crate::system::exit::Restart;
use crate::system::own_address::{self, OwnAddress};

/// The pause between two rounds, and that in the first seconds of a process.
const INTERVAL: Duration = Duration::from_secs(5);
const FIRST_INTERVAL: Duration = Duration::from_secs(1);
/// The peers that a round asks, and those that call back before the address changes.
const ASKED_MAX: usize = 4;
const CALLERS_MAX: usize = 16;
/// The pause before peers call back again that see the same addresses as before.
const CALL_BACK_INTERVAL: Duration = Duration::from_secs(60);

/// The task that asks peers while the node runs.
pub(crate) struct Observer {
    links: Links,
    directory: Arc<Directory>,
    gossip: Arc<Gossip>,
    replica: Arc<Replica>,
    skew: Arc<Mutex<Option<Skew>>>,
    data_dir: PathBuf,
    file: AddressFile,
    own: OwnAddress,
    /// Whether that is from `--advertise`.
    is_given: bool,
    /// When peers have last called back, and the other addresses that they had seen.
    called_back: Option<(Moment, BTreeSet<IpAddr>)>,
    has_warned: bool,
}

impl Observer {
    pub(crate) fn new(
        config: &Config,
        foundation: &Foundation,
        gossip: Arc<Gossip>,
        skew: Arc<Mutex<Option<Skew>>>,
    ) -> Observer {
        let advertised = foundation.me.address;
        let local = foundation.private_address.unwrap_or(advertised);
        Observer {
            links: foundation.links.clone(),
            directory: foundation.directory.clone(),
            gossip,
            replica: foundation.replica.clone(),
            skew,
            data_dir: config.data_dir.clone(),
            file: AddressFile::read(&config.data_dir),
            own: OwnAddress { local, advertised },
            is_given: config.advertise.is_some(),
            called_back: None,
            has_warned: false,
        }
    }

    /// Asks for a restart once the node has a better address.
    pub(crate) async fn run(mut self) -> anyhow::Result<()> {
        loop {
            let is_young = self.gossip.now().since_start() < INTERVAL;
            Machine.tick(if is_young { FIRST_INTERVAL } else { INTERVAL }).await;
            self.note_private_addresses().await;
            let mut peers = self.links.connected();
            // Edges may run on untrusted sites, so they come last.
            peers.sort_by_cached_key(|peer| (!peer.tiers.may_vote(), rand::random::<u32>()));
            let mut seen = BTreeSet::new();
            peers.retain(|peer| seen.len() < CALLERS_MAX && seen.insert(peer.name.clone()));
            let asked = peers.iter().take(ASKED_MAX).map(|peer| read(&self.links, peer));
            let (senders, readings): (_, Vec<_>) =
                join_all(asked).await.into_iter().flatten().unzip();
            self.correct_dates(&readings);
            if let Some(better) = self.better_address(senders, &peers).await {
                let file = AddressFile { own: Some(better), ..self.file.clone() };
                if file.store(&self.data_dir).await {
                    tracing::warn!(
                        "other nodes reach this one at {}: restarting to advertise that address",
                        better.advertised
                    );
                    return Err(Restart.into());
                }
            }
        }
    }

    async fn note_private_addresses(&mut self) {
        let heard = self.gossip.heard();
        // A process that has just started has published nothing yet.
        for (name, it) in heard.iter().filter(|(_, it)| it.sign.live && it.facts.protocol.is_some())
        {
            self.directory.note_private(name, it.facts.private);
        }
        let private = self.directory.private_addresses();
        if private != self.file.private {
            self.file.private = private;
            self.file.clone().store(&self.data_dir).await;
        }
    }

    fn correct_dates(&self, readings: &[Reading]) {
        let is_pair = self.replica.state().roster().count() <= 2;
        if readings.len() < 2 && !is_pair {
            return;
        }
        let skew = Skew::of(readings);
        *self.skew.lock() = skew;
        let correction = skew.filter(|it| it.is_outvoted).map(|it| it.offset_ms);
        http_core::clock::correct(correction);
    }

    /// Has `peers` call back if one of them has seen other `senders` than the advertised address.
    async fn better_address(
        &mut self,
        mut senders: BTreeSet<IpAddr>,
        peers: &[PeerIdentity],
    ) -> Option<OwnAddress> {
        let own = self.own;
        let now = Machine.now();
        senders
            .retain(|it| *it != own.advertised.ip() && *it != own.local.ip() && !it.is_loopback());
        let is_tried = |(at, tried): &(Moment, BTreeSet<IpAddr>)| {
            now.since(*at) < CALL_BACK_INTERVAL && senders.is_subset(tried)
        };
        if senders.is_empty() || self.called_back.as_ref().is_some_and(is_tried) {
            return None;
        }
        let calls = peers.iter().map(|it| observation::ask(&self.links, it, Some(own.call_back())));
        let observed = Vec::from_iter(join_all(calls).await.into_iter().flatten());
        self.called_back = Some((now, senders));
        let is_reached = |it: &Observation| match self.is_given {
            true => it.reached.contains(&own.advertised),
            false => !it.reached.is_empty(),
        };
        if !self.has_warned
            && !observed.iter().any(is_reached)
            && let Some(Observation { sender, .. }) = observed.first()
        {
            self.has_warned = true;
            tracing::warn!(
                "other nodes cannot connect to this one at {}, and see it send from {sender}: open \
                 its UDP port, or give its present address with --advertise",
                own.advertised
            );
        }
        if self.is_given || self.links.local_addr().ip().is_loopback() {
            return None;
        }
        let local = own_address::local(self.links.local_addr());
        own.better(local, &observed)
    }
}

/// The address from which `peer` sees this node send, and its clock.
async fn read(links: &Links, peer: &PeerIdentity) -> Option<(IpAddr, Reading)> {
    let began = Machine.now();
    let sent = Machine.since_1970();
    let observed = observation::ask(links, peer, None).await?;
    Some((observed.sender, Reading::of(sent, Machine.now().since(began), observed.wall_unix_ms)))
}
