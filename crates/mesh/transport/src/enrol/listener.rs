//! Answers on the mesh port while a node waits for its own certificate.
//!
//! A node that may form a mesh must be able to tell seeds that are new from seeds that are down.

use std::net::{SocketAddr, UdpSocket};
use std::path::Path;
use std::pin::pin;
use std::time::{Duration, SystemTime};

use futures_util::{StreamExt, stream};
use model::Tiers;
use model::limits::{ENROLMENTS_MAX, HANDSHAKE};
use quinn::{Endpoint, Incoming};
use tokio::time::{sleep, timeout};

use crate::authority::Authority;
use crate::error::{LinkError, Refused, TransportError};
use crate::join::message::{self, JoinResponse, Request};
use crate::join::secret::{self, JoinSecret};
use crate::validity::Validity;
use crate::{code, tls};

/// The mesh, region and name in the listener's certificate, which nobody trusts.
const PLACEHOLDER: &str = "joining";
const RELEASE_POLL: Duration = Duration::from_millis(10);

/// The mesh port of a node that has not started yet.
#[derive(Debug)]
pub struct JoinListener {
    endpoint: Endpoint,
    address: SocketAddr,
}

impl JoinListener {
    /// Listens on `address`.
    pub fn bind(address: SocketAddr, now: SystemTime) -> Result<JoinListener, TransportError> {
        let valid = "a word in lower case is a name";
        let validity = Validity::of_node(now);
        let authority = Authority::create(&PLACEHOLDER.parse().expect(valid), validity)?;
        let (name, region) = (PLACEHOLDER.parse().expect(valid), PLACEHOLDER.parse().expect(valid));
        let credentials = authority.issue(&name, &region, Tiers::ALL, validity)?;
        let cannot_listen = |source| TransportError::Listen { address, source };
        let config = tls::accepting(&credentials)?;
        let endpoint = Endpoint::server(config, address).map_err(cannot_listen)?;
        let address = endpoint.local_addr().map_err(cannot_listen)?;
        Ok(JoinListener { endpoint, address })
    }

    /// The address on which it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.address
    }

    /// Runs `work`, and meanwhile sends `response` to all who know the secret in `secret_file`.
    /// The port is free again on return.
    pub async fn serve_during<T>(
        self,
        secret_file: &Path,
        response: &JoinResponse,
        work: impl Future<Output = T>,
    ) -> T {
        let JoinListener { endpoint, address } = self;
        let result = {
            let incoming = stream::repeat(()).then(|()| endpoint.accept());
            let serving = incoming.for_each_concurrent(ENROLMENTS_MAX, |incoming| async {
                if let Some(incoming) = incoming {
                    drop(timeout(HANDSHAKE, serve(incoming, secret_file, response)).await);
                }
            });
            let mut work = pin!(work);
            tokio::select! {
                biased;
                result = &mut work => result,
                () = serving => work.await,
            }
        };
        endpoint.close(code::GOODBYE, b"this node starts");
        drop(endpoint);
        // quinn closes the socket on a task of its own, once the last connection has drained.
        let released = async {
            while UdpSocket::bind(address).is_err() {
                sleep(RELEASE_POLL).await;
            }
        };
        drop(timeout(2 * HANDSHAKE, released).await);
        result
    }
}

async fn serve(incoming: Incoming, file: &Path, response: &JoinResponse) -> Result<(), LinkError> {
    let client = incoming.await.map_err(LinkError::Lost)?;
    let (Request::Secret { proof, .. }, mut send) = message::accept(&client).await? else {
        return Err(LinkError::Malformed);
    };
    let secret = JoinSecret::read(file).map_err(|_| Refused("it has no join secret".into()));
    let proof = secret::authenticate(secret, &client, proof);
    let response = secret::encode(proof.map(|proof| (proof, response.clone())));
    message::finish(&mut send, &response).await?;
    client.closed().await;
    Ok(())
}
