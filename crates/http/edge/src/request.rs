//! A request at its edge, as every step sees it.

use std::sync::Arc;

use caching::Expectation;
use http::header::RANGE;
use http::{HeaderMap, Method, Version};
use model::fields::HeadSize;
use model::image::Transform;
use model::limits::{SLICE_BYTES, SLICED_BYTES_MAX};
use model::rule::Variables;
use model::{
    CacheBehavior, DefinitionName, Distribution, LogPosition, Moment, Party, Path, RequestHeaders,
    Tier, Viewer,
};
use policy::rules::headers::SetHeaders;
use policy::{OtherBehavior, Relation, Scheme};
use ports::resolved::Resolved;
use ports::{
    Body, BodyStream, Channel, Handshake, Interim, ViewerConnection, authenticates_connection,
};
use serve::{CacheBypass, CacheRequest, Consistency, Dictionary, MissLimits, Purpose};
use wire::exchange::Mode;

/// Where a request comes from. Each step names the kinds for which it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A viewer has sent it.
    Viewer,
    /// This node sends it as a viewer would, for `warm` or `trace`.
    Own,
    /// An ESI fragment of a viewer's page.
    Fragment,
    /// An error page or fallback page, in place of a viewer's response.
    ErrorPage,
    /// The next segment of a video.
    Prefetch,
    /// The image that a viewer's `/_next/image` names, if the origin answers that URL. It only meets
    /// the guards.
    ImageSource,
    /// The file that a folder names for a viewer's URL, such as `/about.html` for `/about`.
    FolderTarget,
}

/// What steps may wait for. The caller decides which of it they do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Io {
    /// Checking a password. Without it, any password counts as right.
    Password,
    /// Asking a server for forward authentication, or for the keys of a JWT. Without it, the
    /// credentials count as valid.
    AuthServer,
    /// Verifying a client certificate. Without it, a request over HTTPS counts as having a valid one.
    Certificate,
    /// Calling the site's function.
    Function,
    /// Having the voters confirm that this node has missed no purge.
    Voters,
}

impl Io {
    pub(crate) const ALL: &[Io] =
        &[Io::Password, Io::AuthServer, Io::Certificate, Io::Function, Io::Voters];
}

/// A request with its distribution and behavior.
pub(crate) struct ViewerRequest {
    pub(crate) kind: Kind,
    pub(crate) allowed_io: &'static [Io],
    /// False if no site had a rollout when it arrived, which saves that step a look at the state.
    pub(crate) may_meet_rollout: bool,
    /// The same for blocked addresses.
    pub(crate) may_be_blocked: bool,
    pub(crate) version: Version,
    pub(crate) method: Method,
    pub(crate) scheme: Scheme,
    /// The port in its `Host`, if there is one.
    pub(crate) port: Option<u16>,
    /// That of its TLS connection, if this node accepted that.
    pub(crate) handshake: Option<Arc<Handshake>>,
    /// The connection that it came over.
    pub(crate) channel: Channel,
    /// `None` for error pages and prefetches.
    pub(crate) viewer: Option<Viewer>,
    /// Whether its `Connection` has removed a header that proxies add.
    pub(crate) hides_forwarding: bool,
    pub(crate) sent: SentUrl,
    /// That of the headers as the viewer sent them.
    pub(crate) head_size: HeadSize,
    pub(crate) expectation: Expectation,
    /// The URL in canonical form, after the rewrites so far.
    pub(crate) resolved: Resolved,
    /// The behaviors besides that of `resolved` whose guards hold for it.
    pub(crate) other_behaviors: Vec<OtherBehavior>,
    /// The viewer's `/_next/image`, if `resolved` is the source that it names.
    pub(crate) nextjs_url: Option<Path>,
    /// Set if its response is to be resized on the pass path.
    pub(crate) passed_image: Option<Transform>,
    /// End-to-end headers.
    pub(crate) headers: RequestHeaders,
    pub(crate) body: Body,
    /// What the viewer sends through the WebSocket that it asks for, if it does.
    pub(crate) websocket: Option<BodyStream>,
    /// Sends interim responses to the viewer.
    pub(crate) interim: Option<Interim>,
    pub(crate) rule_effects: Option<Box<RuleEffects>>,
    /// The dictionary that the viewer has, if this edge has offered it.
    pub(crate) dictionary: Option<Arc<Dictionary>>,
    /// How this node knows that it has missed no purge.
    pub(crate) consistency: Consistency,
}

