//! Metrics that are read from other parts of the node: the store, the log, the lease, the mesh, and
//! the Raft group.
//!
//! The program reads them for each scrape, so they need no updates in between.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use model::LogPosition;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use wire::caches::Occupancy;

use super::labels::{CopiesLabels, ReasonLabels, WideningLabels};

/// The present values of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Readings {
    /// The number of bytes in the store.
    pub store_bytes: u64,
    /// The number of objects in the store.
    pub store_objects: u64,
    /// What memory and disks are filled with.
    pub occupancy: Occupancy,
    /// The number of objects on the disks of the cache.
    pub disk_entries: u64,
    /// The number of objects read from them since the start.
    pub disk_reads: u64,
    /// The number of bytes written to them since the start.
    pub disk_written_bytes: u64,
    /// The number of objects that were not written in time since the start.
    pub disk_dropped: u64,
    /// The number of disks that the cache goes on without.
    pub disks_failing: u64,
    /// 1 while the node cannot write its log.
    pub log_failing: u64,
    /// The number of running fetches into the cache.
    pub fills_running: u64,
    /// The number of open WebSockets.
    pub websockets: u64,
    /// The log position applied.
    pub applied: LogPosition,
    /// The highest log position that this node has heard of.
    pub head: LogPosition,
    /// The number of entries in the invalidation maps of all distributions.
    pub invalidation_entries: u64,
    /// How often viewers' invalidations were widened to a path, a directory, and a whole site.
    pub invalidations_widened: [u64; 3],
    /// Distributions flushed for their own limit of purge records, the quota, and the mesh's limit.
    pub purge_flushes: [u64; 3],
    /// The age of the lease, if one is held.
    pub lease_age: Option<Duration>,
    /// Whether the lease has expired, or there is none.
    pub fenced: bool,
    /// The number of responses cut off by purges since the start.
    pub responses_cut: u64,
    /// The number of hits that the canary has had checked since the start.
    pub canary_samples: u64,
    /// The number of these that a purge had covered.
    pub canary_violations: u64,
    /// The number of other nodes that seem alive.
    pub peers_alive: u64,
    /// Whether this node leads the Raft group.
    pub leads: bool,
    /// The Raft term.
    pub term: u64,
    /// When this node's certificate expires, in seconds since 1970.
    pub certificate_expires: u64,
    /// The number of hosts whose certificate the mesh should have ordered or renewed by now.
    pub certificates_late: u64,
    /// The number of log lines that were dropped since the start.
    pub log_lines_dropped: u64,
    /// The number of panics since the start.
    pub panics: u64,
    /// The number of requests that are missing in access logs since the start: they came too fast,
    /// or the disk or a stream refused them.
    pub access_log_lost: [u64; 3],
    /// The number of DNS queries that were answered, refused, sent to TCP, and invalid.
    pub dns_queries: [u64; 4],
}

#[derive(Debug, Default)]
pub(super) struct Gauges {
    store_bytes: Gauge,
    store_objects: Gauge,
    cached_bytes: Family<CopiesLabels, Gauge>,
    eviction_age: Family<CopiesLabels, Gauge<f64, AtomicU64>>,
    disk_entries: Gauge,
    disk_reads: Counter,
    disk_written_bytes: Counter,
    disk_dropped: Counter,
    disks_failing: Gauge,
    log_failing: Gauge,
    fills_running: Gauge,
    websockets: Gauge,
    log_epoch: Gauge,
    log_applied_index: Gauge,
    log_head_index: Gauge,
    invalidation_entries: Gauge,
    lease_age: Gauge<f64, AtomicU64>,
    fenced: Gauge,
    responses_cut: Counter,
    canary_samples: Counter,
    canary_violations: Counter,
    peers_alive: Gauge,
    raft_is_leader: Gauge,
    raft_term: Gauge,
    certificate_expires: Gauge,
    certificates_late: Gauge,
    log_lines_dropped: Counter,
    panics: Counter,
    access_log_lost: [Counter; 3],
    invalidations_widened: [Counter; 3],
    purge_flushes: [Counter; 3],
    dns_queries: [Counter; 4],
}

