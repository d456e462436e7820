//! The gate (rule R5) decides whether this node may send a response, given the purges it knows and
//! how fresh that knowledge is. Sending a body needs a [`ServePermit`], which only the gate issues.
//!
//! Content is *proven as of* a time if no purge committed before that time covers it. A lease
//! proves every copy that no known purge covers, as of the time of its token. An origin's response
//! is proven as of the time its request was sent, less its age. Without a lease, a proof may be one
//! *recheck* older than the request, so a purge waits no longer than that for an unreachable node.
//! On a node that the log does not list as running, it may not be older at all, since purges do not
//! wait for such nodes (R23, R25).

pub(crate) mod moving;
mod permit;
mod softened;

use std::sync::Arc;
use std::time::Duration;

use caching::Validity;
use control::PurgeStatus;
use http::header::AGE;
use model::limits::{CONFIRM, UNHEARD_MAX};
use model::object::Head;
use model::{Attributes, LogPosition, Moment, Tags, WhenFenced};
use ports::entry::proof::Proof;
use ports::resolved::Resolved;
use ports::{CachedResponse, Derived, Entry, Knowledge};

use crate::buffer::{FillBuffer, FillHead, Provenance};
use crate::cache_request::{CacheBypass, CacheRequest, Consistency};
use crate::manifest::Manifest;
use crate::world::World;

pub(crate) use permit::ServePermit;

/// A copy is due for a check up to `recheck / JITTER` early, so that not all are due at once.
const JITTER: u32 = 5;
/// The shortest time for which a copy is served unproven after the origin has failed.
const EXCUSE_MIN: Duration = Duration::from_secs(2);

/// What may be done with a cached copy.
#[derive(Debug)]
pub(crate) enum Gate {
    /// Serve it: no purge covers it.
    Serve(ServePermit),
    /// Serve it as stale: a soft purge covers it.
    Softened(ServePermit, Validity),
    /// Ask the origin before serving it: a purge that this node does not know may cover it.
    Unproven,
    /// Never serve it again: a purge covers it.
    Old,
}

/// What may be done with a response that arrives.
#[derive(Debug)]
pub(crate) enum Arrival {
    /// Use it for the request.
    Admitted(ServePermit),
    /// Start over: a purge has covered it meanwhile.
    Overtaken,
    /// Start over and ask the origin itself: the response was cached upstream before the fetch
    /// began.
    FromBefore,
}

/// Whether the request is refused: the node's knowledge of purges is not fresh, and the
/// distribution wants no responses then.
pub fn refuses(world: &World, request: &CacheRequest) -> bool {
    request.resolved.distribution.purging.when_fenced == WhenFenced::Refuse
        && !Judge::new(world, request).is_vouched_for()
}

/// The oldest log position that a response may reflect to be used for a request that arrives now.
/// It includes all purges acknowledged by now. A node without fresh knowledge may have missed some,
/// so it can name no position.
pub(crate) fn since_now(world: &World, consistency: Consistency) -> LogPosition {
    let known = world.ledger.knowledge();
    let now = world.host.now();
    if is_fresh(&known, now, consistency) { known.state.applied() } else { LogPosition::NEVER }
}

/// Whether `known` holds all purges that were acknowledged by `now`.
pub fn is_fresh(known: &Knowledge, now: Moment, consistency: Consistency) -> bool {
    match consistency {
        Consistency::Leased => known.valid_until.is_some_and(|until| now <= until),
        Consistency::Confirmed => true,
        Consistency::Unconfirmed | Consistency::Changed => false,
    }
}

/// Whether no purge at all covers the dictionary at `resolved`, and this node would know of one.
pub(crate) fn vouches_for(world: &World, resolved: &Resolved, dictionary: &Entry) -> bool {
    let known = world.ledger.knowledge();
    let Some(CachedResponse { object, born_at, .. }) = dictionary.copy() else { return false };
    let is_good = |url: &Arc<Attributes>| {
        let status = known.state.purge_status(url, &object.tags, object.head.as_of);
        let heard = known.unsettled().map(|it| it.purge_status(url, &object.tags, *born_at));
        status == PurgeStatus::None && heard.is_none_or(|it| it == PurgeStatus::None)
    };
    is_fresh(&known, world.host.now(), Consistency::Leased)
        && resolved.other_urls().chain([&resolved.stored_url, &object.attributes]).all(is_good)
        && dictionary.other_urls().iter().all(is_good)
}

