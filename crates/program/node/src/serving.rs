//! What the node provides for requests of viewers, and what it records of them.

pub(crate) mod authenticator;
pub mod countries;
pub(crate) mod cache;
pub(crate) mod cache_shares;
pub mod trial;
pub(crate) mod journal;
pub(crate) mod needs;
pub(crate) mod canary;
pub(crate) mod history;