impl Gauges {
    pub(super) fn register(registry: &mut Registry) -> Gauges {
        let gauges = Gauges::default();
        let store_bytes = gauges.store_bytes.clone();
        registry.register_with_unit("store", "Bytes in the memory cache", Unit::Bytes, store_bytes);
        let help = "Age of the node's lease; NaN without one";
        registry.register_with_unit("lease_age", help, Unit::Seconds, gauges.lease_age.clone());
        let help = "Bytes of cached copies; a duplicate is one whose owner is another node nearby";
        registry.register_with_unit("cached", help, Unit::Bytes, gauges.cached_bytes.clone());
        let help = "Mean age of the copies that were last evicted; NaN before the first";
        registry.register_with_unit(
            "eviction_age",
            help,
            Unit::Seconds,
            gauges.eviction_age.clone(),
        );
        gauges.set_occupancy(Occupancy::default());
        for (name, help, gauge) in [
            ("store_objects", "Objects in the memory cache", &gauges.store_objects),
            ("disk_objects", "Objects on the disks of the cache", &gauges.disk_entries),
            ("disks_failing", "Cache disks out of use after errors", &gauges.disks_failing),
            ("raft_log_failing", "1 while the node cannot write its log", &gauges.log_failing),
            ("fills_running", "Cache fills in progress", &gauges.fills_running),
            ("websockets", "Open WebSockets of viewers", &gauges.websockets),
            ("log_epoch", "Mesh epoch of the last applied log entry", &gauges.log_epoch),
            ("log_applied_index", "Index of the last applied log entry", &gauges.log_applied_index),
            ("log_head_index", "Highest log index known to the node", &gauges.log_head_index),
            ("invalidation_entries", "Purge records in memory", &gauges.invalidation_entries),
            ("fenced", "1 while the node has no valid lease", &gauges.fenced),
            ("peers_alive", "Other nodes that seem alive", &gauges.peers_alive),
            ("raft_is_leader", "1 on the Raft leader", &gauges.raft_is_leader),
            ("raft_term", "Term of the Raft group", &gauges.raft_term),
            (
                "certificate_expiry_timestamp_seconds",
                "When the node's certificate expires, in Unix time",
                &gauges.certificate_expires,
            ),
            (
                "certificates_late",
                "Hosts whose certificate order or renewal is overdue",
                &gauges.certificates_late,
            ),
        ] {
            registry.register(name, help, gauge.clone());
        }
        gauges.register_counters(registry);
        let lost = ("access_log_lost", "Requests that are missing in access logs, by reason");
        let queries = ("dns_queries", "DNS queries, by outcome");
        let fates = ["answered", "refused", "truncated", "malformed"];
        let flushes = ("purge_flushes", "Sites flushed to free memory for purge records");
        let limits = ["distribution_limit", "quota", "mesh_limit"];
        Gauges {
            purge_flushes: by_reason(registry, flushes, limits),
            access_log_lost: by_reason(registry, lost, ["behind", "disk", "stream"]),
            dns_queries: by_reason(registry, queries, fates),
            invalidations_widened: widenings(registry),
            ..gauges
        }
    }

    fn register_counters(&self, registry: &mut Registry) {
        for (name, help, counter) in [
            ("responses_cut", "Responses aborted by purges", &self.responses_cut),
            ("disk_reads", "Objects read from the disks of the cache", &self.disk_reads),
            (
                "disk_written_bytes",
                "Bytes written to the disks of the cache",
                &self.disk_written_bytes,
            ),
            (
                "disk_objects_dropped",
                "Objects not written to a disk, because its queue was full or it failed",
                &self.disk_dropped,
            ),
            ("canary_samples", "Cache hits that the canary checked", &self.canary_samples),
            (
                "canary_violations",
                "Checked cache hits that a purge had covered",
                &self.canary_violations,
            ),
            (
                "log_lines_dropped",
                "Log lines dropped because standard error was too slow",
                &self.log_lines_dropped,
            ),
            ("panics", "Panics that the node has survived, each of them a bug", &self.panics),
        ] {
            registry.register(name, help, counter.clone());
        }
    }

