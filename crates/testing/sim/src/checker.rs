//! The checkers: each file checks one promise against the whole history of a run.
//!
//! A checker sees what happened, not why: it knows nothing of rings, fetches or the log tree. Each
//! has at least one mutant that it must detect.

pub(crate) mod one_fetch;
pub(crate) mod sites;
pub(crate) mod no_old;
pub(crate) mod stops;
pub(crate) mod earliest;
pub(crate) mod bounds;
pub(crate) mod whole;
pub(crate) mod alive;
pub(crate) mod receipts;
pub(crate) mod heals;
pub(crate) mod claims;
pub(crate) mod extra;
pub(crate) mod limit;
pub(crate) mod revoked;
pub(crate) mod recorded;
pub(crate) mod own_writes;
pub(crate) mod passes;
pub(crate) mod identity;
pub(crate) mod roster;
pub(crate) mod tokens;
pub(crate) mod conditions;
pub(crate) mod rate_limit;
pub(crate) mod one_version;
pub(crate) mod stale_if_error;
pub(crate) mod versioned;
pub(crate) mod stable_leader;
pub(crate) mod secrets;
pub(crate) mod durable;
pub(crate) mod derived;
pub(crate) mod quorum;
pub(crate) mod hangs;
mod places;

use std::fmt;
use std::time::Duration;

use model::LogPosition;

use crate::history::{Purge, Records};
use crate::scenario::Scenario;

use places::Places;

/// The promises of the mesh.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// I1: content covered by a fenced purge is served nowhere.
    Fenced,
    /// I2: this includes the rest of responses that had begun before.
    Stops,
    /// I3: a node always obeys the purges that it has applied.
    Monotonic,
    /// I4: no copy claims to be newer than the request that fetched it.
    Earliest,
    /// I5: a purge takes effect everywhere within a lease after its commit.
    Staleness,
    /// I6: a purge is answered in time.
    Waiting,
    /// I7: acknowledged commands are never lost, and take effect once.
    Receipts,
    /// I8: purges of one distribution cause no fetches for another.
    Isolation,
    /// Without faults, the origin gets one request for each version of each variant of a page.
    OneFetch,
    /// A body that ends without an error is exactly one version.
    Whole,
    /// A viewer at a running edge gets a response, whichever other nodes fail.
    Alive,
    /// Once faults stop, every node holds a lease and every purge becomes fenced.
    Heals,
    /// Never do two edges work on the order for one host's certificate at the same time.
    Claims,
    /// An origin that fails gets at most a fifth more requests than viewers send.
    Extra,
    /// An origin never has more requests in progress than it takes.
    Limit,
    /// No node accepts signatures of a public key whose deletion is fenced.
    Revoked,
    /// Every request that was answered has one record.
    Recorded,
    /// I9: after a process has answered a `POST`, it serves nothing from before the change.
    OwnWrites,
    /// The origin gets no write twice.
    WriteOnce,
    /// No viewer gets the private response to another request.
    Private,
    /// Nobody answers Raft messages as an instance whose log is lost.
    Identity,
    /// Once faults stop, every roster has the present instance and address of every node.
    Roster,
    /// No node accepts a token whose revocation is fenced, and no command with it takes effect.
    Tokens,
    /// Of the conditional writes for one version of a resource, at most one succeeds.
    Conditions,
    /// A rate limit holds over the mesh, and refuses nobody below it.
    RateLimit,
    /// During rollouts, no answer mixes two versions of a distribution.
    OneVersion,
    /// With `stale-if-error`, no node serves what a fenced purge covers, however long it is alone.
    StaleIfError,
    /// A purge of pages spares only versioned files, and every other purge ends their keeping.
    Versioned,
    /// While only one follower fails, the leader stays, and all other nodes keep their leases.
    StableLeader,
    /// What only voters hold moves with the votes.
    Secrets,
    /// No process starts with an older configuration than its node has applied.
    Durable,
    /// Every purge of an input covers what is derived from it.
    Derived,
    /// An operator who stops only what can go never loses the quorum.
    Quorum,
    /// While one node's disks hang, the others keep their leases and fence commands.
    Hangs,
}

impl Promise {
    /// All promises.
    pub const ALL: [Promise; 34] = [
        Promise::Fenced,
        Promise::Stops,
        Promise::Monotonic,
        Promise::Earliest,
        Promise::Staleness,
        Promise::Waiting,
        Promise::Receipts,
        Promise::Isolation,
        Promise::OneFetch,
        Promise::Whole,
        Promise::Alive,
        Promise::Heals,
        Promise::Claims,
        Promise::Extra,
        Promise::Limit,
        Promise::Revoked,
        Promise::Recorded,
        Promise::OwnWrites,
        Promise::WriteOnce,
        Promise::Private,
        Promise::Identity,
        Promise::Roster,
        Promise::Tokens,
        Promise::Conditions,
        Promise::RateLimit,
        Promise::OneVersion,
        Promise::StaleIfError,
        Promise::Versioned,
        Promise::StableLeader,
        Promise::Secrets,
        Promise::Durable,
        Promise::Derived,
        Promise::Quorum,
        Promise::Hangs,
    ];

