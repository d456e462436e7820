//! Assembles the journal of requests with its access logs, real-time logs and traces.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use machine::Machine;
use model::RealTimeLogConfig;
use model::evidence::Room;
use ports::Account;
use telemetry::{Streams, Traces};

use crate::config::Config;
use crate::serving::canary::Canary;
use crate::serving::countries::Atlas;
use crate::serving::journal::Journal;

/// Counts requests, and writes them down or has them sent through `origins`.
pub(super) fn journal(
    config: &Config,
    metrics: &Arc<telemetry::Metrics>,
    canary: &Arc<Canary>,
    origins: Arc<dyn ports::Origins>,
    countries: Arc<Atlas>,
) -> anyhow::Result<Arc<Journal>> {
    let history = Arc::new(telemetry::History::new(&config.history, countries));
    let lost = Arc::new(AtomicU64::new(0));
    let node = config.name.as_str().to_owned();
    let traces = config.tracing.clone();
    let traces = traces.map(|to| Traces::new(to, node.clone(), origins.clone()));
    let streams = Streams::new(origins, config.origins.credentials()?, lost.clone());
    let access_logs = telemetry::Keeper::start(telemetry::Options {
        edge: node,
        directory: config.access_logs.clone(),
        sink: Box::new(Elsewhere { streams, traces }),
        history: Some(history.clone()),
        room: Room {
            memory_bytes: config.cache.memory_bytes,
            disk_bytes: config.cache.disks.iter().map(|disk| disk.bytes).sum(),
        },
        now: || (Machine.now(), Machine.since_1970()),
    })?;
    let traced = config.tracing.as_ref().map_or(0.0, |tracing| tracing.share);
    let (metrics, canary) = (metrics.clone(), canary.clone());
    Ok(Arc::new(Journal::new(metrics, canary, (access_logs, lost), history, traced)))
}

/// Where records of requests are sent.
struct Elsewhere {
    streams: Streams,
    traces: Option<Traces>,
}

impl telemetry::Sink for Elsewhere {
    fn stream(&mut self, log: &RealTimeLogConfig, record: Vec<u8>) {
        self.streams.send(log, record);
    }

    fn trace(&mut self, account: &Account, ended: Duration) {
        if let Some(traces) = &self.traces {
            traces.send(account, ended);
        }
    }
}
