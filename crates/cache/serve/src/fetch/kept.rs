//! Goes on serving a versioned file that the origin has lost (rule R31).
//!
//! The copy is renewed as if by a 304, but keeps its log position and its proof: the origin's answer
//! says nothing about purges. So every purge since the file was fetched ends this, on every tier.

use std::sync::Arc;
use std::time::Duration;

use caching::Vary;
use http::StatusCode;
use model::limits::versioned::KEEP_SECONDS;
use policy::versioned::{self, Hashed};
use ports::Entry;
use ports::account::Source;
use wire::exchange::Privacy;

use crate::cache::gate::{Gate, Judge};
use crate::fetch::Fetch;
use crate::fetch::freshen::Freshened;
use crate::origin::Answered;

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
            // The answer may not replace it, and a later 404 must not bring it back.
            self.world.store.drop_if(&self.key.key, stale);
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
