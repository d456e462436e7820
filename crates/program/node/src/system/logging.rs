//! Logging: one subscriber for the process, which writes to standard error.
//!
//! A thread of its own writes the lines, so a slow terminal or disk delays no request. If too many
//! lines wait, further ones are dropped and counted. Only a panic is written at once, since the
//! process may end with it.

use std::io::{BufWriter, IsTerminal, stderr};
use std::sync::OnceLock;

use clap::ValueEnum;
use model::limits::LOG_LINES_MAX;
use serde::Deserialize;
use tracing_appender::non_blocking::{ErrorCounter, NonBlocking, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry, fmt, reload};
use utoipa::ToSchema;

mod escaped;
pub(crate) mod panics;
pub(crate) mod request_line;

use escaped::Escaped;

/// How log lines look.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, ValueEnum, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LogForm {
    /// Lines of text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

impl LogForm {
    /// The form in `SHOAL_LOG`, the earlier name of `SHOAL_LOG_FORM`. Other values are no error,
    /// since some releases did not read the variable.
    pub(crate) fn of_earlier_variable() -> Option<&'static str> {
        let given = std::env::var_os("SHOAL_LOG")?;
        ["text", "json"].into_iter().find(|form| given == *form)
    }
}

/// What is logged. Each level includes those before it.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, ValueEnum, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum LogLevel {
    /// Somebody has to act.
    Error,
    /// Something works worse than it should, such as an origin that fails.
    Warn,
    /// Something has changed, such as the nodes that are alive.
    #[default]
    Info,
    /// Every request of a viewer, in one line.
    Requests,
    /// What the node does and why, for its developers.
    Debug,
}

/// What is logged, and how.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Log {
    /// How the lines look.
    pub form: LogForm,
    /// Which lines there are.
    pub level: LogLevel,
}

/// Libraries only log warnings; quinn only logs errors, since it warns of tokens that a node kept
/// from before its restart; and openraft logs nothing, since it reports every unreachable peer as
/// an error. `consensus` logs what matters.
const LIBRARIES: &str = "openraft=off,chitchat=warn,quinn=error,quinn_proto=error,sled=warn,\
    h2=warn,hyper=warn,hyper_util=warn,rustls=warn,mio=warn";

/// Counts the lines that were dropped.
static DROPPED: OnceLock<ErrorCounter> = OnceLock::new();

/// The filters for events and for lines about requests.
static FILTERS: OnceLock<[reload::Handle<Targets, Registry>; 2]> = OnceLock::new();

/// Starts logging. Lines that still wait are written when the returned guard is dropped. `RUST_LOG`
/// replaces the level, with the syntax of [`Targets`], except for lines about requests.
pub fn start(log: Log) -> WorkerGuard {
    let lines = NonBlockingBuilder::default().buffered_lines_limit(LOG_LINES_MAX);
    let (lines, guard) = lines.thread_name("log").finish(BufWriter::new(stderr()));
    let is_first = DROPPED.set(lines.error_counter()).is_ok();
    let [(for_events, first), (for_requests, second)] = filters(log.level).map(reload::Layer::new);
    FILTERS.get_or_init(|| [first, second]);
    let for_panics = Targets::new().with_target(panics::TARGET, LevelFilter::ERROR);
    let is_terminal = stderr().is_terminal();
    let layers: Vec<Lines> = vec![
        events(log.form, lines.clone(), is_terminal).with_filter(for_events).boxed(),
        events(log.form, stderr, is_terminal).with_filter(for_panics).boxed(),
        requests(log.form, lines).with_filter(for_requests).boxed(),
    ];
    let started = tracing_subscriber::registry().with(layers).try_init();
    if !is_first || started.is_err() {
        tracing::debug!("logging was started before");
    } else {
        std::panic::set_hook(Box::new(panics::report));
    }
    guard
}

/// Changes what is logged.
pub(crate) fn set_level(level: LogLevel) {
    for (handle, filter) in FILTERS.get().into_iter().flatten().zip(filters(level)) {
        // Fails only without a subscriber.
        drop(handle.reload(filter));
    }
}

/// The number of log lines that were dropped since the start.
pub(crate) fn dropped_lines() -> u64 {
    DROPPED.get().map_or(0, |dropped| dropped.dropped_lines() as u64)
}

type Lines = Box<dyn Layer<Registry> + Send + Sync>;

/// The filters for events and for lines about requests.
fn filters(level: LogLevel) -> [Targets; 2] {
    let requests = if level >= LogLevel::Requests { LevelFilter::INFO } else { LevelFilter::OFF };
    let level = match level {
        LogLevel::Error => "error",
        LogLevel::Warn => "warn",
        LogLevel::Info | LogLevel::Requests => "info",
        LogLevel::Debug => "debug",
    };
    let given = std::env::var("RUST_LOG").ok().and_then(|given| given.parse::<Targets>().ok());
    let usual = || format!("{level},{LIBRARIES}").parse().expect("targets and levels");
    let events = given.unwrap_or_else(usual).with_target(request_line::TARGET, LevelFilter::OFF);
    let events = events.with_target(panics::TARGET, LevelFilter::OFF);
    [events, Targets::new().with_target(request_line::TARGET, requests)]
}

/// All lines but those about requests.
fn events<W>(form: LogForm, lines: W, is_terminal: bool) -> Lines
where
    W: for<'a> MakeWriter<'a> + Send + Sync + 'static,
{
    let has_colours = is_terminal && form == LogForm::Text;
    let layer = fmt::layer().with_writer(Escaped { lines, has_colours }).with_ansi(false);
    match form {
        LogForm::Text => layer.with_target(false).boxed(),
        LogForm::Json => layer.json().boxed(),
    }
}

/// One line for each request of a viewer.
fn requests(form: LogForm, lines: NonBlocking) -> Lines {
    let layer = fmt::layer().with_writer(Escaped { lines, has_colours: false }).with_ansi(false);
    match form {
        LogForm::Text => layer.event_format(request_line::Columns).boxed(),
        LogForm::Json => layer.json().boxed(),
    }
}

#[cfg(test)]
mod tests;
