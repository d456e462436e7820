//! The admin port of a node: a JSON API with an OpenAPI document, probes and metrics, over axum.
//!
//! [`Door`] listens, `auth` authenticates, and each route in `api` parses a request and calls
//! [`manage`], which decides. Its errors become a [`Problem`].

mod door;
mod entrance;
mod admission;
mod line;
mod access;
mod account;
mod auth;
mod rules;
mod token;
mod console;
mod problem;
mod aws;
mod api;
mod routes;
mod extract;
mod screened;
mod error;

#[cfg(test)]
mod testing;

pub use access::Access;
pub use api::openapi;
pub use door::Door;
pub use entrance::Protection;
pub use error::AdminError;
pub use problem::Problem;
pub use token::Token;
