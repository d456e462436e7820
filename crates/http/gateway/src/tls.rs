//! HTTPS: TLS for viewers' connections, with the certificate and the terms that belong to the name
//! in the ClientHello (SNI).
//!
//! [`certificates`] has the certificates of this node by name, and can be replaced at any time.
//! They come from [`files`]. `serve` knows which terms a name has. A handshake without a name, or
//! for one that has no certificate or no distribution, is ended: there is no default certificate.

pub(crate) mod certificate;
pub(crate) mod pair;
pub(crate) mod certificates;
pub(crate) mod files;
pub(crate) mod watched;
pub(crate) mod operators;
pub(crate) mod tickets;
pub(crate) mod settings;
pub(crate) mod error;
mod chain;
pub(crate) mod challenge;
mod revocation;
pub(crate) mod client_certificate;
pub(crate) mod handshake;
pub(crate) mod quic;

#[cfg(test)]
mod tests;
