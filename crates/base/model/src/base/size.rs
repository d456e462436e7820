//! Sizes as people type them: `512k`, `1G`, `1.5 GiB`. As in nginx, every unit is a power of 1,024.

use crate::duration::{is_numeric, scale};
use crate::name::Invalid;

/// Bytes of a mebibyte.
pub const MIB: u64 = 1 << 20;
/// Bytes of a gibibyte.
pub const GIB: u64 = 1 << 30;

/// Parses a size as a whole number of `unit` bytes. A plain number counts those.
pub fn parse(given: &str, unit: u64) -> Result<u64, Invalid> {
    let refuse = |expected| Invalid::new("size", given, expected);
    let text = given.trim();
    let (number, name) = text.split_at(text.find(|it| !is_numeric(it)).unwrap_or(text.len()));
    let factor = match name.trim().to_ascii_lowercase().as_str() {
        "" => Some(unit),
        "b" => Some(1),
        "k" | "kb" | "ki" | "kib" => Some(1 << 10),
        "m" | "mb" | "mi" | "mib" => Some(MIB),
        "g" | "gb" | "gi" | "gib" => Some(GIB),
        "t" | "tb" | "ti" | "tib" => Some(1 << 40),
        _ => None,
    };
    let bytes = factor.and_then(|factor| scale(number, factor));
    match (bytes.ok_or_else(|| refuse("a size such as 512M or 10G"))?, unit) {
        (bytes, _) if bytes.is_multiple_of(unit) => Ok(bytes / unit),
        (_, GIB) => Err(refuse("whole GiB, such as 10G")),
        (_, _) => Err(refuse("whole MiB, such as 512M")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_converted_to_the_unit_and_never_rounded() {
        for (given, mebibytes) in [("256", 256), ("1G", 1_024), ("1.5 GiB", 1_536), ("2048k", 2)] {
            assert_eq!(parse(given, MIB), Ok(mebibytes), "{given}");
        }
        for given in ["", "G", "1X", "-1", "500M", "99999999999T"] {
            assert!(parse(given, GIB).is_err(), "{given}");
        }
    }
}
