//! What a rehearsal remembers across requests: the content under each of the candidate's keys, and
//! the requests for the forecast of the hit ratio.

use std::collections::{BTreeMap, VecDeque};
use std::time::UNIX_EPOCH;

use caching::Terms;
use http::HeaderMap;
use http::header::{AUTHORIZATION, CONTENT_ENCODING, COOKIE, ETAG, LOCATION};
use model::evidence::{Obstacle, Outcome, Sample, ShelfLife, milliseconds};
use model::limits::rollouts::{HASHED_BYTES_MAX, REHEARSAL_SAMPLES_MAX};
use model::rehearsal::{Difference, FindingKind, RehearsedSample, Severity};
use ports::account::clue::hash;
use ports::account::{ObservedBody, ObservedResponse, Reading};
use serve::World;

use super::compare::{difference, key_changes, reusable};
use super::queue::Job;
use super::treatment::{Lookup, Treatment};

/// Samples that are searched for the same hit in the same second.
const REPEATS_WITHIN: usize = 16;

/// The first response under each key of the candidate.
#[derive(Default)]
pub(super) struct Contents(BTreeMap<u64, First>);

struct First {
    /// What keeps it from other viewers today: its key, or who has got it.
    audience: u64,
    content: u64,
    /// How its key changes, in words.
    key_change: Option<String>,
}

impl Contents {
    /// The danger, if the candidate would answer this request and an earlier one with the same
    /// copy, although they got different content.
    pub(super) fn shared_key(
        &mut self,
        job: &Job,
        current: &Treatment,
        candidate: &Treatment,
    ) -> Option<Difference> {
        let (new, response) = (candidate.lookup()?, job.observation.response.as_ref()?);
        reusable(new)?;
        let content = content(response, job.is_whole)?;
        let old = current.lookup();
        let is_shared = job.is_hit || old.and_then(reusable).is_some();
        let viewer = if is_shared { 0 } else { credentials(&job.observation.headers) };
        let old_key = old.map_or(0, |old| old.key.ring_point());
        let audience = hash(&[&old_key.to_le_bytes(), &viewer.to_le_bytes()]);
        let coding = response.headers.get(CONTENT_ENCODING).map_or(&[][..], |it| it.as_bytes());
        let key = hash(&[new.key.as_bytes(), coding]);
        let key_change = old.and_then(|old| key_changes(old, new).into_iter().next());
        let Some(first) = self.0.get(&key) else {
            if self.0.len() < REHEARSAL_SAMPLES_MAX {
                self.0.insert(key, First { audience, content, key_change });
            }
            return None;
        };
        (first.audience != audience && first.content != content).then(|| {
            let why = key_change.or(first.key_change.clone()).map(|it| format!(" ({it})"));
            let detail =
                format!("pages that differ today would share a key{}", why.unwrap_or_default());
            difference(Severity::Danger, FindingKind::SharedKey, detail)
        })
    }
}

/// Adds the request to those for the forecast, if it is in their sample.
pub(super) fn add(
    world: &World,
    samples: &mut VecDeque<RehearsedSample>,
    job: &Job,
    (current, candidate): (&Treatment, &Treatment),
) {
    let (Some((stem, others)), Some(response)) = (job.sampled, &job.observation.response) else {
        return;
    };
    // What is not known is no change.
    let current = if current.is_unknown() { candidate } else { current };
    let candidate = if candidate.is_unknown() { current } else { candidate };
    // A request whose own response could not be stored may get a shared copy.
    let is_shared = job.is_hit && current.lookup().is_some_and(|it| it.terms.is_none());
    let [(old_key, old_life), (key, shelf_life)] = [current, candidate].map(|decision| {
        let terms = |it: &Lookup| if is_shared { it.shared_terms } else { it.terms };
        let key = decision.lookup().map_or(0, |it| it.key.ring_point() as u32);
        (key, shelf_life(decision.lookup().and_then(terms)))
    });
    let date = world.host.wall().duration_since(UNIX_EPOCH).unwrap_or_default();
    let at_ms = date.saturating_sub(world.host.now().since(job.began)).as_millis() as u64;
    let is_repeat = |it: &&mut RehearsedSample| {
        (it.current.stem, it.current.values[0].1, it.key, it.current.at_ms / 1_000)
            == (stem, old_key, key, at_ms / 1_000)
    };
    let earlier = samples.iter_mut().rev().take(REPEATS_WITHIN).find(is_repeat);
    if let Some(earlier) = earlier.filter(|_| job.is_hit) {
        earlier.current.repeated += 1 + others;
        return;
    }
    let current = Sample {
        at_ms,
        number: job.lookups_before.hits.wrapping_add(job.lookups_before.others),
        before: job.lookups_before,
        stem,
        area: 0,
        values: [(0, old_key)].into(),
        viewer: 0,
        outcome: if job.is_hit { Outcome::Hit } else { Outcome::Miss },
        repeated: others,
        content: None,
        bytes: u32::try_from(response.body_bytes.unwrap_or_default()).unwrap_or(u32::MAX),
        age_ms: milliseconds(response.age),
        shelf_life: old_life,
    };
    if samples.len() == REHEARSAL_SAMPLES_MAX {
        samples.pop_front();
    }
    samples.push_back(RehearsedSample { current, key, shelf_life });
}

fn shelf_life(terms: Option<Terms>) -> ShelfLife {
    let Some(terms) = terms.filter(|terms| !terms.no_cache) else {
        return ShelfLife { obstacle: Some(Obstacle::Other), ..ShelfLife::default() };
    };
    let stale_ms = milliseconds(terms.stale_while_revalidate.unwrap_or_default());
    ShelfLife { fresh_ms: milliseconds(terms.lifetime), stale_ms, is_stated: true, obstacle: None }
}

/// A hash of what the viewer has got, if that is known.
fn content(response: &ObservedResponse, is_whole: bool) -> Option<u64> {
    let field = |name| response.headers.get(name).map_or(&[][..], |value| value.as_bytes());
    let body = match &response.body {
        _ if response.status.is_redirection() => [0; 32],
        ObservedBody::Whole(pieces) if is_whole => {
            let reading = Reading::default();
            pieces.iter().for_each(|piece| reading.add(piece));
            reading.hash()
        }
        ObservedBody::Read(reading) if is_whole && reading.bytes() <= HASHED_BYTES_MAX => {
            reading.hash()
        }
        ObservedBody::Unknown if response.status == http::StatusCode::OK => {
            return Some(hash(&[&response.body_bytes?.to_le_bytes(), field(ETAG)]));
        }
        ObservedBody::Whole(_) | ObservedBody::Read(_) | ObservedBody::Unknown => return None,
    };
    let is_content = response.status != http::StatusCode::NOT_MODIFIED;
    is_content.then(|| hash(&[&body, field(LOCATION)]))
}

fn credentials(headers: &HeaderMap) -> u64 {
    let lines = [COOKIE, AUTHORIZATION].into_iter().flat_map(|name| headers.get_all(name));
    hash(&lines.map(|line| line.as_bytes()).collect::<Vec<_>>())
}
