//! Enrolment with a join secret, which any number of machines may use.
//!
//! The client does not know the mesh's CA yet, so it accepts any certificate. Instead, each side
//! sends a MAC of the connection's exported keying material (RFC 8446 §7.5) under the secret. The
//! secret is never sent, and a proof is worthless on any other connection, so nobody can relay it.

use std::fmt;
use std::net::SocketAddr;
use std::path::Path;

use bytes::Bytes;
use model::limits::CERTIFY_BYTES_MAX;
use quinn::Connection;
use wire::codec;

use crate::error::{LinkError, Refused, TransportError};
use crate::join::message::{self, JoinRequest, JoinResponse, Proof, Request};
use crate::{files, tls};

/// Whoever gets a client to connect can test guesses against its proof offline.
const SECRET_CHARACTERS_MIN: usize = 32;
const EXPECTED: &str =
    "a join secret of at least 32 characters: make one with `openssl rand -hex 32`";
const KEY_CONTEXT: &str = "shoal 2026-12-27 join secret";
const CLIENT: &[u8] = b"EXPORTER-shoal-join-client";
const SERVER: &[u8] = b"EXPORTER-shoal-join-server";

/// A response with the server's proof, or why the server did not accept the client's.
type Response = Result<(Proof, JoinResponse), String>;

/// The secret that nodes of a mesh share with machines that may join it.
pub struct JoinSecret([u8; 32]);

impl JoinSecret {
    /// Reads the secret from `file`. White space around it is ignored.
    pub fn read(file: &Path) -> Result<JoinSecret, TransportError> {
        let text = files::read(file)?;
        match text.trim() {
            text if text.chars().count() < SECRET_CHARACTERS_MIN => {
                Err(TransportError::Content { file: file.into(), expected: EXPECTED })
            }
            text => Ok(JoinSecret(blake3::derive_key(KEY_CONTEXT, text.as_bytes()))),
        }
    }

    /// Sends `request` to the node at `address`. A response is only returned if that node knows
    /// the secret, too.
    pub async fn ask(
        &self,
        address: SocketAddr,
        request: JoinRequest,
    ) -> Result<JoinResponse, LinkError> {
        let request = |connection: &Connection| {
            let proof = self.proof(connection, CLIENT).into();
            codec::encode(&Request::Secret { proof, request })
        };
        let (response, connection) = message::call(address, tls::joining(None), request).await?;
        let response = codec::decode::<Response>(&response, CERTIFY_BYTES_MAX);
        let (proof, response) =
            response.map_err(|_| LinkError::Malformed)?.map_err(LinkError::Refused)?;
        match self.proof(&connection, SERVER) == proof {
            true => Ok(response),
            false => Err(LinkError::Unauthenticated(address)),
        }
    }

    /// `blake3::Hash` is compared in constant time.
    fn proof(&self, connection: &Connection, side: &[u8]) -> blake3::Hash {
        let mut material = [0; 32];
        let exported = connection.export_keying_material(&mut material, side, &[]);
        exported.expect("the handshake is complete, and 32 bytes are within HKDF's limit");
        blake3::keyed_hash(&self.0, &material)
    }
}

impl fmt::Debug for JoinSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JoinSecret(..)")
    }
}

/// Checks the `proof` of a client, and returns that of the server.
pub(crate) fn authenticate(
    secret: Result<JoinSecret, Refused>,
    client: &Connection,
    proof: Proof,
) -> Result<Proof, Refused> {
    let secret = secret?;
    match secret.proof(client, CLIENT) == proof {
        true => Ok(secret.proof(client, SERVER).into()),
        false => Err(Refused("the join secrets differ: give both nodes the same one".into())),
    }
}

/// The bytes of a response.
pub(crate) fn encode(response: Result<(Proof, JoinResponse), Refused>) -> Bytes {
    codec::encode::<Response>(&response.map_err(|Refused(reason)| reason))
}
