//! What rollouts and rehearsals note about a request while it is answered.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, Method, StatusCode};
use model::rehearsal::RehearsalId;
use model::rollout::RolloutId;
use model::{Distribution, Viewer};
use policy::Scheme;

use crate::account::Reading;

/// The part of a request in the rollout of its distribution.
#[derive(Clone, Debug)]
pub struct Staging {
    /// The rollout, and the index of its stage.
    pub stage: (RolloutId, u32),
    pub side: Side,
    /// The current version, whichever the request has.
    pub current: Arc<Distribution>,
    /// A hash of its cache key under that.
    pub key: u64,
    pub port: Option<u16>,
}

/// Which version a request has, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    Current,
    Candidate,
    /// The candidate, by the secret header. Such requests are tests, and are not counted.
    Chosen,
}

/// A copy of a request, and what its response was, for rehearsals.
#[derive(Clone)]
pub struct Observation {
    /// The rehearsals that it concerns, and for how many requests it stands in each. That is zero
    /// if it can only be part of the forecast.
    pub weights: Vec<(RehearsalId, u32)>,
    pub method: Method,
    pub scheme: Scheme,
    pub host: String,
    pub target: String,
    pub headers: HeaderMap,
    pub viewer: Viewer,
    /// The length of its body, if that is known.
    pub body_bytes: Option<u64>,
    pub is_websocket: bool,
    pub response: Option<ObservedResponse>,
}

/// What a cache or the origin answered.
#[derive(Clone)]
pub struct ObservedResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body_bytes: Option<u64>,
    pub age: Duration,
    pub body: ObservedBody,
}

#[derive(Clone)]
pub enum ObservedBody {
    Unknown,
    Whole(Arc<[Bytes]>),
    /// It is hashed while it is sent.
    Read(Arc<Reading>),
}

/// Without headers, which have cookies and credentials.
impl fmt::Debug for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observation").field("host", &self.host).finish_non_exhaustive()
    }
}
