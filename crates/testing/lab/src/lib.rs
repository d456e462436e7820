//! Nodes in memory, for tests, the simulator and the benches. It is no part of the program.
//!
//! A [`Lab`] is a mesh of such nodes with a scripted origin, one clock and one thread.

#![expect(clippy::unwrap_used, reason = "only tests run it, and a panic fails them")]

mod viewer;
mod origin;
mod wires;
mod stand_ins;
mod large;
mod store;
mod credentials;
mod functions;
mod images;
mod node;
mod mesh;

pub use large::{Large, Ranges};
pub use mesh::{ALIAS, Lab, SECRET, attributes};
pub use node::{NodeParts, node};
pub use origin::{Gate, Reply, Script, Seen};
pub use stand_ins::{Capitals, Granted, Stamps};
pub use store::MemoryStore;
pub use viewer::{Ask, Viewer, fields};
pub use wires::{Asked, Fault, Wires, head};
