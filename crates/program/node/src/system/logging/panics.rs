//! Panics: each is one line in the log, and counted. Most end only one task, so a node that has
//! them would otherwise look healthy.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::panic::PanicHookInfo;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use model::redact;

/// The target of these lines.
pub(super) const TARGET: &str = "panic";

static COUNT: AtomicU64 = AtomicU64::new(0);

/// The number of panics since the start.
pub(crate) fn count() -> u64 {
    COUNT.load(Relaxed)
}

/// The panic hook. Tests and operators search for "panicked at", as Rust's own hook words it.
pub(super) fn report(panic: &PanicHookInfo<'_>) {
    COUNT.fetch_add(1, Relaxed);
    let place = panic.location().map(ToString::to_string).unwrap_or_default();
    let cause = redact::credentials(panic.payload_as_str().unwrap_or("no message"));
    // Only with `RUST_BACKTRACE`.
    let backtrace = Backtrace::capture();
    let is_captured = backtrace.status() == BacktraceStatus::Captured;
    let thread = std::thread::current();
    tracing::error!(
        target: TARGET,
        thread = thread.name(),
        backtrace = is_captured.then(|| display(&backtrace)),
        "panicked at {place}: {cause}"
    );
}
