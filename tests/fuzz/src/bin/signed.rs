//! Runs `fuzz::signed` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::signed::check(input));
