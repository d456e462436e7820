//! The ports for viewers, operators and resolvers, and their sockets.

pub(crate) mod ports;
pub(crate) mod viewers;
pub(crate) mod name_server;
pub(crate) mod sockets;
