//! Resizes and converts JPEG, PNG and WebP.
//!
//! Only confined child processes read an image: a thread could not be stopped, and a failed
//! allocation would end the node. One reads the header, from which the job's memory is estimated, and
//! a second computes the result. [`Workers`] starts them, and [`run_if_worker`] is their `main`.

mod pixels;
mod geometry;
mod colour;
mod metadata;
mod decode;
mod encode;
mod estimate;
mod convert;
mod sandbox;
mod worker;
mod process;
mod queue;
mod workers;

pub use worker::run_if_worker;
pub use workers::Workers;
