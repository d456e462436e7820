//! Traffic over time with its purges, changes and problems, and traffic between nodes.

use std::collections::BTreeMap;

use control::audit::{Entry, Event};
use model::LogPosition;
use model::NodeName;
use model::limits::management::HISTORY_DAYS;
use wire::history::{BySource, DAY, GetSteps, Selection, Totals};
use wire::incidents::{Incident, SyncIncidents};
use wire::query::QueryError;
use wire::report::{GetReport, Json, Section};
use wire::timeline::STEP_SECONDS;

use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{
    Links, Mark, MarkKind, PastProblem, Timeline, TimelineQuery, TimelineStep, silent,
};

/// The seconds of steps, the longest range in minutes for which each is the default, and the longest
/// for which it is kept.
const STEPS: [(u32, u32, u32); 5] = [
    (5, 5, 5),
    (60, 60, 2 * 1_440),
    (900, 2 * 1_440, 2 * 1_440),
    (3_600, 7 * 1_440, 35 * 1_440),
    (DAY, MINUTES_MAX, MINUTES_MAX),
];
const MINUTES_MAX: u32 = HISTORY_DAYS * 1_440;

type Series = BTreeMap<u64, Totals>;

impl Session {
    /// The requests of viewers in steps.
    pub async fn timeline(&self, query: TimelineQuery) -> Result<Timeline, Error> {
        let session = self.narrowed(query.distribution.as_ref())?;
        let (selection, step_seconds) =
            session.range(query.minutes.unwrap_or(60), query.step_seconds)?;
        let since = selection.since;
        let responses =
            self.nodes.for_each(|node| self.steps_of(node, &selection, step_seconds)).await;
        let now = self.process.date().as_secs();
        let mut steps = Series::from_iter(
            (since..=now).step_by(step_seconds as usize).map(|began| (began, Totals::default())),
        );
        let mut total = Totals::default();
        let sources = responses.values().flatten().map(|(sources, _)| sources);
        for (began, totals) in
            each_once(sources, Totals::requests).filter(|(began, _)| **began >= since)
        {
            // The clock of its node may be ahead.
            if let Some((_, step)) = steps.range_mut(..=began).next_back() {
                step.add(*totals);
                total.add(*totals);
            }
        }
        let partial = responses.iter().filter(|(_, it)| matches!(it, Ok((_, true))));
        Ok(Timeline {
            now,
            step_seconds,
            total: TimelineStep::of(since, &total),
            steps: steps.iter().map(|(began, totals)| TimelineStep::of(*began, totals)).collect(),
            marks: session.marks(since, step_seconds),
            problems: session.past_problems(since).await,
            partial: partial.map(|(node, _)| node.to_string()).collect(),
            uncounted_requests: total.uncounted,
            silent: silent(&responses),
        })
    }

    /// The caller's sites in whole steps, of which the last one is running, and the length of a step.
    pub(super) fn range(
        &self,
        minutes: u32,
        step_seconds: Option<u32>,
    ) -> Result<(Selection, u32), Error> {
        check_range("minutes", minutes.into(), MINUTES_MAX.into())?;
        let fits = |&(seconds, usual, kept): &(u32, u32, u32)| {
            step_seconds.map_or(minutes <= usual, |it| it == seconds && minutes <= kept)
        };
        let expected =
            "step_seconds: expected 60 or 900 up to two days, 3600 up to 35 days, or 86400";
        let (seconds, ..) =
            STEPS.into_iter().find(fits).ok_or_else(|| Error::Invalid(expected.into()))?;
        let next = self.process.date().as_secs() / u64::from(seconds) + 1;
        let since =
            next.saturating_sub((minutes * 60).div_ceil(seconds).into()) * u64::from(seconds);
        Ok((Selection { since, sites: self.token.distributions.clone() }, seconds))
    }

