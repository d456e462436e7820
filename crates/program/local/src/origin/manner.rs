//! How the origin answers requests for a path: as set by a test, and changed by the query of a
//! single request.

use std::time::Duration;

use http::StatusCode;

/// How the origin answers.
#[derive(Clone, Debug)]
pub struct Manner {
    /// The status of a whole response.
    pub status: StatusCode,
    /// The delay before the head.
    pub delay: Duration,
    /// Which part of the response waits for [`super::Origin::let_go`].
    pub hold: Hold,
    /// The pause before each 16 KiB of the body.
    pub pause: Duration,
    /// The length of the body in bytes; one line if `None`.
    pub bytes: Option<usize>,
    /// The `Cache-Control` field; none if empty.
    pub cache_control: String,
    /// Sent as `Age`. The content is also that old, so that the field is true.
    pub age: Option<Duration>,
    /// Sent as `Surrogate-Key`, if any.
    pub surrogate_keys: Vec<String>,
    /// Sent as `Cache-Tag`, if any.
    pub cache_tags: Vec<String>,
    /// The kind of `ETag`.
    pub etag: Etag,
    /// How it handles a `Range`.
    pub ranges: Ranges,
    /// An ESI template to send in place of the usual body.
    pub template: Option<String>,
}

/// How an origin handles a `Range`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ranges {
    /// It sends the whole body.
    Ignored,
    /// It sends the range, and announces support with `Accept-Ranges`.
    Served,
}

impl Default for Manner {
    fn default() -> Manner {
        Manner {
            status: StatusCode::OK,
            delay: Duration::ZERO,
            hold: Hold::Nothing,
            pause: Duration::ZERO,
            bytes: None,
            cache_control: "max-age=3600".into(),
            age: None,
            surrogate_keys: Vec::new(),
            cache_tags: Vec::new(),
            etag: Etag::Strong,
            ranges: Ranges::Ignored,
            template: None,
        }
    }
}

/// Which part of a response is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hold {
    /// Nothing is held.
    Nothing,
    /// The head, and therefore everything.
    Head,
    /// The body after its first 16 KiB.
    Body,
}

/// The kinds of entity tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Etag {
    /// A strong one that is different for each version: `"VERSION-BYTES"`.
    Strong,
    /// The same tag, but weak.
    Weak,
    /// Weak, and the same for all versions, as if the origin considered them equivalent.
    Same,
    /// No entity tag.
    Without,
}

impl Etag {
    pub(super) fn of(self, version: u64, bytes: usize) -> Option<String> {
        match self {
            Etag::Strong => Some(format!("\"{version}-{bytes}\"")),
            Etag::Weak => Some(format!("W/\"{version}-{bytes}\"")),
            Etag::Same => Some("W/\"same\"".into()),
            Etag::Without => None,
        }
    }
}

/// The settings in the query of a request.
#[derive(Clone, Copy)]
pub(super) struct Wishes<'a>(pub(super) &'a str);

impl Wishes<'_> {
    fn value(&self, key: &str) -> Option<&str> {
        let mut pairs = self.0.split('&').filter_map(|pair| pair.split_once('='));
        pairs.find_map(|(name, value)| (name == key).then_some(value))
    }

    fn number(&self, key: &str) -> Option<u64> {
        self.value(key)?.parse().ok()
    }

    /// Which part of the response is held until [`super::Origin::release`].
    pub(super) fn hold(&self) -> Hold {
        match self.value("held") {
            Some("head") => Hold::Head,
            Some("body") => Hold::Body,
            Some(_) | None => Hold::Nothing,
        }
    }

    /// Applies the settings to `manner`.
    pub(super) fn over(&self, manner: Manner) -> Manner {
        let bytes = self.number("bytes").and_then(|bytes| usize::try_from(bytes).ok());
        let max_age = self.number("max-age").map(|seconds| format!("max-age={seconds}"));
        Manner {
            bytes: bytes.or(manner.bytes),
            pause: self.number("pause-ms").map_or(manner.pause, Duration::from_millis),
            cache_control: max_age.unwrap_or(manner.cache_control),
            ranges: match self.value("ranges") {
                Some("served") => Ranges::Served,
                Some(_) | None => manner.ranges,
            },
            ..manner
        }
    }
}
