//! Tests of the API as its callers use it: each route, each refusal, and the OpenAPI document.
//!
//! Every test sends HTTP requests to the whole router, including access control. The backend behind
//! it has a real log.

mod resources;
mod console;
mod distributions;
mod certificates;
mod authority;
mod document;
mod generate;
mod invalidations;
mod mesh;
mod invites;
mod refusals;
mod rights;
mod screening;
mod owners;
