//! Decides which node owns a key, which node or origin a request goes to next, and which edge a
//! viewer is sent to.
//!
//! A [`View`] is built from the roster in the log and the sizes of the caches, so nodes agree on the
//! owners. Gossip also says which nodes are alive, and [`walk()`] skips dead owners. Two nodes with
//! different views may cause a second fetch, never a wrong response. Read the files in the order of
//! the `mod` lines. Nothing here waits, uses randomness or reads a clock.

mod owner;
mod seat;
mod ring;
mod weighted;
pub mod view;
pub mod walk;
mod run;
pub mod routing;
pub mod regions;

pub use owner::Shields;
pub use ring::CAPACITY_ORDINARY;
pub use run::{RUN_SLICES, is_spread, run_key};
pub use seat::Seat;
pub use view::View;
pub use walk::{Hop, Walk, walk};
pub use weighted::{CacheSizes, Owners, Weights};
