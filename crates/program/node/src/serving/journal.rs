//! Records each answered request, and how origins answer: in counters for metrics and status, and
//! in the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use flow::Change;
use functions::Counts;
use machine::{microseconds, precedence};
use model::{CacheKey, Moment, NodeName, Tier};
use ports::{Account, CheckOutcome, OriginReport, OutageChange};
use wire::exchange::Sample;
use wire::gossip::Served;
use wire::traffic::Calls;

use crate::serving::canary::Canary;
use crate::system::logging::request_line;

use origins::Origins;

mod origins;

/// Counts and logs answered requests.
pub(crate) struct Journal {
    metrics: Arc<telemetry::Metrics>,
    canary: Arc<Canary>,
    requests: [AtomicU64; 3],
    hits: [AtomicU64; 3],
    /// Write down requests of viewers.
    pub(crate) access_logs: telemetry::Keeper,
    /// Traffic and failed requests on disk.
    pub(crate) history: Arc<telemetry::History>,
    lost_by_streams: Arc<AtomicU64>,
    /// The share of viewers' requests that are traced, as the bits of an `f64`.
    traced: AtomicU64,
    /// How the origins answer.
    pub(crate) origins: Arc<Origins>,
    /// Runs functions, and counts their calls.
    pub(crate) functions: Arc<functions::Engine>,
}

impl Journal {
    /// Also counts in `metrics`, and lets `canary` pick hits.
    pub(crate) fn new(
        metrics: Arc<telemetry::Metrics>,
        canary: Arc<Canary>,
        (access_logs, lost_by_streams): (telemetry::Keeper, Arc<AtomicU64>),
        history: Arc<telemetry::History>,
        traced: f64,
    ) -> Journal {
        let (requests, hits) = Default::default();
        let (origins, functions) = (Arc::default(), Arc::default());
        Journal {
            metrics,
            canary,
            requests,
            hits,
            access_logs,
            history,
            lost_by_streams,
            traced: AtomicU64::new(traced.to_bits()),
            origins,
            functions,
        }
    }

    /// Changes the share of viewers' requests that are traced.
    pub(crate) fn set_traced(&self, share: f64) {
        self.traced.store(share.to_bits(), Ordering::Relaxed);
    }

    /// What became of the calls of each function.
    pub(crate) fn function_calls(&self) -> Vec<(String, Calls)> {
        let all = self.functions.counts().into_iter().map(|(name, counts)| {
            let micros = u64::try_from(counts.time.as_micros()).unwrap_or(u64::MAX);
            let Counts { calls, failures, .. } = counts;
            (name.to_string(), Calls { calls, failures, micros })
        });
        all.collect()
    }

    /// The number of requests that are missing in access logs: they came too fast, or the disk or a
    /// stream refused them.
    pub(crate) fn lost(&self) -> [u64; 3] {
        let [behind, disk] = self.access_logs.lost();
        [behind, disk, self.lost_by_streams.load(Ordering::Relaxed)]
    }

    /// The number of requests and hits so far, by tier.
    pub(crate) fn served(&self) -> [Served; 3] {
        Tier::ALL.map(|tier| {
            let count = |of: &[AtomicU64; 3]| of[tier as usize].load(Ordering::Relaxed);
            Served { requests: count(&self.requests), hits: count(&self.hits) }
        })
    }
}

impl ports::Journal for Journal {
    fn wants_trace(&self) -> bool {
        let share = f64::from_bits(self.traced.load(Ordering::Relaxed));
        share > 0.0 && rand::random::<f64>() < share
    }

    fn wants_clue(&self, stem: u64, key: &CacheKey, now: Moment) -> Option<u32> {
        self.access_logs.samples().weight(stem, key, now)
    }

    fn wants_sample(&self) -> bool {
        self.canary.is_due()
    }

    fn sample(&self, judge: NodeName, sample: Sample) {
        self.canary.pick(judge, sample);
    }

    fn origin_answered(&self, report: &OriginReport<'_>) {
        self.origins.count(report);
        self.history.add_origin_traffic(report.distribution, 1, 0);
    }

    fn outage_changed(&self, changed: &OutageChange<'_>) {
        let OutageChange { site: distribution, origin, change, cause } = changed;
        match *change {
            Some(flow::health::Change::Fails { requests, failed }) => {
                tracing::warn!(%distribution, %origin, failed, requests, "an origin fails: {cause}");
            }
            Some(flow::health::Change::Works { requests, failed, lasted }) => tracing::info!(
                %distribution, %origin, failed, requests,
                "an origin works again after {}", model::duration::format_compact(lasted)
            ),
            None => tracing::warn!(%distribution, %origin, "an origin still fails: {cause}"),
        }
    }

    fn origin_sent(&self, site: &model::DistributionName, bytes: u64) {
        self.history.add_origin_traffic(site, 0, bytes);
    }

    fn new_request_id(&self) -> Option<http::HeaderValue> {
        Some(telemetry::new_request_id())
    }

    /// Recoveries are warnings too, since `shoal serve` logs nothing less.
    fn origin_changed(&self, server: &str, change: Change) {
        match change {
            Change::Opened(fault) => {
                tracing::warn!("asking {server} only now and then until it works again: {fault}")
            }
            Change::Closed => tracing::warn!("asking {server} as before"),
        }
    }

    fn check_changed(&self, site: &model::DistributionName, origin: &str, outcome: &CheckOutcome) {
        match outcome {
            CheckOutcome::Up => tracing::warn!(%site, %origin, "an origin passes its health check"),
            CheckOutcome::Redirected(to) => tracing::warn!(
                %site, %origin,
                "a health check passes only as a redirect to {to}: exempt its path at the origin"
            ),
            CheckOutcome::Failed(cause) => {
                tracing::warn!(%site, %origin, "a health check has failed: {cause}");
            }
            CheckOutcome::Down(cause) => {
                tracing::warn!(%site, %origin, "an origin is down by its health check: {cause}");
            }
        }
    }

    fn redirect_not_followed(&self, site: &model::DistributionName, server: &str, cause: &str) {
        tracing::warn!(%site, "a redirect to {server} is not followed: {cause}");
    }

    fn record(&self, mut account: Box<Account>) {
        if account.request_id.is_none() && telemetry::is_recorded(&account) {
            account.request_id = self.new_request_id().map(Arc::new);
        }
        if let Some(target) = &account.target {
            self.origins.asked(target, account.tier);
        }
        let tier = account.tier as usize;
        self.requests[tier].fetch_add(1, Ordering::Relaxed);
        if account.is_hit() {
            self.hits[tier].fetch_add(1, Ordering::Relaxed);
            precedence::note_hit(account.began.plus(account.took));
        }
        self.metrics.record(&account);
        request_line::log(&account);
        tracing::debug!(
            tier = %account.tier,
            method = %account.method,
            viewer = account.viewer.as_ref().map(tracing::field::display),
            host = account.host.as_ref().map(tracing::field::display),
            path = account.path.as_ref().map(tracing::field::display),
            status = account.status.as_u16(),
            verdict = ?account.verdict,
            source = ?account.source,
            collapsed = account.collapsed,
            detail = account.detail,
            protocol = account.protocol.as_ref().map(tracing::field::debug),
            sent_bytes = account.sent_bytes,
            received_bytes = account.received_bytes,
            broken_by = account.broken_by.as_ref().map(tracing::field::debug),
            time_to_head_us = microseconds(account.time_to_head),
            took_us = microseconds(account.took),
            "answered"
        );
        self.access_logs.record(account);
    }
}
