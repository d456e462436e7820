//! Converts to sRGB, which is what a file without a profile means.

use moxcms::{CmsError, ColorProfile, DataColorSpace, Layout, TransformOptions};

use crate::pixels::{Channels, Pixels, multiply};
use crate::sandbox;

pub(crate) fn to_srgb(mut pixels: Pixels, profile: Option<&ColorProfile>) -> Pixels {
    if let Some(converted) = profile.and_then(|profile| convert(&pixels, profile)) {
        return Pixels::from_samples(pixels.size, converted);
    }
    if pixels.channels == Channels::InvertedCmyk {
        pixels.map(|[c, m, y, k]| [multiply(c, k), multiply(m, k), multiply(y, k), 255]);
        pixels.channels = Channels::Rgb;
    }
    pixels
}

/// Whether `profile` has colours that a conversion to sRGB would lose, or is for ink.
pub(crate) fn has_other_gamut(profile: &ColorProfile) -> bool {
    // Saturated colours would be clipped to themselves.
    let samples = [[200, 60, 60, 255], [60, 200, 60, 255], [60, 60, 200, 255]].as_flattened();
    let is_same =
        |converted: Vec<u8>| converted.iter().zip(samples).all(|(it, to)| it.abs_diff(*to) <= 6);
    let pixels = Pixels::from_samples([3, 1], samples.to_vec());
    profile.color_space != DataColorSpace::Gray && !convert(&pixels, profile).is_some_and(is_same)
}

/// The profile for the `gamma` of a PNG file, unless that stands for sRGB.
pub(crate) fn of_gamma(gamma: f32) -> Option<ColorProfile> {
    if gamma < 0.01 || (0.44..0.47).contains(&gamma) {
        return None;
    }
    let mut profile = ColorProfile::new_srgb();
    profile.cicp = None;
    for curve in [&mut profile.red_trc, &mut profile.green_trc, &mut profile.blue_trc] {
        *curve = Some(moxcms::curve_from_gamma(1.0 / gamma));
    }
    Some(profile)
}

/// `None` if the profile does not fit the image.
fn convert(pixels: &Pixels, profile: &ColorProfile) -> Option<Vec<u8>> {
    let run = |samples: &[u8], from, to: Layout| {
        let srgb = ColorProfile::new_srgb();
        let transform = profile.create_transform_8bit(from, &srgb, to, TransformOptions::default());
        let mut converted = vec![0; pixels.as_slice().len() * to.channels()];
        match transform.and_then(|it| it.transform(samples, &mut converted)) {
            Err(CmsError::OutOfMemory(_)) => sandbox::out_of_memory(),
            outcome => outcome.ok().map(|()| converted),
        }
    };
    let is_grey =
        || pixels.as_slice().iter().all(|[red, green, blue, _]| red == green && red == blue);
    match (pixels.channels, profile.color_space) {
        (Channels::InvertedCmyk, DataColorSpace::Cmyk) => {
            run(&Vec::from_iter(pixels.bytes.iter().map(|it| !it)), Layout::Rgba, Layout::Rgb)
        }
        (Channels::InvertedCmyk, _) => None,
        (_, DataColorSpace::Rgb) => run(&pixels.bytes, Layout::Rgba, Layout::Rgba),
        (_, DataColorSpace::Gray) if is_grey() => {
            let samples = pixels.as_slice().iter().flat_map(|[grey, _, _, alpha]| [*grey, *alpha]);
            run(&Vec::from_iter(samples), Layout::GrayAlpha, Layout::Rgba)
        }
        _ => None,
    }
}
