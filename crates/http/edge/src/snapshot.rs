//! What the steps of a response need of its request, copied before later steps change or take it.

use http::{Method, StatusCode, Version};
use model::fields::folder::Target;
use model::{CacheKey, Path};
use policy::{Asked, ErrorPage, Scheme};
use ports::Account;
use ports::resolved::Resolved;

use crate::Edge;
use crate::functions::FunctionInput;
use crate::pool::PoolCookie;
use crate::refusal::Refusal;
use crate::request::{SignatureSource, ViewerRequest};
use crate::subrequest::Parent;

/// A request after its rules.
pub(crate) struct Snapshot {
    pub(crate) resolved: Resolved,
    /// The indexes of the other behaviors whose security headers the response gets too.
    pub(crate) protecting: Vec<Option<usize>>,
    pub(crate) method: Method,
    pub(crate) scheme: Scheme,
    pub(crate) port: Option<u16>,
    pub(crate) asked: Asked,
    pub(crate) signature: SignatureSource,
    pub(crate) is_websocket: bool,
    /// Since HTTP/2, any success opens the WebSocket that a viewer asks for (RFC 8441 §4).
    pub(crate) success_opens_websocket: bool,
    pub(crate) tells_timing: bool,
    pub(crate) offers_http3: bool,
    /// If the behavior has a fallback page: whether the viewer wants a page.
    pub(crate) wants_page: Option<bool>,
    /// The page that is sent instead of the response, and its status.
    pub(crate) page: Option<Box<(Path, StatusCode)>>,
    /// Whether the origin was silent or overloaded.
    pub(crate) is_origin_slow: bool,
    /// Set if the viewer's pool has a cookie.
    pub(crate) pool_cookie: Option<Box<PoolCookie>>,
    /// Whether a rule has authenticated its viewer.
    pub(crate) is_authenticated: bool,
    /// Its final URL, if a folder may answer that.
    pub(crate) in_folder: Option<Box<Resolved>>,
    /// The file that the folder has named in place of a missing one.
    pub(crate) folder_target: Option<Box<Target>>,
    /// Whether the folder has sent a file that may still be written.
    pub(crate) is_unfinished: bool,
    /// Set if fragments, a guarded error page or a folder's target may need it.
    pub(crate) original: Option<Box<Parent>>,
    /// Set if the behavior has a function for responses.
    pub(crate) function: Option<Box<FunctionInput>>,
}

impl Snapshot {
    pub(crate) fn of(edge: &Edge, request: &ViewerRequest, account: &Account) -> Snapshot {
        let behavior = request.behavior();
        let timing = behavior.response_headers_policy.server_timing.as_ref();
        // The page is one of the behavior's own origin.
        let has_fallback = behavior.fallback_page.is_some()
            && request.is_cacheable_method()
            && request.chosen_origin().is_none_or(|id| id == behavior.target_origin_id);
        let has_further_requests =
            behavior.esi || policy::folder::is_used_by(request.site()) || may_guard_page(request);
        Snapshot {
            resolved: request.resolved.clone(),
            protecting: protecting(request),
            method: request.method.clone(),
            scheme: request.scheme,
            port: request.port,
            asked: Asked::of(&request.method, &request.headers),
            signature: request.sent.signature.clone(),
            is_websocket: request.websocket.is_some(),
            success_opens_websocket: request.websocket.is_some()
                && request.version > Version::HTTP_11,
            tells_timing: timing.is_some()
                && policy::is_told(timing, &request.headers, timing_draw(request, account)),
            offers_http3: request.handshake.is_some()
                && request.site().http_version.is_some_and(|it| it.has_http3()),
            wants_page: has_fallback.then(|| policy::accept::wants_page(&request.headers)),
            page: None,
            is_origin_slow: false,
            pool_cookie: None,
            is_authenticated: request.rule_effects.as_ref().is_some_and(|it| it.is_authenticated),
            in_folder: None,
            folder_target: None,
            is_unfinished: false,
            original: (request.viewer.is_some() && has_further_requests)
                .then(|| Box::new(Parent::of(request))),
            function: FunctionInput::of(edge, request, account),
        }
    }

    /// The error page in place of a response with `status`. A page means nothing to a program that
    /// waits for a WebSocket.
    pub(crate) fn error_page(&self, status: StatusCode) -> Option<ErrorPage<'_>> {
        policy::error_page(&self.resolved.distribution, status).filter(|_| !self.is_websocket)
    }

    /// The same for a refusal. Only those get a page that say that the content is not available.
    pub(crate) fn refusal_page(&self, refusal: &Refusal) -> Option<ErrorPage<'_>> {
        let has_page = matches!(
            refusal,
            Refusal::Failed(_) | Refusal::Country | Refusal::NoAccess(_) | Refusal::BlockedByRule
        );
        self.error_page(refusal.status()).filter(|_| has_page)
    }
}

#[inline]
fn protecting(request: &ViewerRequest) -> Vec<Option<usize>> {
    if request.other_behaviors.is_empty() {
        return Vec::new();
    }
    request.other_behaviors.iter().filter(|it| it.protects_response()).map(|it| it.place).collect()
}

/// Whether `request` may get an error page or a fallback page that needs credentials.
#[inline]
fn may_guard_page(request: &ViewerRequest) -> bool {
    let site = request.site();
    let has_pages = request.behavior().fallback_page.is_some()
        || site.custom_error_responses.iter().any(|it| it.response_page_path.is_some())
        || site.rules.iter().any(|it| it.respond.is_some());
    has_pages && (site.has_restricted_behavior() || site.rules.iter().any(|it| it.auth().is_some()))
}

/// A number that viewers cannot choose. It decides which responses contain their timing.
fn timing_draw(request: &ViewerRequest, account: &Account) -> u64 {
    let nanos = account.began.since_start().as_nanos().to_le_bytes();
    let path = request.resolved.requested_url.path.as_str().as_bytes();
    CacheKey::of(&[b"timing", path, &nanos]).ring_point()
}
