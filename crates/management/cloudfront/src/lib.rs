//! CloudFront's API (version 2020-05-31), as a thin layer over [`manage`].
//!
//! A request is parsed from `xml` into a `shape`, and `translate`d into a native document, which is
//! all that requests depend on. The shape is stored beside it as a record, so that a client reads
//! back what it wrote. A document without a current record is shown as `derive` reads it.

mod error;
mod json;
mod xml;
mod shape;
mod id;
mod managed;
mod translate;
mod derive;
mod call;
mod store;
mod operation;
mod routes;
mod signed;
pub mod import;

pub use call::{Request, Response};
pub use error::Error;
pub use routes::{PREFIX, answer, error_response};
pub use signed::{answer_forwarded, answer_signed, refuse, secret};
pub use xml::parse as parse_xml;

#[cfg(test)]
mod tests;
