//! A request on its way to an origin, before it is known which one gets it.

use std::mem;
use std::sync::{Arc, OnceLock};

use arrayvec::ArrayString;
use caching::{CDN_LOOP, Passage};
use http::header::VIA;
use http::{HeaderValue, Method};
use model::fields::REQUEST_ID;
use model::limits::NAME_BYTES_MAX;
use model::origin::OriginProtocolPolicy;
use model::url::with_raw_query;
use model::{Distribution, NodeName, Origin, Party, RequestHeaders};
use policy::Behalf;
use ports::account::OriginalHead;
use ports::resolved::Resolved;
use ports::{Body, BodyStream, Interim, OriginHeaders, OriginRequest, ViewerConnection};

use crate::cache_request::Occasion;
use crate::world::World;
use crate::world::health::queue::FillDemand;

const VIA_BYTES_MAX: usize = "1.1 ".len() + NAME_BYTES_MAX + ".shoal".len();

/// A request that is being sent to an origin. Each attempt borrows it, and one that may not be repeated
/// leaves nothing of it.
pub struct Outgoing {
    pub method: Method,
    /// End-to-end header fields of the viewer, which repetitions share.
    pub headers: OriginHeaders,
    pub body: Body,
    /// What the origin gets through the WebSocket that it is asked for, if it is.
    pub websocket: Option<BodyStream>,
    /// Receives interim responses.
    pub interim: Option<Interim>,
    /// The client that the request is counted for.
    pub party: Party,
    /// The viewer's connection, if the response goes to that viewer alone and is never stored.
    pub connection: Option<ViewerConnection>,
    /// On whose behalf it is sent.
    pub behalf: Behalf,
    /// Why it is sent.
    pub occasion: Occasion,
    /// Gets the head of the response before it is changed.
    pub original_head: Option<OriginalHead>,
    /// Whether it is a viewer's pass or write, which a shield may send in place of this node.
    pub may_be_relayed: bool,
    /// Gets the shield that has done so.
    pub relayed_by: Option<Arc<OnceLock<NodeName>>>,
    /// Set if it begins an object for the cache.
    pub(crate) demand: Option<FillDemand>,
}

impl Outgoing {
    /// A request without a body, for one viewer.
    pub fn new(method: Method, headers: RequestHeaders, party: Party) -> Outgoing {
        Outgoing {
            method,
            headers: headers.into(),
            body: Body::Empty,
            websocket: None,
            interim: None,
            party,
            connection: None,
            behalf: Behalf::OneViewer,
            occasion: Occasion::Wish,
            original_head: None,
            may_be_relayed: false,
            relayed_by: None,
            demand: None,
        }
    }

    /// The same request again, if it may be sent more than once: it only reads, and has no content.
    pub(crate) fn again(&self) -> Option<Outgoing> {
        self.may_be_repeated().then(|| self.head())
    }

    pub(super) fn may_be_repeated(&self) -> bool {
        let only_reads = [Method::GET, Method::HEAD, Method::OPTIONS].contains(&self.method);
        only_reads && self.websocket.is_none() && matches!(self.body, Body::Empty)
    }

    /// The same request without content.
    #[inline]
    pub(super) fn head(&self) -> Outgoing {
        Outgoing {
            method: self.method.clone(),
            headers: self.headers.clone(),
            body: Body::Empty,
            websocket: None,
            interim: self.interim.clone(),
            party: self.party,
            connection: self.connection,
            behalf: self.behalf,
            occasion: self.occasion,
            original_head: self.original_head.clone(),
            may_be_relayed: self.may_be_relayed,
            relayed_by: self.relayed_by.clone(),
            demand: self.demand.clone(),
        }
    }

    /// Whether it reaches `origin` with TLS.
    pub(super) fn uses_tls(&self, origin: &Origin) -> bool {
        let follows = origin.protocol_policy == OriginProtocolPolicy::MatchViewer;
        origin.uses_tls(follows && policy::came_with_tls(self.headers.base()))
    }

    /// Addresses the request with the URL that `origin` uses, adds the origin's own header fields,
    /// and signs it with `Via` and `CDN-Loop`.
    pub(super) fn address(
        &mut self,
        world: &World,
        origin: &Origin,
        resolved: &Resolved,
    ) -> OriginRequest {
        let tls = self.uses_tls(origin);
        let mut headers = match self.may_be_repeated() {
            true => self.headers.clone(),
            false => mem::take(&mut self.headers),
        };
        let Resolved { distribution, requested_url, .. } = resolved;
        let requested = headers.base().authority(&requested_url.host);
        let is_raw = headers.base().metadata.has_raw_query;
        headers.append(VIA, via(world));
        headers.append(CDN_LOOP.clone(), passage(world, distribution).field_value());
        if let Some(id) = headers.base().metadata.request_id.as_deref().cloned() {
            headers.append(REQUEST_ID.clone(), id);
        }
        if resolved.behavior().esi {
            policy::esi::announce(headers.edit());
        }
        if distribution.cloudfront_headers {
            policy::cloudfront::mark_request(&world.name, headers.edit());
        }
        // Without rules, they are not in the key.
        if let Some(packed) = &headers.base().metadata.rule_headers
            && !distribution.rules.is_empty()
        {
            let of_rules = policy::rules::headers::unpack(packed);
            headers.edit().extend(of_rules);
        }
        for custom in &origin.custom_headers {
            let value = custom.value.reveal().as_header().clone();
            headers.edit().insert(custom.name.as_header(), value);
        }
        let resource = policy::resource(distribution, &requested_url.path);
        let target = policy::forwarded_target(resolved.behavior(), self.behalf, &resource);
        let below = origin.origin_path.as_ref().map_or("", |path| path.as_str());
        let target =
            String::with_capacity(below.len() + target.as_str().len()) + below + target.as_str();
        let target = if is_raw { with_raw_query(target) } else { target };
        let host = resolved.behavior().host_for(origin, &requested);
        let is_shared = distribution.shared_host(resolved.behavior()).is_some();
        let forwarded_host = (host != requested && !is_shared).then_some(requested);
        OriginRequest {
            method: self.method.clone(),
            tls,
            host,
            forwarded_host,
            target,
            headers,
            body: mem::replace(&mut self.body, Body::Empty),
            websocket: self.websocket.take(),
            interim: self.interim.clone().map(relayed),
            party: self.party,
            site: None,
            connection: self.connection,
        }
    }
}

/// What the mesh adds to the `CDN-Loop` of requests to an origin (RFC 8586).
pub fn passage(world: &World, distribution: &Distribution) -> Passage {
    let state = world.ledger.state();
    Passage::new(state.mesh().unwrap_or_default(), &distribution.name)
}

/// The `Via` of this node (RFC 9110 §7.6.3). The mesh counts as one gateway, named after the node
/// that responds.
pub(crate) fn via(world: &World) -> HeaderValue {
    HeaderValue::from_str(&via_text(world)).expect("a node name is a DNS label")
}

/// The same as text.
#[inline]
pub(crate) fn via_text(world: &World) -> ArrayString<VIA_BYTES_MAX> {
    let mut text = ArrayString::new();
    text.push_str("1.1 ");
    text.push_str(world.name.as_str());
    text.push_str(".shoal");
    text
}

/// Removes hop-by-hop fields from an origin's interim responses.
fn relayed(interim: Interim) -> Interim {
    Arc::new(move |status, mut headers| {
        caching::strip_hop_by_hop(&mut headers);
        interim(status, headers);
    })
}
