//! Enrolment: a machine without a certificate gets its first one, with a token or a join secret.
//!
//! The new machine recognises the mesh by the fingerprint in its token, before it shows the token's
//! secret. A node lets such strangers do nothing else: one short request, one at a time from each
//! address.

pub(crate) mod listener;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use message::Request;
use model::limits::{CERTIFY_BYTES_MAX, ENROLMENT, ENROLMENT_PAUSE, ENROLMENTS_MAX};
use model::{NodeName, Region, Viewer};
use parking_lot::{Mutex, MutexGuard};
use quinn::Connection;
use tokio::time::{sleep, timeout};
use tracing::{debug, info};
use wire::codec;
use wire::enrol::{Enrolled, Enrolment, Issued, JoinToken};
use wire::regions::{Location, RegionsDigest};

use crate::code;
use crate::credentials::NewKey;
use crate::error::{LinkError, Refused};
use crate::join::{message, secret};
use crate::service::Service;
use crate::tls::{self, ENROL_ALPN};

/// Asks the node at `address` for a certificate. With the same key it is safe to ask again.
///
/// If the machine has a `name` already, a token for another node is refused and stays unused.
pub async fn enrol(
    address: SocketAddr,
    token: &JoinToken,
    key: &NewKey,
    name: Option<&NodeName>,
    region: Option<Region>,
) -> Result<Issued, LinkError> {
    let enrolment = Enrolment { secret: token.secret, key: key.public().into() };
    let name = name.cloned();
    let request = match region {
        Some(region) => codec::encode(&Request::TokenIn { enrolment, name, region }),
        None => codec::encode(&Request::Token { enrolment, name }),
    };
    let (response, _) =
        message::call(address, tls::joining(Some(token.authority)), |_| request).await?;
    match Enrolled::decode(&response).map_err(|_| LinkError::Malformed)? {
        Enrolled::Issued(issued) => Ok(issued),
        Enrolled::Refused(reason) => Err(LinkError::Refused(reason)),
    }
}

/// Asks the node at `address` for this machine's region. The token stays unused.
pub async fn locate(
    address: SocketAddr,
    token: &JoinToken,
    far_from: Option<RegionsDigest>,
) -> Result<Location, LinkError> {
    let request = codec::encode(&Request::Locate { secret: token.secret, far_from });
    let (response, _) =
        message::call(address, tls::joining(Some(token.authority)), |_| request).await?;
    let response = codec::decode::<Result<Location, String>>(&response, CERTIFY_BYTES_MAX);
    response.map_err(|_| LinkError::Malformed)?.map_err(LinkError::Refused)
}

/// The addresses from which new machines are asking.
#[derive(Default)]
pub(crate) struct Porch(Mutex<BTreeSet<IpAddr>>);

struct Place<'a> {
    porch: &'a Porch,
    address: IpAddr,
}

impl Porch {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<IpAddr>> {
        self.0.lock()
    }

    /// A place for a new machine, unless there are too many, or another one from its network.
    fn enter(&self, address: IpAddr) -> Option<Place<'_>> {
        let address = Viewer::at(address).subscriber().address();
        let mut inside = self.lock();
        let has_place = inside.len() < ENROLMENTS_MAX && inside.insert(address);
        // Lazily: an unused place would free that of the other machine when it is dropped.
        has_place.then(|| Place { porch: self, address })
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.porch.lock().remove(&self.address);
    }
}

/// Serves a connection without a certificate: at most one request of a new machine.
pub(crate) async fn receive(porch: &Porch, service: &Arc<dyn Service>, connection: Connection) {
    let address = connection.remote_address();
    let refuse = |why: &str| {
        debug!(%address, "connection refused: {why}");
        connection.close(code::UNWELCOME, why.as_bytes());
    };
    if message::alpn(&connection) != ENROL_ALPN {
        return refuse("nodes of a mesh need a certificate");
    }
    let Some(_place) = porch.enter(address.ip()) else {
        return refuse("too many new machines ask at once: try again in a moment");
    };
    match timeout(ENROLMENT, answer(service, &connection)).await {
        Ok(Ok(None)) => {
            // The client closes when it has the response. Others behind its NAT may be waiting.
            drop(timeout(ENROLMENT_PAUSE, connection.closed()).await);
            return;
        }
        Ok(Ok(Some(Refused(why)))) => info!(%address, "a new machine was refused: {why}"),
        Ok(Err(error)) => debug!(%address, %error, "a new machine did not finish its request"),
        Err(_) => debug!(%address, "a new machine took too long"),
    }
    // The answer needs time to arrive, and the same address must not ask again at once.
    sleep(ENROLMENT_PAUSE).await;
    connection.close(code::GOODBYE, b"served");
}

/// Answers the request of `peer`. Returns the refusal if its token or secret was not accepted.
async fn answer(
    service: &Arc<dyn Service>,
    peer: &Connection,
) -> Result<Option<Refused>, LinkError> {
    let (request, mut send) = message::accept(peer).await?;
    let enrolled = |outcome: Result<Issued, Refused>| match outcome {
        Ok(issued) => (Enrolled::Issued(issued).encode(), None),
        Err(refusal) => (Enrolled::Refused(refusal.0.clone()).encode(), Some(refusal)),
    };
    let (response, refusal) = match request {
        Request::Token { enrolment, name } => enrolled(service.enrol(enrolment, name, None).await),
        Request::TokenIn { enrolment, name, region } => {
            enrolled(service.enrol(enrolment, name, Some(region)).await)
        }
        Request::Locate { secret, far_from } => {
            let located = service.locate(secret, far_from).await;
            (codec::encode(&located.as_ref().map_err(|refusal| &refusal.0)), located.err())
        }
        Request::Secret { proof, request } => {
            match secret::authenticate(service.join_secret(), peer, proof) {
                Ok(proof) => (secret::encode(Ok((proof, service.join(request).await))), None),
                Err(refusal) => (secret::encode(Err(refusal.clone())), Some(refusal)),
            }
        }
    };
    message::finish(&mut send, &response).await?;
    Ok(refusal)
}
