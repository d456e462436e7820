//! The delta between two releases of a file: computed by one shield, and stored by each edge that
//! needs it. Both files are named by their hashes, so no node can confuse two versions.

use std::sync::Arc;
use std::time::Duration;

use caching::Coding;
use futures_util::{FutureExt, StreamExt};
use http::StatusCode;
use http::header::{CONTENT_LENGTH, DATE, ETAG, LAST_MODIFIED};
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::object::Head;
use model::{CacheKey, LogPosition, Moment, Tier};
use policy::dictionary::{self, Hash};
use ports::body::Cut;
use ports::{Body, DerivedKind, Encoders, Entry};
use wire::exchange::{Answer, AnswerHead, DeltaRequest, Failure, Mode, Privacy, internal};

use crate::buffer::reader::discard;
use crate::cache_request::{CacheRequest, Purpose};
use crate::derived::input::{self, Encoded};
use crate::derived::{self, DELTA, DELTA_COPY};
use crate::fill::ask;
use crate::fill::sources::Computed;
use crate::lend;
use crate::lineage::Lineage;
use crate::offered::Dictionary;
use crate::representation::Representation;
use crate::world::World;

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
    if derived::restore(world, &key) {
        return None;
    }
    if let Some(entry) = derived::find(world, request, &key) {
        return (entry.content_bytes() > 0).then_some(entry);
    }
    let copy = || from_owner(world.clone(), input::request_for(request, head), old.clone()).boxed();
    DELTA_COPY.fill(world, request, key, None, copy);
    None
}

/// By how many bytes the delta in `entry` is smaller than ordinary compression.
pub(crate) fn saved_bytes(entry: &Entry) -> u64 {
    ordinary_bytes(entry).unwrap_or_default().saturating_sub(entry.content_bytes())
}

fn ordinary_bytes(entry: &Entry) -> Option<u64> {
    let Entry::Derived(derived) = entry else { return None };
    let DerivedKind::Delta { ordinary_bytes } = derived.kind else { return None };
    Some(ordinary_bytes)
}

/// Answers an edge's question for a delta. An empty body says that it is not worth sending.
pub(crate) async fn answer(
    world: &Arc<World>,
    request: &CacheRequest,
    wanted: Option<Box<DeltaRequest>>,
) -> (Answer, Body) {
    let Some((ordinary, body)) = async { as_owner(world, request, *wanted?).await }.await else {
        return (Answer::Failed(Failure::NotCached), Body::Empty);
    };
    let mut headers = internal::delta_headers(ordinary);
    headers.extend(body.bytes().map(|bytes| (CONTENT_LENGTH, bytes.into())));
    let head = AnswerHead {
        status: StatusCode::OK,
        headers,
        as_of: LogPosition::ZERO,
        age: Duration::ZERO,
        proof_age: Duration::ZERO,
        body_bytes: body.bytes(),
        trail: String::new(),
        privacy: Privacy::Unshared,
    };
    (Answer::Response(head), body)
}

/// Gets the delta for this edge. Its inputs are the edge's own copies, which have the same hashes.
async fn from_owner(
    world: Arc<World>,
    request: CacheRequest,
    old: Arc<Dictionary>,
) -> Option<Computed> {
    let new = super::file::read(&world, &request).await?;
    let hashes = [old.available.hash, new.hash(&world).await?];
    let wanted = DeltaRequest { old_path: old.resolved.requested_url.path.clone(), hashes };
    let (ordinary_bytes, body) = match DELTA.owner(&world, &owner_key(&request, &wanted)) {
        None => as_owner(&world, &request, wanted).await?,
        Some(owner) => {
            let headers = request.headers.clone();
            let mut question = ask::question(&world, &request, headers, Tier::Shield, Mode::Delta);
            question.delta = Some(Box::new(wanted));
            let answer = ask::peer(&world, &request, owner, question).await?.ok()?;
            answer.body_bytes.filter(|bytes| *bytes <= DICTIONARY_BYTES_MAX as u64)?;
            (internal::ordinary_bytes(&answer.head.headers)?, answer.body)
        }
    };
    let key = edge_key(&request, &new.head, new.body.len() as u64, &old);
    let old = Lineage::of_entry(&old.entry)?;
    let lineage = new.lineage.merge(old, &world.ledger.state(), world.host.now());
    Some(Computed { key, kind: DerivedKind::Delta { ordinary_bytes }, lineage, body })
}

/// The size of the new file with ordinary compression, and the delta. It is stored even if the
/// edge's question times out: those of a large release wait for each other.
async fn as_owner(
    world: &Arc<World>,
    request: &CacheRequest,
    wanted: DeltaRequest,
) -> Option<(u64, Body)> {
    let key = owner_key(request, &wanted);
    if world.store.find(&key).is_none()
        && let Some(load) = world.load(&key)
    {
        load.await;
    }
    if derived::find(world, request, &key).is_none() {
        let compute = || compute(world.clone(), request.clone(), wanted).boxed();
        discard(DELTA.fill(world, request, key, None, compute)?.boxed(), u64::MAX).await;
    }
    let entry = derived::find(world, request, &key)?;
    Some((ordinary_bytes(&entry)?, lend::body(&world.host, &entry, Cut::Whole)))
}

async fn compute(
    world: Arc<World>,
    request: CacheRequest,
    wanted: DeltaRequest,
) -> Option<Computed> {
    let key = owner_key(&request, &wanted);
    let DeltaRequest { old_path, hashes } = wanted;
    // Each file comes from this node, or from the shield that owns it.
    let for_new = CacheRequest {
        tier: Tier::Regional,
        purpose: Purpose::Input,
        mode: Mode::Collapse,
        ..request
    };
    let resolved = for_new.resolved.beside(old_path)?;
    let for_old = CacheRequest { key: resolved.key(&for_new.headers), resolved, ..for_new.clone() };
    let old = super::file::read(&world, &for_old).await?;
    let new = super::file::read(&world, &for_new).await?;
    let bodies = [old.body, new.body];
    let (ordinary, delta) = input::compute(&world, move |it| encode(it, &bodies, hashes)).await?;
    world.fills.versioned.counts.add(for_new.site(), |counts| counts.deltas_computed += 1);
    Some(Computed {
        key,
        kind: DerivedKind::Delta { ordinary_bytes: ordinary as u64 },
        lineage: new.lineage.merge(old.lineage, &world.ledger.state(), world.host.now()),
        body: if delta.len() < ordinary { Body::from_bytes(delta.into()) } else { Body::Empty },
    })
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

fn edge_key(request: &CacheRequest, head: &Head, bytes: u64, old: &Dictionary) -> CacheKey {
    // These stand in for the time of the fetch, which changes with a 304 or a restart. A weak
    // validator will do, since the content of a versioned file does not change.
    let mut stamps =
        [ETAG, LAST_MODIFIED, DATE].into_iter().filter_map(|name| head.headers.get(name));
    let stamp = stamps.next().map_or(&[][..], |it| it.as_bytes());
    let head = Head { requested_at: Moment::START, ..head.clone() };
    let version = caching::encoded_key(&request.variant(&head), &head, bytes, Coding::Zstd);
    CacheKey::of(&[b"dcz", version.as_bytes(), stamp, &old.available.hash])
}

fn owner_key(request: &CacheRequest, wanted: &DeltaRequest) -> CacheKey {
    CacheKey::of(&[b"delta", request.site().as_str().as_bytes(), wanted.hashes.as_flattened()])
}
