//! Queries about problems and their notifications.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::query::{Limits, query};

const LIMITS: Limits = Limits {
    request_bytes: 1024 * 1024,
    response_bytes: 1024 * 1024,
    timeout: Duration::from_secs(3),
};

/// The ids of problems, each with its site if it has one.
pub type ProblemIds = BTreeMap<String, Option<String>>;

/// Has a node add these incidents to those that it stores. It responds with all.
#[derive(Serialize, Deserialize)]
pub struct SyncIncidents(pub Vec<Incident>);
query!("incidents.sync", SyncIncidents => Vec<Incident>, LIMITS);

/// Has a node send a message to the notification with this name.
#[derive(Serialize, Deserialize)]
pub struct Deliver(pub String, pub Message);
query!("incidents.deliver", Deliver => Result<(), DeliveryError>, LIMITS.with_timeout(Duration::from_secs(12)));

/// What only the node itself knows to be wrong, or to expire.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct OwnProblems {
    /// Sentences, by the ids of their problems.
    pub problems: BTreeMap<String, String>,
    /// The certificates in its files that expire soon.
    pub expiries: Vec<Expiry>,
    /// The tokens with an expiry that it has accepted since its start.
    pub used_tokens: BTreeSet<String>,
}

/// Something that stops working on a known date.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Expiry {
    /// When, in seconds since 1970.
    pub at: u64,
    /// What it is.
    pub kind: ExpiryKind,
    /// Which one.
    pub name: String,
}

/// What can expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ExpiryKind {
    /// A certificate of a site, a node or a CA.
    Certificate,
    /// A certificate revocation list.
    Crl,
    /// A token that is in use.
    Token,
}

/// One occurrence of a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incident {
    /// The problem's id.
    pub id: String,
    /// When it was first seen, in seconds since 1970.
    pub began: u64,
    /// When it was last seen, once it is over.
    pub ended: Option<u64>,
    /// The problem as a sentence.
    pub what: String,
    /// What each notification has been told.
    pub delivered: BTreeMap<String, Option<Phase>>,
}

/// What a message says of its incidents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Phase {
    /// They have begun.
    Began,
    /// They have ended.
    Ended,
}

/// What a notification gets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Incidents have begun or ended.
    Incidents(Phase, Vec<Incident>),
    /// An operator tests it.
    Test,
    /// The mesh is alive.
    Heartbeat,
}

/// Why a message has not arrived.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeliveryError {
    /// The cause, without the URL's path or credentials.
    pub cause: String,
    /// The response's `Retry-After`, or 0.
    pub retry_after_seconds: u64,
}
