//! A node: its configuration, and the wiring of all other crates into one process.
//!
//! [`run`] starts the parts in order. `mesh` answers other nodes, and `routing` feeds the name
//! server. The public modules are those that commands use without a running node.

mod run;
mod admin_backend;
mod lifecycle;
mod listeners;
mod services;
mod queries;
mod routing;
mod serving;
mod cluster;
mod mesh;
mod data;
pub mod config;
mod system;

pub use cluster::enrol;
pub use config::families;
pub use data::{directory, lost_log, member_file, migration, shelf};
pub use lifecycle::{check, restart};
pub use run::run;
pub use serving::{countries, trial};
pub use system::{advertise, logging};
