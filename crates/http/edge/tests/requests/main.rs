//! Tests of requests in a [`lab::Lab`]: what an edge does for its viewers.
//!
//! Each file tests one subject. A test sends requests, opens gates, moves the clock and the log, and
//! checks what arrived where.

#![cfg(test)]

mod accounts;
mod purge_method;
mod health;
mod repeated;
mod refusals;
mod followed_redirects;
mod redirect_target_rules;
mod redirected_downloads;
mod challenges;
mod hints;
mod if_match;
mod image_sharing;
mod images;
mod pass;
mod ways;
mod websockets;
mod changes;
mod standards;
mod policies;
mod passed_reads;
mod error_pages;
mod access;
mod encryption;
mod pools;
mod viewer_port;
mod signed_origins;
mod applications;
mod esi;
mod prefetch;
mod video;
mod warm;
mod signed_paths;
mod rehearsals;
mod rules;
mod rule_origins;
mod rule_responses;
mod rule_variables;
mod rewrites;
mod servers;
mod sharing;
mod folders;
mod guards;
mod guard_matrix;
mod other_behaviors;
mod nextjs_url;
mod traces;
mod two_sites;
mod predictions;
mod first_requests;
mod own_writes;
mod purge_tags;
