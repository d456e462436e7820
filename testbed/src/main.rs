//! The testbed: a whole mesh on one machine, with realistic delays between its regions, for tests
//! with faults. See `testbed --help`.
//!
//! It also contains the nodes' program, and runs that if it is started under the name `shoal`.

mod chaos;
mod cli;
mod command;
mod control;
mod daemon;
mod dialer;
mod disk;
mod engine;
mod fault;
mod folder;
mod link_change;
mod launch;
mod load;
mod measure;
mod operator;
mod plug;
mod processes;
mod report;
mod scene;
mod tool;
mod topology;
mod tunnel;
mod tutorial;
mod viewer_host;

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

fn main() -> ExitCode {
    let name = std::env::args_os().next().map(std::path::PathBuf::from);
    let name = name.as_ref().and_then(|path| path.file_name()).and_then(|name| name.to_str());
    match name.is_some_and(|name| name.starts_with("shoal")) {
        true => ::cli::main(env!("CARGO_PKG_VERSION")),
        false => cli::main(),
    }
}
