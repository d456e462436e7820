//! HTTP/3 (RFC 9114): the protocol is our own, over QUIC by quinn.
//!
//! Parsing and writing are pure functions without sockets: a stream's frames ([`frame`]), their
//! compressed fields ([`qpack`]), and what a request says ([`head`]).
//! Around them is a thin shell: one task per connection ([`connection`]), in which
//! requests begin; those that have to wait continue in tasks of their own ([`exchange`]).
//!
//! A stream's bytes stay in QUIC's receive windows until they are needed, and what is too long is
//! refused by its length, before it arrives. So the windows bound what a viewer can make us hold.

pub(crate) mod listen;

mod body;
pub(crate) mod code;
mod connection;
pub(crate) mod control;
mod exchange;
pub(crate) mod frame;
pub(crate) mod head;
pub(crate) mod inbound;
pub(crate) mod input;
mod link;
mod outbound;
pub(crate) mod qpack;
mod upload;
pub mod viewer;
