//! What happened to the requests of viewers: access logs, and the last hour in figures.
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
mod keeper;

#[cfg(test)]
mod tests;

pub use directory::Directory;
pub use keeper::{Keeper, Options};
pub use samples::Samples;
pub use traffic::Traffic;
pub use writer::Sink;
