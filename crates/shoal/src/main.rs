//! The `shoal` program. It is a package apart from `cli`, which is optimized for size, because its
//! own level of optimization is the one at which LTO compiles everything.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

fn main() -> ExitCode {
    cli::main(env!("LONG_VERSION"))
}
