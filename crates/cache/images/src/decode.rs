//! Decodes a file, after its dimensions are checked.

use std::io::Cursor;

use image_webp::WebPDecoder;
use model::image::{Format, ImageFailure, Transform};
use model::limits::images::PIXELS_MAX;
use moxcms::ColorProfile;
use zune_jpeg::errors::DecodeErrors;
use zune_jpeg::zune_core::bytestream::ZCursor;
use zune_jpeg::zune_core::colorspace::ColorSpace;
use zune_jpeg::zune_core::options::DecoderOptions;
use zune_jpeg::{JpegDecoder, JpegScale};

use crate::geometry::Geometry;
use crate::pixels::{Channels, Pixels, Size, count};
use crate::{colour, metadata, sandbox};

/// The marker that is added to a JPEG without one.
pub(crate) const JPEG_END: [u8; 2] = [0xff, 0xd9];

/// What a file says before its pixels.
pub(crate) struct Header {
    pub(crate) format: Format,
    pub(crate) geometry: Geometry,
    /// A profile that cannot be read is ignored, as in browsers.
    pub(crate) profile: Option<ColorProfile>,
    pub(crate) has_alpha: bool,
    /// What the decoder needs beside the pixels that it returns.
    pub(crate) decoder_bytes: u64,
    /// What it holds for each pixel of its result if it reduces the sides.
    pub(crate) scaling_bytes: u64,
}

impl Header {
    /// By how much the decoder is to reduce the sides. Its own scaling is coarse, so a factor of two
    /// is left to the resizer if memory `is_generous`.
    pub(crate) fn divisor(&self, is_generous: bool) -> u32 {
        let most = self.geometry.reduction() / if is_generous { 2 } else { 1 };
        [8, 4, 2].into_iter().find(|it| self.format == Format::Jpeg && *it <= most).unwrap_or(1)
    }
}

pub(crate) fn header(file: &[u8], transform: Transform) -> Result<Header, ImageFailure> {
    match Format::of(file).ok_or(ImageFailure::Unchanged)? {
        Format::Jpeg => jpeg_header(file, transform),
        Format::Png => png_header(file, transform),
        Format::Webp => webp_header(file, transform),
    }
}

/// The pixels of `file`, with its sides divided by `divisor`.
pub(crate) fn pixels(
    file: &mut Vec<u8>,
    header: &Header,
    divisor: u32,
) -> Result<Pixels, ImageFailure> {
    let samples = match header.format {
        Format::Jpeg => return jpeg_with_any_end(file, divisor),
        Format::Png => {
            let mut reader = png_decoder(file).read_info().map_err(damaged)?;
            let mut samples = vec![0; reader.output_buffer_size().ok_or(ImageFailure::TooLarge)?];
            reader.next_frame(&mut samples).map_err(damaged)?;
            samples
        }
        Format::Webp => {
            let mut decoder = WebPDecoder::new(Cursor::new(file)).map_err(damaged)?;
            let mut samples = vec![0; decoder.output_buffer_size().ok_or(ImageFailure::TooLarge)?];
            decoder.read_image(&mut samples).map_err(damaged)?;
            samples
        }
    };
    Ok(Pixels::from_samples(header.geometry.stored, samples))
}

fn jpeg_decoder(file: &[u8]) -> Result<JpegDecoder<ZCursor<&[u8]>>, ImageFailure> {
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(file), jpeg_options());
    decoder.decode_headers().map_err(jpeg_failure)?;
    Ok(decoder)
}

fn jpeg_failure(error: DecodeErrors) -> ImageFailure {
    match error {
        DecodeErrors::FormatStatic(text) if text.starts_with("Could not allocate") => {
            sandbox::out_of_memory()
        }
        _ => ImageFailure::Damaged,
    }
}

fn jpeg_options() -> DecoderOptions {
    let options = DecoderOptions::new_fast().set_strict_mode(false);
    options.set_max_width(usize::MAX).set_max_height(usize::MAX)
}

fn jpeg_size(size: Option<(usize, usize)>) -> Result<Size, ImageFailure> {
    checked(size.map_or([0, 0], |(width, height)| [width as u32, height as u32]))
}

fn jpeg_header(file: &[u8], transform: Transform) -> Result<Header, ImageFailure> {
    let decoder = jpeg_decoder(file)?;
    let size = jpeg_size(decoder.dimensions())?;
    let info = decoder.info().ok_or(ImageFailure::Damaged)?;
    // A file with several scans is held as coefficients until the last one. For a baseline file
    // with a scan for each component, the decoder reserves twice their size.
    let coefficient_bytes = match info.sof.is_progressive() {
        true => 2,
        false if metadata::has_several_scans(file) => 4,
        false => 0,
    };
    let chroma = count(size) * u64::from(info.components.saturating_sub(1));
    let coefficients = count(size) + chroma / info.sample_ratio.sample().max(1) as u64;
    Ok(Header {
        format: Format::Jpeg,
        geometry: Geometry::new(size, decoder.exif().map(Vec::as_slice), transform),
        profile: decoder.icc_profile().as_deref().and_then(profile),
        has_alpha: false,
        decoder_bytes: coefficient_bytes * coefficients,
        // A plane of two bytes for each component.
        scaling_bytes: 2 * u64::from(info.components),
    })
}

