//! Limits for pages that an edge assembles from fragments (ESI).

use std::time::Duration;

/// Levels of includes below a page, as in Varnish.
pub const DEPTH_MAX: usize = 5;
/// Requests for the fragments of one page, at all levels.
pub const INCLUDES_MAX: usize = 256;
/// Fragments of one template that are fetched at once.
pub const PARALLEL_MAX: usize = 16;
/// Bytes of a page's template and fragments together, which are read into memory.
pub const PAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Timeout for one fragment, with those that it includes.
pub const FRAGMENT_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for all fragments of a page.
pub const PAGE_TIMEOUT: Duration = Duration::from_secs(120);
