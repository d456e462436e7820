//! Chooses the way of a pass or a write, and measures the ways. `flow::ways` has the rules.

use std::sync::Arc;
use std::time::Duration;

use flow::nearest::NOTICEABLE;
use flow::ways::{Connections, DIRECT_FOR, MEASUREMENTS, OriginRtts, PassedRequest, Way};
use futures_util::FutureExt;
use futures_util::future::join;
use model::limits::origins::REPLAY_BYTES_MAX;
use model::origin::ShieldChoice;
use model::{CacheKey, Need, NodeName, Origin, Path};
use ports::resolved::Resolved;
use ports::{Host, Peers, authenticates_connection};
use wire::origins::{Endpoint, GetOriginRtt, OriginAddress};

use crate::origin::outgoing::Outgoing;
use crate::origin::relay::Relay;
use crate::origin::shields;
use crate::world::World;
use crate::world::health::OriginHealth;
use crate::world::health::adaptive::extension;

/// The relay for `outgoing`; `None` if this node sends it itself. `has_share` is of `requests_max`.
pub(super) fn choose(
    world: &World,
    resolved: &Resolved,
    (origin, has_share): (&Origin, bool),
    health: &Arc<OriginHealth>,
    outgoing: &Outgoing,
) -> Option<Box<Relay>> {
    if !outgoing.may_be_relayed {
        return None;
    }
    let shielded = world.shielded_origin(resolved)?;
    let now = world.host.now();
    let tls = outgoing.uses_tls(origin);
    let connections = Connections {
        // With `via` or a tunnel, the TCP handshake is made beside the origin.
        direct_handshakes: u32::from(tls) + u32::from(!origin.is_relayed()),
        relay_handshakes: u32::from(tls) + 1,
        is_indirect: !origin.via.is_empty(),
        keepalive: origin.keepalive_timeout(),
    };
    let viewer =
        || (CacheKey::of(&[resolved.distribution.name.as_str().as_bytes()]), outgoing.party);
    let logins = &world.fills.marks.logins;
    let mut ways = health.ways.lock();
    if authenticates_connection(outgoing.headers.base()) {
        ways.note_login(now);
        logins.set(viewer(), (), now, DIRECT_FOR);
    }
    if ways.take_review(now) {
        let candidate = candidate(world, origin)
            .filter(|_| connections.direct_handshakes > 0 || connections.is_indirect);
        if let Some(relay) = ways.review(now, candidate.as_ref()).then_some(candidate).flatten() {
            let survey = Survey {
                host: world.host.clone(),
                peers: world.peers.clone(),
                node: world.name.clone(),
                relay,
                query: GetOriginRtt(Endpoint::with_tls(origin, tls)),
                connections,
            };
            world.host.spawn(survey.run(health.clone()).boxed());
        }
    }
    let path = &resolved.requested_url.path;
    let may_be_faster = ways.has_relay() && may_relay_for(origin) && is_short(origin, outgoing);
    let request = PassedRequest {
        is_read: outgoing.may_be_repeated(),
        needs_shield: (!has_share || names_shields(shielded) || lacks_key(world, origin))
            && !logins.has(viewer(), now),
        paths: may_be_faster.then(|| group_of(path)),
        via: &origin.via,
    };
    let way = ways.choose(now, connections, request);
    drop(ways);
    let nodes = match &way {
        Way::Direct => return None,
        Way::AnyShield => {
            shields::relays(world, shielded, &CacheKey::of(&[path.as_str().as_bytes()]))
        }
        Way::Relay(node) | Way::ConfirmedRelay(node) => {
            world.peers.is_relay_open(node).then(|| vec![node.clone()])?
        }
    };
    let site = &resolved.distribution;
    let state = world.ledger.state();
    // A function may have changed the origin, and the relay only knows those of the log.
    let logged = state.distribution_in(&site.name, site.version)?;
    (!nodes.is_empty() && logged.origins.contains(origin)).then(|| {
        Box::new(Relay {
            way,
            nodes,
            origin: OriginAddress::of(site, origin, tls),
            health: health.clone(),
            paths: group_of(path),
            may_repeat: request.is_read,
            relayed_by: outgoing.relayed_by.clone(),
        })
    })
}

