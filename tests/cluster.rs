//! The cluster, as its operators and viewers meet it: real processes, real certificates, real
//! disks, SIGKILL.
//!
//! Each file is a theme, each test a promise. A [`stage::Stage`] is one mesh; tests that break
//! nothing share one. Nothing here waits for time to pass: every wait is for something to be seen,
//! with a deadline.

pub(crate) mod stage;
mod viewers;
pub(crate) mod program;
pub(crate) mod operator;
mod readers;
mod join_secret;
mod judge;
pub(crate) mod serve_process;
mod markdown;

mod shared;
mod origin_load;
mod keys;
mod named_policies;
mod tokens;
mod history;
mod settings;
mod foreign_text;
mod site_directories;
mod functions;
mod large;
mod deaths;
mod silence;
mod quorum;
mod recovery;
mod regions;
mod retirement;
mod replacement;
mod slow_nodes;
mod lost_logs;
mod copied_logs;
mod log_space;
mod small_meshes;
mod lone_node;
mod addresses;
mod procedures;
mod restarts;
mod service;
mod disks;
mod full_disks;
mod file_systems;
mod https_domains;
mod shares;
mod counts;
mod crashes;
mod succession;
mod pasted_urls;
mod posts;
mod quotas;
mod roster;
mod serving;
mod serve_restarts;
mod serve_directories;
mod readme;
mod tutorial;
mod first_hour;
mod examples;
mod memory_limits;
mod strangers;
mod belonging;
mod upgrades;
mod releases;
mod countries;
mod outages;
mod observing;
mod troubles;
mod wall_clock;
mod advice;
mod allocator;
mod origins;
mod worst;
mod draining;
mod routing;
mod websockets;
pub(crate) mod connector;
mod tunnels;
mod shields;
mod commands;
mod mistakes;
mod saved_files;
mod exit_codes;
mod relayed;
