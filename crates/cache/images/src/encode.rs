//! Encodes pixels in sRGB, without any metadata.

use jpeg_encoder::{ChromaSubsamplingMethod, ColorType};
use model::image::{Format, Transform};

use crate::pixels::{Channels, Pixels, multiply};
use crate::sandbox;

const WEBP_SIDE_MAX: u32 = 16_383;

/// Whether a WebP is lossless.
#[derive(Clone, Copy)]
pub(crate) enum Lossless {
    Never,
    /// Lossy encoding makes flat graphics larger.
    IfSmaller,
    Only,
}

/// `None` if the format cannot hold an image of this size.
pub(crate) fn encode(
    pixels: Pixels,
    original: Format,
    transform: Transform,
    lossless: Lossless,
) -> Option<Vec<u8>> {
    let needs_png = original == Format::Png || pixels.channels == Channels::Rgba;
    let fits_webp = pixels.size.iter().all(|side| *side <= WEBP_SIDE_MAX);
    let wanted = transform.format.filter(|it| *it != Format::Webp || fits_webp);
    match wanted.unwrap_or(if needs_png { Format::Png } else { Format::Jpeg }) {
        Format::Jpeg => jpeg(pixels, transform.quality),
        Format::Png => png(&pixels),
        Format::Webp => {
            let qualities: &[_] = match lossless {
                Lossless::Never => &[Some(transform.quality)],
                Lossless::IfSmaller => &[None, Some(transform.quality)],
                Lossless::Only => &[None],
            };
            qualities.iter().filter_map(|quality| webp(&pixels, *quality)).min_by_key(Vec::len)
        }
    }
}

fn jpeg(mut pixels: Pixels, quality: u8) -> Option<Vec<u8>> {
    if pixels.channels == Channels::Rgba {
        // On white.
        pixels.map(|pixel| pixel.map(|sample| !multiply(!sample, pixel[3])));
    }
    let [width, height] = pixels.size.map(|side| u16::try_from(side).ok());
    let mut file = Vec::new();
    let mut encoder = jpeg_encoder::Encoder::new(&mut file, quality);
    encoder.set_chroma_subsampling_method(ChromaSubsamplingMethod::Average);
    encoder.set_optimized_huffman_tables(true);
    encoder.encode(&pixels.bytes, width?, height?, ColorType::Rgba).ok()?;
    Some(file)
}

fn png(pixels: &Pixels) -> Option<Vec<u8>> {
    let mut file = Vec::new();
    let mut encoder = png::Encoder::new(&mut file, pixels.size[0], pixels.size[1]);
    let (color, samples) = match (pixels.palette(), pixels.channels) {
        (Some(palette), channels) => {
            encoder.set_palette(Vec::from_iter(palette.iter().flat_map(|[rgb @ .., _]| *rgb)));
            if channels == Channels::Rgba {
                encoder.set_trns(Vec::from_iter(palette.iter().map(|[.., alpha]| *alpha)));
            }
            encoder.set_filter(png::Filter::NoFilter);
            let index = |pixel| palette.binary_search(pixel).unwrap_or_default() as u8;
            (png::ColorType::Indexed, &pixels.as_slice().iter().map(index).collect())
        }
        (None, Channels::Rgba) => (png::ColorType::Rgba, &pixels.bytes),
        (None, _) => (
            png::ColorType::Rgb,
            &pixels.as_slice().iter().flat_map(|[rgb @ .., _]| *rgb).collect(),
        ),
    };
    encoder.set_color(color);
    let mut writer = encoder.write_header().ok()?;
    writer.write_image_data(samples).ok()?;
    writer.finish().ok()?;
    Some(file)
}

/// Without a `quality`, it is lossless.
fn webp(pixels: &Pixels, quality: Option<u8>) -> Option<Vec<u8>> {
    let mut config = webp::WebPConfig::new().ok()?;
    match quality {
        Some(quality) => config.quality = quality.into(),
        None => {
            config.lossless = 1;
            config.exact = 1;
        }
    }
    let encoder = webp::Encoder::from_rgba(&pixels.bytes, pixels.size[0], pixels.size[1]);
    // With a valid size, only an allocation can fail.
    Some(encoder.encode_advanced(&config).unwrap_or_else(|_| sandbox::out_of_memory()).to_vec())
}
