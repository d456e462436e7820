//! Reads the gauges of all parts of this node, when metrics are scraped.

use storage::{Condition, DiskStatus};
use telemetry::Readings;
use wire::traffic::Calls;

use super::Backend;
use crate::services::Services;
use crate::system::logging;
use machine::Machine;

pub(super) fn encode(node: &Backend) -> String {
    let Services { follow, store, world, canary, journal, routing, metrics, .. } = &*node.services;
    let role = node.group.role();
    let applied = follow.replica.applied();
    let peers = follow.members.peers();
    let date = Machine.since_1970().as_secs();
    let late = control::orders::next::late(&follow.replica.state(), date);
    let disks = store.disks();
    let all = |count: fn(&DiskStatus) -> u64| disks.iter().map(count).sum();
    let readings = Readings {
        disk_entries: all(|disk| disk.entries),
        disk_reads: all(|disk| disk.reads),
        disk_written_bytes: all(|disk| disk.written_bytes),
        disk_dropped: all(|disk| disk.dropped),
        log_failing: node.group.fault().is_some().into(),
        disks_failing: all(|disk| matches!(disk.condition, Condition::Resting(_)).into()),
        store_bytes: store.memory().bytes(),
        store_objects: store.memory().len() as u64,
        occupancy: store.occupancy(),
        fills_running: world.fills.running() as u64,
        websockets: node.services.edge.websockets.open() as u64,
        applied,
        head: follow.confirm.head().max(applied),
        invalidation_entries: follow.replica.state().epochs_total() as u64,
        invalidations_widened: follow.widenings(),
        purge_flushes: follow.replica.flushes().counts(),
        lease_age: follow.lease_age(),
        fenced: follow.valid_until().is_none_or(|until| until < Machine.now()),
        responses_cut: follow.cut(),
        canary_samples: canary.counts().0,
        canary_violations: canary.counts().1,
        peers_alive: peers.iter().filter(|peer| peer.alive).count() as u64,
        leads: role.leads,
        term: role.term,
        certificate_expires: node.papers.expires(),
        certificates_late: late as u64,
        log_lines_dropped: logging::dropped_lines(),
        panics: logging::panics::count(),
        access_log_lost: journal.lost(),
        dns_queries: routing.queries.read(),
    };
    metrics.observe(&readings);
    for (name, Calls { calls, failures, .. }) in journal.function_calls() {
        metrics.observe_function(&name, calls, failures);
    }
    let manager = node.services.manager.get();
    let mut lifetimes = node.services.certificate_files.lifetimes();
    lifetimes.extend(manager.into_iter().flat_map(manage::Manager::lifetimes));
    metrics.observe_sites(
        journal.history.by_site(),
        lifetimes.into_iter().map(|it| it.expiry).collect(),
        manager.map(manage::Manager::last_problems).unwrap_or_default(),
    );
    metrics.observe_rules(journal.access_logs.traffic().rules_total());
    metrics.observe_origins(journal.origins.readings(world, Machine.now()));
    let state = follow.replica.state();
    let tunnels = state.tokens().filter(|it| it.is_tunnel()).map(|it| it.name.as_str());
    metrics.observe_tunnels(&Vec::from_iter(tunnels), &node.services.relay.connectors.describe());
    for (site, counts) in world.fills.versioned.counts.all() {
        metrics.observe_versioned(site.as_str(), counts);
    }
    for (site, counts) in world.fills.images.counts.all() {
        metrics.observe_images(site.as_str(), counts);
    }
    metrics.encode()
}
