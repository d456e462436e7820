//! jemalloc with its settings. They are a symbol of the program, so that every way to build it gets
//! them: `cargo install --git` reads no `.cargo/config.toml`.

mod decay;
mod glibc;

use std::ffi::{CStr, c_char};
use std::sync::atomic::{AtomicPtr, Ordering};

pub use decay::{give_back, replace_decay_ms};
pub use tikv_jemallocator::Jemalloc;

/// No page is added to each block of a body. A thread keeps what it has freed for some hundred
/// requests, not for two.
const USUAL: &CStr = c"cache_oblivious:false,tcache_gc_incr_bytes:4194304";
/// What is freed is unmapped at once, so that a limit on data counts only what is in use.
const EXACT: &CStr = c"cache_oblivious:false,retain:false,dirty_decay_ms:0,muzzy_decay_ms:0,narenas:1,background_thread:false";

/// A process with this environment variable holds no freed memory. jemalloc's own variable would not
/// do: it is ignored in a program with file capabilities.
pub const EXACT_VARIABLE: &CStr = c"SHOAL_UNMAP_FREED_MEMORY";

#[expect(unsafe_code, reason = "jemalloc declares this symbol as a weak `const char *`")]
#[unsafe(export_name = "_rjem_malloc_conf")]
#[used]
static SETTINGS: AtomicPtr<c_char> = AtomicPtr::new(USUAL.as_ptr().cast_mut());

#[expect(unsafe_code, reason = "its priority puts it before jemalloc's constructor")]
#[unsafe(link_section = ".init_array.00100")]
#[used]
static CHOOSE: extern "C" fn() = choose;

#[expect(unsafe_code, reason = "nothing may allocate yet, and no other thread runs")]
extern "C" fn choose() {
    unsafe extern "C" {
        fn getenv(name: *const c_char) -> *const c_char;
    }
    if !unsafe { getenv(EXACT_VARIABLE.as_ptr()) }.is_null() {
        SETTINGS.store(EXACT.as_ptr().cast_mut(), Ordering::Relaxed);
    }
}
