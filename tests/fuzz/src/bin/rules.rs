//! Runs `fuzz::rules` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::rules::check(input));
