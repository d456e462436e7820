//! Observe: copies a request and the head of its response for rehearsals. They judge it later, in
//! a task of their own.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use http::HeaderMap;
use model::Host;
use model::limits::rollouts::HASHED_BYTES_MAX;
use ports::account::{Observation, ObservedBody, ObservedResponse, Outcome, Reading};
use ports::{Account, Body};
use serve::viewer::Representation;
use serve::{Request, Response, World};

use super::Rehearsals;
use crate::request::SignatureSource;

impl Rehearsals {
    /// The copy of `request` for `host`, if it concerns a rehearsal.
    pub(crate) fn observe(
        &self,
        world: &World,
        host: &Host,
        request: &Request,
        signature: &SignatureSource,
    ) -> Option<Box<Observation>> {
        let weights = self.weights(host, world.host.now(), world.host.dice() as u64);
        let copy = |weights| Observation {
            weights,
            method: request.method.clone(),
            scheme: request.scheme,
            host: request.host.clone(),
            target: match signature {
                SignatureSource::Path(parameters) => format!("/{parameters}{}", request.target),
                _ => request.target.clone(),
            },
            headers: HeaderMap::clone(&request.headers),
            viewer: request.viewer,
            body_bytes: request.body.bytes(),
            is_websocket: request.websocket.is_some(),
            response: None,
            original_head: Arc::default(),
        };
        (!weights.is_empty()).then(|| Box::new(copy(weights)))
    }
}

/// Notes a response from a cache or a fetch.
pub(crate) fn cached(world: &World, found: &mut Representation, observation: &mut Observation) {
    let body_bytes = found.body_bytes();
    let body = match found.stored().map(|copy| copy.object.body()) {
        _ if is_large(body_bytes) => ObservedBody::Unknown,
        Some(body) => ObservedBody::Whole(body),
        None => found.read_along().map_or(ObservedBody::Unknown, ObservedBody::Read),
    };
    let head = found.head();
    let (status, headers, age) = (head.status, head.headers.clone(), head.age_at(world.host.now()));
    observation.response = Some(ObservedResponse { status, headers, body_bytes, age, body });
}

/// Notes `response`, if it is the origin's answer to a read that was passed through.
pub(crate) fn passed(response: &mut Response, account: &mut Account) {
    let is_passed_read = account.outcome() == Outcome::Pass && account.method.is_safe();
    let Some(observation) = account.observation.as_mut().filter(|_| is_passed_read) else { return };
    let body_bytes = response.body.bytes();
    let body = match &mut response.body {
        _ if is_large(body_bytes) => ObservedBody::Unknown,
        Body::Empty => ObservedBody::Whole([].into()),
        Body::Whole { chunks, .. } => ObservedBody::Whole(chunks.clone()),
        body @ Body::Stream { .. } => {
            let reading = Arc::new(Reading::default());
            let along = reading.clone();
            *body = mem::replace(body, Body::Empty).inspect(move |data| {
                if along.bytes() <= HASHED_BYTES_MAX {
                    along.add(data);
                }
            });
            ObservedBody::Read(reading)
        }
    };
    let (status, headers) = (response.status, response.headers.unpacked().clone());
    observation.response =
        Some(ObservedResponse { status, headers, body_bytes, age: Duration::ZERO, body });
}

fn is_large(body_bytes: Option<u64>) -> bool {
    body_bytes.is_some_and(|bytes| bytes > HASHED_BYTES_MAX)
}
