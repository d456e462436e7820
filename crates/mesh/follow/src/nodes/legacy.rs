//! Translates queries for peers that speak a protocol before 4.
//!
//! These have a kind of stream for each topic, whose requests and responses are enums. A variant
//! has the same fields as its query or response, so the two differ only by the variant's index.

use bytes::Bytes;
use control::{Command, CommandId};
use model::evidence::{Evidence, Obstacle};
use wire::caches::{
    CountPurge, Erase, Explain, Find, Found, GetEviction, GetHits, GetStat, PlanPurge, Stat,
};
use wire::codec::{self, VERSION};
use wire::hello::Kind;
use wire::log::{Ask, Told};
use wire::origins::{GetOrigins, TimeOrigin, Warm};
use wire::query::{Query, QueryError, Request};
use wire::routing::{GetDistances, GetRoute};
use wire::traffic::{GetEnded, GetEvidence, GetFigures, GetFunctionCalls, GetHops};

use super::Handlers;
use crate::encoding::encode_envelope;

/// The first protocol that needs no translation.
pub const QUERY_PROTOCOL: u16 = 4;

/// The queries of each kind, in the order of its variants. New queries do not belong here.
const VARIANTS: [(Kind, &[&str]); 4] = [
    (Kind::Origins, &[GetOrigins::NAME, TimeOrigin::NAME, Warm::NAME]),
    (
        Kind::Caches,
        &[GetStat::NAME, Find::NAME, Erase::NAME, GetEviction::NAME, GetHits::NAME, Explain::NAME],
    ),
    (
        Kind::Traffic,
        &[
            GetFigures::NAME,
            GetEnded::NAME,
            GetHops::NAME,
            GetFunctionCalls::NAME,
            GetEvidence::NAME,
        ],
    ),
    (Kind::Routing, &[GetDistances::NAME, GetRoute::NAME]),
];

/// Sends `request` with `call`, and returns the encoded response.
pub async fn ask<F>(request: &Request, call: impl Fn(Kind, Bytes) -> F) -> Result<Bytes, QueryError>
where
    F: Future<Output = Result<Bytes, QueryError>>,
{
    let Request { name, body, limits } = request;
    let command = |purge| encode_envelope(CommandId(0), None, &Command::Invalidate(purge));
    let count = match *name {
        PlanPurge::NAME => Ask::Plan(command(codec::decode(body, limits.request_bytes)?)),
        CountPurge::NAME => {
            let CountPurge { purge, position } = codec::decode(body, limits.request_bytes)?;
            Ask::Count { purge: command(purge), position }
        }
        _ => return ask_variant(request, &call).await,
    };
    let (copies, bytes, whole) = match Told::decode(&call(Kind::Ask, count.encode()).await?)? {
        Told::Planned { copies, bytes } => (copies, bytes, true),
        Told::Counted { copies, bytes, whole } => (copies, bytes, whole),
        Told::Confirmed(_) | Told::Reached(_) | Told::Sampled(_) | Told::Heard | Told::NoLeader => {
            return Err(QueryError::Unsupported);
        }
    };
    // The peer counts only its memory.
    let stat = ask_variant(&Request::of(&GetStat), &call).await.ok();
    let stat = stat.and_then(|stat| codec::decode::<Stat>(&stat, limits.response_bytes).ok());
    let whole = whole && stat.is_some_and(|stat| stat.disks.is_empty());
    Ok(codec::encode(&Found { copies, bytes, whole }))
}

/// Answers the `message` on a stream of `kind`.
pub async fn answer(handlers: &Handlers, kind: Kind, message: &[u8]) -> Result<Bytes, QueryError> {
    let (index, body) = split_index(message)?;
    let name =
        VARIANTS.iter().find(|(of, _)| *of == kind).and_then(|(_, of)| of.get(index as usize));
    let name = *name.ok_or(QueryError::Unsupported)?;
    let mut response = handlers.answer(name, &body).await?;
    if name == GetEvidence::NAME {
        let mut evidence: Evidence = codec::decode(&response, response.len())?;
        for sample in &mut evidence.samples {
            // The peer cannot decode this obstacle.
            if sample.shelf_life.obstacle == Some(Obstacle::SetCookie) {
                sample.shelf_life.obstacle = Some(Obstacle::Other);
            }
        }
        response = codec::encode(&evidence);
    }
    Ok(with_index(index, &response))
}

async fn ask_variant<F>(
    request: &Request,
    call: &impl Fn(Kind, Bytes) -> F,
) -> Result<Bytes, QueryError>
where
    F: Future<Output = Result<Bytes, QueryError>>,
{
    let variant = VARIANTS.iter().find_map(|(kind, names)| {
        Some((*kind, names.iter().position(|name| *name == request.name)? as u32))
    });
    let (kind, index) = variant.ok_or(QueryError::Unsupported)?;
    let (answered, response) = split_index(&call(kind, with_index(index, &request.body)).await?)?;
    if answered == index { Ok(response) } else { Err(QueryError::Malformed) }
}

/// Inserts the index of a variant after the version byte of a message of this node.
fn with_index(index: u32, message: &[u8]) -> Bytes {
    [&codec::encode(&index), &message[1..]].concat().into()
}

fn split_index(message: &[u8]) -> Result<(u32, Bytes), QueryError> {
    let Some(([VERSION, index @ ..], fields)) = message.split_first_chunk::<5>() else {
        return Err(QueryError::Malformed);
    };
    Ok((u32::from_le_bytes(*index), [&[VERSION], fields].concat().into()))
}
