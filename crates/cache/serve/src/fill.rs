//! The driver of all fills. It gets a [`Target`] from its [`Sources`], passes it to the readers,
//! and stores it. [`crate::states`] has the order.
//!
//! A fill continues when the request that started it is cancelled (`buffer/driver.rs`).
//! Content is checked against purges before it is stored, and again at every look-up. So a response
//! that raced a purge is never served from the cache.

pub(crate) mod share;
pub(crate) mod uncacheable;
pub(crate) mod collapse;
pub(crate) mod ask;
pub(crate) mod object;
pub(crate) mod sources;
mod previous;
mod sharing;
mod revalidate;
mod freshen;
mod large;
mod slice;
mod crowd;
mod stream;
pub(crate) mod resume;
pub(crate) mod sample;

use std::pin::pin;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::future::{Either, select};
use http::HeaderMap;
use ports::account::StateLog;
use ports::{BodyError, BodyStream, Chunk, Entry, boxed};
use wire::exchange::{Failure, Mode};

use crate::buffer::reader::Reader;
use crate::buffer::writer::Writer;
use crate::buffer::{Absent, FillHead, Sharing};
use crate::cache::keep;
use crate::cache::ownership::Role;
use crate::cache_request::CacheRequest;
use crate::lend::Loan;
use crate::lineage::Lineage;
use crate::manifest::Manifest;
use crate::origin::Known;
use crate::quota::QuotaPermit;
use crate::shares::Share;
use crate::states::{State, Transitions};
use crate::upstream::UpstreamResponse;
use crate::world::World;
use crate::world::comparison::Expected;

use collapse::{Lead, Listing};
use freshen::Freshened;
use large::Slices;
use revalidate::Revalidation;
use sources::{Computed, FillSource, Sources};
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

/// What the request that starts a fill leaves to it.
#[derive(Default)]
pub(crate) struct Resources {
    /// Its viewer's share of fetches, until the end.
    pub(crate) share: Option<Share>,
    /// The memory for the body. It is held until the end, since slow readers may hold the bytes.
    pub(crate) memory: Option<QuotaPermit>,
    pub(crate) log: Option<StateLog>,
    /// Whether previous owners have sent the request too many entries already.
    pub(crate) skips_search: bool,
    /// Whether the request can run the fill, since nothing keeps it from being polled.
    pub(crate) is_polled: bool,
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
    let Lead { writer, reader, listing } = lead;
    let runs_inline = resources.is_polled && !world.host.is_serving_hits();
    let own = world.clone();
    let task = boxed(|| async move {
        let mut task = FillTask {
            world: &own,
            request: &request,
            target: &target,
            sources,
            source: None,
            writer,
            listing,
            transitions: Transitions::new(resources.log.take()),
            resources,
            revalidation: None,
        };
        task.run().await;
    });
    if runs_inline {
        reader.fill().driver.set(world.host.clone(), task);
    } else {
        world.host.spawn(task);
    }
    reader
}

