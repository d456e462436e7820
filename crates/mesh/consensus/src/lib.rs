//! The Raft group of a mesh (openraft) on disk (sled): it agrees on one ordered log of opaque
//! commands.
//!
//! This crate does not know what a command means: a [`Machine`] applies commands, and a [`Network`]
//! carries messages; callers provide both. Every node of the mesh opens a [`Group`]. A node that is
//! not a member of the Raft group sends nothing in it, and stores the log in its [`Journal`]
//! instead.
//!
//! A command goes through [`Group::propose`], is written to disk (`log_store`), replicated to a
//! quorum (`network`, `rpc`), and applied by [`Machine::apply`]. A new member first gets a snapshot
//! in parts (`transfer`), then the log, then a vote (`autopilot`). When most voters have lost their
//! disks, a remaining one can continue alone (`recovery`).

pub mod autopilot;
pub mod compaction;
mod corruption;
mod directory;
mod disk;
mod error;
mod export;
mod fault;
mod group;
mod journal;
mod log_store;
mod machine;
mod mark;
mod medium;
mod memory;
mod network;
mod raft;
mod records;
mod recovery;
mod role;
mod rollback;
mod rpc;
mod snapshot_file;
mod timings;
mod transfer;
mod tree;

#[cfg(test)]
mod mesh;

pub use disk::identity::Claim;
pub use error::{ChangeError, ConsensusError, Distrust, ProposeError};
pub use export::Export;
pub use fault::is_full;
pub use group::{Group, Options};
pub use journal::{Journal, Kept};
pub use machine::{Install, Machine};
pub use memory::MemoryDisk;
pub use network::{Network, Unreachable};
pub use recovery::Remains;
pub use role::Role;
pub use rpc::granted_pre_vote;
pub use timings::Timings;
