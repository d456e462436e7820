//! Runs `fuzz::folder::check_redirects` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::folder::check_redirects(input));
