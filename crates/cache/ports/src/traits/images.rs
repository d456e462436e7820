//! The port that resizes and converts images.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::image::{ImageFailure, Transform};
use model::{DistributionName, Party};

/// Whom the work on an image is for. Memory and workers are shared between sites, and then between
/// the addresses of each.
#[derive(Clone, Debug)]
pub struct ImageClient {
    pub site: DistributionName,
    pub party: Party,
    /// Whether no viewer needs the result.
    pub is_background: bool,
}

/// Resizes and converts images within a budget of memory.
pub trait ImageProcessor: Send + Sync {
    /// Waits until there is memory for an original, whose length is `bytes` if that is known.
    fn admit(
        &self,
        client: ImageClient,
        bytes: Option<u64>,
    ) -> BoxFuture<'_, Result<Box<dyn ImageJob>, ImageFailure>>;
}

/// The work on one original, whose memory it holds until it is dropped.
pub trait ImageJob: Send {
    /// The longest original that it has memory for.
    fn bytes_max(&self) -> u64;
    /// Reads the header of `original`. Returns a text that is the same for all transforms which give
    /// the same result.
    fn inspect(
        &mut self,
        original: Vec<Bytes>,
        transform: Transform,
    ) -> BoxFuture<'_, Result<String, ImageFailure>>;
    /// The result, after [`ImageJob::inspect`].
    fn run(&mut self) -> BoxFuture<'_, Result<Bytes, ImageFailure>>;
}
