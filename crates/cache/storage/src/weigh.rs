//! What the store must know about a value to keep it within a budget.

use bytes::Bytes;
use model::DistributionName;

/// The memory that a value uses.
pub trait Weigh {
    /// Bytes of memory that dropping the value would free; always the same.
    fn weight(&self) -> u64;

    /// Whether its readers do not own it, and rely on the store to hold it for them.
    fn is_lent(&self) -> bool {
        false
    }

    /// Its body, if that is lent.
    fn lent_body(&self) -> &[Bytes] {
        &[]
    }

    /// When a reader last read a part of it, in seconds of any clock.
    fn read_at(&self) -> u32 {
        0
    }

    /// Host and path of its URL, if people know it by one.
    fn url(&self) -> Option<(&str, &str)> {
        None
    }

    /// The distribution towards whose share it counts.
    fn distribution(&self) -> Option<&DistributionName> {
        None
    }

    /// Whether it could not be fetched again after a deploy, so that others are evicted first.
    fn is_versioned(&self) -> bool {
        false
    }

    /// Whether its hits show how popular it is. Otherwise it is never treated as a duplicate.
    fn counts_hits(&self) -> bool {
        true
    }

    /// How many requests it has answered.
    fn hits(&self) -> u8 {
        0
    }
}
