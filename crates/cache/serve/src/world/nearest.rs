//! The nearest member of a pool, whose shields a node uses if the site prefers near members.

use std::sync::Arc;

use flow::nearest::is_much_faster;
use futures_util::FutureExt;
use model::Origin;
use ports::resolved::Resolved;
use wire::origins::{Endpoint, GetOriginRtt};

use super::World;
use super::health::OriginHealth;

impl World {
    /// The origin whose shields fetch for `resolved`: the first of its group, or the nearest.
    pub(crate) fn shielded_origin<'a>(&self, resolved: &'a Resolved) -> Option<&'a Origin> {
        let site = &resolved.distribution;
        let first = site.origin_of(resolved.behavior());
        if !site.prefers_nearest(resolved.behavior()) {
            return first;
        }
        let active = site.origins_of(resolved.behavior()).filter(|it| !it.backup && !it.drain);
        let with_rtt = |origin: &'a Origin| {
            let tls = origin.uses_tls(true);
            let health = self.health.of(&site.name, origin, tls);
            self.measure_member(origin, tls, &health);
            let rtt = health.delay.lock().rtt();
            (origin, rtt)
        };
        let members = Vec::from_iter(active.map(with_rtt));
        let shortest = members.iter().map(|(_, rtt)| *rtt).min().unwrap_or_default();
        // The first of those that are equally near, so that the nodes of a region agree.
        let nearest = members.into_iter().find(|(_, rtt)| !is_much_faster(shortest, *rtt));
        nearest.map(|(origin, _)| origin).or(first)
    }

    /// Measures the RTT to `origin` in the background, if that is due.
    pub(crate) fn measure_member(&self, origin: &Origin, tls: bool, health: &Arc<OriginHealth>) {
        if !health.delay.lock().take_measurement(self.host.now()) {
            return;
        }
        let measured = self.peers.query(&self.name, &GetOriginRtt(Endpoint::with_tls(origin, tls)));
        let host = self.host.clone();
        let health = health.clone();
        let note = move |rtt: Option<Option<_>>| {
            rtt.flatten().into_iter().for_each(|rtt| health.delay.lock().note_rtt(host.now(), rtt));
        };
        self.host.spawn(measured.map(note).boxed());
    }
}
