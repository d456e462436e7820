//! Runs `fuzz::connection` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::connection::check(input));