/// Judges responses for one request, by the purges known at one moment.
pub(crate) struct Judge<'a> {
    world: &'a World,
    known: Knowledge,
    now: Moment,
    request: &'a CacheRequest,
    /// When the voters were asked for all known purges, if they answered.
    confirmed_at: Option<Moment>,
}

impl<'a> Judge<'a> {
    /// Reads the clock last, so a pause in between makes the knowledge seem older, never newer.
    pub(crate) fn new(world: &'a World, request: &'a CacheRequest) -> Judge<'a> {
        let known = world.ledger.knowledge();
        Judge { world, known, now: world.host.now(), request, confirmed_at: None }
    }

    /// The judge of a response that arrives. If the response took longer than a recheck
    /// and this node has no lease, it asks the voters first. So a node that was paused or cut off
    /// learns of missed purges, if it can, before it sends a byte.
    pub(crate) async fn of_arrival(
        world: &'a World,
        request: &'a CacheRequest,
        fill_head: &FillHead,
    ) -> Judge<'a> {
        let asked_at = {
            let judge = Judge::new(world, request);
            let is_late = judge.is_spent(Proof::of(&fill_head.head)) && !fill_head.is_private();
            if !is_late || !judge.needs_proof() {
                return judge;
            }
            judge.now
        };
        let is_confirmed = world.ledger.confirm(CONFIRM).await;
        Judge { confirmed_at: is_confirmed.then_some(asked_at), ..Judge::new(world, request) }
    }

    /// The time of its judgement.
    pub(crate) fn now(&self) -> Moment {
        self.now
    }

    /// The log position that this node has applied.
    pub(crate) fn applied(&self) -> LogPosition {
        self.known.state.applied()
    }

    /// Whether this node serves `copy` although it may have missed purges.
    pub(crate) fn is_lenient(&self, copy: &CachedResponse) -> bool {
        !self.is_vouched_for() && (self.is_stale_ok() || self.is_excused(copy))
    }

    /// Lets an unproven `copy` be served for one recheck, if the distribution wants that when the
    /// origin has failed.
    pub(crate) fn excuse(&self, copy: &CachedResponse) {
        if self.is_stale_if_error() {
            copy.excuse_until(self.now.plus(self.known.state.times().recheck().max(EXCUSE_MIN)));
        }
    }

    fn is_excused(&self, copy: &CachedResponse) -> bool {
        copy.is_excused_at(self.now) && self.is_stale_if_error()
    }

    /// By the state, not by the request: the mode may have been left while that waited.
    fn is_stale_if_error(&self) -> bool {
        let state = &self.known.state;
        let site = state.distribution(&self.request.resolved.distribution.name);
        site.is_some_and(|site| site.purging.when_fenced == WhenFenced::StaleIfError)
            && self.request.consistency != Consistency::Changed
            && self.world.ledger.may_serve_unproven(state)
    }

    /// What may be done with `copy`. This compares log positions, times and the last tentative
    /// purge; purges are only looked up if the log has grown since the last check.
    pub(crate) fn copy(&self, copy: &CachedResponse) -> Gate {
        let status = self.purge_status(copy);
        if status == PurgeStatus::Hard || status == PurgeStatus::Soft && self.is_orphaned(copy) {
            return Gate::Old;
        }
        // The origin cannot confirm a file that it has lost (R31).
        if copy.object.tags.is_kept() && status == PurgeStatus::Soft {
            return Gate::Old;
        } else if copy.object.tags.is_kept() && !self.is_vouched_for() {
            return Gate::Unproven;
        }
        let proof = Proof::of(&copy.object.head);
        if self.needs_proof()
            && (self.request.consistency == Consistency::Changed
                || proof.age_at(self.now) > self.copy_proof_age_max()
                || self.leaves_no_time(&copy.object.head))
            && !self.is_excused(copy)
        {
            return Gate::Unproven;
        }
        let permit = self.permit(self.applied().max(copy.object.head.as_of), proof);
        match status {
            PurgeStatus::None | PurgeStatus::Hard => Gate::Serve(permit),
            PurgeStatus::Soft => Gate::Softened(permit, self.softened(copy)),
        }
    }

    /// Whether the behavior that has fetched `copy` is gone, which has softened it, and a hard purge
    /// of the default behavior has followed.
    fn is_orphaned(&self, CachedResponse { object, .. }: &CachedResponse) -> bool {
        let Judge { known, request, .. } = self;
        object.tags.is_by_pattern()
            && request.behavior().path_pattern.is_none()
            && request.purge_status(&known.state, &object.tags.confirmed(), object.head.as_of)
                == PurgeStatus::Hard
    }

    /// Whether purges cover a slice. Its manifest decides whether it may be served.
    pub(crate) fn slice(&self, slice: &CachedResponse) -> PurgeStatus {
        self.purge_status(slice)
    }

    /// Whether no hard purge covers a derived object. Its inputs decide the rest (rule R16).
    pub(crate) fn lets_use(&self, Derived { copy, other_urls, .. }: &Derived) -> bool {
        let CachedResponse { object, checked, born_at, .. } = copy;
        let reached = checked.reached();
        let is_purged = |url: &Arc<Attributes>| {
            let heard =
                self.known.unsettled().map(|it| it.purge_status(url, &object.tags, *born_at));
            heard == Some(PurgeStatus::Hard)
                || reached < self.applied()
                    && self.known.state.purge_status(url, &object.tags, reached)
                        == PurgeStatus::Hard
        };
        !other_urls.iter().any(is_purged) && self.purge_status(copy) != PurgeStatus::Hard
    }

    fn purge_status(&self, copy: &CachedResponse) -> PurgeStatus {
        let CachedResponse { object, checked, born_at, .. } = copy;
        let (attributes, tags) = (&object.attributes, &object.tags);
        let (applied, reached) = (self.applied(), checked.reached());
        let mut status = PurgeStatus::None;
        if reached < applied {
            status = self.known.state.purge_status(attributes, tags, reached);
            if status == PurgeStatus::None {
                checked.raise(applied);
            }
        }
        let as_of = object.head.as_of;
        let unsettled = self.known.unsettled();
        let heard = |attributes: &Attributes, tags| {
            unsettled
                .map_or(PurgeStatus::None, |heard| heard.purge_status(attributes, tags, *born_at))
        };
        let of = |url: &Attributes| {
            self.known.state.purge_status(url, tags, as_of).max(heard(url, tags))
        };
        status.max(heard(attributes, tags)).max(self.request.status_of_other_urls(of))
    }

    /// Whether the request may wait for `fill` (rule R4): no known purge covers its response, and
    /// it began late enough for this request.
    pub(crate) fn lets_join(&self, fill: &FillBuffer) -> bool {
        match self.request.bypass {
            CacheBypass::All => {
                fill.bypass == CacheBypass::All && fill.began_at >= self.request.arrived_at
            }
            CacheBypass::None | CacheBypass::OriginSide => {
                self.lets_read(&fill.provenance(), fill.began_at)
            }
        }
    }

    /// Whether the request may read content of a fetch that another one began at `began_at`.
    pub(crate) fn lets_read(&self, origin: &Provenance, began_at: Moment) -> bool {
        let tentative = &self.known.tentative;
        let tentative = self.request.tentative_status(tentative, &origin.tags, began_at);
        tentative == PurgeStatus::None
            && self.is_current(origin.as_of, &origin.tags)
            && self.accepts(origin.proof)
    }

    /// Whether the request waits until `fill`, which began too early to answer it, has its
    /// response. The next fetch then answers all waiting requests, instead of one fetch for each
    /// (R4).
    pub(crate) fn waits_behind(&self, fill: &FillBuffer) -> bool {
        let may_rest_on_nothing = !self.is_vouched_for() && self.head_start().is_zero();
        let is_as_far = self.request.bypass != CacheBypass::All || fill.bypass == CacheBypass::All;
        let origin = fill.provenance();
        may_rest_on_nothing
            && is_as_far
            && fill.is_awaited()
            && fill.began_at < self.request.arrived_at
            && self.is_current(origin.as_of, &origin.tags)
    }

    /// Whether a slice of the version of `manifest` that reflects `as_of` belongs to it. A date
    /// does not prove that across a purge, not even a soft one (rule R3).
    pub(crate) fn joins(&self, manifest: &Manifest, as_of: LogPosition) -> bool {
        let own = manifest.head.as_of;
        as_of == own
            || !manifest.is_dated()
            || own.max(as_of) <= self.applied()
                && self.is_good(own.min(as_of), &manifest.copy().object.tags)
    }

    /// Whether a response that reflects `as_of` may be used for the request.
    pub(crate) fn is_current(&self, as_of: LogPosition, tags: &Tags) -> bool {
        self.settles_for(as_of) || self.is_good(as_of, tags)
    }

    fn settles_for(&self, as_of: LogPosition) -> bool {
        self.request.settles_for.is_some_and(|arrival| as_of >= arrival)
    }

    /// Whether no known purge, not even a soft one, covers content that reflects `as_of`.
    pub(crate) fn is_good(&self, as_of: LogPosition, tags: &Tags) -> bool {
        self.request.purge_status(&self.known.state, tags, as_of) == PurgeStatus::None
    }

    /// What may be done with the response of `fill`. A tentative purge does not affect requests
    /// that were already waiting when this node heard of it.
    pub(crate) fn arrival(&self, fill: &FillBuffer, fill_head: &FillHead) -> Arrival {
        let FillHead { head, tags, .. } = fill_head;
        let proof = Proof::of(head);
        if fill_head.is_private() {
            return Arrival::Admitted(ServePermit { is_private: true, ..self.exception(proof) });
        }
        if tags.is_kept() && !self.is_vouched_for() {
            return Arrival::FromBefore;
        }
        let asked_anew = fill_head.bypass != CacheBypass::None;
        let is_anew = asked_anew && fill.began_at >= self.request.arrived_at;
        if self.was_heard_of_between(tags, fill.began_at) {
            return Arrival::Overtaken;
        }
        // The tier that has the copy knows for how long a soft purge has covered it (R20).
        let is_softened = fill_head.is_stale
            && !tags.is_kept()
            && self.request.purge_status(&self.known.state, tags, head.as_of) == PurgeStatus::Soft;
        if !is_softened && !self.is_current(head.as_of, tags) {
            let raced = !self.is_good(fill.started.as_of, tags);
            return match (is_anew, raced) {
                (true, false) => Arrival::Admitted(self.exception(proof)),
                (true, true) if self.request.settles_for.is_some() => {
                    Arrival::Admitted(self.exception(proof))
                }
                (false, false) if head.headers.contains_key(AGE) => Arrival::FromBefore,
                (_, _) => Arrival::Overtaken,
            };
        }
        match self.accepts(proof) && !self.leaves_no_time(head) {
            true if is_softened || self.is_good(head.as_of, tags) => {
                Arrival::Admitted(self.permit(self.applied().max(head.as_of), proof))
            }
            true => Arrival::Admitted(self.exception(proof)),
            false if is_anew => Arrival::Admitted(self.exception(proof)),
            false => Arrival::FromBefore,
        }
    }

    /// Whether a tentative purge of these tags was heard of after `began_at` and before the request
    /// arrived. It was not noticed when the request joined, since the tags were not known yet.
    fn was_heard_of_between(&self, tags: &Tags, began_at: Moment) -> bool {
        let tentative = &self.known.tentative;
        let since = |moment| self.request.tentative_status(tentative, tags, moment);
        since(began_at) != PurgeStatus::None && since(self.request.arrived_at) == PurgeStatus::None
    }

    /// The permit for a response that was requested from the origin after the request arrived, but
    /// is covered by a known purge, or older by its own account. Only later purges can stop it, and
    /// its time runs from now.
    fn exception(&self, proof: Proof) -> ServePermit {
        let vouched_until = self.known.valid_until.unwrap_or(Moment::START);
        let (judged_at, runs_from) = (self.applied(), Proof::at(self.now));
        ServePermit {
            judged_at,
            proof,
            runs_from,
            vouched_until,
            is_private: false,
            is_stale: false,
        }
    }

    fn permit(&self, judged_at: LogPosition, own: Proof) -> ServePermit {
        let by_lease = self.known.valid_until.map(|until| {
            let left = until.since(self.now);
            let overdue = self.now.since(until);
            let age = self.known.state.lease().saturating_sub(left).saturating_add(overdue);
            Proof::aged(age, self.now)
        });
        let by_voters = match self.request.consistency {
            Consistency::Confirmed => Some(Proof::at(self.request.arrived_at)),
            Consistency::Leased | Consistency::Unconfirmed | Consistency::Changed => {
                self.confirmed_at.map(Proof::at)
            }
        };
        let mut best = (own.age_at(self.now), own);
        for proof in [by_lease, by_voters].into_iter().flatten() {
            let age = proof.age_at(self.now);
            if age < best.0 {
                best = (age, proof);
            }
        }
        let (age, proof) = best;
        let vouched_until = self.known.valid_until.unwrap_or(Moment::START);
        // A slow origin's response may take a whole recheck to arrive; it gets another to be sent.
        let is_spent = age > self.known.state.times().recheck();
        let runs_from = if is_spent { Proof::at(self.now) } else { proof };
        ServePermit {
            judged_at,
            proof,
            runs_from,
            vouched_until,
            is_private: false,
            is_stale: false,
        }
    }

    /// Whether `proof` is older than a recheck.
    fn is_spent(&self, proof: Proof) -> bool {
        proof.age_at(self.now) > self.known.state.times().recheck()
    }

    /// Whether a viewer's response must be fetched again, since it would have to stop before its
    /// first byte (R21). That does not help if the answer itself took longer than a recheck.
    fn leaves_no_time<F>(&self, head: &Head<F>) -> bool {
        let was_slow =
            head.received_at.since(head.requested_at) > self.known.state.times().recheck();
        let is_checked = self.request.purpose.is_for_viewer() && self.confirmed_at.is_none();
        is_checked && self.needs_proof() && self.is_spent(Proof::of(head)) && !was_slow
    }

    fn needs_proof(&self) -> bool {
        !self.is_vouched_for() && !self.is_stale_ok()
    }

    /// Whether this node knows all purges that were acknowledged before the request.
    pub(crate) fn is_vouched_for(&self) -> bool {
        is_fresh(&self.known, self.now, self.request.consistency)
    }

    fn is_stale_ok(&self) -> bool {
        self.request.resolved.distribution.purging.when_fenced == WhenFenced::StaleOk
            && self.request.consistency != Consistency::Changed
    }

    fn accepts(&self, proof: Proof) -> bool {
        let longest = self.now.since(self.request.arrived_at) + self.head_start();
        !self.needs_proof() || proof.age_at(self.now) <= longest
    }

    /// How much older than the request a proof may be if no lease vouches for the content: one
    /// recheck if the log lists this node, as far as it knows, and nothing otherwise (R25).
    fn head_start(&self) -> Duration {
        let is_listed = |until: Moment| self.now.since(until) <= UNHEARD_MAX;
        match self.request.consistency {
            Consistency::Leased if self.known.valid_until.is_some_and(is_listed) => {
                self.known.state.times().recheck()
            }
            Consistency::Leased
            | Consistency::Confirmed
            | Consistency::Unconfirmed
            | Consistency::Changed => Duration::ZERO,
        }
    }

    /// The maximum age of a copy's proof if nothing else vouches for it. The key shortens it by up
    /// to a fifth of a recheck, equally on every node.
    fn copy_proof_age_max(&self) -> Duration {
        let [first, ..] = self.request.key.as_bytes();
        let head_start = self.head_start();
        let early = head_start / JITTER / u32::from(u8::MAX) * u32::from(*first);
        self.now.since(self.request.arrived_at) + head_start - early
    }

    /// Whether a response that reflects `as_of`, and was made at `born_at`, may be stored: no known
    /// purge, not even a tentative one, has removed it. One that `is_stale` under a soft purge may
    /// not either, since its time for that would begin again here. Nor may one that this request
    /// would store by outdated settings (R34).
    pub(crate) fn lets_keep(
        &self,
        as_of: LogPosition,
        tags: &Tags,
        born_at: Moment,
        is_stale: bool,
    ) -> bool {
        let status = self.request.purge_status(&self.known.state, tags, as_of);
        let tentative = self.request.tentative_status(&self.known.tentative, tags, born_at);
        status.max(tentative) != PurgeStatus::Hard
            && (!is_stale || status == PurgeStatus::None)
            && !self.known.state.is_outdated(&self.request.resolved.distribution)
    }
}
