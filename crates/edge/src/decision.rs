//! What the steps decide about a request.

use std::mem;
use std::sync::Arc;

use http::header::{COOKIE, LOCATION};
use http::{HeaderMap, HeaderName, HeaderValue};
use model::{CacheKey, Moment};
use policy::bypass;
use policy::purge::Dialect;
use ports::account::Clue;
use serve::{CacheRequest, Refusal, Response, World};

use crate::request::ViewerRequest;
use crate::{advice, headers};

/// What becomes of a request.
pub(crate) enum Decision {
    /// The edge refuses it, or a rule redirects it.
    Refuse(Refusal),
    /// The edge has this response for it.
    Answer(Box<Response>),
    /// It is a purge by a trusted sender.
    Purge(Box<Dialect>),
    /// It goes to the origin, for this viewer alone.
    Pass(PassReason),
    /// A cache may answer it.
    Lookup(Box<Lookup>),
}

/// Why no cache answers a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PassReason {
    WebSocket,
    /// It is neither `GET` nor `HEAD`.
    Method,
    /// It is one of these, with a body.
    Body,
    /// Its credentials authenticate the connection, as those of NTLM do.
    ConnectionAuth,
    /// A rule or the behavior's `bypass` covers it. No copy answers it, even if the origin fails.
    Bypass(bypass::Match),
    /// The cache policy's maximum TTL is zero.
    CachingDisabled,
    /// There is no copy, and the last response could not be stored.
    Uncacheable,
    /// There may be a stale copy, but no shared fetch can answer it.
    NotShared,
}

/// A request for the cache.
pub(crate) struct Lookup {
    pub(crate) request: CacheRequest,
    /// The key of its variant, as far as the cache has told.
    pub(crate) variant: CacheKey,
    /// Set if the URL is in the sample for advice.
    pub(crate) clue: Option<Clue>,
    /// The `Cookie` lines as they were sent, if some cookies are ignored.
    cookies: Vec<HeaderValue>,
    /// The `Cache-Control` and `Pragma` lines, if the policy ignores them.
    directives: Vec<(HeaderName, HeaderValue)>,
}

impl Decision {
    /// The decision in words. `detail` is that of the request's account.
    pub(crate) fn describe(&self, detail: Option<&str>) -> String {
        match self {
            Decision::Refuse(refusal) => describe_refusal(refusal),
            Decision::Answer(response) => {
                format!("answer with {} ({})", response.status.as_u16(), detail.unwrap_or_default())
            }
            Decision::Purge(_) => "purge".into(),
            Decision::Pass(reason) => format!("pass, since {}", reason.cause()),
            Decision::Lookup(_) => "look it up in the cache".into(),
        }
    }
}

impl PassReason {
    /// One word.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            PassReason::WebSocket => "websocket",
            PassReason::Method => "method",
            PassReason::Body => "body",
            PassReason::ConnectionAuth => "connection-auth",
            PassReason::Bypass(matched) => matched.as_str(),
            PassReason::CachingDisabled => caching::Unstorable::Disabled.as_str(),
            PassReason::Uncacheable => "uncacheable",
            PassReason::NotShared => "not-shared",
        }
    }

    /// The same as a sentence.
    pub(crate) fn cause(self) -> &'static str {
        match self {
            PassReason::WebSocket => "it asks for a WebSocket",
            PassReason::Method => "only GET and HEAD are cached",
            PassReason::Body => "the request has a body",
            PassReason::ConnectionAuth => "its Authorization is NTLM or Negotiate",
            PassReason::Bypass(bypass::Match::Path) => "the behavior's bypass lists its path",
            PassReason::Bypass(bypass::Match::Cookie) => {
                "the behavior's bypass lists a cookie of it"
            }
            PassReason::Bypass(bypass::Match::Header) => {
                "the behavior's bypass lists a header of it"
            }
            PassReason::Bypass(bypass::Match::Query) => {
                "the behavior's bypass lists a parameter of it"
            }
            PassReason::Bypass(bypass::Match::Rule) => "a rule has bypass_cache",
            PassReason::CachingDisabled => "the cache policy has a maximum TTL of 0",
            PassReason::Uncacheable => "the last response could not be stored",
            PassReason::NotShared => "no fetch that others share could answer it",
        }
    }
}

impl Lookup {
    /// That of `request`, whose headers it takes.
    pub(crate) fn of(
        world: &World,
        request: &mut ViewerRequest,
        arrived_at: Moment,
    ) -> Box<Lookup> {
        let cookies = headers::ignore_cookies(request);
        let directives = headers::ignore_cache_control(request);
        let viewer = advice::viewer(request);
        let headers = mem::take(&mut request.headers);
        let request = request.cache_request(world, headers, arrived_at);
        let clue = viewer.and_then(|viewer| advice::begin(world, &request, viewer));
        Box::new(Lookup { variant: request.key, request, clue, cookies, directives })
    }

    /// The request with the cookies and directives that the cache ignores; `None` if it has none.
    pub(crate) fn as_sent(&self) -> Option<Box<CacheRequest>> {
        if self.cookies.is_empty() && self.directives.is_empty() {
            return None;
        }
        let mut request = Box::new(self.request.clone());
        let headers = Arc::make_mut(&mut request.headers);
        if !self.cookies.is_empty() {
            headers.remove(COOKIE);
            headers.extend(self.cookies.iter().map(|line| (COOKIE, line.clone())));
            let resolved = &self.request.resolved;
            policy::forwarded_within(&resolved.distribution, resolved.behavior(), headers);
        }
        // The first value of each name replaces what is there.
        headers.extend(self.directives.iter().cloned().collect::<HeaderMap>());
        Some(request)
    }
}

fn describe_refusal(refusal: &Refusal) -> String {
    let status = refusal.status().as_u16();
    let location = refusal.rule_headers().and_then(|mut headers| headers.remove(LOCATION));
    match (refusal, location) {
        (_, Some(to)) => format!("redirect with {status} to {}", to.to_str().unwrap_or_default()),
        (Refusal::Rule(answer), None) => format!("refuse with {status} ({})", answer.detail),
        _ if refusal.status().is_redirection() => format!("redirect with {status} to HTTPS"),
        _ => format!("refuse with {status}: {refusal}"),
    }
}
