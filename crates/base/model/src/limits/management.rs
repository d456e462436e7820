//! Limits of tokens, the history, the audit trail and large changes.

use std::time::Duration;

/// Tokens of a mesh: a request is compared with each.
pub const TOKENS_MAX: usize = 1_000;
/// Sites that one token names.
pub const TOKEN_DISTRIBUTIONS_MAX: usize = 1_000;
/// Versions of one resource in the history, including the current one.
pub const VERSIONS_MAX: usize = 50;
/// Bytes of all earlier versions. Beyond it, the resource with the most bytes loses its oldest.
pub const HISTORY_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Bytes of changes in the audit trail, and as many again of purges: about 20,000 of each.
pub const AUDIT_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Bytes of the description of one event in the audit trail; the rest is counted.
pub const AUDIT_DETAIL_BYTES_MAX: usize = 1_024;
/// Refused attempts that a node remembers.
pub const DENIALS_MAX: usize = 1_000;
/// Refused attempts that a node records per minute from callers with a valid token, and as many
/// again from others. The rest is counted.
pub const DENIALS_PER_MINUTE_MAX: u64 = 60;
/// Bytes of the body of a request that writes resources or stores, or restores a backup.
pub const BULK_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Values in one document, which are counted before it is parsed: more than a valid one has.
pub const DOCUMENT_VALUES_MAX: usize = 4_000_000;
/// Changes in one request: enough to replace every resource of a mesh.
pub const RESOURCE_CHANGES_MAX: usize = 100_000;
/// Bytes of one part of a change that is too large for one command.
pub const PART_BYTES: usize = 2 * 1024 * 1024;
/// Parts of all large changes that are not committed yet.
pub const PARTS_MAX: usize = 96;
/// How long the parts of a change are kept if it is never committed. Far longer than the clocks of
/// nodes may differ.
pub const PARTS_KEPT: Duration = Duration::from_secs(60 * 60);
/// Bytes of the body of a purge on the viewer port: Fastly's 256 tags, each of the greatest length.
pub const PURGE_BODY_BYTES_MAX: usize = 512 * 1024;
/// Bytes of the body of a request to CloudFront's API: 3,000 paths of 300 bytes.
pub const CLOUDFRONT_BODY_BYTES_MAX: usize = 1024 * 1024;
/// Invalidations of one distribution that CloudFront's API lists.
pub const INVALIDATION_BATCHES_MAX: usize = 1_000;
/// Bytes of those of all sites. Beyond it, the one with the most bytes loses its oldest.
pub const INVALIDATION_BATCHES_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Notifications of a mesh.
pub const NOTIFICATIONS_MAX: usize = 20;
/// Days for which a node keeps the traffic of each site: 13 months.
pub const HISTORY_DAYS: u32 = 397;
/// Seconds for which an edge keeps errors, refusals and slow requests: three days.
pub const REQUEST_LOG_SECONDS_MAX: u32 = 259_200;
