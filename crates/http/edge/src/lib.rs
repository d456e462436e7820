//! What an edge does for a viewer.
//!
//! A request is described once (`describe`), and one list of steps decides what becomes of it
//! (`steps`). `execute` carries the decision out, with the cache of the `serve` crate or on the pass
//! path, and `response` has the steps after that. ESI fragments, error pages, prefetches, [`warm`]
//! and [`trace`] run the same list. [`explain`] and rehearsals run it too, and stop at the decision
//! (`prediction`).

// A request, and the features that its steps call.
mod html;
mod refusal;
mod fixed;
mod folder;
mod request;
mod health;
mod acme;
mod access_log;
mod access;
mod behaviors;
mod headers;
mod cloudfront;
mod rollout;
mod rules;
mod functions;
mod image;
mod advice;
mod repeated;
mod purge;

// The decision.
mod decision;
mod subrequest;
mod snapshot;
mod steps;

// What follows it.
mod pass;
mod prediction;
mod rehearsal;
mod describe;
mod prefetch;
mod pool;
mod cache;
mod execute;
mod esi;
mod response;
mod exchange;
mod warm;
mod pages;
mod explain;

use std::sync::Arc;

use ports::{Account, Authenticator, Countries, Functions, SiteKeys};
use serve::{Recorder, World};

pub use acme::tls_challenge;
pub use describe::tls_terms;
pub use exchange::{ResponseFuture, handle};
pub use explain::{explain, trace};
pub use health::HEALTH_HOST;
pub use pages::prefetch_pages;
pub use pass::{Changes, TagPurges, WebSockets};
pub use rehearsal::{Rehearsals, end_rehearsal, rehearsal_findings, start_rehearsal};
pub use rollout::RolloutCounts;
pub use rules::key_errors;
pub use warm::warm;

use access::Signatures;
use pages::Pages;
use rules::KeySets;

/// The ports that only an edge needs.
#[derive(Clone)]
pub struct Ports {
    /// Finds the country of a viewer.
    pub countries: Arc<dyn Countries>,
    /// Those of the port for HTTPS, if this node has one.
    pub certificates: Option<Arc<dyn ports::ViewerCertificates>>,
    /// Verifies and encrypts with the public keys of sites.
    pub site_keys: Arc<dyn SiteKeys>,
    /// Checks passwords and tokens for rules, if this node does.
    pub authenticator: Option<Arc<dyn Authenticator>>,
    /// Runs the functions of sites, if this node does.
    pub functions: Option<Arc<dyn Functions>>,
}

/// A node, with what it keeps for its viewers.
pub struct Edge {
    /// The node and its cache.
    pub world: Arc<World>,
    /// The ports besides those of the node.
    pub ports: Ports,
    /// The open WebSockets.
    pub websockets: WebSockets,
    /// Requests in progress that change something at an origin.
    pub changes: Changes,
    /// The purges of rules, which are rate-limited.
    pub tag_purges: TagPurges,
    /// What this edge has counted for running rollouts.
    pub rollouts: RolloutCounts,
    /// The rehearsals on this edge.
    pub rehearsals: Rehearsals,
    signatures: Signatures,
    key_sets: KeySets,
    pages: Pages,
}

impl Edge {
    /// An edge with room for `websockets_max` open WebSockets.
    pub fn new(world: Arc<World>, ports: Ports, websockets_max: usize) -> Arc<Edge> {
        Arc::new(Edge {
            world,
            ports,
            websockets: WebSockets::at_most(websockets_max),
            changes: Changes::default(),
            tag_purges: TagPurges::default(),
            rollouts: RolloutCounts::default(),
            rehearsals: Rehearsals::default(),
            signatures: Signatures::default(),
            key_sets: KeySets::default(),
            pages: Pages::default(),
        })
    }
}

impl Recorder for Edge {
    fn world(&self) -> &World {
        &self.world
    }

    fn record(self: Arc<Self>, mut account: Box<Account>) {
        if account.staging.is_some() {
            rollout::count_end(&self, &mut account);
        }
        if account.observation.is_some() {
            self.rehearsals.queue(&mut account);
        }
        self.world.journal.record(account);
    }
}
