//! A request on its way to an origin, before it is known which one gets it.

use std::sync::Arc;

use caching::{CDN_LOOP, Passage};
use http::header::VIA;
use http::{HeaderMap, HeaderValue, Method};
use model::url::{RAW_QUERY, with_raw_query};
use model::{Authority, Distribution, Origin, Party};
use policy::Behalf;
use ports::account::OriginalHead;
use ports::resolved::Resolved;
use ports::{Body, BodyStream, Interim, OriginRequest, ViewerConnection};

use crate::cache_request::Occasion;
use crate::world::World;

/// A request that is being sent to an origin.
pub struct Outgoing {
    /// The method.
    pub method: Method,
    /// End-to-end header fields of the viewer, which repetitions share.
    pub headers: Arc<HeaderMap>,
    /// The body.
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
}

impl Outgoing {
    /// A request without a body, for one viewer.
    pub fn new(method: Method, headers: Arc<HeaderMap>, party: Party) -> Outgoing {
        Outgoing {
            method,
            headers,
            body: Body::Empty,
            websocket: None,
            interim: None,
            party,
            connection: None,
            behalf: Behalf::OneViewer,
            occasion: Occasion::Wish,
            original_head: None,
        }
    }

    /// The same request again, if it may be sent more than once: it only reads, and has no content.
    pub(crate) fn again(&self) -> Option<Outgoing> {
        let only_reads = [Method::GET, Method::HEAD, Method::OPTIONS].contains(&self.method);
        let may_repeat = only_reads && self.websocket.is_none() && matches!(self.body, Body::Empty);
        may_repeat.then(|| Outgoing {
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
        })
    }

    /// The same request as a repetition of another one to the same origin.
    pub(super) fn repeated(self) -> Outgoing {
        Outgoing { occasion: Occasion::Repetition, ..self }
    }

    /// Whether it reaches `origin` with TLS.
    pub(super) fn uses_tls(&self, origin: &Origin) -> bool {
        origin.uses_tls(policy::came_with_tls(&self.headers))
    }

    /// Addresses the request with the URL that `origin` uses, adds the origin's own header fields,
    /// and signs it with `Via` and `CDN-Loop`.
    pub(super) fn address(
        self,
        world: &World,
        origin: &Origin,
        resolved: &Resolved,
    ) -> OriginRequest {
        let tls = self.uses_tls(origin);
        let Outgoing { method, headers, body, websocket, interim, party, behalf, .. } = self;
        let mut headers = Arc::unwrap_or_clone(headers);
        headers.append(VIA, via(world));
        let Resolved { distribution, asked, .. } = resolved;
        let requested = Authority::requested(&asked.host, &headers);
        Authority::set_port(&mut headers, None);
        let is_raw = headers.remove(&RAW_QUERY).is_some();
        headers.append(&CDN_LOOP, passage(world, distribution).field_value());
        if resolved.behavior().esi {
            policy::esi::announce(&mut headers);
        }
        if resolved.behavior().prefetch_segments {
            headers.remove(policy::prefetch::PREFETCH);
        }
        if distribution.cloudfront_headers {
            policy::cloudfront::mark_request(&world.name, &mut headers);
        }
        policy::rules::headers::unpack(distribution, &mut headers);
        for custom in &origin.custom_headers {
            headers.insert(custom.name.as_header(), custom.value.reveal().as_header().clone());
        }
        let resource = policy::resource(distribution, &asked.path);
        let target = policy::forwarded_target(resolved.behavior(), behalf, &resource);
        let below = origin.origin_path.as_ref().map_or("", |path| path.as_str());
        let target = [below, target.as_str()].concat();
        let target = if is_raw { with_raw_query(target) } else { target };
        let host = resolved.behavior().host_for(origin, &requested);
        let is_shared = distribution.shared_host(resolved.behavior()).is_some();
        let forwarded_host = (host != requested && !is_shared).then_some(requested);
        let interim = interim.map(relayed);
        OriginRequest {
            method,
            tls,
            host,
            forwarded_host,
            target,
            headers,
            body,
            websocket,
            interim,
            party,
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
    HeaderValue::try_from(via_text(world)).expect("a node name is a DNS label")
}

/// The same as text.
pub(crate) fn via_text(world: &World) -> String {
    ["1.1 ", world.name.as_str(), ".shoal"].concat()
}

/// Removes hop-by-hop fields from an origin's interim responses.
fn relayed(interim: Interim) -> Interim {
    Arc::new(move |status, mut headers| {
        caching::strip_hop_by_hop(&mut headers);
        interim(status, headers);
    })
}
