//! The account of one request: what happened to it. It is recorded once, when the last byte of the
//! response was sent, or when the response has ended early.

mod rules;
mod said;
pub mod clue;
mod record;
mod rehearsal;
mod rollout;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use caching::Why;
use http::{HeaderValue, Method, StatusCode, Version};
use model::{Attributes, DistributionName, Host, Moment, NodeName, Path, Tier, Viewer};
use policy::Scheme;

use crate::resolved::Resolved;

pub use crate::resolved::Target;
pub use clue::Clue;
pub use clue::Reading;
pub use record::{Record, StateLog};
pub use rehearsal::{Observation, ObservedBody, ObservedResponse, OriginalHead};
pub use rollout::{Side, Staging};
pub use rules::RuleMatches;
pub use said::{Said, TOLD};

/// How this node obtained the response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Verdict {
    /// Nothing was looked up: the request was refused before, or is never cacheable.
    #[default]
    None,
    /// From the cache, fresh.
    Hit,
    /// From the cache, stale, which its terms allow for this request.
    Stale,
    /// From the cache, after the next hop confirmed the stored copy.
    Revalidated(Why),
    /// From the next hop.
    Forwarded(Why),
}

/// Where a response that was not in the cache came from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Source {
    /// This node itself.
    #[default]
    Here,
    /// A peer, in the tier in which it was asked.
    Peer(NodeName, Tier),
    /// The origin.
    Origin,
}

/// Who ended a response before its last byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokenBy {
    /// The client left, or read too slowly for too long. A connection that is closed because the
    /// node stops looks the same.
    Asker,
    /// A purge covers the rest, or may cover it, as far as this node knows.
    Purge,
    /// The origin, or the tier above.
    Origin,
    /// This node: the content was evicted from its cache, and could not be fetched again. Or it was
    /// a WebSocket that was idle for too long, or that ended with the node.
    Node,
}

/// Whose fault it is that a request got no response but an error of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The request's own: it is not allowed, or nobody answers for its host.
    Request,
    /// The origin's, or the mesh's.
    Ours,
}

/// The outcome of a request in one word, for metrics and logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// From the cache, fresh.
    Hit,
    /// From the cache, stale.
    Stale,
    /// From the cache, after the next hop confirmed the stored copy.
    Revalidated,
    /// From the next hop.
    Miss,
    /// From the origin, since no cache may answer the request.
    Pass,
    /// From this node itself: a purge by a viewer, or `OPTIONS` that goes no further.
    Local,
    /// Not allowed here, or nobody answers for the host.
    Refused,
    /// The origin failed, or the mesh did, and there was nothing to serve instead.
    Failed,
}

impl Outcome {
    /// All of them, in the order of their declaration.
    pub const ALL: [Outcome; 8] = [
        Outcome::Hit,
        Outcome::Stale,
        Outcome::Revalidated,
        Outcome::Miss,
        Outcome::Pass,
        Outcome::Local,
        Outcome::Refused,
        Outcome::Failed,
    ];

    /// The word.
    pub const fn as_str(self) -> &'static str {
        match self {
            Outcome::Hit => "hit",
            Outcome::Stale => "stale",
            Outcome::Revalidated => "revalidated",
            Outcome::Miss => "miss",
            Outcome::Pass => "pass",
            Outcome::Local => "local",
            Outcome::Refused => "refused",
            Outcome::Failed => "failed",
        }
    }
}

/// The URL of a request in canonical form, which has neither spaces nor control characters. Unknown
/// parts are left out.
pub struct Url<'a>(pub &'a Account);

impl fmt::Display for Url<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Account { scheme, host, path, .. } = self.0;
        write!(f, "{}://", scheme.map_or("", |scheme| scheme.as_str()))?;
        host.iter().try_for_each(|host| fmt::Display::fmt(host, f))?;
        path.iter().try_for_each(|path| fmt::Display::fmt(path, f))
    }
}

/// The place of a request in a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Trace {
    /// The trace.
    pub id: u128,
    /// The request that caused this one; 0 if none is known.
    pub parent: u64,
    /// This request.
    pub span: u64,
    /// The request that it causes at the next hop, if it does.
    pub next: u64,
}

