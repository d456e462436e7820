//! Adapters: connect `serve` (requests), `follow` (commands) and the Raft group with each other.
//!
//! The program and the simulator use the same adapters, so the simulator tests the code that runs
//! in production. What must differ between them (clock, disk, network) is passed in.

mod ledger;
mod cache_port;
mod raft;
mod node;
mod voters;
pub mod secrets;
mod hand_over;
mod retirement;
pub mod succession;
pub mod outdated;
mod flushes;
mod upkeep;

pub use cache_port::CachePort;
pub use hand_over::hand_over;
pub use ledger::Ledger;
pub use node::{Node, Retirements};
pub use raft::{Applied, RaftGroup};
pub use retirement::release_vote;
pub use upkeep::upkeep;
