//! A node's counts of images.

use wire::images::ImageSite;

use crate::world::counts::SiteCounts;

#[derive(Default)]
pub struct ImageWork {
    pub counts: SiteCounts<ImageSite>,
}
