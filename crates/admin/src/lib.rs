//! The admin port of a node: a JSON API with an OpenAPI document, probes and metrics, over axum.
//!
//! [`Door`] decides who has access, `api` has the routes, [`view`] the format of requests and
//! answers, and [`Problem`] that of refusals. The program implements the [`Backend`], the port
//! through which the API reaches the node. Nothing here decides about purges or distributions:
//! commands go to the log, and its answers are passed on.

mod door;
mod entrance;
mod line;
mod auth;
mod token;
mod page;
mod backend;
mod problem;
mod api;
mod extract;
mod demand;
mod error;

#[cfg(test)]
mod testing;

pub use api::openapi;
pub use auth::Access;
pub use backend::{Backend, Readiness};
pub use door::{Door, Protection};
pub use error::AdminError;
pub use problem::Problem;
pub use token::Token;
