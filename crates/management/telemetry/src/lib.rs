//! What a node reports: access logs, statistics of the last hour and their history, metrics,
//! webhooks, and exporters for real-time logs (Kinesis) and traces (OTLP).
//!
//! The thread on which a request ends counts it and formats its log line, in a shard of its own. One
//! thread merges the shards' sums, ranks a sample of the requests, and writes the files. Nobody waits
//! for it: if it falls behind, totals stay exact, and lines that have no room are counted as lost.

mod sums;
mod shard;
mod line;
mod columns;
mod record;
mod format;
mod sheet;
mod directory;
mod writer;
mod load;
mod traffic;
mod samples;
mod history;
mod keeper;
mod metrics;
mod endpoint;
mod kinesis;
mod otlp;
pub mod webhook;

#[cfg(test)]
mod tests;

pub use directory::{Directory, is_access_log};
pub use endpoint::Endpoint;
pub use history::{History, HistoryError, HistoryOptions};
pub use keeper::{Keeper, Options};
pub use kinesis::Streams;
pub use line::new_request_id;
pub use metrics::{Answers, Metrics, OriginReading, Readings};
pub use otlp::{Traces, TracingSettings};
pub use samples::Samples;
pub use sums::{Sums, is_recorded};
pub use traffic::Traffic;
pub use writer::Sink;
