//! Answers DNS queries for the zone in which distributions have names.
//!
//! [`Sites`] decides what a name leads to, for whom. Here are only messages and sockets: UDP in one
//! task, which never needs more than one processor, and a bounded number of TCP connections. It
//! knows one zone, sends nobody elsewhere, and answers nothing that was not asked.

mod zone;
mod sites;
mod answer;
mod pace;
mod desk;
mod udp;
mod tcp;
mod server;
mod probe;

pub use answer::Transport;
pub use desk::Counts;
pub use probe::{PORT, probe, socket_toward};
pub use server::{DnsError, Server};
pub use sites::{Sites, Told, Wanted};
pub use zone::{BadZone, Zone};

#[cfg(test)]
mod tests;