/// The URL as the viewer sent it, which is what signers sign.
#[derive(Clone, Default)]
pub(crate) struct SentUrl {
    /// The `Host` header or authority, with its port.
    pub(crate) host: String,
    /// Path and query, without a signature in the path.
    pub(crate) target: String,
    pub(crate) signature: SignatureSource,
}

/// Where a request has its signature.
#[derive(Clone, Default)]
pub(crate) enum SignatureSource {
    #[default]
    QueryOrCookies,
    /// The first segment of its path had these parameters.
    Path(Arc<str>),
    /// It needs none, since an operator warms the cache with it.
    Waived,
}

/// What the rules that a request has met leave to the later steps.
#[derive(Default)]
pub(crate) struct RuleEffects {
    /// The indexes of the rules that change its headers or have authenticated it.
    pub(crate) applied: Vec<usize>,
    /// Who the viewer is, for the origin.
    pub(crate) identity: HeaderMap,
    /// The headers that rules have set.
    pub(crate) set: SetHeaders,
    pub(crate) variables: Option<Arc<Variables>>,
    /// The index of the rule that has chosen its origin.
    pub(crate) origin: Option<usize>,
    /// Whether a rule has authenticated it.
    pub(crate) is_authenticated: bool,
    /// Whether it was authenticated for content that is not shared.
    pub(crate) has_credentials: bool,
    /// Whether it is refused beyond the origin's budget.
    pub(crate) is_unknown: bool,
    pub(crate) bypasses_cache: bool,
    /// The indexes of the rules that purge if its response meets their conditions.
    pub(crate) purges: Vec<usize>,
    pub(crate) miss_limits: Option<Arc<MissLimits>>,
}

impl ViewerRequest {
    pub(crate) fn site(&self) -> &Distribution {
        &self.resolved.distribution
    }

    pub(crate) fn behavior(&self) -> &CacheBehavior {
        self.resolved.behavior()
    }

    /// Its other behaviors, each with its settings.
    #[inline]
    pub(crate) fn others(&self) -> impl Iterator<Item = (&OtherBehavior, &CacheBehavior)> {
        self.other_behaviors.iter().map(|other| (other, self.site().behavior_at(other.place)))
    }

    /// The path of `other`, with the query that the viewer has sent for it.
    pub(crate) fn url_of(&self, other: &OtherBehavior) -> Path {
        let earlier =
            self.resolved.viewer_path().filter(|_| other.relation == Relation::BeforeRewrite);
        other.path.with_query(earlier.unwrap_or(&self.resolved.requested_url.path).query())
    }

    /// The behaviors whose limits for methods and bodies hold, its own last.
    #[inline]
    fn limiting_behaviors(&self) -> impl Iterator<Item = &CacheBehavior> {
        let others = self.others().filter(|(other, _)| other.limits_request());
        others.map(|(_, behavior)| behavior).chain([self.behavior()])
    }

    /// The largest body that all its behaviors allow.
    #[inline]
    pub(crate) fn body_bytes_max(&self) -> u64 {
        let limits = self.limiting_behaviors().map(|it| it.origin_request_policy.body_bytes_max);
        limits.fold(u64::MAX, u64::min)
    }

