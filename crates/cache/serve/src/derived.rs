//! Derived objects: what a node computes from cached objects, once for all requests.
//!
//! The key of one names the exact content of its inputs. The gate decides by these whether it may be
//! served, and its [`Lineage`](crate::lineage::Lineage) makes each of their hard purges cover it.

pub(crate) mod input;

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::{CacheKey, NodeName};
use placement::Shields;
use ports::Entry;

use crate::buffer::Provenance;
use crate::buffer::reader::Reader;
use crate::cache::gate::Judge;
use crate::cache_request::CacheRequest;
use crate::fill::collapse::{Collapsed, Wanted};
use crate::fill::sources::{Computed, FillSource, Sources};
use crate::fill::{self, Resources, Target};
use crate::origin::shields::living;
use crate::world::World;
use crate::world::fills::FillKey;

/// It is quicker to compress a body again than to read it from a disk.
pub(crate) const COMPRESSED: Recipe =
    Recipe { runs_at: RunsAt::Caller, schedule: Schedule::ViewersWait, is_persistent: false };
/// It is shared by all URLs with the same content. What goes to disk is the response of each.
pub(crate) const IMAGE: Recipe =
    Recipe { runs_at: RunsAt::Caller, schedule: Schedule::ViewersWait, is_persistent: false };
/// A file that is requested is hashed again now and then, in case that its entry was evicted.
pub(crate) const DICTIONARY_HASH: Recipe =
    Recipe { runs_at: RunsAt::Caller, schedule: Schedule::every(600), is_persistent: true };
pub(crate) const DELTA: Recipe =
    Recipe { runs_at: RunsAt::Shield, schedule: Schedule::every(60), is_persistent: true };
/// An edge's copy of that.
pub(crate) const DELTA_COPY: Recipe =
    Recipe { runs_at: RunsAt::Caller, schedule: Schedule::every(3), is_persistent: true };

/// After how long an object is made again that was purged or evicted.
const PAUSE_AFTER_SUCCESS: Duration = Duration::from_secs(3);

/// How one kind of derived object is made.
pub(crate) struct Recipe {
    runs_at: RunsAt,
    schedule: Schedule,
    /// Whether the result goes to disk.
    is_persistent: bool,
}

enum RunsAt {
    /// Each node that needs it.
    Caller,
    /// The shield that owns its key.
    Shield,
}

enum Schedule {
    /// They read the result while it is made.
    ViewersWait,
    /// For later viewers, within the limit on such jobs, and with this pause after an attempt
    /// that leaves nothing under its key.
    Background(Duration),
}

impl Schedule {
    const fn every(seconds: u64) -> Schedule {
        Schedule::Background(Duration::from_secs(seconds))
    }
}

/// The derived object in memory under `key`, unless a purge covers it.
pub(crate) fn find(world: &World, request: &CacheRequest, key: &CacheKey) -> Option<Arc<Entry>> {
    let entry = world.store.find(key)?;
    let Entry::Derived(derived) = &*entry else { return None };
    Judge::new(world, request).lets_use(derived).then_some(entry)
}

/// Has a persistent object read from a disk, unless memory has it. Returns whether that goes on in
/// the background, since it is large or the disk is slow.
pub(crate) fn restore(world: &World, key: &CacheKey) -> bool {
    world.store.peek(key).is_none() && world.load(key).is_some()
}

impl Recipe {
    /// The node that makes the object with `key`, unless it is this one.
    pub(crate) fn owner(&self, world: &World, key: &CacheKey) -> Option<NodeName> {
        let RunsAt::Shield = self.runs_at else { return None };
        let mesh = world.members.mesh();
        let name = &mesh.view.member(living(world, &mesh, Shields::All, key).next()?).name;
        (*name != world.name).then(|| name.clone())
    }

    /// A reader of the fill for `key`, which is started with `compute` unless it runs. In the
    /// background, only the request that starts it gets one. `provenance` is that of the inputs, if
    /// they are at hand.
    pub(crate) fn fill(
        &self,
        world: &Arc<World>,
        request: &CacheRequest,
        key: CacheKey,
        provenance: Option<Provenance>,
        compute: impl FnOnce() -> BoxFuture<'static, Option<Computed>>,
    ) -> Option<Reader> {
        let background = match self.schedule {
            Schedule::ViewersWait => None,
            Schedule::Background(_) if world.fills.marks.derived.has(key, world.host.now()) => {
                return None;
            }
            Schedule::Background(pause) => {
                Some((pause, world.fills.versioned.jobs.permit(request.site())?))
            }
        };
        let wanted =
            Wanted { request, key: FillKey::of_derived(key), bypass: request.bypass, provenance };
        let may_lead = |running: Option<&_>| {
            if running.is_some() && background.is_some() { Err(()) } else { Ok(()) }
        };
        let judge = Judge::new(world, request);
        let lead = match wanted.join_or_lead(world, &judge, |_, _| true, may_lead).ok()? {
            Collapsed::Join(reader) => return background.is_none().then_some(reader),
            Collapsed::Lead(lead) => lead,
        };
        let own = world.clone();
        let result = compute().map(move |computed| {
            let Some((pause, permit)) = background else { return computed };
            let is_made = computed.as_ref().is_some_and(|it| it.key == key);
            let pause = if is_made { PAUSE_AFTER_SUCCESS } else { pause };
            own.fills.marks.derived.set(key, (), own.host.now(), pause);
            computed.map(|it| Computed { body: it.body.holding(permit, |_, _| {}), ..it })
        });
        let target = Target::Derived {
            is_persistent: self.is_persistent,
            has_owner: matches!(self.runs_at, RunsAt::Shield),
        };
        let sources = Sources::local(FillSource::Recipe(result.boxed()));
        let request = Box::new(request.clone());
        Some(fill::start(world, request, lead, target, sources, Resources::default()))
    }
}
