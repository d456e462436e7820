//! A stand-in for the image workers, whose files are text.

use std::future::ready;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::image::{ImageFailure, Transform};
use model::limits::images::FILE_BYTES_MAX;
use ports::{ImageClient, ImageJob};

/// Its result is the start of a WebP file, the transform, and the first 200 bytes of the original.
/// An original that is the name of a failure gives that failure, and `smaller` is smaller than its WebP.
pub(crate) struct TextImages;

/// The original, once it is inspected, and the result.
#[derive(Default)]
struct TextJob {
    original: String,
    result: String,
}

impl ports::ImageProcessor for TextImages {
    fn admit(
        &self,
        _: ImageClient,
        _: Option<u64>,
    ) -> BoxFuture<'_, Result<Box<dyn ImageJob>, ImageFailure>> {
        Box::pin(ready(Ok(Box::<TextJob>::default() as _)))
    }
}

impl ImageJob for TextJob {
    fn bytes_max(&self) -> u64 {
        FILE_BYTES_MAX
    }

    fn inspect(
        &mut self,
        original: Vec<Bytes>,
        transform: Transform,
    ) -> BoxFuture<'_, Result<String, ImageFailure>> {
        let transform = transform.without_flags().to_string();
        self.original = String::from_utf8_lossy(&original.concat()).into_owned();
        self.result = format!("RIFF....WEBP {transform} of {:.200}", self.original);
        if self.original == "smaller" {
            self.result = "RIFF\x04\0\0\0WEBPsmaller".to_owned();
        }
        Box::pin(ready(Ok(transform)))
    }

    fn run(&mut self) -> BoxFuture<'_, Result<Bytes, ImageFailure>> {
        let failure = ImageFailure::ALL.into_iter().find(|it| it.as_str() == self.original);
        Box::pin(ready(failure.map_or(Ok(self.result.clone().into()), Err)))
    }
}
