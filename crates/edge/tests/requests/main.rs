//! Tests of requests in a [`lab::Lab`]: what viewers, peers and origins get to see.
//!
//! Each file tests one subject. A test sends requests, opens gates, moves the clock and the log, and
//! checks what arrived where.

#![cfg(test)]

mod tiers;
mod accounts;
mod collapsing;
mod conditions;
mod prepared;
mod freshness;
mod purge;
mod churn;
mod purge_method;
mod tags;
mod softened;
mod aged;
mod fenced;
mod health;
mod confirmed;
mod in_flight;
mod histories;
mod peers;
mod repeated;
mod resume;
mod uncacheable;
mod vary;
mod large;
mod large_origin;
mod slices;
mod runs;
mod lending;
mod disks;
mod shares;
mod hanging_origin;
mod server_errors;
mod reloads;
mod compression;
mod refusals;
mod challenges;
mod hints;
mod pass;
mod websockets;
mod changes;
mod standards;
mod policies;
mod behalf;
mod own_headers;
mod passed_reads;
mod error_pages;
mod access;
mod encryption;
mod groups;
mod pools;
mod versioned;
mod deltas;
mod shields;
mod viewer_port;
mod signed_origins;
mod applications;
mod esi;
mod prefetch;
mod rehearsals;
mod rules;
mod rule_origins;
mod rule_responses;
mod rule_variables;
mod rewrites;
mod sessions;
mod guards;
mod two_sites;
mod predictions;
mod first_requests;
mod own_writes;
mod purge_tags;
