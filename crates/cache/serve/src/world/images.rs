//! The work of one node on images, and its counts of them.

use std::sync::Arc;

use model::limits::images::{INPUT_BYTES_MAX, QUEUE_BYTES_MAX};
use wire::images::ImageCounts;

use crate::quota::Quota;
use crate::world::counts::SiteCounts;

pub struct ImageWork {
    pub counts: SiteCounts<ImageCounts>,
    pub(crate) input_bytes: Arc<Quota>,
    pub(crate) queue_bytes: Arc<Quota>,
}

impl Default for ImageWork {
    fn default() -> ImageWork {
        ImageWork {
            counts: SiteCounts::default(),
            input_bytes: Arc::new(Quota::new(INPUT_BYTES_MAX)),
            queue_bytes: Arc::new(Quota::new(QUEUE_BYTES_MAX)),
        }
    }
}