/// What happened to one request on one node.
#[derive(Clone, Debug)]
pub struct Account {
    /// When it arrived.
    pub began: Moment,
    /// The tier in which this node was asked.
    pub tier: Tier,
    /// The method.
    pub method: Method,
    /// The viewer, if it was not a peer who asked.
    pub viewer: Option<Viewer>,
    /// Whether the viewer uses HTTP or HTTPS.
    pub scheme: Option<Scheme>,
    /// The HTTP version that the viewer uses.
    pub protocol: Option<Version>,
    /// The distribution, once known.
    pub distribution: Option<DistributionName>,
    /// What only access logs tell; none if there is no log.
    pub said: Option<Box<Said>>,
    /// Its place in a trace, if it is traced.
    pub trace: Option<Trace>,
    /// Its id, once it has needed one. With `cloudfront_headers`, that is its `X-Amz-Cf-Id`.
    pub request_id: Option<Arc<HeaderValue>>,
    /// The viewer's `User-Agent`.
    pub user_agent: Option<HeaderValue>,
    /// Its `Referer`.
    pub referer: Option<HeaderValue>,
    /// What advice on settings is made from; none if the URL is not in the sample.
    pub clue: Option<Box<Clue>>,
    /// The rules that it has met, if any.
    pub rules: Option<Box<RuleMatches>>,
    /// Its part in a rollout, until its response begins.
    pub staging: Option<Box<Staging>>,
    /// Its copy for rehearsals, until its response ends.
    pub observation: Option<Box<Observation>>,
    /// What each step did, if the caller wants to know.
    pub record: Option<Box<Record>>,
    /// The cache behavior, once known.
    pub target: Option<Target>,
    /// The host, once parsed.
    pub host: Option<Host>,
    /// The canonical path, once parsed.
    pub path: Option<Path>,
    /// The hash of the URL under which its response is stored, if advice has needed it.
    pub stem: Option<u64>,
    /// How this node obtained the response.
    pub verdict: Verdict,
    /// Where the response came from.
    pub source: Source,
    /// Whether the request shared a fetch that another one had started.
    pub collapsed: bool,
    /// Whether the viewer is a browser that loads a page.
    pub is_navigation: bool,
    /// The member of a pool that has answered this very request.
    pub pool_member: Option<model::fields::stored::PoolMember>,
    /// Whether the response was stored.
    pub stored: bool,
    /// Why it was not stored, or why the request was refused, or who ended a WebSocket.
    pub detail: Option<&'static str>,
    /// Whose fault it is, if there was no response but an error of this node.
    pub fault: Option<Fault>,
    /// The status that was sent.
    pub status: StatusCode,
    /// Bytes of the body that were handed to the client's connection.
    pub sent_bytes: u64,
    /// Bytes that the viewer sent through its WebSocket, if it had one.
    pub received_bytes: Option<u64>,
    /// Who ended the response early, if anybody did.
    pub broken_by: Option<BrokenBy>,
    /// The time from arrival until the head of the response, which is sent with the first byte.
    pub time_to_head: Duration,
    /// The time from arrival until the end of the response.
    pub took: Duration,
}

impl Account {
    /// Opens an account.
    pub fn open(began: Moment, tier: Tier, method: Method) -> Account {
        Account {
            began,
            tier,
            method,
            viewer: None,
            scheme: None,
            protocol: None,
            distribution: None,
            said: None,
            trace: None,
            request_id: None,
            user_agent: None,
            referer: None,
            clue: None,
            rules: None,
            staging: None,
            observation: None,
            record: None,
            target: None,
            host: None,
            path: None,
            stem: None,
            verdict: Verdict::None,
            source: Source::Here,
            collapsed: false,
            is_navigation: false,
            pool_member: None,
            stored: false,
            detail: None,
            fault: None,
            status: StatusCode::OK,
            sent_bytes: 0,
            received_bytes: None,
            broken_by: None,
            time_to_head: Duration::ZERO,
            took: Duration::ZERO,
        }
    }

    /// Names the step that runs next.
    #[inline]
    pub fn begin_step(&mut self, name: &'static str) {
        if let Some(record) = &mut self.record {
            record.current_step = name;
        }
    }

    /// Says what the running step has done, if there is a record.
    #[inline]
    pub fn explain(&mut self, effect: impl FnOnce() -> String) {
        if let Some(record) = &mut self.record {
            record.add(effect());
        }
    }

    /// Notes the requested URL.
    pub fn note(&mut self, resolved: &Resolved) {
        let attributes: &Attributes = &resolved.requested_url;
        self.target = Some(resolved.target());
        self.distribution = Some(attributes.distribution.clone());
        self.host = Some(attributes.host.clone());
        self.note_path(resolved);
    }

    /// Notes its path and query, without any token that rules read.
    #[inline]
    pub fn note_path(&mut self, resolved: &Resolved) {
        let tokens = resolved.distribution.rules.token_parameters().iter();
        let path = resolved.requested_url.path.clone();
        self.path = Some(tokens.fold(path, |path, name| path.without_parameter(name)));
    }

    /// Notes that the rule at `index` has refused the request, or would have.
    pub fn note_refusal(&mut self, index: usize) {
        self.rules.iter_mut().for_each(|rules| rules.add_refusal(index));
    }

    /// Removes the signature from the URL of restricted content.
    pub fn hide_signature(&mut self) {
        let Some(target) = &self.target else { return };
        if !target.behavior().trusted_key_groups.is_empty() {
            self.path = self.path.take().map(|path| policy::access::unsigned(&path));
        }
    }

    /// Notes that the head of the response is ready.
    pub fn answered(&mut self, now: Moment, status: StatusCode) {
        self.time_to_head = now.since(self.began);
        self.status = status;
    }

    /// The outcome in one word.
    pub fn outcome(&self) -> Outcome {
        match (self.fault, self.verdict) {
            (Some(Fault::Request), _) => Outcome::Refused,
            (Some(Fault::Ours), _) => Outcome::Failed,
            (None, Verdict::None) => Outcome::Local,
            (None, Verdict::Hit) => Outcome::Hit,
            (None, Verdict::Stale) => Outcome::Stale,
            (None, Verdict::Revalidated(_)) => Outcome::Revalidated,
            (None, Verdict::Forwarded(Why::Method | Why::Bypass)) => Outcome::Pass,
            (None, Verdict::Forwarded(_)) => Outcome::Miss,
        }
    }

    /// Whether this node answered from its cache.
    pub fn is_hit(&self) -> bool {
        match self.verdict {
            Verdict::Hit | Verdict::Stale => true,
            Verdict::None | Verdict::Revalidated(_) | Verdict::Forwarded(_) => false,
        }
    }
}
