//! What a machine without a certificate and a node say to each other, and how they prove that they
//! know a join secret.

pub(crate) mod message;
pub(crate) mod secret;
