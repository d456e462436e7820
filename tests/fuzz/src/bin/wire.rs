//! Runs `fuzz::wire` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::wire::check(input));
