//! HTTP connections of viewers.
//!
//! A [`Listener`] turns viewers' messages into `serve`'s requests, and `serve`'s responses into
//! messages for viewers: HTTP/1 by strict code of our own, HTTP/2 by h2. HTTP/3 by our own
//! code over quinn. Bodies are streamed with backpressure, and an incomplete one never looks
//! complete.
//!
//! Nothing here decides about caching, placement or freshness. A request is only refused here if it
//! is not one unambiguous HTTP message within our limits.

mod listen;
mod limits;
mod places;
mod shutdown;
mod handover;
mod caller;
mod terms;
mod going_away;
mod socket;
mod proxy_header;
mod tls;
mod connection;
mod refusal;
mod clock;
mod uptake;
mod priority;
mod scheduler;
mod interims;
mod names;
mod target;
mod output;
mod huffman;
mod prefix_integer;
mod response;
mod http1;
mod http2;
mod http3;
mod heads;
mod error;
#[doc(hidden)]
pub mod fuzzing;

pub use edge::ResponseFuture;
pub use error::GatewayError;
pub use http3::viewer as http3_viewer;
pub use interims::Interims;
pub use limits::Limits;
pub use listen::{Listener, serve};
pub use shutdown::Shutdown;
pub use terms::{Settings, Visit};
pub use tls::certificate::Certificate;
pub use tls::certificates::Certificates;
pub use tls::error::CertificateError;
pub use tls::files::{CertificateFile, CertificateFiles, FileError};
pub use tls::operators::accept_operators;
pub use tls::pair::Pair;
pub use tls::tickets::SessionKeys;
pub use tls::watched::WatchedCertificate;

#[cfg(test)]
mod tests;
