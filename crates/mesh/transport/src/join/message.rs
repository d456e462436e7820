//! The one request and response of a connection on which the client has no certificate.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use bytes::Bytes;
use model::limits::{CERTIFY_BYTES_MAX, ENROLMENT, ENROLMENT_BYTES_MAX, HANDSHAKE};
use model::{NodeName, Region, Tiers};
use quinn::crypto::rustls::HandshakeData;
use quinn::{ClientConfig, Connection, Endpoint, ReadToEndError, SendStream};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use wire::codec;
use wire::enrol::{Enrolment, Issued, Short};
use wire::regions::{Locate, Location, RegionsDigest};

use crate::code;
use crate::error::LinkError;
use crate::identity::COMMON_NAME;

/// What a machine without a certificate sends.
#[derive(Serialize, Deserialize)]
#[doc(hidden)]
pub enum Request {
    /// A join token, which is not to be used if it is for another node than `name`.
    Token { enrolment: Enrolment, name: Option<NodeName> },
    /// A request from somebody who knows the join secret.
    Secret { proof: Proof, request: JoinRequest },
    /// The holder of a join token asks for its region.
    Locate { secret: Short, far_from: Option<RegionsDigest> },
    /// Like `Token`, with the region that the machine has chosen.
    TokenIn { enrolment: Enrolment, name: Option<NodeName>, region: Region },
}

/// Connects to `address`, sends what `request` makes for that connection, and returns the response
/// with the closed connection.
pub(crate) async fn call(
    address: SocketAddr,
    config: ClientConfig,
    request: impl FnOnce(&Connection) -> Bytes,
) -> Result<(Bytes, Connection), LinkError> {
    let here: IpAddr = match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let endpoint = Endpoint::client((here, 0).into()).map_err(|_| LinkError::Crowded)?;
    let dialled = endpoint.connect_with(config, address, COMMON_NAME);
    let connecting = dialled.map_err(|error| LinkError::Address(address, error))?;
    let connection = timeout(HANDSHAKE, connecting).await.map_err(|_| LinkError::Deadline)?;
    let connection = connection.map_err(|end| LinkError::Unreachable(address, end))?;
    let response = timeout(ENROLMENT, exchange(&connection, request(&connection))).await;
    connection.close(code::GOODBYE, b"thank you");
    endpoint.wait_idle().await;
    Ok((response.map_err(|_| LinkError::Deadline)??, connection))
}

async fn exchange(connection: &Connection, request: Bytes) -> Result<Bytes, LinkError> {
    let (mut send, mut receive) = connection.open_bi().await.map_err(LinkError::Lost)?;
    finish(&mut send, &request).await?;
    match receive.read_to_end(CERTIFY_BYTES_MAX).await {
        Ok(response) => Ok(response.into()),
        Err(ReadToEndError::Read(error)) => Err(error.into()),
        Err(ReadToEndError::TooLong) => Err(LinkError::Malformed),
    }
}

/// Reads the request of `peer`, and returns it with the stream for the response.
pub(crate) async fn accept(peer: &Connection) -> Result<(Request, SendStream), LinkError> {
    let (send, mut receive) = peer.accept_bi().await.map_err(LinkError::Lost)?;
    let bytes = receive.read_to_end(ENROLMENT_BYTES_MAX).await;
    let bytes = bytes.map_err(|_| LinkError::Malformed)?;
    let request = codec::decode(&bytes, ENROLMENT_BYTES_MAX);
    Ok((request.map_err(|_| LinkError::Malformed)?, send))
}

/// Sends `message` as the whole content of a stream.
pub(crate) async fn finish(send: &mut SendStream, message: &[u8]) -> Result<(), LinkError> {
    send.write_all(message).await?;
    send.finish().map_err(|_| LinkError::Broken)
}

/// The ALPN name that the handshake chose.
pub(crate) fn alpn(connection: &Connection) -> Vec<u8> {
    let handshake = connection.handshake_data();
    let handshake = handshake.and_then(|data| data.downcast::<HandshakeData>().ok());
    handshake.and_then(|data| data.protocol).unwrap_or_default()
}

/// Shows that one side of one connection knows the secret.
pub(crate) type Proof = [u8; 32];

/// What the holder of a join secret asks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinRequest {
    /// Whether the node is in a mesh.
    Probe,
    /// A certificate.
    Enrol(Applicant),
    /// Its region.
    Locate(Locate),
}

/// A node that wants a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applicant {
    /// Its name.
    pub name: NodeName,
    /// Its region.
    pub region: Region,
    /// Its tiers.
    pub tiers: Tiers,
    /// Its public key (SubjectPublicKeyInfo in DER).
    pub key: Bytes,
}

/// The answer to a [`JoinRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum JoinResponse {
    /// The node has never been in a mesh.
    NoMesh {
        /// Its name, if it is configured to form one.
        founder: Option<NodeName>,
    },
    /// The node is in a mesh.
    Member {
        /// The CA certificates that it trusts, in PEM.
        authorities: String,
    },
    /// The applicant's certificate.
    Issued(Issued),
    /// The node cannot do that, at least not now.
    Refused(String),
    /// The region, or how to find it.
    Location(Location),
}
