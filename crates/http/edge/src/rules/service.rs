//! Asks a server that rules depend on. It is reached as origins are, within the same bounds.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::Either;
use http::{HeaderMap, Method, StatusCode};
use model::limits::rules::{AUTH_BODY_BYTES_MAX, AUTH_TIMEOUT};
use model::rule::ServiceUrl;
use model::{Authority, DistributionName, Party};
use ports::{Body, OriginError, OriginRequest};
use serve::{OriginPermit, World, within};

/// Why a server gave no usable response.
#[derive(Debug, thiserror::Error)]
pub(super) enum ServiceError {
    #[error(transparent)]
    Connection(#[from] OriginError),
    #[error("the body is incomplete, or longer than {AUTH_BODY_BYTES_MAX} bytes")]
    Body,
    #[error("timeout after {} s", AUTH_TIMEOUT.as_secs())]
    Timeout,
}

/// The whole response to a `GET`.
pub(super) async fn get(
    world: &World,
    site: &DistributionName,
    url: &ServiceUrl,
    headers: HeaderMap,
    (party, forwarded_host): (Party, Option<Authority>),
) -> Result<(StatusCode, HeaderMap, Bytes), ServiceError> {
    let permit = OriginPermit::check(&*world.ledger, site, &url.origin)?;
    let request = OriginRequest {
        method: Method::GET,
        tls: url.origin.uses_tls(false),
        host: url.authority.clone(),
        forwarded_host,
        target: url.target.to_string(),
        headers: headers.into(),
        body: Body::Empty,
        websocket: None,
        interim: None,
        party,
        site: None,
        connection: None,
    };
    let exchange = async move {
        let mut answer = world.origins.fetch(permit, request).await?;
        caching::strip_hop_by_hop(&mut answer.headers);
        let mut room = AUTH_BODY_BYTES_MAX;
        let reserve = |bytes| room.checked_sub(bytes).map(|left| room = left).is_some();
        let body = answer.body.collect(reserve).await;
        Ok((answer.status, answer.headers, body.ok().flatten().ok_or(ServiceError::Body)?))
    };
    match within(&*world.host, AUTH_TIMEOUT, exchange.boxed()).await {
        Either::Left(answer) => answer,
        Either::Right(_) => Err(ServiceError::Timeout),
    }
}
