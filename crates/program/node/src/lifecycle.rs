//! The life of the process: checks before it starts, its background tasks, and reloads, restarts
//! and stops.

pub mod check;
pub(crate) mod background;
pub(crate) mod control;
pub(crate) mod reload;
pub mod restart;
pub(crate) mod stopping;
