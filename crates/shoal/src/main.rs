//! The `shoal` program: calls the library, which has all the code.

use std::process::ExitCode;

#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

fn main() -> ExitCode {
    shoal::main()
}
