//! Encrypts the fields of a body that only the site's own reader may see, before it leaves the
//! viewer's edge.
//!
//! The whole body is needed for that, so it is short, and takes its memory from the budget for
//! arriving bodies until the origin has it. What cannot be encrypted is refused.

use std::sync::Arc;
use std::time::UNIX_EPOCH;

use bytes::Bytes;
use futures_util::StreamExt;
use http::HeaderMap;
use http::header::{CONTENT_LENGTH, HeaderValue};
use model::limits::access::ENCRYPTED_BODY_BYTES_MAX;
use model::{DefinitionName, DistributionName};
use policy::Unencryptable;
use policy::encryption::{self, Sealer};
use ports::{Account, Body, Chunk};
use serve::{QuotaPermit, World};
use wire::exchange::Failure;

use crate::Edge;
use crate::refusal::Refusal;

/// `body` with the fields encrypted that the encryption `name` lists.
pub(super) async fn fields(
    edge: &Arc<Edge>,
    site: &DistributionName,
    name: &DefinitionName,
    headers: &mut HeaderMap,
    body: Body,
    account: &mut Account,
) -> Result<Body, Refusal> {
    if body.bytes() == Some(0) {
        return Ok(body);
    }
    let known =
        edge.world.ledger.state().encryption(name).map(|(one, key)| (one.clone(), key.clone()));
    let (encryption, key) = known.ok_or(Refusal::Unencryptable(Unencryptable::Failed))?;
    let form = encryption::form_type(&encryption, headers).map_err(Refusal::Unencryptable)?;
    let mut held = read(&edge.world, site.clone(), body).await?;
    let seal = |text: &[u8]| edge.ports.site_keys.encrypt(&encryption, &key, text);
    let now = edge.world.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
    let mut sealer = Sealer { encryption: &encryption, seal: &seal, now, sealed: 0 };
    held.content = sealer.seal_all(form, &held.content).map_err(Refusal::Unencryptable)?;
    if let Some(said) = &mut account.said {
        *said.encrypted_fields.get_or_insert(0) += sealer.sealed;
    }
    caching::DIGEST_FIELDS.iter().for_each(|name| drop(headers.remove(name)));
    headers.insert(CONTENT_LENGTH, HeaderValue::from(held.content.len()));
    Ok(Body::from_bytes(Bytes::from_owner(held)))
}

async fn read(world: &Arc<World>, site: DistributionName, body: Body) -> Result<Held, Refusal> {
    let mut held = Held { memory: world.fills.memory.empty_permit(&site), content: Vec::new() };
    let mut pieces = body.into_stream();
    while let Some(piece) = pieces.next().await {
        match piece {
            Ok(Chunk::Data(data)) => held.add(&data)?,
            Ok(Chunk::Trailers(_)) => {}
            Err(_) => return Err(Refusal::Unencryptable(Unencryptable::Malformed)),
        }
    }
    Ok(held)
}

/// A body, with the memory that is reserved for it.
struct Held {
    memory: QuotaPermit,
    content: Vec<u8>,
}

impl Held {
    fn add(&mut self, data: &[u8]) -> Result<(), Refusal> {
        let bytes = self.content.len() + data.len();
        if bytes > ENCRYPTED_BODY_BYTES_MAX {
            return Err(Refusal::Unencryptable(Unencryptable::Long));
        }
        if !self.memory.resize(bytes as u64) {
            return Err(Refusal::Failed(Failure::Overloaded));
        }
        self.content.extend_from_slice(data);
        Ok(())
    }
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.content
    }
}
