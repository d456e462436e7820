//! Runs `fuzz::cloudfront` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input| fuzz::cloudfront::check(input));
