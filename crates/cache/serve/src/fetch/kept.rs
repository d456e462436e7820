//! Goes on serving a versioned file that the origin has lost (rule R31).
//!
//! The copy is renewed as if by a 304, but keeps its log position and its proof: the origin's answer
//! says nothing about purges. So every purge since the file was fetched ends this, on every tier.
//! A second node has each such file, and is asked if this one does not.

use std::sync::Arc;
use std::time::Duration;

use caching::Vary;
use http::StatusCode;
use model::limits::versioned::KEEP_SECONDS;
use model::{CacheKey, Effect, Invalidation, Scope};
use policy::versioned::{self, Hashed};
use ports::Entry;
use ports::account::Source;
use wire::exchange::Privacy;
use wire::transfer::Filter;

use crate::cache::gate::{Gate, Judge};
use crate::fetch::freshen::Freshened;
use crate::fetch::{Fetch, Step};
use crate::fill::Opening;
use crate::origin::Answered;
use crate::transfer::search::{Fallback, Search};
use crate::transfer::{is_intact, is_keepable, offer};

impl Fetch<'_> {
    /// The stale copy with a new lifetime, if it is served in place of `answer`. That then has the
    /// fields that renew it.
    #[inline]
    pub(super) fn kept_instead(&self, answer: &mut Answered) -> Option<Box<Freshened>> {
        let site = &self.request.resolved.distribution;
        if site.versioned_files.is_on() {
            return self.renewed(self.stale()?, answer);
        }
        let path = &self.request.resolved.kept.path;
        if answer.source == Source::Origin && self.is_missing(answer) && Hashed::of(path).is_some()
        {
            self.world.fills.versioned.count(&site.name, |counts| counts.missing += 1);
        }
        None
    }

    fn renewed(&self, stale: &Arc<Entry>, answer: &mut Answered) -> Option<Box<Freshened>> {
        let Entry::Object(copy) = &**stale else { return None };
        let is_gone = answer.head.status == StatusCode::GONE;
        if !copy.object.tags.is_versioned() || !is_gone && !self.is_missing(answer) {
            return None;
        }
        // A backup or a drained member of a pool answers for one viewer only.
        if caching::vary(&answer.head.headers) == Vary::Any {
            return None;
        }
        let seconds = self.request.resolved.distribution.keep_versioned_files_seconds;
        let keep = Duration::from_secs(seconds.unwrap_or(KEEP_SECONDS).into());
        let stored = copy.object.head.headers.unpack();
        // The answer may be the origin's login page, or how it hides the file from strangers.
        if caching::has_added_tag(&stored, model::tag::CREDENTIALED) {
            return None;
        }
        let renewal = caching::kept::renewal(&stored, self.world.host.wall(), keep);
        let Some(renewal) = renewal.filter(|_| !is_gone) else {
            self.world.store.drop_if(&self.key.key, stale);
            if answer.source == Source::Origin && (!is_gone || self.is_gone_for_all(answer)) {
                self.end_keeping();
            }
            return None;
        };
        let judge = Judge::new(self.world, self.request);
        let (Gate::Serve(permit), true) = (judge.copy(copy), judge.is_vouched_for()) else {
            return None;
        };
        answer.head.headers = renewal;
        answer.head.initial_age = Duration::ZERO;
        answer.privacy = Privacy::Shared;
        let provenance = (copy.object.head.as_of, copy.born_at, Some(permit.proof()));
        self.freshened(provenance, answer)
    }

    /// The search for a file that the origin's `answer` says is lost, and that this node lacks.
    pub(super) fn search_for_lost(&self, answer: &Answered) -> Option<Search> {
        let Fetch { world, request, .. } = *self;
        let is_lost = request.resolved.distribution.versioned_files.is_on()
            && answer.source == Source::Origin
            && (self.is_gone_for_all(answer) || self.is_missing(answer))
            && self.may_be_versioned()
            && caching::vary(&answer.head.headers) != Vary::Any
            && !self.stale().is_some_and(|it| is_intact(world, it))
            && Judge::new(world, request).is_vouched_for()
            && world.ledger.pending_change(&request.resolved.kept, None, Duration::ZERO).is_none();
        (is_lost && self.may_search())
            .then(|| Search::plan(world, request, self.key.key, Fallback::Nothing))?
    }

    pub(super) async fn find_lost(&mut self, search: Search, status: StatusCode) -> Option<Step> {
        let entry = search.find(self.world, self.key.key, Filter::Keepable).await?;
        if status == StatusCode::GONE && entry.is_object() {
            self.end_keeping();
            return None;
        }
        self.store_moved(entry)
    }

    pub(super) fn may_be_versioned(&self) -> bool {
        let resolved = &self.request.resolved;
        versioned::may_be_versioned(&resolved.distribution.versioned_files, &resolved.kept.path)
    }

    /// Whether `answer` is a 410 that is not about one viewer's session.
    fn is_gone_for_all(&self, answer: &Answered) -> bool {
        answer.head.status == StatusCode::GONE
            && (!self.request.has_credentials() || self.request.terms(&answer.head).is_ok())
    }

    /// Purges the file, so that no later 404 brings back a copy: not even that of a node that is
    /// down now.
    fn end_keeping(&self) {
        let url = &self.request.resolved.kept;
        let scopes = vec![Scope::Url { host: Some(url.host.clone()), path: url.path.clone() }];
        let purge =
            Invalidation { distribution: url.distribution.clone(), scopes, effect: Effect::Hard };
        drop(self.world.ledger.change(purge, &[], Duration::ZERO));
    }

    /// Gives a second node a versioned file that is new, is kept from now on, or is good again after
    /// a soft purge.
    pub(super) fn replicate(&self, key: CacheKey, entry: &Entry, opening: &Opening) {
        if !is_keepable(entry) || !self.world.tiers.may_vote() {
            return;
        }
        let is_unchanged = self.stale().and_then(|it| it.copy()).is_some_and(|old| {
            let is_renewed =
                opening.revalidated || old.object.tags.is_kept() && opening.tags.is_kept();
            is_renewed && old.object.head.as_of == opening.head.as_of
        });
        if opening.source == Source::Origin && !is_unchanged {
            let mut keys = vec![key, self.request.key];
            keys.dedup();
            offer::replicate(self.world, keys);
        }
    }

    fn is_missing(&self, answer: &Answered) -> bool {
        let resolved = &self.request.resolved;
        let status = answer.head.status;
        // Most answers are a 200 for something else than a script.
        let may_be = status != StatusCode::OK
            || resolved.distribution.versioned_files.is_on()
            || resolved.kept.path.as_str().ends_with(".js");
        let origin = || resolved.distribution.origin_of(resolved.behavior());
        may_be && versioned::is_missing(status, &answer.head.headers, origin())
    }
}
