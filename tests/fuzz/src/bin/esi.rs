//! Runs `fuzz::esi` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::esi::check(input));
