//! How an origin is treated: how hard it may be asked, when not at all, and who is asked instead.
//!
//! Everything here is a decision: the caller hands in what happened, the time and a random number,
//! and does what it is told. Nothing waits, and nothing knows HTTP beyond "it worked" or why not.

mod fault;
mod latency;
mod breaker;
mod checks;
mod failures;
mod budget;
mod backoff;
mod retry_after;
mod hedge;
mod choice;
pub mod pool;
mod addresses;
mod bounds;
mod queue;

pub mod adaptive;
pub mod share;
pub mod quota;
mod reloads;
mod reachability;
pub mod nearest;
pub mod ways;
pub mod health;
pub mod rate_limit;
pub mod origin_budget;

pub use addresses::Addresses;
pub use backoff::backoff;
pub use bounds::is_public;
pub use bounds::{Bounds, Forbidden};
pub use breaker::{Admission, Breaker, Change, Light, Pass};
pub use budget::Budget;
pub use checks::Checks;
pub use choice::{Choice, choose};
pub use failures::Failures;
pub use fault::Fault;
pub use hedge::{hedge_after, substitute_after};
pub use latency::Latencies;
pub use queue::{Priority, Queue};
pub use reachability::Reachability;
pub use reloads::Reloads;
pub use retry_after::retry_after;
