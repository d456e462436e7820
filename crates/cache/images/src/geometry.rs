//! Crops, resizes and rotates.

use std::fmt;

use fast_image_resize::images::{TypedImage, TypedImageRef};
use fast_image_resize::pixels::U8x4;
use fast_image_resize::{ResizeOptions, Resizer};
use model::image::{Fit, Transform};

use crate::metadata;
use crate::pixels::{Channels, Pixels, Size};

/// What becomes of the stored rows. They are rotated last, when there are fewest.
pub(crate) struct Geometry {
    pub(crate) stored: Size,
    /// The part around the centre that is used.
    crop: Size,
    pub(crate) target: Size,
    /// From 1 to 8, as in Exif.
    pub(crate) orientation: u32,
}

impl Geometry {
    pub(crate) fn new(stored: Size, exif: Option<&[u8]>, transform: Transform) -> Geometry {
        let orientation = exif.and_then(orientation).unwrap_or(1);
        let sides = [transform.width, transform.height];
        let mut bounds = sides.map(|it| if it == 0 { u32::MAX } else { it.into() });
        if is_transposed(orientation) {
            bounds.reverse();
        }
        let crop = if transform.fit == Fit::Cover { fitted(bounds, stored) } else { stored };
        let target = match transform.fit {
            _ if crop[0] <= bounds[0] && crop[1] <= bounds[1] => crop,
            Fit::Cover => bounds,
            Fit::Contain | Fit::Original => fitted(stored, bounds),
        };
        Geometry { stored, crop, target, orientation }
    }

    /// By which whole factor both sides shrink.
    pub(crate) fn reduction(&self) -> u32 {
        (self.crop[0] / self.target[0]).min(self.crop[1] / self.target[1])
    }

    /// Whether it cuts off more than the rounding of a requested aspect ratio can.
    pub(crate) fn is_cropped(&self) -> bool {
        [0, 1].into_iter().any(|side| self.crop[side] < self.stored[side] - self.stored[side] / 25)
    }

    /// The decoder has divided the sides of `pixels` by `divisor`.
    pub(crate) fn apply(&self, pixels: Pixels, divisor: u32) -> Option<Pixels> {
        let resized =
            if self.target == self.stored { pixels } else { self.resize(pixels, divisor)? };
        Some(if self.orientation == 1 { resized } else { self.rotate(&resized) })
    }

    /// With Lanczos3, and with premultiplied alpha, so that invisible colours do not show at edges.
    fn resize(&self, pixels: Pixels, divisor: u32) -> Option<Pixels> {
        let scaled = |length: u32| f64::from(length) / f64::from(divisor);
        let [left, top] = [0, 1].map(|side| scaled((self.stored[side] - self.crop[side]) / 2));
        let options = ResizeOptions::new()
            .crop(left, top, scaled(self.crop[0]), scaled(self.crop[1]))
            .use_alpha(pixels.channels == Channels::Rgba);
        let source =
            TypedImageRef::<U8x4>::from_buffer(pixels.size[0], pixels.size[1], &pixels.bytes)
                .ok()?;
        let [width, height] = self.target;
        let mut bytes = vec![0; 4 * width as usize * height as usize];
        let mut target = TypedImage::from_buffer(width, height, &mut bytes).ok()?;
        Resizer::new().resize_typed(&source, &mut target, &options).ok()?;
        Some(Pixels { size: self.target, bytes, ..pixels })
    }

    fn rotate(&self, pixels: &Pixels) -> Pixels {
        let [width, height] = pixels.size;
        let transpose =
            |[x, y]: Size| if is_transposed(self.orientation) { [y, x] } else { [x, y] };
        let size = transpose(pixels.size);
        let mut bytes = Vec::with_capacity(pixels.bytes.len());
        for row in 0..size[1] {
            for column in 0..size[0] {
                let [x, y] = transpose([column, row]);
                let x = if matches!(self.orientation, 2 | 3 | 7 | 8) { width - 1 - x } else { x };
                let y = if matches!(self.orientation, 3 | 4 | 6 | 7) { height - 1 - y } else { y };
                bytes.extend_from_slice(&pixels.as_slice()[(y * width + x) as usize]);
            }
        }
        Pixels { size, bytes, ..*pixels }
    }
}

impl fmt::Display for Geometry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Geometry { crop, target, .. } = self;
        write!(f, "{}x{},{}x{}", crop[0], crop[1], target[0], target[1])
    }
}

/// The largest size within `bounds` that has the aspect ratio of `shape`.
fn fitted(shape: Size, bounds: Size) -> Size {
    let [horizontal, vertical] =
        [0, 1].map(|side| f64::from(bounds[side]) / f64::from(shape[side]));
    shape.map(|side| (f64::from(side) * horizontal.min(vertical)).round().max(1.0) as u32)
}

fn is_transposed(orientation: u32) -> bool {
    orientation >= 5
}

fn orientation(exif: &[u8]) -> Option<u32> {
    let fields = metadata::read_exif(exif)?;
    let field = fields.get_field(exif::Tag::Orientation, exif::In::PRIMARY)?;
    field.value.get_uint(0).filter(|it| (1..=8).contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_keeps_its_shape_and_is_never_enlarged() {
        for (stored, wanted, crop, target) in [
            ([400, 300], "200,0,contain", [400, 300], [200, 150]),
            ([400, 300], "200,30,contain", [400, 300], [40, 30]),
            ([400, 300], "800,0,contain", [400, 300], [400, 300]),
            ([400, 300], "100,100,cover", [300, 300], [100, 100]),
            ([400, 300], "800,200,cover", [400, 100], [400, 100]),
            ([9_000, 1], "16,0,contain", [9_000, 1], [16, 1]),
        ] {
            let transform = Transform::parse(&format!("{wanted},75,same")).unwrap();
            let geometry = Geometry::new(stored, None, transform);
            assert_eq!([geometry.crop, geometry.target], [crop, target], "{wanted}");
        }
    }
}
