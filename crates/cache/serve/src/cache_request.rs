//! A request to the cache of one tier, by a viewer at its edge, or by a peer from the tier below.

mod credentials;
mod target;
mod variants;

use std::sync::Arc;

use caching::{Coding, RequestDirectives, Rules, Storability, Terms, Unstorable};
use control::{PurgeStatus, State, Tentative};
use http::header::{
    AUTHORIZATION, COOKIE, IF_MATCH, IF_MODIFIED_SINCE, IF_NONE_MATCH, IF_RANGE,
    IF_UNMODIFIED_SINCE, RANGE,
};
use http::{HeaderMap, HeaderName, Method, StatusCode};
use model::fields::{NameSet, stored};
use model::object::Head;
use model::{
    Attributes, CacheBehavior, CacheKey, DistributionName, LogPosition, Moment, NodeName, Party,
    RequestHeaders, Tags, Tier,
};
use policy::SharedRequest;
use policy::signed::is_signed_for_origin;
use ports::Interim;
use ports::resolved::Resolved;
use wire::exchange::{AcceptStale, Mode};

use crate::miss_limits::MissLimits;
use crate::offered::Dictionary;

/// A request for one object, by a viewer or by a peer.
#[derive(Clone)]
pub struct CacheRequest {
    /// How it gets a response that is not in the cache.
    pub mode: Mode,
    /// Whether it takes the pass path if no shared copy can answer it. Otherwise it is fetched
    /// alone.
    pub may_pass: bool,
    /// What it has in common with a second question for the same viewer's request.
    pub hedge_id: Option<u64>,
    /// The tier in which this node is asked.
    pub tier: Tier,
    pub purpose: Purpose,
    /// The node that has sent it, if that is another one.
    pub peer: Option<NodeName>,
    /// When it may get a stale copy.
    pub accept_stale: AcceptStale,
    /// The client that the fetch is counted for.
    pub party: Party,
    /// The requested URL, with its distribution and behavior.
    pub resolved: Resolved,
    /// The key of the resource, before any variant.
    pub key: CacheKey,
    /// End-to-end header fields of the request, conditions and ranges included.
    pub headers: RequestHeaders,
    /// The log position that the asker has applied. The response may not come from an older state.
    pub applied: LogPosition,
    /// The log position applied at the viewer's edge when its request missed; `NEVER` before that.
    /// Content that the origin was asked for since then violates no purge that was acknowledged
    /// before the request.
    pub since: LogPosition,
    /// If set, a response that reflects this position is accepted even if a purge has covered it
    /// since. It is set for viewers after starting over, and for peers at once, since only the
    /// viewer's own edge starts over. So the number of tiers adds no fetch to a viewer's wait.
    pub settles_for: Option<LogPosition>,
    pub arrived_at: Moment,
    /// How this node knows that it has missed no purge.
    pub consistency: Consistency,
    /// Which caches the fetch has to bypass.
    pub bypass: CacheBypass,
    /// Receives interim responses, if this request starts a fetch.
    pub interim: Option<Interim>,
    /// The method of the request; a peer's is GET, unless it is passed through.
    pub method: Method,
    /// The slice to begin with if this is a large object. It is set if a viewer asks for a range,
    /// or a peer for a slice.
    pub slice: Option<u64>,
    /// The coding that the viewer prefers, of those that the policy enables.
    pub coding: Option<Coding>,
    /// Whether it has a coding, and a page of another site has caused it.
    pub is_cross_site: bool,
    /// The dictionary that the viewer has, if this edge has offered it.
    pub dictionary: Option<Arc<Dictionary>>,
    /// The viewer's rate limits that apply if the cache has no answer.
    pub miss_limits: Option<Arc<MissLimits>>,
    /// At the edge, the viewer's own request if this one follows its redirect.
    pub redirected_from: Option<Arc<CacheRequest>>,
}

/// How a node knows that it has missed no purge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consistency {
    /// By its lease.
    Leased,
    /// By the voters, who confirmed it after the request arrived (rule R22).
    Confirmed,
    /// It does not, since the voters did not answer. Only content that the origin was asked for
    /// after the request arrived may be served.
    Unconfirmed,
    /// It has: a change through this node covers the request, and is not applied yet (R26). Only
    /// the origin may answer or confirm a copy, whatever the distribution allows without a lease.
    Changed,
}

/// Which caches a fetch has to bypass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CacheBypass {
    /// None: any cache may answer with a response that passes the gate.
    None,
    /// Those on the origin's side, by `no-cache` (rule R13): a copy here was purged, or may have
    /// been.
    OriginSide,
    /// Those of the tiers above too: the origin itself is asked, since an earlier response was
    /// older than its own fetch.
    All,
}

