//! Encodes pixels in sRGB, without any metadata.

use jpeg_encoder::{ChromaSubsamplingMethod, ColorType};
use model::image::{Format, Transform};

use crate::pixels::{Channels, Pixels, multiply};

const WEBP_SIDE_MAX: u32 = 16_383;

/// `None` if the format cannot hold an image of this size.
pub(crate) fn encode(pixels: Pixels, original: Format, transform: Transform) -> Option<Vec<u8>> {
    let needs_png = original == Format::Png || pixels.channels == Channels::Rgba;
    let fits_webp = pixels.size.iter().all(|side| *side <= WEBP_SIDE_MAX);
    let wanted = transform.format.filter(|it| *it != Format::Webp || fits_webp);
    match wanted.unwrap_or(if needs_png { Format::Png } else { Format::Jpeg }) {
        Format::Jpeg => jpeg(pixels, transform.quality),
        Format::Png => png(&pixels),
        Format::Webp => webp(&pixels, transform.quality, transform.is_optional() && needs_png),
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
    let (color, samples) = match pixels.channels {
        Channels::Rgba => (png::ColorType::Rgba, &pixels.bytes),
        _ => (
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

fn webp(pixels: &Pixels, quality: u8, is_lossless: bool) -> Option<Vec<u8>> {
    let mut config = webp::WebPConfig::new().ok()?;
    if is_lossless {
        config.lossless = 1;
        config.exact = 1;
    } else {
        config.quality = quality.into();
    }
    let encoder = webp::Encoder::from_rgba(&pixels.bytes, pixels.size[0], pixels.size[1]);
    Some(encoder.encode_advanced(&config).ok()?.to_vec())
}
