//! Tests of the cache and its tiers in a [`lab::Lab`]: what viewers, peers and origins get to see.
//!
//! Each file tests one subject. A test sends requests, opens gates, moves the clock and the log, and
//! checks what arrived where.

#![cfg(test)]

mod tiers;
mod collapsing;
mod conditions;
mod prepared;
mod freshness;
mod purge;
mod churn;
mod tags;
mod softened;
mod settings;
mod aged;
mod fenced;
mod confirmed;
mod in_flight;
mod histories;
mod peers;
mod resume;
mod uncacheable;
mod vary;
mod codings;
mod kept_variants;
mod large;
mod slices;
mod runs;
mod lending;
mod disks;
mod shares;
mod hanging_origin;
mod server_errors;
mod regions;
mod reloads;
mod endless;
mod compression;
mod ownership;
mod stale_owner;
mod behalf;
mod own_headers;
mod groups;
mod versioned;
mod deltas;
mod overload;
mod shields;
mod sessions;
mod public_files;
mod guessed_lifetimes;
mod unconfirmed;
mod previous_owners;
mod second_copies;
mod slow_peers;
