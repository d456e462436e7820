//! What an edge does about the certificates that the mesh orders, decided from the replicated
//! state. [`crate::acme`] has what the state keeps of orders.

pub mod next;
mod rate_limit;

pub use rate_limit::{FirstIssued, RateLimit};
