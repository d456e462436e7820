//! Content codings: compresses bodies piece by piece.
//!
//! Callers decide whether and for whom a body is encoded. This crate knows no HTTP, no cache and no
//! tasks, and holds no more of a body than its encoder's window.

mod codecs;

pub use codecs::Codecs;
