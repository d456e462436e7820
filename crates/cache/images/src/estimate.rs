//! What a job will take, by the header of its original.

use std::fmt;

use model::image::{Format, Transform};

use crate::decode::Header;
use crate::pixels::count;

/// The program's own data, and the tables of decoders and colour profiles.
const BASE_BYTES: u64 = 16 * 1024 * 1024;
/// The allocator rounds each of three large blocks up to 2 MiB, and may map 2 MiB more to align one.
const ROUNDING_BYTES: u64 = 8 * 1024 * 1024;
/// Bytes for each pixel of a result, with the encoder's own.
const LOSSY_BYTES: u64 = 14;
const LOSSLESS_BYTES: u64 = 40;
/// Encoding a pixel takes about so many times as long as decoding one.
const ENCODING_COST: u64 = 8;

/// What an inspection prints.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Estimate {
    /// The same for all transforms that give the same result.
    pub(crate) result: String,
    /// In pixels.
    pub(crate) cost: u64,
    /// With less than it wants, a worker has a JPEG decoded smaller, and tries no second encoding.
    pub(crate) needed_bytes: u64,
    pub(crate) wanted_bytes: u64,
}

/// The memory for reading the header of a file with `bytes`. Its metadata may be copied.
pub(crate) fn of_inspection(bytes: u64) -> u64 {
    BASE_BYTES + 2 * bytes
}

impl Estimate {
    pub(crate) fn of(header: &Header, transform: Transform, file_bytes: u64) -> Estimate {
        let Header { format, geometry, .. } = header;
        let target = count(geometry.target);
        let may_be_lossless = *format != Format::Jpeg && transform.format == Some(Format::Webp);
        let per_pixel = |is_lossless| if is_lossless { LOSSLESS_BYTES } else { LOSSY_BYTES };
        let bytes = |is_generous: bool, is_lossless: bool| {
            let decoding = decoding_bytes(header, header.divisor(is_generous).into());
            BASE_BYTES + ROUNDING_BYTES + file_bytes + decoding.max(target * per_pixel(is_lossless))
        };
        // The bounds count only by the geometry that they give.
        let settings = Transform { width: 0, height: 0, ..transform.without_flags() };
        let fit = if transform.is_optional() { transform.fit } else { model::image::Fit::Contain };
        Estimate {
            result: format!("{geometry},{}", Transform { fit, ..settings }),
            cost: count(geometry.stored) + ENCODING_COST * target,
            needed_bytes: bytes(false, may_be_lossless && transform.is_optional()),
            wanted_bytes: bytes(true, may_be_lossless),
        }
    }

    /// The inverse of its `Display`.
    pub(crate) fn parse(line: &[u8]) -> Option<Estimate> {
        let words = Vec::from_iter(str::from_utf8(line).ok()?.splitn(4, ' '));
        let [result, cost, needed, wanted] = words.try_into().ok()?;
        Some(Estimate {
            result: result.to_owned(),
            // The node adds these up.
            cost: cost.parse::<u32>().ok()?.into(),
            needed_bytes: needed.parse().ok()?,
            wanted_bytes: wanted.parse().ok()?,
        })
    }
}

impl fmt::Display for Estimate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Estimate { result, cost, needed_bytes, wanted_bytes } = self;
        write!(f, "{result} {cost} {needed_bytes} {wanted_bytes}")
    }
}

/// The peak while the original is decoded with its sides divided by `divisor`, or resized.
fn decoding_bytes(header: &Header, divisor: u64) -> u64 {
    let Header { geometry, decoder_bytes, scaling_bytes, has_alpha, .. } = header;
    let decoded = 4 * count(geometry.stored) / (divisor * divisor);
    let planes = if divisor > 1 { decoded / 4 * scaling_bytes } else { 0 };
    let premultiplied = if *has_alpha { decoded } else { 0 };
    // The resizer shrinks the height first.
    let intermediate = 4 * u64::from(geometry.stored[0]) / divisor * u64::from(geometry.target[1]);
    let resizing = premultiplied + intermediate + 4 * count(geometry.target);
    let is_resized = geometry.target != geometry.stored;
    decoded + (decoder_bytes + planes).max(if is_resized { resizing } else { 0 })
}
