//! The cache: what is stored, whether it may be served, and how it is stored.
//!
//! The store is a port and only holds entries. [`lookup`] finds an entry in memory, [`gate`]
//! decides whether purges allow serving it, and only [`keep`] stores content.

pub mod gate;
pub mod lookup;
pub mod keep;
pub(crate) mod inventory;
pub mod describe;
pub mod slices;
pub mod rewritten;
