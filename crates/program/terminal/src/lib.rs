//! What command-line programs share: output, tables, units and signals.

pub mod escape;
pub mod output;
pub mod signals;
pub mod table;
pub mod units;
