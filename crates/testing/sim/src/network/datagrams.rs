//! Datagrams: messages outside of streams. They may be lost without notice.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;

use super::meter::Traffic;
use super::{Listener, Network, Way};
use crate::executor::Owner;

impl Network {
    /// Sends a datagram from the process `owner` of a node.
    pub(crate) fn cast(
        self: &Arc<Self>,
        from: usize,
        owner: Owner,
        to: SocketAddr,
        datagram: Bytes,
    ) {
        let place = self.node_at(to);
        let able = self.is_run_by(from, owner) && !self.setting.clock.is_stopped(owner);
        let Some(to) = place.filter(|_| able) else { return };
        let way = Way { from, to };
        self.trace(way, &datagram);
        self.meter.count(way, Traffic::Gossip, datagram.len());
        let Some(arrival) = self.arrival(way) else { return };
        let (network, sender) = (self.clone(), self.address(from));
        self.setting.clock.spawn(Owner::WORLD, async move {
            network.setting.clock.sleep_until(arrival).await;
            let listener = network.lock().listeners.get(&to).cloned();
            let Some(Listener { owner, real: Some(real), .. }) = listener else { return };
            network.setting.clock.going(owner).await;
            if network.address(from) == sender {
                network.introduce(way);
            }
            real.gossip.deliver(sender, datagram);
        });
    }
}
