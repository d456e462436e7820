//! What the steps of a request need from outside, as traits, and the data that crosses them.
//!
//! The crates that do I/O implement these traits, and need neither `serve` nor `edge`.

pub mod body;
mod boxed;
mod connection;
mod origin_headers;
pub mod resolved;
pub mod entry;
pub mod account;
mod traits;

pub use account::{Account, Said, Trace};
pub use body::{Body, BodyError, BodyStream, Chunk};
pub use boxed::boxed;
pub use connection::{
    CertificateError, Channel, Handshake, ViewerChain, ViewerConnection, authenticates_connection,
    continues_handshake,
};
pub use entry::{CachedResponse, Derived, DerivedKind, Entry, HITS_MAX, Selectors};
pub use origin_headers::OriginHeaders;
pub use policy::{Scheme, TlsTerms};
pub use traits::{
    Authenticator, CheckOutcome, Countries, Demand, Encoder, Encoders, FunctionCall, FunctionFault,
    Functions, Host, ImageClient, ImageJob, ImageProcessor, Interim, Journal, JwtKey, Knowledge,
    Ledger, Members, Mesh, Mirrored, NoCountries, Noted, OriginAnswer, OriginError, OriginReport,
    OriginRequest, Origins, OutageChange, Outline, Ownership, Page, PeerAnswer, PeerError, Peers,
    Purged, Purger, RelayFrames, SiteKeys, Store, ViewerCertificates,
};
