//! Bodies that are costly to parse. Their counts and the caller's rights are checked first.

use std::collections::BTreeMap;

use axum::extract::{FromRequest, FromRequestParts, Path, Request};
use manage::view::{
    AddressesRequest, Candidate, DistributionsRequest, ResourceRequest, ResourcesRequest,
    RestoreRequest, RolloutRequest, StoreRequest,
};
use manage::{RequestOutline, Session};
use model::Distribution;
use model::limits::COMMAND_BYTES_MAX;
use model::limits::management::BULK_BYTES_MAX;
use model::resource::{Key, Kind};
use serde::de::DeserializeOwned;

use crate::extract::{malformed, parse_json, read_body};
use crate::problem::{Fault, Problem};

/// Such a JSON body.
pub(crate) struct Screened<T>(pub(crate) T);

/// What is checked before a body of this type is parsed.
pub(crate) trait Screen: DeserializeOwned {
    const BYTES_MAX: usize;

    fn screen(session: &Session, _: &Target, body: &[u8]) -> Result<(), Problem> {
        Ok(session.screen(&parse_json(body)?)?)
    }
}

/// The parameters in a route's path; empty where it has none.
pub(crate) struct Target {
    kind: String,
    name: String,
}

impl<T: Screen, S: Send + Sync> FromRequest<S> for Screened<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self, Problem> {
        let (mut parts, body) = request.into_parts();
        let session = parts.extensions.get::<Session>().cloned();
        let session = session.ok_or_else(|| Problem::new(Fault::Unauthorized, "no session"))?;
        let path = Path::<BTreeMap<String, String>>::from_request_parts(&mut parts, state).await;
        let Path(mut path) = path.map_err(|rejection| malformed("path", &rejection))?;
        let [kind, name] = ["kind", "name"].map(|key| path.remove(key).unwrap_or_default());
        let body = read_body(Request::from_parts(parts, body), state, T::BYTES_MAX).await?;
        T::screen(&session, &Target { kind, name }, &body)?;
        parse_json(&body).map(Screened)
    }
}

impl Screen for ResourcesRequest {
    const BYTES_MAX: usize = BULK_BYTES_MAX;
}

impl Screen for DistributionsRequest {
    const BYTES_MAX: usize = BULK_BYTES_MAX;
}

impl Screen for RestoreRequest {
    const BYTES_MAX: usize = BULK_BYTES_MAX;
}

impl Screen for Candidate {
    const BYTES_MAX: usize = COMMAND_BYTES_MAX;
}

impl Screen for RolloutRequest {
    const BYTES_MAX: usize = COMMAND_BYTES_MAX;
}

impl Screen for ResourceRequest {
    const BYTES_MAX: usize = COMMAND_BYTES_MAX;

    fn screen(session: &Session, target: &Target, body: &[u8]) -> Result<(), Problem> {
        let key = Key::new(target.kind.parse()?, &target.name)?;
        let outline = parse_json::<RequestOutline>(body)?.document.unwrap_or_default();
        Ok(session.screen_document("document", &key, &outline)?)
    }
}

impl Screen for Distribution {
    const BYTES_MAX: usize = COMMAND_BYTES_MAX;

    fn screen(session: &Session, target: &Target, body: &[u8]) -> Result<(), Problem> {
        let key = Key::new(Kind::Distribution, &target.name)?;
        Ok(session.screen_document("", &key, &parse_json(body)?)?)
    }
}

impl Screen for StoreRequest {
    const BYTES_MAX: usize = BULK_BYTES_MAX;

    fn screen(session: &Session, target: &Target, _: &[u8]) -> Result<(), Problem> {
        Ok(session.screen_store(target.name.parse()?)?)
    }
}

impl Screen for AddressesRequest {
    const BYTES_MAX: usize = BULK_BYTES_MAX;

    fn screen(session: &Session, target: &Target, _: &[u8]) -> Result<(), Problem> {
        Ok(session.screen_addresses(target.name.parse()?)?)
    }
}