/// Whether the site wants passed reads to reach `origin` from its shields.
pub(crate) fn names_shields(origin: &Origin) -> bool {
    matches!(origin.shield, Some(ShieldChoice::In(_) | ShieldChoice::Auto)) && !origin.direct
}

fn lacks_key(world: &World, origin: &Origin) -> bool {
    origin.access.as_ref().is_some_and(|access| {
        let mesh = world.members.mesh();
        mesh.view.seat_of(&world.name).is_some_and(|me| mesh.lacks(me, Need::of(access)))
    })
}

/// The hash of the first segment and the extension of `path`. Files at the top only differ by the latter.
fn group_of(path: &Path) -> u64 {
    let extension = extension(path);
    let first = path.without_query().split_inclusive('/').nth(1);
    let first = first.filter(|it| it.ends_with('/') || extension.is_none());
    let parts = [first, extension].map(|it| it.unwrap_or_default().as_bytes());
    CacheKey::of(&parts).ring_point()
}

/// Whether requests to `origin` may be relayed for speed.
fn may_relay_for(origin: &Origin) -> bool {
    // A shield may lack the key, and signs no write for another node.
    let is_signed = origin.access.is_some();
    let is_own_machine = origin.is_loopback() && origin.via.is_empty();
    !(origin.direct || is_signed || is_own_machine)
}

/// Whether `outgoing` fits into one message, and is not known to last longer than a relay's restart.
fn is_short(origin: &Origin, outgoing: &Outgoing) -> bool {
    let is_small = outgoing.body.bytes().is_some_and(|bytes| bytes <= REPLAY_BYTES_MAX as u64);
    is_small && outgoing.websocket.is_none() && !origin.may_be_quiet(outgoing.headers.base())
}

/// The shield that would relay for this node. One beside this node is no nearer to the origin.
fn candidate(world: &World, origin: &Origin) -> Option<NodeName> {
    if !may_relay_for(origin) {
        return None;
    }
    let key = CacheKey::of(&[origin.server().as_bytes(), world.name.as_str().as_bytes()]);
    let shield = shields::relays(world, origin, &key).into_iter().next()?;
    let is_beside = world.peers.rtt(&shield).is_some_and(|rtt| rtt < NOTICEABLE / 2);
    (!is_beside && !world.outliers.is_slow(&shield)).then_some(shield)
}

/// Measures how far the origin is from this node and from a relay, by TCP handshakes.
struct Survey {
    host: Arc<dyn Host>,
    peers: Arc<dyn Peers>,
    node: NodeName,
    relay: NodeName,
    query: GetOriginRtt,
    connections: Connections,
}

impl Survey {
    async fn run(self, health: Arc<OriginHealth>) {
        let mut all = Vec::new();
        let result = loop {
            let Some((link, rtts)) = self.measure().await else { return };
            if !rtts.may_favor_relay(link, self.connections) {
                break None;
            }
            // This opens the connection before a request needs it.
            self.peers.is_relay_open(&self.relay);
            all.push(rtts);
            if let Ok(all) = <[OriginRtts; MEASUREMENTS]>::try_from(all.as_slice()) {
                break Some((link, all));
            }
        };
        health.ways.lock().note_measured(self.host.now(), self.relay, result);
    }

    /// The RTT to the relay, and those to the origin.
    async fn measure(&self) -> Option<(Duration, OriginRtts)> {
        let [own, relays] = [&self.node, &self.relay].map(|it| self.peers.query(it, &self.query));
        let (direct, relay) = join(own, relays).await;
        let link = self.peers.rtt(&self.relay)?;
        let relay = relay??;
        // A node that cannot connect has a fallback, which is no nearer than the relay.
        Some((link, OriginRtts { direct: direct?.unwrap_or(link + relay), relay }))
    }
}
