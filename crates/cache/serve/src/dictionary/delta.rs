//! The delta between two releases of a file: computed by one shield, and stored by each edge that
//! needs it. Both files are named by their hashes, so no node can confuse two versions.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use caching::Coding;
use control::Standing;
use futures_channel::oneshot;
use futures_util::{FutureExt, StreamExt};
use http::header::CONTENT_LENGTH;
use http::{HeaderMap, StatusCode};
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::object::Head;
use model::{CacheKey, LogPosition, Tier};
use placement::Shields;
use policy::dictionary::{self, Hash};
use ports::body::Cut;
use ports::{Body, Chunk, Encoders, Entry};
use wire::exchange::{Answer, AnswerHead, DeltaRequest, Failure, Mode, Privacy};

use super::content::{self, Encoded};
use crate::cache::gate::Judge;
use crate::cache::keep;
use crate::cache_request::{Asker, CacheRequest};
use crate::fetch::route;
use crate::lend;
use crate::offered::{Dictionary, ORDINARY_BYTES};
use crate::origin::shields::living;
use crate::representation::Representation;
use crate::world::World;

/// After how long an edge asks again for a delta that it has not got.
const ASK_EVERY: Duration = Duration::from_secs(3);
/// After how long a shield tries again to compute one.
const COMPUTE_EVERY: Duration = Duration::from_secs(60);
/// The same while an attempt still runs, or waits for those before it.
const COMPUTING_MAX: Duration = Duration::from_secs(60 * 60);

/// The delta from `old` to `representation`, if this edge has it, and it is worth sending. If it has
/// none, it gets it for later requests.
pub(super) fn find(
    world: &Arc<World>,
    request: &CacheRequest,
    representation: &Representation,
    old: &Arc<Dictionary>,
) -> Option<Arc<Entry>> {
    let head = representation.head();
    let key = edge_key(request, head, representation.body_bytes().unwrap_or_default(), old);
    if let Some(entry) = stored(world, request, &key) {
        return (entry.content_bytes() > 0).then_some(entry);
    }
    let permit = world.fills.versioned.begin(request.site(), key, world.host.now(), ASK_EVERY)?;
    let request = content::request_for(request, head);
    let own = world.clone();
    let old = old.clone();
    world
        .host
        .spawn(async move { fetch(&own, &request, &old).await }.map(|_| drop(permit)).boxed());
    None
}

/// By how many bytes the delta in `entry` is smaller than ordinary compression.
pub(crate) fn saved_bytes(entry: &Entry) -> u64 {
    let written = entry.copy().and_then(|copy| copy.object.head.headers.get(&ORDINARY_BYTES));
    let ordinary = written.and_then(|it| std::str::from_utf8(it).ok()?.parse::<u64>().ok());
    ordinary.unwrap_or_default().saturating_sub(entry.content_bytes())
}

/// Answers an edge's question for a delta. An empty body says that it is not worth sending.
pub(crate) async fn answer(
    world: &Arc<World>,
    request: CacheRequest,
    wanted: Option<Box<DeltaRequest>>,
) -> (Answer, Body) {
    let entry = match wanted {
        Some(wanted) => own_in_task(world, request, *wanted).await,
        None => None,
    };
    let Some((entry, copy)) = entry.as_ref().and_then(|entry| Some((entry, entry.copy()?))) else {
        return (Answer::Failed(Failure::NotCached), Body::Empty);
    };
    let mut headers = copy.object.head.headers.unpack();
    headers.insert(CONTENT_LENGTH, entry.content_bytes().into());
    let head = AnswerHead {
        status: StatusCode::OK,
        headers,
        as_of: LogPosition::ZERO,
        age: Duration::ZERO,
        proof_age: Duration::ZERO,
        body_bytes: Some(entry.content_bytes()),
        trail: String::new(),
        privacy: Privacy::Unshared,
    };
    (Answer::Response(head), lend::body(&world.host, entry, Cut::Whole))
}

/// Gets the delta from its owner, and stores it at this edge.
async fn fetch(world: &Arc<World>, request: &CacheRequest, old: &Dictionary) -> Option<()> {
    let new = content::read(world, request).await?;
    let hashes = [old.available.hash, new.hash(world).await?];
    let wanted = DeltaRequest { old_path: old.resolved.asked.path.clone(), hashes };
    let owner = {
        let mesh = world.members.mesh();
        let seat = living(world, &mesh, Shields::All, &owner_key(request, &wanted)).next();
        seat.map(|seat| mesh.view.member(seat).name.clone()).filter(|name| *name != world.name)
    };
    let (ordinary, body) = match owner {
        None => {
            let entry = own(world, request, &wanted).await?;
            let object = &entry.copy()?.object;
            (object.head.headers.unpack().remove(ORDINARY_BYTES)?, object.body().to_vec())
        }
        Some(owner) => {
            let mut question =
                route::question(world, request, request.headers.clone(), Tier::Shield, Mode::Delta);
            question.delta = Some(Box::new(wanted));
            let mut answer = route::ask_peer(world, request, owner, question).await?.ok()?;
            (
                answer.head.headers.remove(ORDINARY_BYTES)?,
                collect(answer.body, answer.body_bytes?).await?,
            )
        }
    };
    let key = edge_key(request, &new.head, new.body.len() as u64, old);
    let headers = HeaderMap::from_iter([(ORDINARY_BYTES, ordinary)]);
    keep::or_drop(world, request, key, new.derived(request, headers, body));
    Some(())
}

