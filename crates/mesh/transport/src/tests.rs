//! Tests of nodes that communicate over the loopback interface: acceptance, refusal, loss and
//! return.
//!
//! Sockets are this crate's subject, so its tests may open them. They wait for events, never for a
//! fixed time.

mod calls;
pub(crate) mod fixture;
mod enrol;
mod large;
mod loss;
mod welcome;
