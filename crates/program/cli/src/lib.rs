//! The command line: `cli` parses it, `command` has one module for each command, and `client` calls
//! the admin API.
//!
//! It is a library so that the testbed can run the same program.

mod cli;
mod client;
mod command;

pub use cli::{definition, main};