/// A fill in progress.
struct FillTask<'a> {
    world: &'a Arc<World>,
    request: &'a CacheRequest,
    target: &'a Target,
    sources: Sources,
    /// The source that was asked last.
    source: Option<FillSource>,
    writer: Writer,
    listing: Listing,
    transitions: Transitions,
    resources: Resources,
    /// Set while the sources are asked whether the stale copy is still good.
    revalidation: Option<Revalidation<'a>>,
}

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
    Moved,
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
                Step::Moved => return self.enter(State::Moved).writer.complete_moved(),
                Step::Abort(reason) => return self.enter(State::Abort).abort(reason),
            };
        }
    }

    fn enter(&mut self, state: State) -> &mut Self {
        self.transitions.enter(state);
        self
    }

    async fn ask(&mut self) -> Step {
        let next =
            self.previous_owners().or_else(|| self.sources.next(self.world.tiers, self.request));
        let Some(mut source) = next else { return Step::fail(Failure::Unreachable) };
        let began = self.transitions.is_traced().then(|| self.world.host.now());
        self.transitions.explain(|| format!("({source})"));
        let step = self.ask_source(&mut source).await;
        if let Some(began) = began {
            let ms = self.world.host.now().since(began).as_secs_f64() * 1_000.0;
            self.transitions.explain(|| format!("{ms:.1} ms"));
        }
        self.source = Some(source);
        step.unwrap_or(Step::Ask)
    }

    /// `None` if the next source has to be asked.
    async fn ask_source(&mut self, source: &mut FillSource) -> Option<Step> {
        let FillTask { world, request, .. } = *self;
        Some(match source {
            FillSource::Download(part) => {
                let Some(body) = part.open().await else { return Some(Step::Abort(Abort::Broken)) };
                let manifest = &part.download.manifest;
                let head = manifest.head.with(HeaderMap::new());
                let parts = EntryParts::Slice(manifest.copy().terms);
                self.open(slice::fill_head(manifest, part.number, head), body, Some(parts))
            }
            FillSource::PreviousOwners(search) => Box::pin(self.search(search)).await?,
            FillSource::Recipe(result) => {
                let Some(Computed { key, kind, lineage, body }) = result.await else {
                    return Some(Step::fail(Failure::NotCached));
                };
                let Lineage { head, tags, .. } = &lineage;
                let fill_head = FillHead::shared(key, head.clone(), tags.clone(), body.bytes());
                self.take_body(fill_head, body, Some(EntryParts::Derived(kind, Box::new(lineage))))
            }
            on_route => {
                let copy = self.revalidation.as_ref();
                let known = copy.map_or(Known::Nothing, |it| Known::Copy(&it.validators));
                // The fill of a slice continues a response that has begun.
                let is_new = self.is_object() && request.mode != Mode::Run;
                let buffer = is_new.then(|| self.writer.fill());
                let route = self.sources.route.as_mut()?;
                let is_for_viewers = is_new && copy.is_none() && !request.purpose.is_for_cache();
                let reply = if is_for_viewers && !request.server().is_awaited_alone {
                    let reply = pin!(ask::one(world, request, known, route, on_route, buffer));
                    match select(reply, pin!(self.writer.readers_left())).await {
                        Either::Left((reply, _)) => reply?,
                        Either::Right(_) => return Some(Step::Abort(Abort::Abandoned)),
                    }
                } else {
                    ask::one(world, request, known, route, on_route, buffer).await?
                };
                reply.map_or_else(Step::fail, Step::Classify)
            }
        })
    }

    async fn classify(&mut self, answer: Box<UpstreamResponse>) -> Step {
        self.transitions.explain(|| format!("({})", answer.head.status.as_str()));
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
        let FillTask { world, request, .. } = *self;
        // For the disk's admission, the request that put it into a peer's cache counts too.
        let is_handed_over =
            matches!(self.source, Some(FillSource::OwnerCache(_) | FillSource::PreviousOwners(_)));
        let readers = self.writer.readers() + usize::from(is_handed_over);
        // Its manifest decides for how long a slice is served stale.
        let is_stale = fill_head.is_stale && entry.is_object();
        if let Sharing::Variant(key) = fill_head.sharing {
            let file = self.file();
            if file.awaits_lease(entry) {
                world.store.lend(entry.clone());
            } else {
                keep::fetched(world, request, key, entry, self.role(entry), readers, is_stale);
            }
            self.drop_replaced(key, entry);
            file.after_store(key, entry, &fill_head);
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
        match (self.target, &self.source, entry) {
            (Target::Object { .. }, _, Entry::Manifest(_)) => Role::of_manifest(world, request),
            // The object's owner has it until the owner of its run asks for it.
            (Target::Slice(manifest, number), Some(FillSource::Download(_)), _) => {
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

    /// Tells the readers why. Where this does nothing, dropping the writer breaks their body off.
    fn abort(&self, reason: Abort) {
        match (reason, &self.source) {
            (Abort::Absent(absent), _) => self.writer.fail(absent),
            (Abort::GivenUp, _) => self.writer.break_off(|| BodyError::GivenUp),
            (Abort::Broken, Some(FillSource::Download(part))) => part.break_off(),
            (Abort::Broken | Abort::Abandoned, _) => {}
        }
    }
}

impl Drop for FillTask<'_> {
    fn drop(&mut self) {
        self.listing.leave(self.world, self.writer.fill());
    }
}

impl Step {
    fn fail(reason: impl Into<Absent>) -> Step {
        Step::Abort(Abort::Absent(reason.into()))
    }
}
