//! A mesh on this machine for tests and the demo: real node processes, an origin that names the
//! version of its content, a network with faults, and viewers that check every response.
//!
//! The tests of the program, its benches and the testbed use it.

mod mesh;
mod spec;
mod process;
mod panics;
mod ports;
pub mod cost;
mod bottleneck;
mod matrix;
mod relay;
mod origin;
mod sight;
mod names;
pub mod demo;

pub use bottleneck::{Bottleneck, Counters, Protocol, Queue};
pub use http_client as client;
pub use matrix::{Arrival, Link, Matrix, Pace, Route, Shape, Way};
pub use mesh::LocalMesh;
pub use names::resolve;
pub use origin::{Asked, Etag, Hold, Manner, Origin, Ranges};
pub use panics::{CheckedChild, PanicCheck, first_panic};
pub use ports::free as free_port;
pub use process::Process;
pub use relay::Wires;
pub use sight::{End, Sight, look};
pub use spec::Spec;
