//! Runs the functions of sites: JavaScript (QuickJS) with little time and memory, and no way out.
//!
//! A function has a runtime of its own on each thread that runs it, with the environment of
//! `environment.js`. Its code runs anew for each call. A runtime is dropped if a call has
//! left something to do that could disturb the next one. `Buffer` and the other `modules/` are
//! compiled only in runtimes that use them.

mod call;
mod digest;
mod imports;
mod memory;
mod native;
mod engine;
mod portable;
mod script;
mod tokens;

pub use call::{Done, Failure};
pub use engine::{Counts, Engine};
pub use portable::{Finding, check};
pub use script::{run_once, validate};

#[cfg(test)]
mod tests;
