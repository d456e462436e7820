//! What one version does with an observed request and its response.

use std::collections::BTreeSet;
use std::sync::Arc;

use caching::Terms;
use futures_util::{StreamExt, stream};
use http::header::SET_COOKIE;
use http::{HeaderMap, StatusCode, Version};
use model::evidence::KeyPart;
use model::explanation::ForwardedRequest;
use model::{CacheKey, Distribution};
use ports::account::Observation;
use ports::{Body, Channel};
use serve::{CacheRequest, Request, World};

use super::queue::Job;
use crate::Edge;
use crate::prediction::{self, Action, Assumptions, Prediction, Route};
use crate::request::Io;

/// The passwords are those of real viewers. No other server learns of a rehearsal.
const ALLOWED_IO: &[Io] = &[Io::Password, Io::Function];

/// What a version does with a request.
pub(super) struct Treatment {
    /// The distribution, if one answers for the host.
    pub(super) site: Option<Arc<Distribution>>,
    /// What the viewer has to show.
    pub(super) guards: Vec<&'static str>,
    pub(super) action: Action,
    /// Set if the request is looked up.
    pub(super) lookup: Option<Lookup>,
}

/// A request for the cache.
pub(super) struct Lookup {
    /// The key of its variant.
    pub(super) key: CacheKey,
    pub(super) parts: BTreeSet<String>,
    /// On which the observed response is stored, if it is.
    pub(super) terms: Option<Terms>,
    /// The same for a request without credentials, which is how a shared copy got there.
    pub(super) shared_terms: Option<Terms>,
    /// Whether the origin has marked the response as one viewer's.
    pub(super) is_personal: bool,
}

impl Treatment {
    pub(super) async fn of(sandbox: &Arc<Edge>, job: &Job) -> Treatment {
        let given =
            Assumptions { allowed_io: ALLOWED_IO, arrived_at: job.began, is_hit: job.is_hit };
        let Prediction { site, record, mut action, .. } =
            prediction::predict(sandbox, request(&job.observation), given).await;
        if record.assumes_credentials {
            action = Action::Unknown;
        }
        let lookup = match &action {
            Action::Forward(forward) if let Route::Lookup(request, _) = &forward.route => {
                Some(look_up(&sandbox.world, request, head(&job.observation)))
            }
            _ => None,
        };
        Treatment { site, guards: record.guards, action, lookup }
    }

    pub(super) fn is_unknown(&self) -> bool {
        matches!(self.action, Action::Unknown)
    }

    pub(super) fn lookup(&self) -> Option<&Lookup> {
        self.lookup.as_ref()
    }

    /// What the origin gets of such requests, and whether that is for all viewers. Once a response
    /// could not be stored, they are passed.
    pub(super) fn origin_request(&self) -> Option<(&ForwardedRequest, bool)> {
        let Action::Forward(forward) = &self.action else { return None };
        match &forward.route {
            Route::Lookup(_, shared) if self.lookup()?.terms.is_some() => {
                Some((shared.as_ref()?, true))
            }
            Route::Lookup(..) | Route::Pass(_) => Some((forward.passed.as_ref()?, false)),
        }
    }
}

fn request(observation: &Observation) -> Request {
    let body = match observation.body_bytes {
        Some(0) => Body::Empty,
        bytes => Body::Stream { stream: stream::empty().boxed(), bytes },
    };
    Request {
        version: Version::HTTP_11,
        method: observation.method.clone(),
        scheme: observation.scheme,
        channel: Channel::default(),
        handshake: None,
        host: observation.host.clone(),
        target: observation.target.clone(),
        headers: observation.headers.clone().into(),
        body,
        websocket: observation.is_websocket.then(|| stream::empty().boxed()),
        viewer: observation.viewer,
        interim: None,
    }
}

/// The head of the response, as the origin sent it if that is known.
fn head(observation: &Observation) -> Option<(StatusCode, &HeaderMap)> {
    let response = observation.response.as_ref()?;
    let original = observation.original_head.get().map(|(status, headers)| (*status, headers));
    original.or(Some((response.status, &response.headers)))
}

fn look_up(
    world: &World,
    request: &CacheRequest,
    head: Option<(StatusCode, &HeaderMap)>,
) -> Lookup {
    let parts = policy::parts(request.behavior(), &request.resolved.stored_url, &request.headers);
    let parts = parts.into_iter().filter_map(|(part, value)| match part {
        // Its name may be a token.
        KeyPart::Query(_) | KeyPart::Cookie(_) if value.is_empty() => {
            Some("a query string or cookie without a value".to_owned())
        }
        KeyPart::Query(name) => Some(format!("query string `{}`", name.escape_debug())),
        KeyPart::Cookie(name) => Some(format!("cookie `{}`", name.escape_debug())),
        KeyPart::Header(name) | KeyPart::Vary(name) => Some(format!("header `{name}`")),
        KeyPart::Rest => None,
    });
    let judgement =
        head.map(|(status, headers)| prediction::judge(world, request, status, headers.clone()));
    let mut fields = request.shared().selecting();
    fields.extend(judgement.iter().flat_map(|it| caching::vary(&it.headers).into_fields()));
    let is_personal = head.is_some_and(|(_, headers)| {
        let control = caching::CacheControl::plain(headers);
        control.private || control.no_store || headers.contains_key(SET_COOKIE)
    });
    Lookup {
        key: request.variant_by(&fields, &request.headers),
        parts: parts.collect(),
        terms: judgement.as_ref().and_then(|it| it.terms.ok()),
        shared_terms: judgement.and_then(|it| it.anonymous_terms.ok()),
        is_personal,
    }
}
