//! What a node reports: access logs, statistics of the last hour and their history, metrics,
//! webhooks, and exporters for real-time logs (Kinesis) and traces (OTLP).
//!
//! A thread that answers requests only pushes the account of each into a ring of its own. One
//! thread reads all rings, and does everything else. If it falls behind, accounts are lost and
//! counted; nobody ever waits for it.

mod rings;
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

pub use directory::Directory;
pub use endpoint::Endpoint;
pub use history::{History, HistoryError, HistoryOptions, is_recorded};
pub use keeper::{Keeper, Options};
pub use kinesis::Streams;
pub use line::new_request_id;
pub use metrics::{Answers, Metrics, OriginReading, Readings};
pub use otlp::{Traces, TracingSettings};
pub use samples::Samples;
pub use traffic::Traffic;
pub use writer::Sink;
