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
    pub(crate) stage: (RolloutId, u32),
    pub(crate) side: Side,
    /// The current version, whichever the request has.
    pub(crate) current: Arc<Distribution>,
    /// A hash of its cache key under that.
    pub(crate) key: u64,
    pub(crate) port: Option<u16>,
}

/// Which version a request has, and why.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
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
    pub(crate) weights: Vec<(RehearsalId, u32)>,
    pub(crate) method: Method,
    pub(crate) scheme: Scheme,
    pub(crate) host: String,
    pub(crate) target: String,
    pub(crate) headers: HeaderMap,
    pub(crate) viewer: Viewer,
    /// The length of its body, if that is known.
    pub(crate) body_bytes: Option<u64>,
    pub(crate) is_websocket: bool,
    pub(crate) response: Option<ObservedResponse>,
}

/// What a cache or the origin answered.
#[derive(Clone)]
pub(crate) struct ObservedResponse {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body_bytes: Option<u64>,
    pub(crate) age: Duration,
    pub(crate) body: ObservedBody,
}

#[derive(Clone)]
pub(crate) enum ObservedBody {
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