    /// The checker's name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Promise::Fenced => "fenced",
            Promise::Stops => "stops",
            Promise::Monotonic => "monotonic",
            Promise::Earliest => "earliest",
            Promise::Staleness => "staleness",
            Promise::Waiting => "waiting",
            Promise::Receipts => "receipts",
            Promise::Isolation => "isolation",
            Promise::OneFetch => "one_fetch",
            Promise::Whole => "whole",
            Promise::Alive => "alive",
            Promise::Heals => "heals",
            Promise::Claims => "claims",
            Promise::Extra => "extra",
            Promise::Limit => "limit",
            Promise::Revoked => "revoked",
            Promise::Recorded => "recorded",
            Promise::OwnWrites => "own_writes",
            Promise::WriteOnce => "write_once",
            Promise::Private => "private",
            Promise::Identity => "identity",
            Promise::Roster => "roster",
            Promise::Tokens => "tokens",
            Promise::Conditions => "conditions",
            Promise::RateLimit => "rate_limit",
            Promise::OneVersion => "one_version",
            Promise::StaleIfError => "stale_if_error",
            Promise::Versioned => "versioned",
            Promise::StableLeader => "stable_leader",
            Promise::Secrets => "secrets",
            Promise::Durable => "durable",
            Promise::Derived => "derived",
            Promise::Quorum => "quorum",
            Promise::Hangs => "hangs",
        }
    }

    fn check(self, case: &Case<'_>) -> Vec<Violation> {
        match self {
            Promise::Fenced => no_old::fenced(case),
            Promise::Stops => stops::check(case),
            Promise::Monotonic => no_old::monotonic(case),
            Promise::Earliest => earliest::check(case),
            Promise::Staleness => bounds::staleness(case),
            Promise::Waiting => bounds::waiting(case),
            Promise::Receipts => receipts::check(case),
            Promise::Isolation => [one_fetch::isolation(case), sites::check(case)].concat(),
            Promise::OneFetch => one_fetch::check(case),
            Promise::Whole => whole::check(case),
            Promise::Alive => alive::check(case),
            Promise::Heals => heals::check(case),
            Promise::Claims => claims::check(case),
            Promise::Extra => extra::check(case),
            Promise::Limit => limit::check(case),
            Promise::Revoked => revoked::check(case),
            Promise::Recorded => recorded::check(case),
            Promise::OwnWrites => own_writes::check(case),
            Promise::WriteOnce => passes::check_writes(case),
            Promise::Private => passes::check_privacy(case),
            Promise::Identity => identity::check(case),
            Promise::Roster => roster::check(case),
            Promise::Tokens => tokens::check(case),
            Promise::Conditions => conditions::check(case),
            Promise::RateLimit => rate_limit::check(case),
            Promise::OneVersion => one_version::check(case),
            Promise::StaleIfError => stale_if_error::check(case),
            Promise::Versioned => versioned::check(case),
            Promise::StableLeader => stable_leader::check(case),
            Promise::Secrets => secrets::check(case),
            Promise::Durable => durable::check(case),
            Promise::Derived => derived::check(case),
            Promise::Quorum => quorum::check(case),
            Promise::Hangs => hangs::check(case),
        }
    }
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

/// A promise that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The promise.
    pub promise: Promise,
    /// The time since the start of the run.
    pub at: Duration,
    /// What happened, in a sentence.
    pub how: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {:.3} ms: {}", self.promise, self.at.as_secs_f64() * 1e3, self.how)
    }
}

/// The data for a checker.
pub(crate) struct Case<'a> {
    /// What the seed decided.
    pub(crate) scenario: &'a Scenario,
    /// What happened.
    pub(crate) records: &'a Records,
    /// The first log position of each command.
    places: Places,
}

impl<'a> Case<'a> {
    /// Prepares a history for the checkers.
    pub(crate) fn of(scenario: &'a Scenario, records: &'a Records) -> Case<'a> {
        Case { scenario, records, places: Places::of(records) }
    }

    /// Whether a node that has applied `applied` must obey a purge.
    pub(crate) fn has_applied(&self, applied: LogPosition, purge: &Purge) -> bool {
        self.places.first(applied.epoch(), purge.id).is_some_and(|position| applied >= position)
    }

    /// When a purge was first applied anywhere.
    pub(crate) fn committed_at(&self, purge: &Purge) -> Option<Duration> {
        let position = self.places.agreed(purge.id)?;
        self.records.committed.get(&position).copied()
    }

    /// A node by its name.
    pub(crate) fn name(&self, node: usize) -> &model::NodeName {
        &self.scenario.members[node].name
    }

    /// A page by its URL.
    pub(crate) fn url(&self, page: usize) -> String {
        let attributes = &self.scenario.site.pages[page].attributes;
        format!("{}{}", attributes.host, attributes.path)
    }
}

/// All broken promises in the history, ordered by time.
pub(crate) fn judge(case: &Case<'_>) -> Vec<Violation> {
    let mut broken: Vec<Violation> =
        Promise::ALL.iter().flat_map(|promise| promise.check(case)).collect();
    broken.sort_by_key(|violation| (violation.at, violation.promise));
    broken
}
