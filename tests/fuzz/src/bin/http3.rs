//! Runs `fuzz::http3` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::http3::check(input));
