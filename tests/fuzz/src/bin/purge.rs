//! Runs `fuzz::purge` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::purge::check(input));