/// Why a request is sent to an origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Occasion {
    /// Somebody wants the response.
    Wish,
    /// Another request for the same response has failed, or takes long.
    Repetition,
    /// The body of another response has broken off.
    Completion,
}

/// What a response is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A viewer, at its edge.
    Viewer,
    /// A node of the tier below.
    Peer,
    /// Resizing it, for a request that is waiting.
    Original,
    /// A viewer's next request.
    Prefetch,
    /// Replacing a copy that was served stale.
    Refresh,
    /// Finding out whether a cookie or a header makes a difference.
    Comparison,
    /// Deriving an object from it.
    Input,
}

impl Purpose {
    /// Whether it is for one viewer of this edge, whose limits and directives apply.
    pub(crate) fn is_for_viewer(self) -> bool {
        matches!(self, Purpose::Viewer | Purpose::Prefetch)
    }

    /// Whether only the cache needs the body.
    pub(crate) fn is_for_cache(self) -> bool {
        matches!(self, Purpose::Refresh | Purpose::Comparison)
    }
}

static ABOUT_THE_ASKERS_COPY: NameSet<6> = NameSet::new([
    IF_MATCH,
    IF_NONE_MATCH,
    IF_MODIFIED_SINCE,
    IF_UNMODIFIED_SINCE,
    IF_RANGE,
    RANGE,
]);

/// Which requests may share a fetch. `Authorization` and `no-store` can make any response
/// uncacheable (RFC 9111 §3.5 and §5.2.1.5), so requests with them share no fetches or marks with
/// others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Audience {
    /// Requests with neither of them.
    Public,
    /// Requests with `Authorization` or `no-store`.
    Reserved,
}

impl CacheRequest {
    /// The requests that it may share a fetch with.
    pub(crate) fn audience(&self) -> Audience {
        match self.directives().no_store || self.headers.contains_key(AUTHORIZATION) {
            true => Audience::Reserved,
            false => Audience::Public,
        }
    }

    /// What its `Cache-Control` asks for.
    #[inline]
    pub fn directives(&self) -> RequestDirectives {
        RequestDirectives::of_indexed(&self.headers)
    }

    /// Whether it may get a stale copy that a higher tier has sent for another request.
    pub(crate) fn shares_stale(&self) -> bool {
        let RequestDirectives { no_cache, max_age, min_fresh, .. } = self.directives();
        self.accept_stale != AcceptStale::Never
            && !no_cache
            && max_age.is_none()
            && min_fresh.is_none()
    }

    /// The request after it has started over. A node without fresh knowledge cannot say which
    /// responses are recent enough, so it asks the origin itself, and accepts the next response.
    pub(crate) fn settled(&self) -> CacheRequest {
        let bypass = match self.since {
            LogPosition::NEVER => CacheBypass::All,
            _ => self.bypass,
        };
        CacheRequest { settles_for: Some(self.since), bypass, ..self.clone() }
    }

    /// Whether no viewer has asked for it.
    pub(crate) fn is_background(&self) -> bool {
        self.headers.metadata.is_background
            || !matches!(self.purpose, Purpose::Viewer | Purpose::Peer | Purpose::Original)
    }

    /// Whether it is refused beyond the origin's budget.
    pub(crate) fn is_of_unknown_viewer(&self) -> bool {
        self.headers.metadata.is_unknown_viewer
    }

    /// Whether the origin gets a cookie, `Authorization`, or an identity that a rule has checked.
    pub(crate) fn has_credentials(&self) -> bool {
        [COOKIE, AUTHORIZATION].iter().any(|name| self.headers.contains_key(name))
            || policy::rules::headers::has_credentials(&self.headers)
    }

    /// Whether the slices of a large object are needed, and not only its manifest.
    pub(crate) fn wants_body(&self) -> bool {
        self.method == Method::GET && self.purpose != Purpose::Comparison
    }

    pub(crate) fn site(&self) -> &DistributionName {
        &self.resolved.distribution.name
    }

    pub fn behavior(&self) -> &CacheBehavior {
        self.resolved.behavior()
    }

    /// Whether its response may come from a primary origin or its backup. A pool counts as one.
    pub(crate) fn has_origin_group(&self) -> bool {
        self.resolved.distribution.group_of(self.behavior()).is_some_and(|group| !group.is_pool())
    }