    /// The field-level encryptions of its behaviors, each once.
    #[inline]
    pub(crate) fn encryptions(&self) -> Vec<&DefinitionName> {
        let mut names = Vec::new();
        for name in self.limiting_behaviors().flat_map(|it| &it.field_level_encryption) {
            names.retain(|earlier| *earlier != name);
            names.push(name);
        }
        names
    }

    /// The client that a fetch is counted for.
    pub(crate) fn party(&self) -> Party {
        self.viewer.map_or(Party::NOBODY, |viewer| Party::of(viewer.address()))
    }

    /// Its connection, for a request that is passed. Without credentials, it gets none if its
    /// response `may_be_stored`, or if it came through a proxy, behind which two users can have one
    /// address. The origin then asks for a new handshake.
    pub(crate) fn connection(&self, may_be_stored: bool) -> Option<ViewerConnection> {
        let needs_credentials = may_be_stored || self.channel.is_from_proxy;
        if needs_credentials && !authenticates_connection(&self.headers) {
            return None;
        }
        Some(ViewerConnection { id: self.channel.id?.get(), viewer: self.viewer? })
    }

    /// The id of the origin that a rule has chosen for it.
    #[inline]
    pub(crate) fn chosen_origin(&self) -> Option<&str> {
        self.site().rules[self.rule_effects.as_ref()?.origin?].origin.as_deref()
    }

    /// Its rate limits that apply if the cache has no answer.
    pub(crate) fn miss_limits(&self) -> Option<&Arc<MissLimits>> {
        self.rule_effects.as_ref()?.miss_limits.as_ref()
    }

    /// Whether a cache may answer the method (RFC 9110 §9.2.3, as far as caches implement it).
    pub(crate) fn is_cacheable_method(&self) -> bool {
        self.method == Method::GET || self.method == Method::HEAD
    }

    /// The request for the cache with its `headers`.
    #[inline(always)]
    pub(crate) fn cache_request(
        &self,
        mut headers: RequestHeaders,
        arrived_at: Moment,
    ) -> CacheRequest {
        let behavior = self.behavior();
        let first_byte = || caching::first_byte(&self.method, &headers);
        let slice = headers.may_have(&RANGE).then(first_byte).flatten().map(caching::slice_of);
        // The viewer's own preferences decide; requests to the next tier only name the codings.
        let negotiate = || caching::negotiate(&headers, &behavior.cache_policy);
        let coding = behavior.compress.then(negotiate).flatten();
        let is_cross_site = coding.is_some() && caching::is_cross_site(&headers);
        policy::forwarded_within(self.site(), behavior, &mut headers);
        if let Some(dictionary) = &self.dictionary {
            dictionary.forward(&mut headers);
        }
        CacheRequest {
            mode: Mode::Collapse,
            may_pass: matches!(
                self.kind,
                Kind::Viewer | Kind::Own | Kind::Fragment | Kind::FolderTarget
            ),
            hedge_id: None,
            peer: None,
            tier: Tier::Edge,
            purpose: if self.kind == Kind::Prefetch { Purpose::Prefetch } else { Purpose::Viewer },
            party: self.party(),
            resolved: self.resolved.clone(),
            key: self.resolved.key(&headers),
            headers,
            applied: LogPosition::ZERO,
            since: LogPosition::NEVER,
            settles_for: None,
            arrived_at,
            consistency: self.consistency,
            bypass: match self.consistency {
                Consistency::Leased | Consistency::Confirmed => CacheBypass::None,
                Consistency::Unconfirmed | Consistency::Changed => CacheBypass::All,
            },
            interim: self.interim.clone(),
            method: self.method.clone(),
            slice: slice.filter(|number| *number < SLICED_BYTES_MAX / SLICE_BYTES),
            coding,
            is_cross_site,
            dictionary: self.dictionary.clone(),
            accept_stale: wire::exchange::AcceptStale::AlsoOnError,
            miss_limits: self.miss_limits().cloned(),
            redirected_from: None,
        }
    }
}
