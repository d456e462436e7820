//! What a worker does with a file.

use model::image::{Format, ImageFailure, Transform};
use model::limits::images::FILE_BYTES_MAX;

use crate::decode::{self, Header};
use crate::encode::{self, Lossless};
use crate::estimate::Estimate;
use crate::{colour, metadata};

pub(crate) fn inspect(file: &[u8], transform: Transform) -> Result<Estimate, ImageFailure> {
    Ok(Estimate::of(&header(file, transform)?, transform, file.len() as u64))
}

/// The result, within `memory_bytes`. A WebP may be followed by a smaller file in another format, so
/// that one computation serves the viewers who demand WebP and those who only accept it.
pub(crate) fn convert(
    mut file: Vec<u8>,
    transform: Transform,
    memory_bytes: u64,
) -> Result<Vec<u8>, ImageFailure> {
    let header = header(&file, transform)?;
    let is_generous =
        Estimate::of(&header, transform, file.len() as u64).wanted_bytes <= memory_bytes;
    let divisor = header.divisor(is_generous);
    let pixels = decode::pixels(&mut file, &header, divisor)?;
    let lossless = match header.format {
        Format::Jpeg => Lossless::Never,
        Format::Png if transform.is_optional() => Lossless::Only,
        Format::Png | Format::Webp if is_generous && pixels.palette().is_some() => {
            Lossless::IfSmaller
        }
        Format::Png | Format::Webp => Lossless::Never,
    };
    let pixels = header.geometry.apply(pixels, divisor).ok_or(ImageFailure::Damaged)?;
    let pixels = colour::to_srgb(pixels, header.profile.as_ref());
    let result =
        encode::encode(pixels, header.format, transform, lossless).ok_or(ImageFailure::TooLarge)?;
    if transform.is_optional() {
        return Some(result).filter(|it| it.len() < file.len()).ok_or(ImageFailure::Unchanged);
    }
    let stripped = may_send_original(&header, transform).then(|| {
        metadata::stripped(&file, header.format, header.geometry.orientation, result.len())
    });
    let has_two_formats = transform.format == Some(Format::Webp) && header.format != Format::Webp;
    let result = match stripped.flatten() {
        Some(stripped) if has_two_formats => [result, stripped].concat(),
        stripped => stripped.unwrap_or(result),
    };
    Some(result).filter(|it| it.len() as u64 <= FILE_BYTES_MAX).ok_or(ImageFailure::TooLarge)
}

/// The header, unless a conversion that nobody has asked for would lose something.
fn header(file: &[u8], transform: Transform) -> Result<Header, ImageFailure> {
    let header = decode::header(file, transform)?;
    let would_lose = || {
        header.profile.as_ref().is_some_and(colour::has_other_gamut)
            || metadata::has_notice_or_hdr(file, header.format)
    };
    if transform.is_optional() && would_lose() { Err(ImageFailure::Unchanged) } else { Ok(header) }
}

/// Whether the original's own pixels would do: they have the shape that is wanted, and a format that
/// the viewer may take. Every viewer takes JPEG and PNG, unless the URL names another format.
fn may_send_original(header: &Header, transform: Transform) -> bool {
    let is_accepted = match transform.format {
        Some(format) => format == header.format || format == Format::Webp,
        None => header.format != Format::Webp,
    };
    is_accepted && !header.geometry.is_cropped()
}
