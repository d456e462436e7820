//! Asks the Linux kernel how far viewers are and who owns a socket, and gives it the addresses that
//! routers announce.
//!
//! All use netlink, whose calls return at once. Nothing here decides what is measured or announced.

mod address;
mod exchange;
mod connections;
mod device;
mod owner;

pub use connections::{Connection, connections};
pub use device::Device;
pub use exchange::NetlinkError;
pub use owner::socket_owner;
