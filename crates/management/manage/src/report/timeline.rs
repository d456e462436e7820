//! Traffic over time with its purges and changes, and traffic between nodes.

use std::collections::BTreeMap;

use control::audit::{Entry, Event};
use model::LogPosition;
use wire::timeline::{GetLinks, GetTimeline, RESOLUTIONS, Resolution, Step};

use crate::error::{Error, check_range};
use crate::session::Session;
use crate::view::{Links, Mark, MarkKind, Timeline, TimelineQuery, TimelineStep, silent};

const MINUTES_MAX: u64 = 24 * 60;

impl Session {
    /// The requests of viewers in steps, at the finest resolution that covers the range.
    pub async fn timeline(&self, query: TimelineQuery) -> Result<Timeline, Error> {
        let minutes = query.minutes.unwrap_or(60);
        check_range("minutes", minutes.into(), MINUTES_MAX)?;
        let session = self.narrowed(query.distribution.as_ref())?;
        let covers = |it: &Resolution| it.seconds * it.steps >= minutes * 60;
        let [.., coarsest] = RESOLUTIONS;
        let resolution = RESOLUTIONS.into_iter().find(covers).unwrap_or(coarsest);
        let (step_seconds, distributions) =
            (resolution.seconds, session.token.distributions.clone());
        let responses = self.nodes.ask_all(&GetTimeline { step_seconds, distributions }).await;

        let now = self.process.date().as_secs();
        let earlier = (0..(minutes * 60).div_ceil(step_seconds)).map(|back| back * step_seconds);
        let begins =
            earlier.filter_map(|seconds| resolution.step_of(now).checked_sub(seconds.into()));
        let mut steps: BTreeMap<u64, Vec<Step>> = begins.map(|began| (began, Vec::new())).collect();
        for step in responses.values().flatten().flat_map(|response| &response.steps) {
            steps.entry(step.began).and_modify(|all| all.push(*step));
        }
        let since = steps.keys().next().copied().unwrap_or(now);
        let partial = responses.iter().filter(|(_, it)| it.as_ref().is_ok_and(|it| it.is_partial));
        Ok(Timeline {
            now,
            step_seconds,
            total: TimelineStep::of(since, &steps.values().flatten().copied().collect::<Vec<_>>()),
            steps: steps.iter().map(|(began, all)| TimelineStep::of(*began, all)).collect(),
            marks: session.marks(since, resolution),
            partial: partial.map(|(node, _)| node.to_string()).collect(),
            silent: silent(&responses),
        })
    }

    /// The traffic between viewers, nodes and origins.
    pub async fn links(&self) -> Links {
        Links::of(self.nodes.ask_all(&GetLinks).await)
    }

    /// What a reader may know of the audit trail: nothing about actors or tokens.
    fn marks(&self, since: u64, resolution: Resolution) -> Vec<Mark> {
        let state = self.log.state();
        let visible = self.is_scoped().then(|| state.audit_filter(&self.token));
        let is_shown = |entry: &Entry, event: &Event| match &event.key {
            Some(key) if key.kind().controls_access() => false,
            Some(_) => visible.as_ref().is_none_or(|filter| filter.shows(entry, event)),
            None => visible.is_none() && event.action.ends_with("drain"),
        };
        let mut steps = BTreeMap::<_, (u64, &Event, u64)>::new();
        for entry in state.audit(LogPosition::ZERO).into_iter().filter(|it| it.time >= since) {
            for event in entry.events.iter().filter(|event| is_shown(entry, event)) {
                let is_purge = event.action.ends_with("purge");
                let kind = if is_purge { MarkKind::Purge } else { MarkKind::Change };
                let step = (resolution.step_of(entry.time), kind);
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

fn describe(Event { action, key, detail }: &Event, kind: MarkKind) -> String {
    match (key, kind) {
        (Some(key), MarkKind::Purge) => format!("{action} of {detail} in {}", key.name()),
        (Some(key), MarkKind::Change) if action == "put" => format!("{key}: {detail}"),
        // The reason for the end of a rollout may name another site.
        (Some(key), MarkKind::Change) => format!("{action} {key}"),
        (None, _) => format!("{action} {detail}"),
    }
}
