//! Limits of functions, most of them CloudFront's.

use std::time::Duration;

/// Functions of a mesh (CloudFront's quota).
pub const FUNCTIONS_MAX: usize = 100;
/// Bytes of a function's code (CloudFront's quota).
pub const CODE_BYTES_MAX: usize = 10 * 1024;
/// Memory that a function may use besides its environment (CloudFront's quota).
pub const MEMORY_BYTES: usize = 2 * 1024 * 1024;
/// Stack of a function: recursion ends here.
pub const STACK_BYTES: usize = 256 * 1024;
/// CPU time of one call: twice as much as CloudFront allows.
pub const TIME_MAX: Duration = Duration::from_millis(2);
/// The CPU time that CloudFront allows, against which compute utilization is reported.
pub const TIME_ALLOWANCE: Duration = Duration::from_millis(1);
/// How long a call may wait for a thread.
pub const WAIT_MAX: Duration = Duration::from_millis(100);
/// Calls that may wait at once.
pub const WAITING_MAX: usize = 1_024;
/// Threads that run functions.
pub const THREADS_MAX: usize = 4;
/// Functions that one thread has ready: each takes half a megabyte.
pub const READY_MAX: usize = 16;
/// Lines that one call may write with `console.log`.
pub const LINES_MAX: usize = 100;
/// Characters of such a line, and of an error.
pub const LINE_BYTES_MAX: usize = 1_024;

/// Key-value stores of a mesh.
pub const STORES_MAX: usize = 100;
/// Bytes of a key in a store (CloudFront's quota).
pub const KEY_BYTES_MAX: usize = 512;
/// Bytes of a value in a store (CloudFront's quota).
pub const VALUE_BYTES_MAX: usize = 1_024;
/// Bytes of all keys and values in a store (CloudFront's quota).
pub const STORE_BYTES_MAX: usize = 5 * 1024 * 1024;
/// Bytes of all stores of a mesh, which every node has in memory.
pub const STORES_BYTES_MAX: usize = 64 * 1024 * 1024;
