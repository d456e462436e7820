//! Runs `fuzz::http1` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::http1::check(input));
