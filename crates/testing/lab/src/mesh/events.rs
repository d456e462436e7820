//! Events in a lab: purges, lost leases, and voters that answer or do not.
//!
//! The nodes only learn of them when the test says so. These functions write to the lab's log.

use std::sync::Arc;
use std::time::Duration;

use control::{Command, Tentative};
use model::{CachePolicy, Effect, Invalidation, LogPosition, Purging, Scope, Tag, Tags};
use policy::rules::purges;
use ports::{CachedResponse, Demand, Ownership};
use serde_json::Value;
use serve::Search;

use super::{DISTRIBUTION, Lab, SECRET, distribution, key_of};
use crate::origin::Gate;
use crate::stand_ins::Granted;

impl Lab {
    /// How many responses purges have cut off so far, on all nodes.
    pub fn cut(&self) -> u64 {
        *self.cut.borrow()
    }

    /// Changes the purge settings of the lab's distribution.
    pub fn purging(&self, purging: Purging) {
        self.log(Command::put(distribution(purging)));
        self.catch_up_all();
    }

    /// Gives the lab's distribution these keys, and its default behavior those.
    pub fn with_keys(site: Value, behavior: Value) -> Lab {
        let mut keys = serde_json::to_value(distribution(Purging::default())).unwrap();
        keys.as_object_mut().unwrap().extend(site.as_object().unwrap().clone());
        let default = keys["default_cache_behavior"].as_object_mut().unwrap();
        default.extend(behavior.as_object().unwrap().clone());
        let lab = Lab::three_tiers();
        lab.configure(|shop| *shop = serde_json::from_value(keys).unwrap());
        lab
    }

    /// Makes every node's copy of `target` one that a release before 0.7 has stored.
    pub fn forget_confirmation(&self, target: &str) {
        let key = key_of(target);
        for store in self.nodes.values().map(|node| &node.world.store) {
            let Some(entry) = store.find(&key) else { continue };
            let CachedResponse { object, terms, born_at, .. } = entry.copy().unwrap();
            let tags = Tags::from_stored(object.tags.marks().to_vec());
            let old = entry.under(&object.head.unpacked(), tags, *terms, *born_at);
            store.keep(key, Arc::new(old), Demand { ownership: Ownership::Owned, requests: 1 });
        }
    }

    /// Turns on compression at the edge, with the codings that this cache policy enables.
    pub fn compressing(&self, cache_policy: CachePolicy) {
        let mut compressing = distribution(Purging::default());
        compressing.default_cache_behavior.compress = true;
        compressing.default_cache_behavior.cache_policy = cache_policy;
        self.log(Command::put(compressing));
        self.catch_up_all();
    }

    /// Gives the node `name` this lease.
    pub fn lease(&self, name: &str, granted: Granted) {
        *self.nodes[name].facts.lease.lock() = granted;
    }

    /// Stops renewing the lease of the node `name`.
    pub fn cut_off(&self, name: &str) {
        let now = self.world(name).host.now();
        self.lease(name, Granted::Until(now.plus(Duration::from_secs(10))));
    }

    /// Sets whether the voters confirm to the node `name`, once `gate` is open.
    pub fn voters(&self, name: &str, answer: bool, gate: &Gate) {
        *self.nodes[name].facts.voters.lock() = (answer, gate.clone());
    }

    /// Tells the node `name` of a purge that is not in the log yet.
    pub fn hear(&self, name: &str, scope: Scope, effect: Effect) {
        let facts = &self.nodes[name].facts;
        let mut heard = Tentative::clone(&facts.tentative.load());
        let distribution = DISTRIBUTION.parse().unwrap();
        let purge = Invalidation { distribution, scopes: vec![scope], effect };
        heard.note(&SECRET, &purge, self.world(name).host.now());
        facts.tentative.store(Arc::new(heard));
    }

    /// From now on, who waits for a change by a viewer of the node `name` waits until
    /// [`Lab::commit_changes`], and does not time out.
    pub fn hold_changes(&self, name: &str) {
        *self.nodes[name].facts.changes_applied.lock() = Some(Gate::default());
    }

    /// Puts the changes by viewers of the node `name` into the log, and applies them there only.
    pub fn commit_changes(&self, name: &str) {
        let facts = &self.nodes[name].facts;
        let pending = std::mem::take(&mut *facts.pending.lock());
        for command in pending.commands(&SECRET) {
            self.log(command);
        }
        self.catch_up(name);
        facts.changes_applied.lock().take().inspect(|gate| gate.open());
        self.run();
    }

    /// Applies the whole log on all nodes.
    pub fn catch_up_all(&self) {
        self.nodes.keys().for_each(|name| self.catch_up(name));
    }

    /// Purges `path`, and applies that on all nodes.
    pub fn purge(&self, path: &str) -> LogPosition {
        let position = self.log_purge(path);
        self.catch_up_all();
        position
    }

    /// Purges `path` with all that an operator's command adds to it, and applies that on all nodes.
    pub fn purge_as_operator(&self, path: &str) {
        let state = self.nodes.values().next().unwrap().world.ledger.state().clone();
        let distribution = DISTRIBUTION.parse().unwrap();
        let site = state.distribution(&distribution).map(AsRef::as_ref);
        let given = Scope::parse(path).unwrap();
        let implied = purges::implied(site, &given);
        let scopes = [purges::widened(site, given)].into_iter().chain(implied).collect();
        self.log(Command::Invalidate(Invalidation { distribution, scopes, effect: Effect::Hard }));
        self.catch_up_all();
    }

    /// Purges `path` in the log, but applies it on no node.
    pub fn log_purge(&self, path: &str) -> LogPosition {
        self.log_scope(Scope::parse(path).unwrap(), Effect::Hard)
    }

    /// Purges everything with `tag`, and applies that on all nodes.
    pub fn purge_tag(&self, tag: &str) -> LogPosition {
        let position = self.log_scope(Scope::Tag(Tag::parse(tag).unwrap()), Effect::Hard);
        self.catch_up_all();
        position
    }

    /// The copies and bytes that a purge of `path` would remove from the node `name`, or has
    /// removed, if its position is given.
    pub fn count(&self, name: &str, path: &str, position: Option<LogPosition>) -> (u64, u64) {
        let distribution = DISTRIBUTION.parse().unwrap();
        let scopes = vec![Scope::parse(path).unwrap()];
        let purge = Invalidation { distribution, scopes, effect: Effect::Hard };
        let world = self.world(name).clone();
        let search = match position {
            None => Search::of_plan(world, &purge),
            Some(position) => Search::of_purge(world, &purge, position),
        };
        search.fold((0, 0), |all, page| (all.0 + page.0, all.1 + page.1))
    }

    /// Purges `path` softly, and applies that on all nodes.
    pub fn soften(&self, path: &str) -> LogPosition {
        let position = self.log_scope(Scope::parse(path).unwrap(), Effect::Soft);
        self.catch_up_all();
        position
    }

    /// Purges `scope` in the log, but applies it on no node.
    pub fn log_scope(&self, scope: Scope, effect: Effect) -> LogPosition {
        let scopes = vec![scope];
        let distribution = DISTRIBUTION.parse().unwrap();
        self.log(Command::Invalidate(Invalidation { distribution, scopes, effect }))
    }
}
