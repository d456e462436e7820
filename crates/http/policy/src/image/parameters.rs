//! The parameters of imgix and its like, and their rounding to what a site allows.

use std::cmp::Reverse;
use std::fmt;
use std::ops::RangeInclusive;

use model::image::{Fit, Format, Transform};
use model::images::ImageSettings;
use model::{Path, percent};

const DEFAULT_QUALITY: u16 = 75;
/// The largest term in the aspect ratio of a crop whose sides are not both listed.
const RATIO_TERM_MAX: u16 = 16;

/// imgix's names, with what each expects.
const NAMES: [(&str, &str); 7] = [
    ("w", "a width in pixels"),
    ("h", "a height in pixels"),
    ("dpr", "a number from 0.1 to 10"),
    ("q", "a number from 0 to 100"),
    ("fit", "clip, max, contain, crop, min or cover"),
    ("fm", "jpg, png or webp"),
    ("auto", "format or compress"),
];
/// Those of Bunny, Cloudflare and Photon. With a value that none of them has, they are the origin's.
const ALIASES: [(&str, &str); 6] = [
    ("width", "w"),
    ("height", "h"),
    ("quality", "q"),
    ("format", "fm"),
    ("resize", "resize"),
    ("zoom", "dpr"),
];

/// What is done in place of a value that another service knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Substitute {
    /// For padding and stretching.
    Clip,
    /// For a crop around a face.
    Crop,
    /// For a size that is relative, or left to client hints.
    FullSize,
    /// For another format: the one that `Accept` would choose.
    Format,
    /// For an effect.
    Unedited,
}

impl Substitute {
    /// The `detail` of `Cache-Status`.
    pub fn as_str(self) -> &'static str {
        match self {
            Substitute::Clip => "image-as-clip",
            Substitute::Crop => "image-as-crop",
            Substitute::FullSize => "image-as-full-size",
            Substitute::Format => "image-as-auto-format",
            Substitute::Unedited => "image-as-unedited",
        }
    }
}

/// A parameter that is not understood.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadParameter {
    name: &'static str,
    expected: &'static str,
}

impl fmt::Display for BadParameter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the parameter {} must be {}, and have one value", self.name, self.expected)
    }
}

/// The values as they were sent.
#[derive(Clone, Copy, Default)]
pub(super) struct Parameters {
    width: Option<f64>,
    height: Option<f64>,
    dpr: Option<f64>,
    quality: Option<f64>,
    fit: Option<Fit>,
    pub(super) format: Option<Format>,
    pub(super) has_auto_format: bool,
    pub(super) substitute: Option<Substitute>,
}

impl Parameters {
    /// Those in `path`, and the path without them.
    pub(super) fn take(path: &Path) -> Result<(Parameters, Path), BadParameter> {
        let mut found = Parameters::default();
        let Some(query) = path.query() else { return Ok((found, path.clone())) };
        // imgix's libraries add their name, and a signature for imgix.
        let is_from_library = query.split('&').any(|pair| pair.starts_with("ixlib="));
        let mut others = Vec::new();
        for pair in query.split('&') {
            let (given, value) = pair.split_once('=').unwrap_or((pair, ""));
            if let Some((name, expected)) = NAMES.into_iter().find(|(name, _)| *name == given) {
                found.set(name, value).ok_or(BadParameter { name, expected })?;
            } else if !(is_from_library && matches!(given, "ixlib" | "s")) {
                others.push(pair);
            }
        }
        for (alias, name) in ALIASES {
            others.retain(|pair| {
                let value = pair.strip_prefix(alias).and_then(|it| it.strip_prefix('='));
                value.and_then(|it| found.with_alias(name, it)).map(|it| found = it).is_none()
            });
        }
        Ok((found, path.with_query((!others.is_empty()).then(|| others.join("&")).as_deref())))
    }

    /// Applications have `format=json` too, and maps a `zoom` without a size.
    fn with_alias(mut self, name: &str, value: &str) -> Option<Parameters> {
        let is_foreign = (name, value) == ("fm", "json")
            || name == "dpr" && self.width.or(self.height).is_none();
        (!is_foreign).then(|| self.set(name, value))?.map(|()| self)
    }

