//! Turns on the features of libraries that only tests and the testbed need.
//!
//! Cargo compiles a library again for each set of features. This crate is a default member of the
//! workspace, so `cargo run` has the same sets as `cargo test --workspace`. No crate depends on it:
//! `cargo build --package shoal` and `cargo install` leave these features out.

// Cargo warns of a dependency that no code names.
use {hyper_util as _, nix as _, regex_syntax as _, serde_json as _, tokio as _, url as _};