async fn collect(body: Body, bytes: u64) -> Option<Vec<Bytes>> {
    let bytes = usize::try_from(bytes).ok().filter(|bytes| *bytes <= DICTIONARY_BYTES_MAX)?;
    let mut whole = Vec::with_capacity(bytes);
    let mut stream = body.into_stream();
    while let Some(chunk) = stream.next().await.filter(|_| whole.len() <= bytes) {
        if let Chunk::Data(piece) = chunk.ok()? {
            whole.extend_from_slice(&piece);
        }
    }
    (whole.len() == bytes).then(|| pieces(whole))
}

/// [`own`] in a task, so that the delta is stored even if the edge's question times out: those of a
/// large release wait for each other.
async fn own_in_task(
    world: &Arc<World>,
    request: CacheRequest,
    wanted: DeltaRequest,
) -> Option<Arc<Entry>> {
    let (sender, result) = oneshot::channel();
    let owner = world.clone();
    let task = async move { drop(sender.send(own(&owner, &request, &wanted).await)) };
    world.host.spawn(task.boxed());
    result.await.ok()?
}

/// The delta as its owner has it, or computes it now.
async fn own(
    world: &Arc<World>,
    request: &CacheRequest,
    wanted: &DeltaRequest,
) -> Option<Arc<Entry>> {
    let key = owner_key(request, wanted);
    if let Some(entry) = stored(world, request, &key) {
        return Some(entry);
    }
    let versioned = &world.fills.versioned;
    let _permit = versioned.begin(request.site(), key, world.host.now(), COMPUTING_MAX)?;
    let entry = compute(world, request, wanted, key).await;
    versioned.pause(key, world.host.now().plus(COMPUTE_EVERY));
    entry
}

/// Computes the delta, and stores it under `key`.
async fn compute(
    world: &Arc<World>,
    request: &CacheRequest,
    wanted: &DeltaRequest,
    key: CacheKey,
) -> Option<Arc<Entry>> {
    // Each file comes from this node, or from the shield that owns it.
    let for_new = CacheRequest {
        tier: Tier::Regional,
        asker: Asker::Peer,
        mode: Mode::Collapse,
        ..request.clone()
    };
    let resolved = request.resolved.beside(wanted.old_path.clone())?;
    let for_old = CacheRequest { key: resolved.key(&request.headers), resolved, ..for_new.clone() };
    let old = content::read(world, &for_old).await?;
    let new = content::read(world, &for_new).await?;
    let bodies = [old.body.clone(), new.body.clone()];
    let hashes = wanted.hashes;
    let (ordinary, delta) = content::compute(world, move |it| encode(it, &bodies, hashes)).await?;
    world.fills.versioned.count(request.site(), |counts| counts.computed += 1);
    let headers = HeaderMap::from_iter([(ORDINARY_BYTES, ordinary.into())]);
    let body = if delta.len() < ordinary { pieces(delta) } else { Vec::new() };
    let entry = Arc::new(new.derived(request, headers, body));
    keep::or_lend(world, request, key, &entry);
    Some(entry)
}

/// The size of the new file with ordinary compression, and its delta; `None` unless both files have
/// these `hashes`.
fn encode(
    encoders: &dyn Encoders,
    [old, new]: &[Encoded; 2],
    hashes: [Hash; 2],
) -> Option<(usize, Vec<u8>)> {
    let contents = [old.decode(encoders)?, new.decode(encoders)?];
    if contents.each_ref().map(|content| dictionary::hash(content)) != hashes {
        return None;
    }
    let [dictionary, content] = &contents;
    let ordinary = match new.coding {
        Some(_) => new.len(),
        None => {
            let mut encoder = encoders.begin(Coding::Brotli).ok()?;
            (encoder.push(content).ok()?.len() + encoder.finish().ok()?.len()).min(content.len())
        }
    };
    Some((ordinary, dictionary::dcz(&hashes[0], &encoders.delta(dictionary, content).ok()?)))
}

fn pieces(body: Vec<u8>) -> Vec<Bytes> {
    body.chunks(model::limits::CHUNK_BYTES_MAX).map(Bytes::copy_from_slice).collect()
}

/// Like a compressed body, a delta is only checked for hard purges (rule R16).
fn stored(world: &World, request: &CacheRequest, key: &CacheKey) -> Option<Arc<Entry>> {
    let entry = world.store.find(key)?;
    (Judge::new(world, request).slice(entry.copy()?) != Standing::Old).then_some(entry)
}

fn edge_key(request: &CacheRequest, head: &Head, bytes: u64, old: &Dictionary) -> CacheKey {
    let version = caching::encoded_key(&request.variant(head), head, bytes, Coding::Zstd);
    CacheKey::of(&[b"dcz", version.as_bytes(), &old.available.hash])
}

fn owner_key(request: &CacheRequest, wanted: &DeltaRequest) -> CacheKey {
    CacheKey::of(&[b"delta", request.site().as_str().as_bytes(), wanted.hashes.as_flattened()])
}
