//! The driver of all fills. It gets a [`Target`] from its [`Sources`], passes it to the readers,
//! and stores it. [`crate::states`] has the order.
//!
//! Each fill runs on its own, so it continues when the request that started it is cancelled.
//! Content is checked against purges before it is stored, and again at every look-up. So a response
//! that raced a purge is never served from the cache.

pub(crate) mod share;
pub(crate) mod uncacheable;
pub(crate) mod collapse;
pub(crate) mod ask;
pub(crate) mod object;
mod previous;
mod revalidate;
mod freshen;
mod kept;
mod transcode;
mod large;
mod slice;
mod crowd;
mod stream;
pub(crate) mod resume;
pub(crate) mod sample;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
use http::HeaderMap;
use model::CacheKey;
use ports::account::StateLog;
use ports::{Body, BodyError, BodyStream, Chunk, DerivedKind, Entry};
use wire::exchange::{Failure, Mode};

use crate::buffer::download::DownloadPart;
use crate::buffer::reader::Reader;
use crate::buffer::writer::Writer;
use crate::buffer::{Absent, FillHead, Sharing};
use crate::cache::keep;
use crate::cache::ownership::Role;
use crate::cache_request::CacheRequest;
use crate::lend::Loan;
use crate::lineage::Lineage;
use crate::manifest::Manifest;
use crate::origin::{Known, UpstreamResponse};
use crate::quota::QuotaPermit;
use crate::route::{Route, Upstream};
use crate::shares::Share;
use crate::states::{State, Transitions};
use crate::world::World;
use crate::world::comparison::Expected;
use crate::world::fills::FillKey;

use collapse::Lead;
use freshen::Freshened;
use large::Slices;
use revalidate::Revalidation;
use stream::{EntryParts, Transfer};

/// What a fill gets.
pub(crate) enum Target {
    /// The response to the request.
    Object {
        /// A copy that may only need to be revalidated.
        stale: Option<Arc<Entry>>,
        /// What the response must be to be stored, if it is fetched for a comparison.
        expected: Option<Arc<Expected>>,
    },
    /// The slice with this number.
    Slice(Manifest, u64),
    /// What is computed from objects.
    Derived { is_persistent: bool, has_owner: bool },
}

/// Where a fill gets it.
pub(crate) enum Sources {
    /// From the first of these nodes that answers, or from the origin.
    Route(Route),
    /// From a response that is arriving with many slices.
    Download(DownloadPart),
    /// From a recipe.
    Compute(BoxFuture<'static, Option<Computed>>),
}

/// The result of a recipe.
pub(crate) struct Computed {
    /// Where it is stored. That may only be known from its inputs.
    pub(crate) key: CacheKey,
    pub(crate) kind: DerivedKind,
    pub(crate) lineage: Lineage,
    pub(crate) body: Body,
}

/// What the request that starts a fill leaves to it.
#[derive(Default)]
pub(crate) struct Resources {
    /// Its viewer's share of fetches, until the end.
    pub(crate) share: Option<Share>,
    /// The memory for the body. It is held until the end, since slow readers may hold the bytes.
    pub(crate) memory: Option<QuotaPermit>,
    pub(crate) log: Option<StateLog>,
    /// Whether it has had enough from previous owners.
    pub(crate) skips_search: bool,
}

/// Runs the fill of `lead`, and returns the leader's reader.
pub(crate) fn start(
    world: &Arc<World>,
    request: Box<CacheRequest>,
    lead: Lead,
    target: Target,
    sources: Sources,
    mut resources: Resources,
) -> Reader {
    let Lead { writer, reader, key, is_shared, aliases } = lead;
    let own = world.clone();
    let task = async move {
        let mut fetch = FillTask {
            world: &own,
            request: &request,
            target: &target,
            sources,
            writer,
            key,
            is_shared,
            aliases,
            transitions: Transitions::new(resources.log.take()),
            resources,
            revalidation: None,
            has_asked_again: false,
            is_confirmed: false,
            has_searched: false,
            is_handed_over: false,
        };
        fetch.run().await;
    };
    world.host.spawn(task.boxed());
    reader
}

/// A fill in progress.
struct FillTask<'a> {
    world: &'a Arc<World>,
    request: &'a CacheRequest,
    target: &'a Target,
    sources: Sources,
    writer: Writer,
    key: FillKey,
    /// Whether other requests find the fill under `key`.
    is_shared: bool,
    /// Where they find it too, if the resource has variants.
    aliases: Vec<FillKey>,
    transitions: Transitions,
    resources: Resources,
    /// Set while the sources are asked whether the stale copy is still good.
    revalidation: Option<Revalidation<'a>>,
    /// Whether they have sent a 304 that confirms nothing.
    has_asked_again: bool,
    /// Whether the response is the stale copy under a new head.
    is_confirmed: bool,
    /// Whether the previous owners have had their turn.
    has_searched: bool,
    /// Whether the answer is from a peer's cache, where it has had a request before.
    is_handed_over: bool,
}

