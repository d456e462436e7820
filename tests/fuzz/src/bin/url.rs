//! Runs `fuzz::url` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::url::check(input));
