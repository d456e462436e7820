//! Cached objects, their keys, and the purges that cover them.

pub mod key;
pub mod tag;
pub mod glob;
pub mod invalidation;
pub mod object;
pub mod guessed;
