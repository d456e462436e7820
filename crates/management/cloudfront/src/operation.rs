//! The operations, by what they are about.

pub(crate) mod aliases;
pub(crate) mod distributions;
pub(crate) mod encryption;
pub(crate) mod functions;
pub(crate) mod identities;
pub(crate) mod invalidations;
pub(crate) mod keys;
pub(crate) mod monitoring;
pub(crate) mod policies;
pub(crate) mod real_time_logs;
pub(crate) mod simple;
pub(crate) mod tags;
