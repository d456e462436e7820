//! The adaptive limits on the fills from one origin. `flow::adaptive` has the rules.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use flow::adaptive::{AdaptiveLimit, Load, MeshLimit, Request, Share};
use model::limits::origins::{ORIGIN_QUEUE, ORIGIN_QUEUE_OVERLOADED};
use model::{Moment, Path};
use parking_lot::Mutex;
use ports::Host;

use super::Sight;
use super::queue::{Capacity, OriginQueue, Permit};

/// How long a fill waits at most in a queue that shrinks, and how often it looks at that.
const BURST_WAIT: Duration = Duration::from_secs(30);
const REVIEW: Duration = Duration::from_secs(1);
/// Paths with these endings are pages, like those without any.
const PAGE_EXTENSIONS: [&str; 7] = ["html", "htm", "php", "asp", "aspx", "jsp", "json"];

/// A web server often sends files at once, while pages queue for the application behind it. So each
/// kind has a limit of its own.
#[derive(Default)]
pub(crate) struct AdaptiveLimits {
    pages: Arc<KindLimit>,
    files: Arc<KindLimit>,
}

/// The limit on pages, or on files.
#[derive(Default)]
pub(crate) struct KindLimit {
    pub(crate) queue: Arc<OriginQueue<AdaptiveLimit>>,
    /// Whether a task reports this node's load.
    pub(crate) is_reported: AtomicBool,
    /// The limit of all nodes, if they report to this one.
    pub(crate) mesh: Mutex<MeshLimit>,
}

impl AdaptiveLimits {
    pub(crate) fn of(&self, is_page: bool) -> &Arc<KindLimit> {
        if is_page { &self.pages } else { &self.files }
    }

    pub(super) fn waiting(&self) -> u32 {
        self.pages.queue.lock().waiting() + self.files.queue.lock().waiting()
    }

    /// Adds what is known here to `sight`.
    pub(super) fn look(&self, now: Moment, sight: &mut Sight) {
        for queue in [&self.pages.queue, &self.files.queue] {
            let mut state = queue.lock();
            sight.waiting += state.waiting();
            sight.refused += state.refused;
            if let Some(limit) = state.capacity.limit(now)
                && state.queued_at.is_some_and(|at| now.since(at) < ORIGIN_QUEUE)
            {
                *sight.adaptive_limit.get_or_insert(0) += limit as u32;
            }
        }
    }
}

pub(crate) fn is_page(path: &Path) -> bool {
    extension(path).is_none_or(|it| PAGE_EXTENSIONS.contains(&it))
}

pub(crate) fn extension(path: &Path) -> Option<&str> {
    path.without_query().rsplit_once('.').map(|(_, it)| it).filter(|it| !it.contains('/'))
}

impl OriginQueue<AdaptiveLimit> {
    /// What to report of this queue; `None` while all responses are prompt.
    pub(crate) fn take_load(&self, now: Moment) -> Option<Load> {
        let mut state = self.lock();
        let waiting = state.waiting();
        state.capacity.take_load(now, waiting)
    }

    /// Takes this node's share of the mesh's limit.
    pub(crate) fn set_share(self: &Arc<Self>, host: &Arc<dyn Host>, share: Option<Share>) {
        self.lock().capacity.set_share(host.now(), share);
        self.admit(host);
    }

    /// Ends when a fill has waited in vain. While the queue shrinks, as after the pictures of one
    /// page, its turn will come.
    pub(crate) async fn timeout(self: &Arc<Self>, host: &Arc<dyn Host>) {
        let began = host.now();
        let is_hopeless = self.lock().refused_at.is_some_and(|at| began.since(at) < REVIEW);
        if is_hopeless {
            return host.sleep(ORIGIN_QUEUE_OVERLOADED).await;
        }
        host.sleep(REVIEW).await;
        let after_burst = self.lock().excess;
        loop {
            // A limit can end without a response.
            self.admit(host);
            host.sleep(REVIEW).await;
            let limit = if self.lock().excess <= after_burst { BURST_WAIT } else { ORIGIN_QUEUE };
            if host.now().since(began) >= limit {
                return;
            }
        }
    }
}

/// A fill that awaits its response.
#[derive(Clone, Copy)]
pub(crate) struct Pending {
    request: Request,
    is_sample: bool,
}

impl Capacity for AdaptiveLimit {
    type Token = Pending;

    fn take(&mut self, now: Moment) -> Option<Pending> {
        self.admit(now).map(|request| Pending { request, is_sample: false })
    }

    fn release(&mut self, now: Moment, Pending { request, is_sample }: Pending) {
        if is_sample { self.answered(now, request) } else { self.forget(now, request) }
    }
}

impl Permit<AdaptiveLimit> {
    /// Ends the request, and has the limit learn from its latency if it `is_sample`.
    pub(crate) fn end(mut self, is_sample: bool) {
        self.token.is_sample = is_sample;
    }
}
