//! Resizes and converts JPEG, PNG and WebP.
//!
//! Each image has a child process of its own: a thread could not be stopped, and a failed
//! allocation would end the node. [`Workers`] starts them, and [`run_if_worker`] is their `main`.

mod pixels;
mod decode;
mod geometry;
mod colour;
mod encode;
mod worker;
mod queue;
mod workers;

pub use worker::run_if_worker;
pub use workers::Workers;