/// With the marker, a truncated file is still refused, or is as sharp as its progressive scans allow.
fn jpeg_with_any_end(file: &mut Vec<u8>, divisor: u32) -> Result<Pixels, ImageFailure> {
    let length = file.len();
    if !metadata::has_end(file) {
        file.extend(JPEG_END);
    }
    let pixels = jpeg(file, divisor);
    file.truncate(length);
    pixels
}

fn jpeg(file: &[u8], divisor: u32) -> Result<Pixels, ImageFailure> {
    let mut decoder = jpeg_decoder(file)?;
    let scales = [JpegScale::Eighth, JpegScale::Quarter, JpegScale::Half];
    let scale = scales.into_iter().find(|it| it.denominator() as u32 == divisor);
    let space = match decoder.input_colorspace() {
        Some(ColorSpace::CMYK | ColorSpace::YCCK) => ColorSpace::CMYK,
        Some(ColorSpace::RGB) => ColorSpace::RGB,
        _ => ColorSpace::RGBA,
    };
    // Otherwise what is missing of a truncated file would be grey.
    let options = jpeg_options().set_strict_mode(true);
    decoder.set_options(options.jpeg_set_out_colorspace(space).jpeg_set_scale(scale));
    let bytes = decoder.decode().map_err(jpeg_failure)?;
    let size = jpeg_size(decoder.output_dimensions())?;
    Ok(match space {
        ColorSpace::CMYK => Pixels { size, channels: Channels::InvertedCmyk, bytes },
        ColorSpace::RGBA => Pixels { size, channels: Channels::Rgb, bytes },
        _ => Pixels::from_samples(size, bytes),
    })
}

fn png_decoder(file: &[u8]) -> png::Decoder<Cursor<&[u8]>> {
    let mut decoder = png::Decoder::new(Cursor::new(file));
    decoder.set_transformations(png::Transformations::normalize_to_color8());
    decoder.set_ignore_text_chunk(true);
    decoder
}

fn png_header(file: &[u8], transform: Transform) -> Result<Header, ImageFailure> {
    let mut decoder = png_decoder(file);
    let size = checked(decoder.read_header_info().map_err(damaged)?.size().into())?;
    let reader = decoder.read_info().map_err(damaged)?;
    let info = reader.info();
    if info.animation_control.is_some() {
        return Err(ImageFailure::Unchanged);
    }
    let samples = reader.output_color_type().0.samples() as u64;
    let of_gamma = || colour::of_gamma(info.gamma()?.into_value());
    Ok(Header {
        format: Format::Png,
        geometry: Geometry::new(size, info.exif_metadata.as_deref(), transform),
        profile: info.icc_profile.as_deref().and_then(profile).or_else(of_gamma),
        has_alpha: samples.is_multiple_of(2),
        // Fewer than four samples are copied to get four.
        decoder_bytes: count(size) * (samples % 4),
        scaling_bytes: 0,
    })
}

fn webp_header(file: &[u8], transform: Transform) -> Result<Header, ImageFailure> {
    let mut decoder = WebPDecoder::new(Cursor::new(file)).map_err(damaged)?;
    if decoder.is_animated() {
        return Err(ImageFailure::Unchanged);
    }
    let size = checked(decoder.dimensions().into())?;
    Ok(Header {
        format: Format::Webp,
        // Chromium and Firefox ignore the orientation in a WebP, and a result looks like its original.
        geometry: Geometry::new(size, None, transform),
        profile: decoder.icc_profile().ok().flatten().as_deref().and_then(profile),
        has_alpha: decoder.has_alpha(),
        decoder_bytes: 4 * count(size),
        scaling_bytes: 0,
    })
}

fn checked(size: Size) -> Result<Size, ImageFailure> {
    match count(size) {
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
    fn jpeg_may_lack_its_end_marker_but_no_pixels() {
        let samples: Vec<u8> = (0..300 * 200 * 3_u64).map(|at| (at * at / 977) as u8).collect();
        let mut file = Vec::new();
        let encoder = jpeg_encoder::Encoder::new(&mut file, 90);
        encoder.encode(&samples, 300, 200, jpeg_encoder::ColorType::Rgb).unwrap();
        for divisor in [1, 2, 8] {
            let first = |bytes| jpeg_with_any_end(&mut file[..bytes].to_vec(), divisor);
            let [whole, without_end] = [0, 2].map(|cut| first(file.len() - cut).unwrap().bytes);
            assert!(whole == without_end, "{divisor}");
            for bytes in [file.len() / 2, file.len() - 500] {
                assert_eq!(first(bytes).err(), Some(ImageFailure::Damaged), "{divisor} {bytes}");
            }
        }
    }

    #[test]
    fn at_most_128_megapixels_are_decoded() {
        assert!(checked([16_000, 8_000]).is_ok());
        assert_eq!(checked([128_000_001, 1]), Err(ImageFailure::TooLarge));
        assert_eq!(checked([u32::MAX; 2]), Err(ImageFailure::TooLarge));
        assert_eq!(checked([0, 1]), Err(ImageFailure::Damaged));
    }
}