    fn set(&mut self, name: &str, value: &str) -> Option<()> {
        match (name, &*percent::decode_text(value)?) {
            ("w" | "h", "0") => Some(()),
            ("w" | "h", value) if is_relative(value) => self.replace(Substitute::FullSize),
            ("w", value) => set_once(&mut self.width, number(value, 1.0..=1e6)?),
            ("h", value) => set_once(&mut self.height, number(value, 1.0..=1e6)?),
            ("dpr", value) => set_once(&mut self.dpr, number(value, 0.1..=10.0)?),
            ("q", "high") => set_once(&mut self.quality, 85.0),
            ("q", "medium-high") => set_once(&mut self.quality, 75.0),
            ("q", "medium-low") => set_once(&mut self.quality, 50.0),
            ("q", "low") => set_once(&mut self.quality, 35.0),
            ("q", value) => set_once(&mut self.quality, number(value, 0.0..=100.0)?),
            ("fit", "clip" | "max" | "contain" | "scale-down") => {
                set_once(&mut self.fit, Fit::Contain)
            }
            ("fit", "crop" | "min" | "cover") => set_once(&mut self.fit, Fit::Cover),
            ("fit", "clamp" | "fill" | "fillmax" | "pad" | "scale" | "scale-up" | "squeeze") => {
                set_once(&mut self.fit, Fit::Contain).and(self.replace(Substitute::Clip))
            }
            ("fit", "facearea" | "aspect-crop") => {
                set_once(&mut self.fit, Fit::Cover).and(self.replace(Substitute::Crop))
            }
            ("fit", sides) => self.set_sides(sides, Fit::Contain),
            ("resize", sides) => self.set_sides(sides, Fit::Cover),
            ("fm", "jpg" | "jpeg" | "pjpg" | "baseline-jpeg") => {
                set_once(&mut self.format, Format::Jpeg)
            }
            ("fm", "png" | "png8" | "png32") => set_once(&mut self.format, Format::Png),
            ("fm", "webp") => set_once(&mut self.format, Format::Webp),
            ("fm", "auto") => Some(()),
            (
                "fm",
                "avif" | "gif" | "jp2" | "jxl" | "jxr" | "blurhash" | "json" | "mp4" | "webm",
            ) => self.replace(Substitute::Format),
            ("auto", list) => list.split(',').try_for_each(|word| match word {
                "format" => {
                    self.has_auto_format = true;
                    Some(())
                }
                "compress" => Some(()),
                "enhance" | "redeye" | "true" => self.replace(Substitute::Unedited),
                _ => None,
            }),
            _ => None,
        }
    }

    /// Photon's `WIDTH,HEIGHT`.
    fn set_sides(&mut self, sides: &str, fit: Fit) -> Option<()> {
        let (width, height) = sides.split_once(',')?;
        self.set("w", width)?;
        self.set("h", height)?;
        set_once(&mut self.fit, fit)
    }

    /// The first one is named.
    fn replace(&mut self, substitute: Substitute) -> Option<()> {
        self.substitute.get_or_insert(substitute);
        Some(())
    }

    pub(super) fn changes_image(&self) -> bool {
        let is_substituted =
            matches!(self.substitute, Some(Substitute::FullSize | Substitute::Format));
        self.width.or(self.height).or(self.quality).is_some()
            || self.format.is_some()
            || is_substituted
    }

    pub(super) fn rounded(&self, settings: &ImageSettings, format: Option<Format>) -> Transform {
        let sides =
            [self.width, self.height].map(|it| Some((it? * self.dpr.unwrap_or(1.0)).round()));
        let (fit, [width, height]) = match (self.fit, sides) {
            (Some(Fit::Cover), [Some(width), Some(height)]) => {
                (Fit::Cover, crop_size(settings, [width, height]))
            }
            _ => (Fit::Contain, sides.map(|it| it.map_or(0, |side| next_size(settings, side)))),
        };
        let quality = match format {
            Some(Format::Png) => 100,
            _ => nearest_quality(settings, self.quality.map_or(DEFAULT_QUALITY, |it| it as u16)),
        };
        // A JPEG or PNG is never what `Accept` has chosen.
        let demands_format = self.format == Some(Format::Webp) && !self.has_auto_format;
        Transform {
            width,
            height,
            fit,
            quality,
            format,
            demands_format,
            has_nextjs_lifetime: false,
        }
    }
}

pub(super) fn nearest_quality(settings: &ImageSettings, wanted: u16) -> u8 {
    let nearest = settings.qualities.iter().min_by_key(|it| (it.abs_diff(wanted), Reverse(**it)));
    nearest.copied().unwrap_or(DEFAULT_QUALITY) as u8
}

fn next_size(settings: &ImageSettings, wanted: f64) -> u16 {
    let sizes = settings.sizes.iter().copied();
    sizes.clone().filter(|it| f64::from(*it) >= wanted).min().or(sizes.max()).unwrap_or_default()
}

/// Rounding each side would change the shape, so the longer one and the ratio are rounded.
fn crop_size(settings: &ImageSettings, wanted: [f64; 2]) -> [u16; 2] {
    let listed = wanted.map(|side| next_size(settings, side));
    if listed.map(f64::from) == wanted {
        return listed;
    }
    let [width, height] = wanted.map(|side| side.max(1.0));
    let exact = width.min(height) / width.max(height);
    let ratios =
        (1..=RATIO_TERM_MAX).map(f64::from).map(|term| (exact * term).round().max(1.0) / term);
    let ratio = ratios.min_by(|one, other| (one - exact).abs().total_cmp(&(other - exact).abs()));
    let long = listed[0].max(listed[1]);
    let short = (f64::from(long) * ratio.unwrap_or(1.0)).round().max(1.0) as u16;
    if width >= height { [long, short] } else { [short, long] }
}

/// A fraction or a percentage of the original, or Cloudflare's `auto`.
fn is_relative(side: &str) -> bool {
    let is_percentage = side.strip_suffix('%').is_some_and(|it| number(it, 0.0..=100.0).is_some());
    side == "auto" || is_percentage || number(side, 0.0..=1.0).is_some_and(|it| it < 1.0)
}

fn number(text: &str, range: RangeInclusive<f64>) -> Option<f64> {
    let is_decimal = text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    text.parse().ok().filter(|value| is_decimal && range.contains(value))
}

fn set_once<T: Copy + PartialEq>(slot: &mut Option<T>, value: T) -> Option<()> {
    (*slot.get_or_insert(value) == value).then_some(())
}
