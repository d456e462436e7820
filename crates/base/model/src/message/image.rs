//! What a request wants of an image, and why it may get the original instead.

use std::fmt;

const DEMANDS_FORMAT: &str = "demanded";
const NEXTJS: &str = "nextjs";

/// A size and format of an image, in canonical form. Its text is part of cache keys and questions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transform {
    /// The largest width in pixels; 0 for any.
    pub width: u16,
    /// The largest height in pixels; 0 for any.
    pub height: u16,
    /// How the image is fitted into these.
    pub fit: Fit,
    /// From 1 to 100.
    pub quality: u8,
    /// `None` for JPEG or PNG, whichever is closer to the original.
    pub format: Option<Format>,
    /// Whether the URL names the format, so that an original in another one will not do. Since
    /// protocol 7.
    pub demands_format: bool,
    /// Whether the result lives as long as one of Next.js's optimizer.
    pub has_nextjs_lifetime: bool,
}

/// How an image gets its size. It is never enlarged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fit {
    /// All of it lies within the width and the height.
    Contain,
    /// It is cropped to their ratio, around its centre.
    Cover,
    /// The viewer has asked for the original, and only gets a result that has fewer bytes.
    Original,
}

/// A format that is read and written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Jpeg,
    Png,
    Webp,
}

/// Why there is no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImageFailure {
    /// It is to stay as it is: an animation, another format, `no-transform`, no gain, or a loss
    /// that nobody has asked for.
    Unchanged,
    /// It cannot be decoded.
    Damaged,
    /// It is beyond the limits on bytes, pixels, memory or CPU time.
    TooLarge,
    /// No worker has got to it in time.
    Overload,
}

impl Transform {
    /// The inverse of its `Display`.
    pub fn parse(text: &str) -> Option<Transform> {
        let mut words = text.split(',');
        let [width, height, fit, quality, format] =
            [(); 5].map(|()| words.next().unwrap_or_default());
        let flags = Vec::from_iter(words);
        flags.iter().all(|it| [DEMANDS_FORMAT, NEXTJS].contains(it)).then_some(())?;
        let fits = [Fit::Contain, Fit::Cover, Fit::Original];
        let formats = [None, Some(Format::Jpeg), Some(Format::Png), Some(Format::Webp)];
        Some(Transform {
            width: width.parse().ok()?,
            height: height.parse().ok()?,
            fit: fits.into_iter().find(|it| it.as_str() == fit)?,
            quality: quality.parse().ok()?,
            format: formats.into_iter().find(|it| format_name(*it) == format)?,
            demands_format: flags.contains(&DEMANDS_FORMAT),
            has_nextjs_lifetime: flags.contains(&NEXTJS),
        })
    }

    /// The same without what only protocol 7 knows.
    #[must_use]
    pub fn without_flags(self) -> Transform {
        Transform { demands_format: false, has_nextjs_lifetime: false, ..self }
    }

    /// Whether the original answers its viewer as well.
    pub fn is_optional(self) -> bool {
        self.fit == Fit::Original
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Transform { width, height, fit, quality, format, .. } = *self;
        write!(f, "{width},{height},{},{quality},{}", fit.as_str(), format_name(format))?;
        let flags = [(self.demands_format, DEMANDS_FORMAT), (self.has_nextjs_lifetime, NEXTJS)];
        flags.into_iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, it)| write!(f, ",{it}"))
    }
}

fn format_name(format: Option<Format>) -> &'static str {
    format.map_or("same", |it| it.media_type().trim_start_matches("image/"))
}

impl Fit {
    fn as_str(self) -> &'static str {
        match self {
            Fit::Contain => "contain",
            Fit::Cover => "cover",
            Fit::Original => "original",
        }
    }
}

impl Format {
    /// That of a `file`, by its first bytes.
    pub fn of(file: &[u8]) -> Option<Format> {
        match file {
            [0xff, 0xd8, 0xff, ..] => Some(Format::Jpeg),
            [0x89, b'P', b'N', b'G', ..] => Some(Format::Png),
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => Some(Format::Webp),
            _ => None,
        }
    }

    /// Its `Content-Type`.
    pub fn media_type(self) -> &'static str {
        match self {
            Format::Jpeg => "image/jpeg",
            Format::Png => "image/png",
            Format::Webp => "image/webp",
        }
    }
}

impl ImageFailure {
    /// All of them, in the order of their declaration.
    pub const ALL: [ImageFailure; 4] = [
        ImageFailure::Unchanged,
        ImageFailure::Damaged,
        ImageFailure::TooLarge,
        ImageFailure::Overload,
    ];

    /// The `detail` of `Cache-Status`.
    pub fn as_str(self) -> &'static str {
        match self {
            ImageFailure::Unchanged => "image-unchanged",
            ImageFailure::Damaged => "image-damaged",
            ImageFailure::TooLarge => "image-too-large",
            ImageFailure::Overload => "image-overload",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_a_transform_stays_as_it_is() {
        for text in [
            "640,0,contain,75,webp",
            "64,48,cover,50,jpeg",
            "0,0,original,85,png",
            "0,9,contain,1,same",
            "64,0,contain,75,webp,demanded,nextjs",
        ] {
            assert_eq!(Transform::parse(text).unwrap().to_string(), text);
        }
        for text in [
            "",
            "1,1,cover,1",
            "1,1,fill,1,png",
            "1,1,cover,1,gif",
            "1,1,cover,1,png,x",
            "65536,1,cover,1,png",
        ] {
            assert_eq!(Transform::parse(text), None);
        }
    }
}
