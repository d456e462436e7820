//! A node: its configuration, and the wiring of all other crates into one process.
//!
//! [`run`] starts the parts in order. `mesh` answers other nodes, and `routing` feeds the name
//! server. The public modules are those that commands use without a running node.

mod run;
mod access_keys;
mod admin_backend;
mod audit_file;
mod authenticator;
pub mod advertise;
mod allocator;
mod background;
mod belonging;
mod cache_shares;
mod canary;
mod certificate_wait;
mod certificates;
pub mod certify;
pub mod check;
mod commit;
pub mod config;
mod control;
pub mod countries;
pub mod directory;
pub mod enrol;
mod exit;
mod files;
mod foundation;
pub mod host;
mod join;
mod journal;
mod leaving;
pub mod logging;
pub mod lost_log;
pub mod member_file;
mod mesh;
pub mod migration;
mod name_server;
mod news;
mod orders;
mod ports;
mod queries;
mod reload;
mod renewal;
pub mod restart;
mod routing;
mod seeds;
mod services;
mod session_keys;
pub mod shelf;
mod sockets;
mod stopping;
mod systemd;
pub mod trial;
mod vault;
mod viewers;
mod ways;

pub use run::run;
