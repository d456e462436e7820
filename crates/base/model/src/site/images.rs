//! Whether a site resizes and converts its images, and to what.

use std::fmt;
use std::sync::LazyLock;

use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

use crate::behavior::PathPattern;

/// Those of Next.js, and round numbers.
const SIZES: [u16; 31] = [
    16, 32, 48, 64, 96, 100, 128, 150, 200, 256, 300, 384, 400, 500, 600, 630, 640, 750, 800, 828,
    1000, 1080, 1200, 1280, 1440, 1600, 1920, 2048, 2560, 3200, 3840,
];
const QUALITIES: [u16; 5] = [35, 50, 75, 85, 95];

/// `true` for the default settings, or a table of settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(untagged)]
pub enum Images {
    /// On with the default settings, or off.
    Enabled(bool),
    /// On with these.
    Custom(ImageSettings),
}

/// What viewers can request of an image.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct ImageSettings {
    /// The widths and heights in pixels to which requests are rounded up, each at most 8192.
    #[cfg_attr(feature = "schema", schema(max_items = 64))]
    pub sizes: Vec<u16>,
    /// The qualities from 1 to 100 to which requests are rounded.
    #[cfg_attr(feature = "schema", schema(max_items = 64))]
    pub qualities: Vec<u16>,
    /// The paths of images that do not end in `.jpg`, `.jpeg`, `.png` or `.webp`.
    #[cfg_attr(feature = "schema", schema(max_items = 64))]
    pub paths: Vec<PathPattern>,
    /// Whether a JPEG or PNG without any parameter is sent as WebP, if that is smaller.
    #[cfg_attr(feature = "schema", schema(default = true))]
    #[serde(skip_serializing_if = "Clone::clone")]
    pub convert: bool,
}

impl Images {
    /// Whether the site leaves all images as they are.
    #[inline]
    pub fn is_off(&self) -> bool {
        matches!(self, Images::Enabled(false))
    }

    /// The settings, unless it is off.
    pub fn settings(&self) -> Option<&ImageSettings> {
        static DEFAULT: LazyLock<ImageSettings> = LazyLock::new(ImageSettings::default);
        match self {
            Images::Enabled(is_on) => is_on.then(|| &*DEFAULT),
            Images::Custom(settings) => Some(settings),
        }
    }
}

impl Default for Images {
    fn default() -> Images {
        Images::Enabled(false)
    }
}

impl Default for ImageSettings {
    fn default() -> ImageSettings {
        ImageSettings {
            sizes: SIZES.into(),
            qualities: QUALITIES.into(),
            paths: Vec::new(),
            convert: true,
        }
    }
}

impl<'de> Deserialize<'de> for Images {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Images, D::Error> {
        deserializer.deserialize_any(BoolOrTable)
    }
}

struct BoolOrTable;

impl<'de> Visitor<'de> for BoolOrTable {
    type Value = Images;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("true, false, or a table such as { sizes = [320, 640] }")
    }

    fn visit_bool<E: Error>(self, is_on: bool) -> Result<Images, E> {
        Ok(Images::Enabled(is_on))
    }

    fn visit_map<A: MapAccess<'de>>(self, table: A) -> Result<Images, A::Error> {
        ImageSettings::deserialize(MapAccessDeserializer::new(table)).map(Images::Custom)
    }
}