    /// From the node's history, but the shortest steps from its memory. Also returns whether sites may be missing.
    async fn steps_of(
        &self,
        node: NodeName,
        of: &Selection,
        step_seconds: u32,
    ) -> Result<(BySource<Series>, bool), QueryError> {
        if step_seconds != STEP_SECONDS {
            return Ok((self.nodes.ask(&node, &GetSteps(of.clone(), step_seconds)).await?, false));
        }
        let query = GetReport::of(&[Section::Timeline(of.sites.clone())]);
        let Json(report) = self.nodes.ask(&node, &query).await?;
        let source = model::CacheKey::of(&[node.as_str().as_bytes()]).ring_point().cast_signed();
        Ok(([(source, report.timeline.steps)].into(), report.timeline.is_partial))
    }

    /// The traffic between viewers, nodes and origins.
    pub async fn links(&self) -> Links {
        Links::of(self.section(Section::Links, |it| it.links).await)
    }

    /// A caller with some sites gets only theirs.
    async fn past_problems(&self, since: u64) -> Vec<PastProblem> {
        let is_shown = |id: &str| match Vec::from_iter(id.split('/'))[..] {
            ["origin" | "errors" | "key" | "via", site, ..] => self.token.covers(site),
            _ => !self.is_scoped(),
        };
        let mut all =
            self.nodes.ask(&self.me.name, &SyncIncidents(Vec::new())).await.unwrap_or_default();
        all.retain(|it| it.ended.is_none_or(|ended| ended >= since) && is_shown(&it.id));
        let shown =
            |Incident { id, what, began, ended, .. }| PastProblem { id, what, began, ended };
        all.into_iter().map(shown).collect()
    }

    /// What a reader may know of the audit trail: nothing about actors or tokens.
    pub(super) fn marks(&self, since: u64, step_seconds: u32) -> Vec<Mark> {
        let state = self.log.state();
        let visible = self.is_scoped().then(|| state.audit_filter(&self.token));
        let is_shown = |entry: &Entry, event: &Event| match &event.key {
            Some(key) if key.kind().controls_access() => false,
            Some(_) => visible.as_ref().is_none_or(|filter| filter.shows(entry, event)),
            None => {
                visible.is_none()
                    && event.action != "invite"
                    && !event.detail.starts_with("secret ")
            }
        };
        let mut steps = BTreeMap::<_, (u64, &Event, u64)>::new();
        for entry in state.audit(LogPosition::ZERO).into_iter().filter(|it| it.time >= since) {
            for event in entry.events.iter().filter(|event| is_shown(entry, event)) {
                let is_purge = event.action.ends_with("purge");
                let kind = if is_purge { MarkKind::Purge } else { MarkKind::Change };
                let step = (entry.time / u64::from(step_seconds), kind);
                let count = steps.get(&step).map_or(0, |(.., count)| *count);
                steps.insert(step, (entry.time, event, count + 1));
            }
        }
        let marks = steps.into_iter().map(|((_, kind), (at, event, count))| Mark {
            at,
            kind,
            what: describe(event, kind),
            count,
        });
        let mut marks: Vec<_> = marks.collect();
        marks.sort_by_key(|mark| mark.at);
        marks
    }
}

/// The entries of all sources. Of one that several nodes have, the copy with most `requests` counts.
pub(super) fn each_once<'a, K: Ord + 'a, V: 'a>(
    responses: impl Iterator<Item = &'a BySource<BTreeMap<K, V>>>,
    requests: fn(&V) -> u64,
) -> impl Iterator<Item = (&'a K, &'a V)> {
    let mut best = BTreeMap::new();
    for (source, entries) in responses.flatten() {
        for (key, value) in entries {
            let known = best.entry((source, key)).or_insert(value);
            *known = std::cmp::max_by_key(value, *known, |it| requests(it));
        }
    }
    best.into_iter().map(|((_, key), value)| (key, value))
}

fn describe(Event { action, key, detail }: &Event, kind: MarkKind) -> String {
    match (key, kind) {
        (Some(key), MarkKind::Purge) => format!("{action} of {detail} in {}", key.name()),
        (Some(key), MarkKind::Change) if action == "put" => format!("{key}: {detail}"),
        // The reason for the end of a rollout may name another site.
        (Some(key), MarkKind::Change) => format!("{action} {key}"),
        (None, _) => format!("{action} {detail}"),
    }
}
