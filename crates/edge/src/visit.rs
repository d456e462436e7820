//! A visit: a viewer's request at its edge, once its distribution and behavior are known.

use std::sync::Arc;

use http::{HeaderMap, Method};
use model::limits::{CONFIRM, SLICE_BYTES, SLICED_BYTES_MAX};
use model::{
    Attributes, Authority, Distribution, Freshness, LogPosition, Moment, Party, Tier, Viewer,
};
use policy::Scheme;
use ports::resolved::Resolved;
use ports::{Body, BodyStream, Channel, Interim, ViewerConnection, authenticates_connection};
use serve::World;
use serve::cache::gate;
use serve::cache_request::{Asker, CacheBypass, CacheRequest, Consistency, Occasion};
use serve::ruled::{MissLimits, Ruled};
use wire::exchange::Mode;

use crate::parse::{Parsed, SentUrl};

/// A viewer's request with its distribution and behavior.
pub(crate) struct Visit {
    /// The method.
    pub(crate) method: Method,
    /// Whether it came over HTTP or HTTPS.
    pub(crate) scheme: Scheme,
    /// The port in its `Host`, if there is one.
    pub(crate) port: Option<u16>,
    /// Whether this node accepted the TLS connection that it came over.
    pub(crate) has_tls: bool,
    /// The connection that it came over.
    pub(crate) channel: Channel,
    /// The viewer; `None` if this node itself requests an error page.
    pub(crate) viewer: Option<Viewer>,
    /// Whether its `Connection` has removed a header that proxies add.
    pub(crate) hides_forwarding: bool,
    /// The URL as the viewer sent it.
    pub(crate) sent: SentUrl,
    /// The requested URL, with its distribution and behavior.
    pub(crate) resolved: Resolved,
    /// End-to-end header fields.
    pub(crate) headers: HeaderMap,
    /// The body.
    pub(crate) body: Body,
    /// What the viewer sends through the WebSocket that it asks for, if it does.
    pub(crate) websocket: Option<BodyStream>,
    /// Sends interim responses to the viewer.
    pub(crate) interim: Option<Interim>,
    /// What rules do with it, if anything.
    pub(crate) ruled: Option<Box<Ruled>>,
}

impl Visit {
    /// Combines a parsed request with its distribution and behavior.
    pub(crate) fn new(parsed: Parsed, resolved: Resolved) -> Visit {
        let Parsed { method, scheme, secured_for, viewer, headers, body, .. } = parsed;
        let Parsed { websocket, interim, url: sent, channel, hides_forwarding, .. } = parsed;
        let (has_tls, viewer) = (secured_for.is_some(), Some(viewer));
        let port = Authority::port_in(&sent.host);
        Visit {
            method,
            scheme,
            port,
            has_tls,
            channel,
            viewer,
            hides_forwarding,
            sent,
            resolved,
            headers,
            body,
            websocket,
            interim,
            ruled: None,
        }
    }

    /// A request of this node for an error page, without any preferences. The page is for a viewer
    /// who uses `scheme` and `port`: otherwise an origin may answer with a redirect to HTTPS.
    pub(crate) fn for_page(
        distribution: &Arc<Distribution>,
        asked: Attributes,
        (scheme, port): (Scheme, Option<u16>),
    ) -> Visit {
        Visit {
            method: Method::GET,
            scheme,
            port,
            has_tls: false,
            channel: Channel::default(),
            viewer: None,
            hides_forwarding: false,
            sent: SentUrl::default(),
            resolved: Resolved::of(distribution.clone(), Arc::new(asked)),
            headers: HeaderMap::new(),
            body: Body::Empty,
            websocket: None,
            interim: None,
            ruled: None,
        }
    }

    /// The client that the fetch is counted for.
    pub(crate) fn party(&self) -> Party {
        self.viewer.map_or(Party::NOBODY, |viewer| Party::of(viewer.address()))
    }

    /// The connection of the visit, for a request that is passed through. Without credentials, it
    /// gets none if its response `may_be_stored`, or if it came through a proxy, behind which two
    /// users can have one address. The origin then asks for a new handshake.
    pub(crate) fn connection(&self, may_be_stored: bool) -> Option<ViewerConnection> {
        let needs_credentials = may_be_stored || self.channel.is_from_proxy;
        if needs_credentials && !authenticates_connection(&self.headers) {
            return None;
        }
        Some(ViewerConnection { id: self.channel.id?.get(), viewer: self.viewer? })
    }

    /// Its rate limits that apply if the cache has no answer.
    pub(crate) fn miss_limits(&self) -> Option<&Arc<MissLimits>> {
        self.ruled.as_ref()?.miss_limits.as_ref()
    }

    /// Whether a cache may answer the method (RFC 9110 §9.2.3, as far as caches implement it).
    pub(crate) fn is_cacheable_method(&self) -> bool {
        self.method == Method::GET || self.method == Method::HEAD
    }

    /// Whether it only reads, and has no content: then it can be repeated, and sent to other nodes.
    pub(crate) fn is_plain_read(&self) -> bool {
        self.is_cacheable_method() && self.body.bytes() == Some(0)
    }

    /// The cache request of this visit with its `headers`, which arrived at `arrived_at`.
    pub(crate) fn cache_request(
        &self,
        world: &World,
        mut headers: HeaderMap,
        arrived_at: Moment,
        consistency: Consistency,
    ) -> CacheRequest {
        let behavior = self.resolved.behavior();
        let slice = caching::first_byte(&self.method, &headers).map(caching::slice_of);
        // The viewer's own preferences decide; requests to the next tier only name the codings.
        let coding = caching::negotiate(&headers, &behavior.cache_policy);
        policy::forwarded_within(&self.resolved.distribution, behavior, &mut headers);
        if behavior.prefetch_segments {
            headers.remove(policy::prefetch::PREFETCH);
        }
        CacheRequest {
            mode: Mode::Collapse,
            may_pass: false,
            hedge_id: None,
            tier: Tier::Edge,
            asker: Asker::Viewer,
            party: self.party(),
            is_unasked: false,
            resolved: self.resolved.clone(),
            key: self.resolved.key(&headers),
            headers: Arc::new(headers),
            applied: LogPosition::ZERO,
            since: gate::since_now(world, consistency),
            settles_for: None,
            arrived_at,
            consistency,
            bypass: match consistency {
                Consistency::Leased | Consistency::Confirmed => CacheBypass::None,
                Consistency::Unconfirmed | Consistency::Changed => CacheBypass::All,
            },
            interim: self.interim.clone(),
            asked: self.method.clone(),
            missing: None,
            occasion: Occasion::Wish,
            slice: slice.filter(|number| *number < SLICED_BYTES_MAX / SLICE_BYTES),
            coding,
            miss_limits: self.miss_limits().cloned(),
        }
    }
}

/// How this node knows that it has missed no purge. If the distribution demands it, the voters are
/// asked (rule R22).
pub(crate) async fn consistency(world: &World, resolved: &Resolved) -> Consistency {
    match resolved.distribution.purging.freshness {
        Freshness::Confirm if resolved.behavior().cache_policy.is_disabled() => {
            Consistency::Unconfirmed
        }
        Freshness::Leased => Consistency::Leased,
        Freshness::Confirm => match world.ledger.confirm(CONFIRM).await {
            true => Consistency::Confirmed,
            false => Consistency::Unconfirmed,
        },
    }
}