/// A state with what it works on.
enum Step {
    Ask,
    Classify(Box<UpstreamResponse>),
    Freshen(Box<UpstreamResponse>, Box<Freshened>),
    Split(Box<UpstreamResponse>, Slices),
    Stream(Box<Transfer>),
    Resume(Box<Transfer>),
    /// With the body's stream, if its end has not been read.
    Store(Arc<Entry>, Arc<FillHead>, Option<BodyStream>),
    Done,
    Abort(Abort),
}

/// Why a fill has no complete response.
#[derive(Clone, Copy)]
enum Abort {
    Absent(Absent),
    /// It cannot be stored, and has no readers any more.
    Abandoned,
    /// The body broke off on the way.
    Broken,
    /// The origin broke it off, and could not send the rest when asked again.
    GivenUp,
}

impl FillTask<'_> {
    async fn run(&mut self) {
        let stale = self.stale().and_then(|entry| entry.copy());
        self.revalidation = stale.and_then(|it| revalidate::begin(self.world, self.request, it));
        let mut step = Step::Ask;
        loop {
            step = match step {
                Step::Ask => self.enter(State::Ask).ask().await,
                Step::Classify(answer) => self.enter(State::Classify).classify(answer).await,
                Step::Freshen(answer, copy) => self.enter(State::Freshen).freshen(*answer, *copy),
                Step::Split(answer, slices) => self.enter(State::Split).split(*answer, slices),
                Step::Stream(transfer) => self.enter(State::Stream).stream(transfer).await,
                Step::Resume(rest) => Box::pin(self.enter(State::Resume).resume(rest)).await,
                Step::Store(entry, fill_head, end) => {
                    self.enter(State::Store).store(&entry, fill_head, end).await
                }
                Step::Done => return self.enter(State::Done).writer.complete(),
                Step::Abort(reason) => return self.enter(State::Abort).abort(reason),
            };
        }
    }

    fn enter(&mut self, state: State) -> &mut Self {
        self.transitions.enter(state);
        self
    }

    async fn ask(&mut self) -> Step {
        if let Some(search) = self.next_search() {
            return Box::pin(self.search(search)).await.unwrap_or(Step::Ask);
        }
        match &mut self.sources {
            Sources::Route(route) => {
                let Some(upstream) = route.next_upstream(self.world.tiers) else {
                    return Step::fail(Failure::Unreachable);
                };
                self.transitions.explain(|| upstream.to_string());
                self.is_handed_over = matches!(upstream, Upstream::PeerCache(_));
                let copy = self.revalidation.as_ref();
                let known = copy.map_or(Known::Nothing, |it| Known::Copy(&it.validators));
                let is_new =
                    matches!(self.target, Target::Object { .. }) && self.request.mode != Mode::Run;
                let fill = is_new.then(|| self.writer.fill());
                let reply = ask::one(self.world, self.request, known, route, upstream, fill).await;
                reply.map_or(Step::Ask, |reply| reply.map_or_else(Step::fail, Step::Classify))
            }
            Sources::Download(part) => {
                let Some(body) = part.open().await else { return Step::Abort(Abort::Broken) };
                let manifest = &part.download.manifest;
                let fill_head =
                    slice::fill_head(manifest, part.number, manifest.head.with(HeaderMap::new()));
                let parts = EntryParts::Slice(manifest.copy().terms);
                self.open(fill_head, body, Some(parts))
            }
            Sources::Compute(result) => {
                let Some(Computed { key, kind, lineage, body }) = result.await else {
                    return Step::fail(Failure::NotCached);
                };
                let Lineage { head, tags, .. } = &lineage;
                let fill_head = FillHead::shared(key, head.clone(), tags.clone(), body.bytes());
                let parts = EntryParts::Derived(kind, Box::new(lineage));
                self.take_body(fill_head, body, Some(parts))
            }
        }
    }

    async fn classify(&mut self, answer: Box<UpstreamResponse>) -> Step {
        self.transitions.explain(|| answer.head.status.as_str().to_owned());
        match self.target {
            Target::Slice(manifest, number) => {
                Box::pin(self.classify_slice(manifest, *number, answer)).await
            }
            Target::Object { .. } | Target::Derived { .. } => self.classify_object(answer).await,
        }
    }

    /// Stores `entry` before its last byte is sent, so that a client that has all of it finds it in
    /// the cache.
    async fn store(
        &mut self,
        entry: &Arc<Entry>,
        fill_head: Arc<FillHead>,
        end: Option<BodyStream>,
    ) -> Step {
        let readers = self.writer.readers() + usize::from(self.is_handed_over);
        // Its manifest decides for how long a slice is served stale.
        let is_stale = fill_head.is_stale && entry.is_object();
        if let Sharing::Variant(key) = fill_head.sharing {
            let role = self.role(entry);
            keep::fetched(self.world, self.request, key, entry, role, readers, is_stale);
            self.drop_replaced(key, entry);
            self.spare_replaced(entry);
            self.replicate(key, entry, &fill_head);
        }
        self.writer.complete_with(fill_head, Loan::of(&self.world.host, entry));
        // Reading the end of the body releases its connection.
        if let Some(mut body) = end {
            while let Some(Ok(Chunk::Trailers(_))) = body.next().await {}
        }
        Step::Done
    }

    fn role(&self, entry: &Entry) -> Role {
        let FillTask { world, request, .. } = *self;
        match (self.target, &self.sources, entry) {
            (Target::Object { .. }, _, Entry::Manifest(_)) => Role::of_manifest(world, request),
            // The object's owner has it until the owner of its run asks for it.
            (Target::Slice(manifest, number), Sources::Download(_), _) => {
                Role::of_slice(world, request, manifest, *number)
                    .max(Role::of_object(world, request))
            }
            (Target::Slice(manifest, number), ..) => {
                Role::of_slice(world, request, manifest, *number)
            }
            (Target::Derived { is_persistent: true, .. }, ..) => Role::Intermediate,
            (Target::Object { .. } | Target::Derived { .. }, ..) => Role::of_object(world, request),
        }
    }

    /// In the other cases, dropping the writer tells the readers.
    fn abort(&self, reason: Abort) {
        match (reason, &self.sources) {
            (Abort::Absent(absent), _) => self.writer.fail(absent),
            (Abort::GivenUp, _) => self.writer.break_off(|| BodyError::GivenUp),
            (Abort::Broken, Sources::Download(part)) => part.break_off(),
            (Abort::Broken | Abort::Abandoned, _) => {}
        }
    }
}

impl Drop for FillTask<'_> {
    fn drop(&mut self) {
        for key in self.is_shared.then_some(self.key).into_iter().chain(self.aliases.drain(..)) {
            self.world.fills.leave(key, self.writer.fill());
        }
    }
}

impl Step {
    fn fail(reason: impl Into<Absent>) -> Step {
        Step::Abort(Abort::Absent(reason.into()))
    }
}
