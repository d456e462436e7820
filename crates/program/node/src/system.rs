//! What the process gets from its machine: time, memory, files, an address, logging and systemd.

pub(crate) mod allocator;
pub(crate) mod files;
pub mod advertise;
pub(crate) mod own_address;
pub mod logging;
pub(crate) mod systemd;
pub(crate) mod exit;
