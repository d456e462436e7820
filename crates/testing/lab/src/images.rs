//! A stand-in for the image workers, whose files are text.

use std::future::ready;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::DistributionName;
use model::image::{ImageFailure, Transform};

/// Its result is the start of a WebP file, the transform, and the first 200 bytes of the original.
/// An original that is the name of a failure gives that failure.
pub(crate) struct TextImages;

impl ports::ImageProcessor for TextImages {
    fn transform<'a>(
        &'a self,
        _: &'a DistributionName,
        original: &'a [Bytes],
        transform: Transform,
    ) -> BoxFuture<'a, Result<Bytes, ImageFailure>> {
        let text = String::from_utf8_lossy(&original.concat()).into_owned();
        let failure = ImageFailure::ALL.into_iter().find(|it| it.as_str() == text);
        Box::pin(ready(
            failure.map_or(Ok(format!("RIFF....WEBP {transform} of {text:.200}").into()), Err),
        ))
    }
}
