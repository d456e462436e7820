//! Goes on serving a versioned file that the origin has lost (rule R31).
//!
//! The copy is renewed as if by a 304, but keeps its log position and its proof: the origin's answer
//! says nothing about purges. So every purge since the file was fetched ends this, on every tier.
//! A second node has each such file, and is asked if this one does not.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use caching::{Storability, Unstorable, Vary};
use http::StatusCode;
use http::header::{ACCEPT_ENCODING, ORIGIN};
use model::fields::stored;
use model::limits::HIT_FOR_MISS;
use model::limits::versioned::KEEP_SECONDS;
use model::{CacheKey, Effect, Invalidation, Scope, VersionedFiles};
use policy::versioned;
use ports::Entry;
use ports::account::Source;
use wire::exchange::Privacy;
use wire::transfer::Filter;

use crate::buffer::FillHead;
use crate::cache::file::{self, is_keepable};
use crate::cache::gate::{Gate, Judge};
use crate::cache::{keep, lookup};
use crate::fill::freshen::Freshened;
use crate::fill::{FillTask, Step, transcode};
use crate::origin::UpstreamResponse;
use crate::transfer::search::{Fallback, Search};
use crate::transfer::{self, is_intact, offer};

impl FillTask<'_> {
    /// Whether `answer` says that the origin lacks what may be a versioned file. For a site that
    /// keeps none, that is only counted.
    #[inline]
    pub(super) fn is_lost(&self, answer: &UpstreamResponse) -> bool {
        let site = &self.request.resolved.distribution;
        if site.versioned_files.is_on() {
            return (answer.head.status == StatusCode::GONE || self.is_missing(answer))
&& (self.request.may_be_versioned() || self.stale().is_some_and(|it| is_keepable(it)))
// A backup or a drained member of a pool answers for one viewer only.
&& caching::vary(&answer.head.headers) != Vary::Any;
        }
        let path = &self.request.resolved.stored_url.path;
        if answer.source == Source::Origin
            && self.is_missing(answer)
            && versioned::may_be_versioned(&VersionedFiles::Hashed(true), path)
        {
            self.world.fills.versioned.counts.add(&site.name, |counts| counts.missing += 1);
        }
        false
    }

    /// The next step if a copy of the file is served in place of `answer`.
    pub(super) async fn keep_instead(
        &mut self,
        mut answer: Box<UpstreamResponse>,
    ) -> ControlFlow<Step, Box<UpstreamResponse>> {
        let FillTask { world, request, .. } = *self;
        let is_gone = answer.head.status == StatusCode::GONE;
        let is_from_origin = answer.source == Source::Origin;
        let is_for_all = !is_gone || self.is_gone_for_all(&answer);
        let found = match self.stale().filter(|it| is_intact(world, it)) {
            Some(own) => Some((self.key.key, own.clone())),
            None if is_for_all => self.other_copy(is_from_origin, is_gone).await,
            None => None,
        };
        match found {
            Some((key, selectors)) if !selectors.is_object() => {
                if let Some(step) = self.store_moved(key, selectors) {
                    return ControlFlow::Break(step);
                }
            }
            Some((key, entry)) if is_gone || self.renewal(&entry).is_none() => {
                world.store.drop_if(&key, &entry);
                if is_from_origin && is_for_all {
                    self.end_keeping();
                }
            }
            Some((key, entry)) => {
                let entry = match key == self.key.key {
                    true => Some(entry),
                    false => transcode::for_request(world, request, entry).await,
                };
                if let Some(kept) = entry.and_then(|it| self.renewed(&it, &mut answer)) {
                    return ControlFlow::Break(Step::Freshen(answer, kept));
                }
                answer.storability = Some(Storability::never(Unstorable::MissingFile));
            }
            None if is_gone
                && is_from_origin
                && is_for_all
                && self.may_have_other_variants(&answer) =>
            {
                self.end_keeping()
            }
            None => {}
        }
        if !is_gone {
            self.protect_variants(&mut answer);
        }
        ControlFlow::Continue(answer)
    }

    /// The file as it is stored for other clients, or by other nodes if this one `may_search`. They may
    /// first send the list of the fields that select it.
    async fn other_copy(
        &mut self,
        may_search: bool,
        takes_any: bool,
    ) -> Option<(CacheKey, Arc<Entry>)> {
        let FillTask { world, request, .. } = *self;
        if !Judge::new(world, request).is_vouched_for()
            || world
                .ledger
                .pending_change(&request.resolved.stored_url, None, Duration::ZERO)
                .is_some()
        {
            return None;
        }
        let fields = lookup::selectors(world, &request.key);
        let own = Vec::from_iter(request.variants(&fields).filter(|it| *it != request.key));
        let mut keys = own.clone();
        keys.extend(file::keys(request).into_iter().filter(|it| !own.contains(it)));
        let suits = |key: &CacheKey, entry: &Entry| {
            entry.is_object() && (takes_any || own.contains(key) || file::suits(request, entry))
        };
        for key in &keys {
            if let Some(entry) = transfer::stored(world, key, Filter::Keepable).await
                && suits(key, &entry)
            {
                return Some((*key, entry));
            }
        }
        keys.retain(|key| (*key == request.key) == fields.is_empty());
        let search = (may_search && self.may_search())
            .then(|| Search::plan(world, request, &keys, Fallback::Nothing, None))??;
        let found = search.find(world, &keys, Filter::Keepable).await;
        found.filter(|(key, entry)| !entry.is_object() || suits(key, entry))
    }

    /// The fields that renew the copy in `entry`, unless its time is over.
    fn renewal(&self, entry: &Entry) -> Option<http::HeaderMap> {
        let seconds = self.request.resolved.distribution.keep_versioned_files_seconds;
        let keep = Duration::from_secs(seconds.unwrap_or(KEEP_SECONDS).into());
        caching::kept::renewal(
            &entry.copy()?.object.head.headers.unpack(),
            self.world.host.corrected_wall(),
            keep,
        )
    }

    /// The copy in `entry` with a new lifetime. `answer` then has the fields that renew it.
    fn renewed(&self, entry: &Arc<Entry>, answer: &mut UpstreamResponse) -> Option<Box<Freshened>> {
        let copy = entry.copy()?;
        let judge = Judge::new(self.world, self.request);
        let (Gate::Serve(permit), true) = (judge.copy(copy), judge.is_vouched_for()) else {
            return None;
        };
        answer.head.headers = self.renewal(entry)?;
        // It must be found among the other variants, and by this `Origin` again.
        let mut fields = lookup::selectors(self.world, &self.request.key);
        fields.extend((!self.request.accepts(StatusCode::OK, &fields)).then_some(ORIGIN));
        let explicit = caching::vary(&copy.object.head.headers.unpack()).into_fields();
        fields.retain(|name| !explicit.contains(name));
        stored::set_implicit_vary(&mut answer.head.headers, &fields);
        answer.head.initial_age = Duration::ZERO;
        answer.privacy = Privacy::Shared;
        let provenance = (copy.object.head.as_of, copy.born_at, Some(permit.proof()));
        self.freshened(entry, provenance, answer)
    }

    /// Stores `answer` only as one more variant: under another list of fields, the others would be
    /// lost. Those in the slots of the file are found without a list.
    fn protect_variants(&self, answer: &mut UpstreamResponse) {
        let mut known = lookup::selectors(self.world, &self.request.key);
        let headers = &mut answer.head.headers;
        let has_new =
            caching::selectors(headers).into_fields().iter().any(|it| !known.contains(it));
        // With a lease, one of them might be served.
        let awaits_lease =
            !known.is_empty() && !Judge::new(self.world, self.request).is_vouched_for();
        if awaits_lease || has_new && known.iter().any(|name| name != ACCEPT_ENCODING) {
            answer.storability = Some(Storability::never(Unstorable::MissingFile));
        } else {
            known.extend(caching::implicit_vary(headers));
            stored::set_implicit_vary(headers, &known);
        }
    }

    /// Whether fields that `answer` does not name select copies, which no other request can find. It
    /// says so once in a while, since these may be purged already.
    fn may_have_other_variants(&self, answer: &UpstreamResponse) -> bool {
        let FillTask { world, request, .. } = *self;
        let own = caching::selectors(&answer.head.headers).into_fields();
        lookup::selectors(world, &request.key).iter().any(|name| !own.contains(name))
            && world.fills.marks.gone.add(request.key, (), world.host.now(), HIT_FOR_MISS)
    }

    /// Whether `answer` is a 410 that is not about one viewer's session.
    fn is_gone_for_all(&self, answer: &UpstreamResponse) -> bool {
        answer.head.status == StatusCode::GONE
            && (!self.request.has_credentials() || self.request.terms(&answer.head).is_ok())
    }

    /// Purges the file, so that no later 404 brings back a copy: not even that of a node that is
    /// down now.
    fn end_keeping(&self) {
        let url = &self.request.resolved.stored_url;
        let scopes = vec![Scope::Url { host: Some(url.host.clone()), path: url.path.clone() }];
        let purge =
            Invalidation { distribution: url.distribution.clone(), scopes, effect: Effect::Hard };
        drop(self.world.ledger.change(purge, &[], Duration::ZERO));
    }

    /// Saves a copy that can be kept from `entry`, which a viewer with credentials has fetched.
    pub(super) fn spare_replaced(&self, entry: &Entry) {
        if let Some(old) = self.stale().filter(|it| is_keepable(it))
            && entry.copy().is_some_and(|it| it.object.tags.is_versioned())
            && !is_keepable(entry)
            && file::keys(self.request).contains(&self.key.key)
        {
            keep::spare(self.world, self.request, old);
        }
    }

    /// Gives a second node a versioned file that is new, is kept from now on, or is good again after
    /// a soft purge.
    pub(super) fn replicate(&self, key: CacheKey, entry: &Entry, fill_head: &FillHead) {
        if !is_keepable(entry) || !self.world.tiers.may_vote() {
            return;
        }
        let is_unchanged = self.stale().and_then(|it| it.copy()).is_some_and(|old| {
            let is_renewed =
                fill_head.revalidated || old.object.tags.is_kept() && fill_head.tags.is_kept();
            is_renewed && old.object.head.as_of == fill_head.head.as_of
        });
        if fill_head.source != Source::Origin || is_unchanged {
            return;
        }
        let FillTask { world, request, .. } = *self;
        let mut keys = vec![key, request.key];
        keys.dedup();
        if !file::keys(request).contains(&key) {
            if file::may_be_spare(request, &fill_head.head.headers) {
                keep::spare(world, request, entry);
            }
            keys.push(file::spare_key(request));
        }
        offer::replicate(world, keys);
    }

    fn is_missing(&self, answer: &UpstreamResponse) -> bool {
        let resolved = &self.request.resolved;
        let status = answer.head.status;
        // Most answers are a 200 for something else than a script.
        let may_be = status != StatusCode::OK
            || resolved.distribution.versioned_files.is_on()
            || resolved.stored_url.path.as_str().ends_with(".js");
        let origin = || resolved.distribution.origin_of(resolved.behavior());
        may_be && versioned::is_missing(status, &answer.head.headers, origin())
    }
}
