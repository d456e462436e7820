//! The object store: cached objects in memory, and on disks under it, within byte budgets.
//!
//! A store returns the last value stored under a key, or nothing. It knows no HTTP and no purges:
//! its callers decide at every read whether an object may still be served.

mod table;
mod evicted;
mod occupancy;
mod promotion;
mod weigh;
mod lingering;
pub mod memory;
mod disk;
mod store;

#[doc(hidden)]
pub use disk::fuzzing;
pub use disk::{Condition, DiskOptions, DiskStatus, Surroundings, Verified};
pub use evicted::Eviction;
pub use memory::Memory;
pub use store::Store;
pub use weigh::Weigh;
