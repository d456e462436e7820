//! What tests can change in a debug build of the program. Optimized builds ignore all of it.

use std::sync::OnceLock;
use std::time::Duration;

/// The variable with a whole number by which the timeouts for slow peers are multiplied.
pub const TIMEOUT_FACTOR: &str = "TEST_SHOAL_TIMEOUT_FACTOR";
/// The variable with a key of sites that the node cannot read from the log, like an older version.
pub const UNKNOWN_KEY: &str = "TEST_SHOAL_UNKNOWN_KEY";

static SWITCHES: OnceLock<Switches> = OnceLock::new();

struct Switches {
    timeout_factor: u32,
    unknown_key: Option<String>,
}

/// Reads the switches, once for the process.
///
/// # Panics
/// If the factor is not a number from 1 to 255.
pub fn init(variable: fn(&str) -> Option<String>) {
    if cfg!(debug_assertions) {
        let parse = |text: String| text.parse::<std::num::NonZeroU8>().expect(TIMEOUT_FACTOR).get();
        SWITCHES.get_or_init(|| Switches {
            timeout_factor: variable(TIMEOUT_FACTOR).map_or(1, parse).into(),
            unknown_key: variable(UNKNOWN_KEY),
        });
    }
}

/// `timeout`, or a multiple of it in a test whose nodes share the CPUs with many others.
#[inline]
pub fn scaled(timeout: Duration) -> Duration {
    switches().map_or(timeout, |it| timeout * it.timeout_factor)
}

/// The factor of [`scaled`].
pub fn timeout_factor() -> u32 {
    switches().map_or(1, |it| it.timeout_factor)
}

/// The value of [`UNKNOWN_KEY`].
pub fn unknown_key() -> Option<&'static str> {
    switches()?.unknown_key.as_deref()
}

#[inline]
fn switches() -> Option<&'static Switches> {
    if cfg!(debug_assertions) { SWITCHES.get() } else { None }
}
