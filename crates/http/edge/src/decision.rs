//! What the steps decide about a request.

use std::mem;

use http::header::{COOKIE, LOCATION, ORIGIN};
use http::{HeaderName, HeaderValue};
use model::image::Transform;
use model::{CacheKey, Path};
use policy::bypass;
use policy::purge::Dialect;
use ports::Account;
use ports::account::Clue;
use serve::{CacheRequest, Response, World};

use crate::refusal::Refusal;
use crate::request::{Kind, ViewerRequest};
use crate::{advice, headers, repeated};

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

/// Who has answered a request in the end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Handler {
    Edge,
    /// With a copy, or with a fill.
    Cache,
    /// The same with an original, in place of an image that cannot be made now.
    ImageFallback,
    /// The origin's `/_next/image`, for what this mesh cannot resize.
    ImageOptimizer,
    /// On the pass path.
    Origin,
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
    /// There is no fresh copy, and the origin must get its method, range and conditions.
    AsSent,
}

/// A request for the cache.
pub(crate) struct Lookup {
    pub(crate) request: CacheRequest,
    /// The key of its variant, as far as the cache has told.
    pub(crate) variant: CacheKey,
    /// Whether a step of its response would unpack a prepared head.
    pub(crate) needs_map: bool,
    /// False for a fragment, which is only polled while its viewer reads the page.
    pub(crate) is_polled: bool,
    /// Set if the viewer wants another size or format than `request` gives.
    pub(crate) image: Option<Box<ImageLookup>>,
    /// Set if the URL is in the sample for advice.
    pub(crate) clue: Option<Clue>,
    /// The lines of `Cookie`, `Cache-Control`, `Pragma` and `Origin` as they were sent, if the cache
    /// ignores anything in them.
    sent: Vec<(HeaderName, HeaderValue)>,
}

/// The size and format that a viewer wants.
pub(crate) struct ImageLookup {
    pub(crate) transform: Transform,
    /// For `Cache-Status`.
    pub(crate) detail: Option<&'static str>,
    /// The viewer's `/_next/image`, if the origin may be asked for it.
    pub(crate) optimizer_url: Option<Path>,
}

/// What the cache has in place of the lines that were sent: at most one line for each name.
pub(crate) struct Replaced(Vec<(HeaderName, Option<HeaderValue>)>);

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
    /// This reason of the cache, unless `request` would be passed for any URL.
    pub(crate) fn unless_as_sent(self, request: &CacheRequest) -> PassReason {
        if request.must_go_as_sent() { PassReason::AsSent } else { self }
    }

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
            PassReason::AsSent => "as-sent",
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
            PassReason::Bypass(bypass::Match::Rule) => "a rule has bypass_cache or purge_tags",
            PassReason::CachingDisabled => "the cache policy has a maximum TTL of 0",
            PassReason::Uncacheable => "the last response could not be stored",
            PassReason::NotShared => "no fetch that others share could answer it",
            PassReason::AsSent => {
                "it is a signed request with HEAD, a range or a condition, or a HEAD with a \
                 header of the application"
            }
        }
    }
}

impl Lookup {
    /// That of `request`, whose headers it takes.
    pub(crate) fn of(
        world: &World,
        request: &mut ViewerRequest,
        account: &mut Account,
    ) -> Box<Lookup> {
        let (mut sent, viewer) = repeated::ignore_cookies(request);
        headers::ignore_cache_control(request, &mut sent);
        headers::ignore_origin(request, &mut sent);
        let headers = mem::take(&mut request.headers);
        let is_polled = matches!(request.kind, Kind::Viewer | Kind::Own);
        let request = request.cache_request(headers, account.began);
        let clue = viewer.and_then(|viewer| advice::begin(world, &request, viewer, account));
        Box::new(Lookup {
            variant: request.key,
            request,
            needs_map: false,
            is_polled,
            image: None,
            clue,
            sent,
        })
    }

    /// Gives the request the cookies and directives back that the cache ignores.
    pub(crate) fn restore_sent(&mut self) -> Replaced {
        let CacheRequest { headers, resolved, .. } = &mut self.request;
        let mut replaced = Vec::new();
        for lines in self.sent.chunk_by(|one, other| one.0 == other.0) {
            let (name, first) = &lines[0];
            replaced.push((name.clone(), headers.insert(name, first.clone())));
            lines[1..].iter().for_each(|(_, line)| headers.append(name, line.clone()));
            if name == COOKIE || name == ORIGIN {
                policy::forwarded_within(&resolved.distribution, resolved.behavior(), headers);
            }
        }
        Replaced(replaced)
    }

    /// Undoes [`Lookup::restore_sent`].
    pub(crate) fn put_back(&mut self, replaced: Replaced) {
        for (name, line) in replaced.0 {
            self.request.headers.set(name, line);
        }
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
