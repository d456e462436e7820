//! Goes on serving a versioned file that the origin has lost (rule R31).
//!
//! The copy is renewed as if by a 304, but keeps its log position and its proof: the origin's answer
//! says nothing about purges. So every purge since the file was fetched ends this, on every tier.
//! A second node has each such file, and is asked if this one does not.

use std::sync::Arc;
use std::time::Duration;

use caching::{Storability, Unstorable, Vary};
use http::StatusCode;
use http::header::{ACCEPT_ENCODING, ORIGIN};
use model::fields::stored;
use model::limits::HIT_FOR_MISS;
use model::limits::versioned::KEEP_SECONDS;
use model::{CacheKey, Effect, Invalidation, Scope, VersionedFiles};
use ports::Entry;
use ports::account::Source;
use ports::entry::proof::Proof;
use wire::exchange::Privacy;
use wire::transfer::Filter;

use super::{VersionedFile, copies, transcode};
use crate::cache::gate::{Gate, Judge};
use crate::cache::{keep, lookup};
use crate::transfer::search::{Fallback, Search};
use crate::transfer::{self, is_intact};
use crate::upstream::UpstreamResponse;

/// What the readers of a fill get in place of the answer that the file is missing.
pub(crate) enum Replacement {
    /// This copy with its proof. The answer now has the fields that renew it.
    Renewed(Arc<Entry>, Proof),
    /// Another node's list of the fields that select the file. They look it up again.
    Moved,
}

impl VersionedFile<'_> {
    /// Whether `answer` says that the origin lacks what may be a versioned file. For a site that
    /// keeps none, that is only counted.
    #[inline]
    pub(crate) fn is_lost(&self, answer: &UpstreamResponse) -> bool {
        let site = &self.request.resolved.distribution;
        let status = answer.head.status;
        let path = &self.request.resolved.stored_url.path;
        if site.versioned_files.is_on() {
            let is_missing =
                status == StatusCode::GONE || self.is_missing(status, &answer.head.headers);
            let is_versioned =
                || self.request.may_be_versioned() || self.stale.is_some_and(|it| it.is_keepable());
            // A backup or a drained member of a pool answers for one viewer only.
            return is_missing
                && is_versioned()
                && caching::vary(&answer.head.headers) != Vary::Any;
        }
        // Most answers are a 200 for something else than a script.
        if answer.source == Source::Origin
            && (status != StatusCode::OK || path.as_str().ends_with(".js"))
            && self.is_missing(status, &answer.head.headers)
            && policy::versioned::may_be_versioned(&VersionedFiles::Hashed(true), path)
        {
            self.world
                .fills
                .versioned
                .counts
                .add(&site.name, |counts| counts.missing_responses += 1);
        }
        false
    }

    /// What is served in place of an `answer` that [`Self::is_lost`]. Other nodes are only asked if
    /// the fill `may_search`.
    pub(crate) async fn replace(
        self,
        answer: &mut UpstreamResponse,
        may_search: bool,
    ) -> Option<Replacement> {
        let VersionedFile { world, request, .. } = self;
        let is_gone = answer.head.status == StatusCode::GONE;
        let is_from_origin = answer.source == Source::Origin;
        // A 410 may be about one viewer's session.
        let is_for_all =
            !is_gone || !request.has_credentials() || request.terms(&answer.head).is_ok();
        let may_purge = is_from_origin && is_for_all;
        let found = match self.stale.filter(|it| is_intact(world, it)) {
            Some(own) => Some((self.key, own.clone())),
            None if is_for_all => self.other_copy(is_from_origin && may_search, is_gone).await,
            None => None,
        };
        match found {
            Some((key, selectors)) if !selectors.is_object() => {
                let is_new = keep::moved_for(world, request, key, selectors);
                if is_new {
                    return Some(Replacement::Moved);
                }
            }
            Some((key, entry)) if is_gone || self.renewal(&entry).is_none() => {
                world.store.drop_if(&key, &entry);
                if may_purge {
                    self.end_keeping();
                }
            }
            Some((key, entry)) => {
                let entry = if key == self.key {
                    Some(entry)
                } else {
                    transcode::for_request(world, request, entry).await
                };
                if let Some(renewed) = entry.and_then(|it| self.renewed(it, answer)) {
                    return Some(renewed);
                }
                answer.storability = Some(Storability::never(Unstorable::MissingFile));
            }
            None if is_gone && may_purge && self.may_have_other_variants(answer) => {
                self.end_keeping()
            }
            None => {}
        }
        if !is_gone {
            self.protect_variants(answer);
        }
        None
    }

    /// The file as it is stored for other clients, or by other nodes if this one `may_search`. They may
    /// first send the list of the fields that select it.
    async fn other_copy(
        &self,
        may_search: bool,
        takes_any: bool,
    ) -> Option<(CacheKey, Arc<Entry>)> {
        let VersionedFile { world, request, .. } = *self;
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
        keys.extend(copies::keys(request).into_iter().filter(|it| !own.contains(it)));
        let suits = |key: &CacheKey, entry: &Entry| {
            entry.is_object() && (takes_any || own.contains(key) || copies::suits(request, entry))
        };
        for key in &keys {
            if let Some(entry) = transfer::stored(world, key, Filter::Keepable).await
                && suits(key, &entry)
            {
                return Some((*key, entry));
            }
        }
        keys.retain(|key| (*key == request.key) == fields.is_empty());
        let search =
            may_search.then(|| Search::plan(world, request, &keys, Fallback::Nothing, None))??;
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
    fn renewed(&self, entry: Arc<Entry>, answer: &mut UpstreamResponse) -> Option<Replacement> {
        let copy = entry.copy()?;
        let judge = Judge::new(self.world, self.request);
        let (Gate::Serve(permit), true) = (judge.copy(copy), judge.is_vouched_for()) else {
            return None;
        };
        answer.head.headers = self.renewal(&entry)?;
        // It must be found among the other variants, and by this `Origin` again.
        let mut fields = lookup::selectors(self.world, &self.request.key);
        fields.extend((!self.request.accepts(StatusCode::OK, &fields)).then_some(ORIGIN));
        let explicit = caching::vary(&copy.object.head.headers.unpack()).into_fields();
        fields.retain(|name| !explicit.contains(name));
        stored::set_implicit_vary(&mut answer.head.headers, &fields);
        answer.head.initial_age = Duration::ZERO;
        answer.privacy = Privacy::Shared;
        Some(Replacement::Renewed(entry, permit.proof()))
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
        let VersionedFile { world, request, .. } = *self;
        let own = caching::selectors(&answer.head.headers).into_fields();
        lookup::selectors(world, &request.key).iter().any(|name| !own.contains(name))
            && world.fills.marks.gone.add(request.key, (), world.host.now(), HIT_FOR_MISS)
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
}
