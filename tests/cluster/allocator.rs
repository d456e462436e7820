//! The allocator's settings are in the program, however it was built.

use std::process::Command;

#[test]
fn jemalloc_reads_its_settings_from_the_program() {
    let mut shoal = Command::new(env!("CARGO_BIN_EXE_shoal"));
    let output = shoal.arg("--version").env("_RJEM_MALLOC_CONF", "confirm_conf:true").output();
    let said = String::from_utf8(output.unwrap().stderr).unwrap();
    assert!(said.contains("global variable malloc_conf): \"cache_oblivious:false"), "{said}");
}

/// After `setcap`, jemalloc ignores its own variable.
#[test]
fn an_image_worker_gets_its_settings_from_the_program_too() {
    let mut shoal = Command::new(env!("CARGO_BIN_EXE_shoal"));
    shoal.arg("--version").env("SHOAL_UNMAP_FREED_MEMORY", "1");
    let output = shoal.env("_RJEM_MALLOC_CONF", "confirm_conf:true").output();
    let said = String::from_utf8(output.unwrap().stderr).unwrap();
    assert!(said.contains("malloc_conf): \"cache_oblivious:false,retain:false"), "{said}");
}
