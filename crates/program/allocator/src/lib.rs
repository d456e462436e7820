//! jemalloc with its settings. They are a symbol of the program, so that every way to build it gets
//! them: `cargo install --git` reads no `.cargo/config.toml`.

mod decay;
mod glibc;

pub use decay::{give_back, replace_decay_ms};
pub use tikv_jemallocator::Jemalloc;

/// No page is added to each block of a body. A thread keeps what it has freed for some hundred
/// requests, not for two.
#[expect(unsafe_code, reason = "jemalloc declares this symbol as a weak `const char *`")]
#[unsafe(export_name = "_rjem_malloc_conf")]
#[used]
static SETTINGS: &u8 =
    &c"cache_oblivious:false,tcache_gc_incr_bytes:4194304".to_bytes_with_nul()[0];