    /// The distribution's rules for how long a response with this status and these fields may be
    /// cached.
    pub fn rules(&self, status: StatusCode, response: &HeaderMap) -> Rules<'_> {
        let origin_rules = self.resolved.origin_rules();
        Rules {
            policy: &self.behavior().cache_policy,
            error_min_ttl: policy::error_min_ttl(&self.resolved.distribution, status),
            default_ttl: origin_rules.default_ttl(status, response, caching::heuristic_lifetime),
            is_admitted: self.headers.metadata.is_admitted,
            serves_stale: self.behavior().serve_stale_on_error,
        }
    }

    /// The coding for a response that is, or is not, the same for all viewers. A `HEAD` gets none,
    /// since clients send it to learn the length and the tag of the content.
    pub(crate) fn coding_for(&self, is_shared: bool) -> Option<Coding> {
        self.coding.filter(|_| self.method != Method::HEAD && (is_shared || !self.is_cross_site))
    }

    /// Whether the response with `head` is a dynamic one, which is stored only because the site wants
    /// a copy for the time when the origin fails. Otherwise it answers just its own request.
    pub(crate) fn is_fallback(&self, head: &Head) -> bool {
        let is_dynamic = |it: Terms| it.lifetime.is_zero() && it.stale_while_revalidate.is_none();
        self.behavior().cache_policy.stale_if_error_seconds > 0
            && caching::Validators::of(&head.headers).is_none()
            && self.anonymous_terms(head).is_ok_and(is_dynamic)
    }

    /// Whether purges in `state` cover content that reflects `as_of`.
    pub(crate) fn purge_status(
        &self,
        state: &State,
        tags: &Tags,
        as_of: LogPosition,
    ) -> PurgeStatus {
        let status = state.purge_status(&self.resolved.stored_url, tags, as_of);
        status.max(self.status_of_other_urls(|url| state.purge_status(url, tags, as_of)))
    }

    /// Whether tentative purges cover content that was fetched at `fetched_at`.
    pub(crate) fn tentative_status(
        &self,
        tentative: &Tentative,
        tags: &Tags,
        fetched_at: Moment,
    ) -> PurgeStatus {
        let status = tentative.purge_status(&self.resolved.stored_url, tags, fetched_at);
        let of = |url: &Attributes| tentative.purge_status(url, tags, fetched_at);
        status.max(self.status_of_other_urls(of))
    }

    /// The worst result of `of` for the URLs that the request has had, besides the stored one.
    pub(crate) fn status_of_other_urls(
        &self,
        of: impl Fn(&Attributes) -> PurgeStatus,
    ) -> PurgeStatus {
        if !self.resolved.has_other_urls() {
            return PurgeStatus::None;
        }
        self.resolved.other_urls().map(|url| of(url)).fold(PurgeStatus::None, PurgeStatus::max)
    }

    /// For which requests a response may be stored. A part is judged like the whole.
    pub fn storability(&self, status: StatusCode, response: &HeaderMap) -> Storability {
        let status = match status {
            StatusCode::PARTIAL_CONTENT => StatusCode::OK,
            status => status,
        };
        if self.is_failed_prefetch(status) {
            return Storability::never(Unstorable::Status);
        }
        if let Err(reason) = (self.server().check_storable)(status, response) {
            return Storability::never(reason);
        }
        let files = &self.resolved.distribution.versioned_files;
        if files.is_on()
            && status == StatusCode::OK
            && policy::versioned::is_fallback_page(files, &self.resolved.stored_url.path, response)
        {
            return Storability::never(Unstorable::MissingFile);
        }
        let mut found = Storability::of(status, response, &self.rules(status, response));
        if found.anonymous.is_ok()
            && policy::prefetch::is_prefetch(self.behavior(), &self.headers)
            && caching::may_be_unfinished(response, found.states_lifetime)
            // A bucket shows an object only when it is complete.
            && self.resolved.distribution.origins_of(self.behavior()).any(|it| it.access.is_none())
        {
            return Storability::never(Unstorable::Partial);
        }
        found.anonymous = found.anonymous.map(|terms| self.capped(terms, status, response));
        found
    }

    /// Whether a response with this `storability` may be stored for it, and on what terms.
    pub fn terms_by(&self, storability: &Storability) -> Result<Terms, Unstorable> {
        storability.terms(|| self.obstacles())
    }

    /// The same for the response with `head`.
    pub fn terms(&self, head: &Head) -> Result<Terms, Unstorable> {
        self.terms_by(&self.storability(head.status, &head.headers))
    }

    /// The same for a request without credentials or directives: only the response decides.
    pub fn anonymous_terms(&self, head: &Head) -> Result<Terms, Unstorable> {
        self.storability(head.status, &head.headers).anonymous
    }

    /// The same for a copy that others get too, and so does not depend on this request's credentials.
    pub(crate) fn shared_terms(&self, storability: &Storability) -> Result<Terms, Unstorable> {
        if self.directives().no_store { Err(Unstorable::NoStore) } else { storability.anonymous }
    }

    /// `terms` within the limit that the distribution has for such a response.
    pub(crate) fn capped(&self, terms: Terms, status: StatusCode, response: &HeaderMap) -> Terms {
        let limit = self.resolved.origin_rules().max_ttl(status, response);
        let terms = limit.map_or(terms, |limit| terms.capped(limit));
        match self.resolved.distribution.versioned_files.is_on() {
            true => caching::kept::limit(terms, response),
            false => terms,
        }
    }

    /// Whether its path may be that of a versioned file.
    pub(crate) fn may_be_versioned(&self) -> bool {
        let files = &self.resolved.distribution.versioned_files;
        files.is_on()
            && self.server().is_of_site
            && policy::versioned::may_be_versioned(files, &self.resolved.stored_url.path)
    }

    /// Whether it is a prefetch, and `status` an error.
    pub(crate) fn is_failed_prefetch(&self, status: StatusCode) -> bool {
        policy::prefetch::has_failed(self.behavior(), &self.headers, status)
    }

    /// The request, for the rules about which of its headers an origin gets.
    pub fn shared(&self) -> SharedRequest<'_> {
        SharedRequest {
            distribution: &self.resolved.distribution,
            behavior: self.behavior(),
            path: &self.resolved.requested_url.path,
            headers: &self.headers,
        }
    }

    /// Whether its viewer's cookie names a backup or a drained member of a pool.
    pub(crate) fn names_spare_member(&self) -> bool {
        self.headers.metadata.pool_member.is_some_and(|mark| self.is_spare_member(mark))
    }

    pub(crate) fn is_spare_member(&self, mark: u64) -> bool {
        let mut members = self.resolved.distribution.origins_of(self.behavior());
        members.any(|it| (it.backup || it.drain) && policy::pool::mark(it) == mark)
    }

    /// The request for more of a shared response with the fields `response`, or for a newer version
    /// of it. It has no header that could change that response without selecting it. It waits
    /// for the origin's budget, so that no download breaks off.
    pub(crate) fn for_copy(&self, response: &HeaderMap) -> CacheRequest {
        let mut request = self.selecting_only(&caching::selectors(response).into_fields());
        request.headers.metadata.is_unknown_viewer = false;
        request.at_member_of(response)
    }

    /// The request for the member of a pool that has sent `response`. Another one may have another
    /// `ETag` for the same bytes.
    pub(crate) fn at_member_of(mut self, response: &HeaderMap) -> CacheRequest {
        let own = &mut self.headers.metadata.pool_member;
        *own = stored::pool_member(response).map(|it| it.mark).or(*own);
        self
    }

    /// The request without conditions, ranges, and the headers that select a copy, except `kept`.
    pub(crate) fn selecting_only(&self, kept: &[HeaderName]) -> CacheRequest {
        let mut headers = self.shared().selecting_only(kept);
        ABOUT_THE_ASKERS_COPY.names().iter().for_each(|name| drop(headers.remove(name)));
        CacheRequest { headers, ..self.clone() }
    }

    /// Adds `Range` and `If-Range` to the headers for the next tier, if slices are wanted.
    pub(crate) fn add_range(&self, headers: &mut HeaderMap) {
        for name in [RANGE, IF_RANGE].into_iter().filter(|_| self.has_range()) {
            headers.extend(self.headers.get_all(&name).iter().map(|it| (name.clone(), it.clone())));
        }
    }

    /// Whether it has a viewer's valid `Range`.
    pub(crate) fn has_range(&self) -> bool {
        self.slice.is_some() && self.headers.contains_key(RANGE)
    }

    /// The header fields for the next tier: all except those about the asker's own copy.
    pub fn upward_headers(&self) -> RequestHeaders {
        let mut headers = self.headers.clone();
        if headers.may_have_any(&ABOUT_THE_ASKERS_COPY) {
            let names = ABOUT_THE_ASKERS_COPY.names().iter();
            names.filter(|name| self.headers.contains_key(*name)).for_each(|name| {
                headers.remove(name);
            });
        }
        headers
    }

    /// The header fields of a response that others may get too; `None` if that is all of them.
    pub(crate) fn reusable(&self, head: &Head) -> Option<HeaderMap> {
        caching::reusable(&head.headers, &self.behavior().cache_policy)
    }

    /// Whether the response may depend on a copy that the asker has.
    pub(crate) fn speaks_of_a_copy(&self) -> bool {
        self.headers.may_have_any(&ABOUT_THE_ASKERS_COPY)
            && ABOUT_THE_ASKERS_COPY.names().iter().any(|name| self.headers.contains_key(name))
    }

    /// Whether a fetch for the cache would change what the origin may insist on: the method, range
    /// and conditions of a signed request, or the method of a `HEAD` with the application's headers.
    pub fn must_go_as_sent(&self) -> bool {
        let is_head = self.method == Method::HEAD;
        self.may_pass
            && (is_head || self.speaks_of_a_copy())
            && (is_signed_for_origin(&self.resolved.stored_url.path, &self.headers)
                || is_head && self.shared().has_own_header())
    }
}
