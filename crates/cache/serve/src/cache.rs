//! The cache: what is stored, whether it may be served, and how it is stored.
//!
//! The store is a port and only holds entries. [`lookup`] finds an entry in memory, [`gate`]
//! decides whether purges allow serving it, and only [`keep`] stores content.

pub(crate) mod gate;
pub(crate) mod lookup;
pub(crate) mod keep;
pub(crate) mod ownership;
pub(crate) mod inventory;
pub(crate) mod describe;
pub(crate) mod slices;
pub(crate) mod unconfirmed;
pub(crate) mod rewritten;
