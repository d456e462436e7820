//! The port that resizes and converts images.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use model::DistributionName;
use model::image::{ImageFailure, Transform};

/// Resizes and converts images, and shares its time fairly between sites.
pub trait ImageProcessor: Send + Sync {
    /// The file that `transform` makes of the one in the pieces `original`.
    fn transform<'a>(
        &'a self,
        site: &'a DistributionName,
        original: &'a [Bytes],
        transform: Transform,
    ) -> BoxFuture<'a, Result<Bytes, ImageFailure>>;
}
