//! Runs `fuzz::disk` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::disk::check(input));
