//! Asks the Linux kernel how far viewers are, and gives it the addresses that routers announce.
//!
//! Both use netlink, whose calls return at once. Nothing here decides what is measured or
//! announced.

mod address;
mod exchange;
mod connections;
mod device;

pub use connections::{Connection, connections};
pub use device::Device;
pub use exchange::NetlinkError;
