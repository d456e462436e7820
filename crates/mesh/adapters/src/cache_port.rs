//! The port through which `follow` acts on the cache.
//!
//! It cuts off responses that a purge covers, and counts the copies that one would remove.

use std::sync::{Arc, OnceLock, Weak};

use follow::{Pages, Purpose};
use model::Invalidation;
use serve::World;
use wire::exchange::{Finding, Sample};

/// The state of `serve`, once it exists. It owns `follow`, so the reference back is weak.
#[derive(Default)]
pub struct CachePort(OnceLock<Weak<World>>);

impl CachePort {
    /// Sets the state to act on. Later calls have no effect.
    pub fn connect(&self, world: &Arc<World>) {
        self.0.get_or_init(|| Arc::downgrade(world));
    }

    fn world(&self) -> Option<Arc<World>> {
        self.0.get()?.upgrade()
    }
}

impl follow::Cache for CachePort {
    fn stop_old(&self) -> u64 {
        self.world().map_or(0, |world| serve::stop_old(&world))
    }

    fn search(&self, purge: &Invalidation, purpose: Purpose) -> Pages {
        let Some(world) = self.world() else { return Box::new(std::iter::empty()) };
        Box::new(match purpose {
            Purpose::Plan => serve::Search::of_plan(world, purge),
            Purpose::Count(position) => serve::Search::of_purge(world, purge, position),
        })
    }

    fn judge(&self, sample: &Sample) -> Finding {
        self.world().map_or(Finding::Unknown, |world| serve::judge(&world, sample))
    }
}