    fn set_occupancy(&self, Occupancy { memory, disk }: Occupancy) {
        for (medium, all) in [("memory", memory), ("disk", disk)] {
            for (ownership, copies) in [("owned", all.owned), ("duplicate", all.duplicate)] {
                let labels = CopiesLabels { medium, ownership };
                self.cached_bytes.get_or_create(&labels).set(copies.bytes as i64);
                let age = copies.eviction_age_seconds.map_or(f64::NAN, |seconds| seconds as f64);
                self.eviction_age.get_or_create(&labels).set(age);
            }
        }
    }

    pub(super) fn set(&self, readings: &Readings) {
        self.set_occupancy(readings.occupancy);
        for (gauge, value) in [
            (&self.store_bytes, readings.store_bytes),
            (&self.store_objects, readings.store_objects),
            (&self.disk_entries, readings.disk_entries),
            (&self.disks_failing, readings.disks_failing),
            (&self.log_failing, readings.log_failing),
            (&self.fills_running, readings.fills_running),
            (&self.websockets, readings.websockets),
            (&self.log_epoch, readings.applied.epoch().into()),
            (&self.log_applied_index, readings.applied.index()),
            (&self.log_head_index, readings.head.index()),
            (&self.invalidation_entries, readings.invalidation_entries),
            (&self.fenced, readings.fenced.into()),
            (&self.peers_alive, readings.peers_alive),
            (&self.raft_is_leader, readings.leads.into()),
            (&self.raft_term, readings.term),
            (&self.certificate_expires, readings.certificate_expires),
            (&self.certificates_late, readings.certificates_late),
        ] {
            gauge.set(i64::try_from(value).unwrap_or(i64::MAX));
        }
        self.lease_age.set(readings.lease_age.map_or(f64::NAN, |age| age.as_secs_f64()));
        let [behind, disk, stream] = &self.access_log_lost;
        let queries = self.dns_queries.iter().zip(readings.dns_queries);
        let widened = self.invalidations_widened.iter().zip(readings.invalidations_widened);
        let flushes = self.purge_flushes.iter().zip(readings.purge_flushes);
        for (counter, reached) in queries.chain(widened).chain(flushes).chain([
            (behind, readings.access_log_lost[0]),
            (disk, readings.access_log_lost[1]),
            (stream, readings.access_log_lost[2]),
            (&self.responses_cut, readings.responses_cut),
            (&self.disk_reads, readings.disk_reads),
            (&self.disk_written_bytes, readings.disk_written_bytes),
            (&self.disk_dropped, readings.disk_dropped),
            (&self.canary_samples, readings.canary_samples),
            (&self.canary_violations, readings.canary_violations),
            (&self.log_lines_dropped, readings.log_lines_dropped),
            (&self.panics, readings.panics),
        ]) {
            // The counter must never fall, since another scrape may meanwhile have set a later
            // value.
            counter.inner().fetch_max(reached, Ordering::Relaxed);
        }
    }
}

/// One counter for each reason, under the same name.
fn by_reason<const N: usize>(
    registry: &mut Registry,
    (name, help): (&str, &str),
    reasons: [&'static str; N],
) -> [Counter; N] {
    let family = Family::<ReasonLabels, Counter>::default();
    registry.register(name, help, family.clone());
    reasons.map(|reason| family.get_or_create_owned(&ReasonLabels { reason }))
}

fn widenings(registry: &mut Registry) -> [Counter; 3] {
    let family = Family::<WideningLabels, Counter>::default();
    let help = "Times that invalidations by unsafe requests were widened to save memory";
    registry.register("invalidations_widened", help, family.clone());
    ["path", "directory", "site"].map(|to| family.get_or_create_owned(&WideningLabels { to }))
}
