//! Decodes a file, after its dimensions are checked.

use std::io::Cursor;

use model::image::{Format, ImageFailure, Transform};
use model::limits::images::PIXELS_MAX;
use moxcms::ColorProfile;
use zune_jpeg::zune_core::bytestream::ZCursor;
use zune_jpeg::zune_core::colorspace::ColorSpace;
use zune_jpeg::zune_core::options::DecoderOptions;
use zune_jpeg::{JpegDecoder, JpegScale};

use crate::colour;
use crate::geometry::Geometry;
use crate::pixels::{Channels, Pixels, Size};

/// An image as its file has it.
pub(crate) struct Decoded {
    pub(crate) pixels: Pixels,
    pub(crate) geometry: Geometry,
    /// A profile that cannot be read is ignored, as in browsers.
    pub(crate) profile: Option<ColorProfile>,
}

pub(crate) fn decode(
    file: &[u8],
    format: Format,
    transform: Transform,
) -> Result<Decoded, ImageFailure> {
    match format {
        Format::Jpeg => jpeg(file, transform),
        Format::Png => png(file, transform),
        Format::Webp => webp(file, transform),
    }
}

fn jpeg(file: &[u8], transform: Transform) -> Result<Decoded, ImageFailure> {
    let options = DecoderOptions::new_fast()
        .set_strict_mode(false)
        .set_max_width(usize::MAX)
        .set_max_height(usize::MAX);
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(file), options);
    decoder.decode_headers().map_err(damaged)?;
    let to_size = |it: Option<(usize, usize)>| {
        checked(it.map_or([0, 0], |(width, height)| [width as u32, height as u32]))
    };
    let size = to_size(decoder.dimensions())?;
    let geometry = Geometry::new(size, decoder.exif().map(Vec::as_slice), transform);
    // The decoder's own scaling is coarse, so a factor of two is left to the resizer.
    let scales = [JpegScale::Eighth, JpegScale::Quarter, JpegScale::Half];
    let scale = scales.into_iter().find(|it| geometry.reduction() >= 2 * it.denominator() as u32);
    let space = match decoder.input_colorspace() {
        Some(ColorSpace::CMYK | ColorSpace::YCCK) => ColorSpace::CMYK,
        Some(ColorSpace::RGB) => ColorSpace::RGB,
        _ => ColorSpace::RGBA,
    };
    // Otherwise what is missing of a truncated file would be grey.
    decoder.set_options(
        options.set_strict_mode(true).jpeg_set_out_colorspace(space).jpeg_set_scale(scale),
    );
    let bytes = decoder.decode().map_err(damaged)?;
    let size = to_size(decoder.output_dimensions())?;
    let pixels = match space {
        ColorSpace::CMYK => Pixels { size, channels: Channels::InvertedCmyk, bytes },
        ColorSpace::RGBA => Pixels { size, channels: Channels::Rgb, bytes },
        _ => Pixels::from_samples(size, bytes),
    };
    let geometry = geometry.decoded_at(scale.map_or(1, |it| it.denominator() as u32));
    Ok(Decoded { pixels, geometry, profile: decoder.icc_profile().as_deref().and_then(profile) })
}

fn png(file: &[u8], transform: Transform) -> Result<Decoded, ImageFailure> {
    let mut decoder = png::Decoder::new(Cursor::new(file));
    decoder.set_transformations(png::Transformations::normalize_to_color8());
    decoder.set_ignore_text_chunk(true);
    let size = checked(decoder.read_header_info().map_err(damaged)?.size().into())?;
    let mut reader = decoder.read_info().map_err(damaged)?;
    if reader.info().animation_control.is_some() {
        return Err(ImageFailure::Unchanged);
    }
    let mut samples = vec![0; reader.output_buffer_size().ok_or(ImageFailure::TooLarge)?];
    reader.next_frame(&mut samples).map_err(damaged)?;
    let info = reader.info();
    let of_gamma = || colour::of_gamma(info.gamma()?.into_value());
    Ok(Decoded {
        pixels: Pixels::from_samples(size, samples),
        geometry: Geometry::new(size, info.exif_metadata.as_deref(), transform),
        profile: info.icc_profile.as_deref().and_then(profile).or_else(of_gamma),
    })
}

fn webp(file: &[u8], transform: Transform) -> Result<Decoded, ImageFailure> {
    let mut decoder = image_webp::WebPDecoder::new(Cursor::new(file)).map_err(damaged)?;
    if decoder.is_animated() {
        return Err(ImageFailure::Unchanged);
    }
    let size = checked(decoder.dimensions().into())?;
    let mut samples = vec![0; decoder.output_buffer_size().ok_or(ImageFailure::TooLarge)?];
    decoder.read_image(&mut samples).map_err(damaged)?;
    Ok(Decoded {
        pixels: Pixels::from_samples(size, samples),
        geometry: Geometry::new(size, decoder.exif_metadata().ok().flatten().as_deref(), transform),
        profile: decoder.icc_profile().ok().flatten().as_deref().and_then(profile),
    })
}

fn checked(size: Size) -> Result<Size, ImageFailure> {
    match u64::from(size[0]) * u64::from(size[1]) {
        0 => Err(ImageFailure::Damaged),
        1..=PIXELS_MAX => Ok(size),
        _ => Err(ImageFailure::TooLarge),
    }
}

fn profile(icc: &[u8]) -> Option<ColorProfile> {
    ColorProfile::new_from_slice(icc).ok()
}

fn damaged<E>(_: E) -> ImageFailure {
    ImageFailure::Damaged
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_most_50_megapixels_are_decoded() {
        assert!(checked([10_000, 5_000]).is_ok());
        assert_eq!(checked([50_000_001, 1]), Err(ImageFailure::TooLarge));
        assert_eq!(checked([u32::MAX; 2]), Err(ImageFailure::TooLarge));
        assert_eq!(checked([0, 1]), Err(ImageFailure::Damaged));
    }
}
