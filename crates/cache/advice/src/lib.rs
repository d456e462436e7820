//! Advice on settings: what would let the caches answer more requests, and how many more.
//!
//! Nodes remember some of their viewers' requests ([`model::evidence`]). [`advise`] looks in them
//! for the usual causes of misses, replays them under other settings, and tells which of these
//! bring something. It only changes what the requests show to make no difference for viewers.

mod scope;
mod change;
mod switch;
mod trace;
mod shelf;
mod replay;
mod sameness;
mod key_parts;
mod sharing;
mod lifetimes;
mod failures;
mod purges;
mod search;
mod words;
mod forecast;

pub use change::Change;
pub use forecast::{Forecast, foretell};
pub use purges::{Purge, Repetition, repetitions};
pub use scope::Scope;
pub use search::{Advice, Gain, Report, advise};
pub use switch::Switch;

#[cfg(test)]
mod tests;
