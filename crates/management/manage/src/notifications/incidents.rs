//! When a problem counts as begun and as ended, and who has been told.

use std::collections::BTreeMap;

use wire::incidents::{Incident, Message, Phase};
use wire::site_errors::WINDOW_SECONDS;

use crate::diagnosis::Diagnosis;
use crate::report::problems::QUORUM;
use crate::view::Trouble;

/// A problem has begun when it was seen in so many rounds. A restart takes less.
const SIGHTINGS_MIN: u32 = 3;
/// It has ended when it was not seen for so long. That triples with each earlier incident of it in
/// [`FLAP_SECONDS`], up to 40 minutes.
const QUIET_SECONDS: u64 = 30;
const FLAP_SECONDS: u64 = 6 * 3_600;
const FLAPS_MAX: usize = 4;
/// `shoal top` judges this minute and the one before.
const FIGURES_SECONDS: u64 = 120;
/// The cause of a site's errors shows within this time.
const CAUSE_SECONDS: u64 = 60;
/// An ended incident is tried for so long.
const RETRY_SECONDS: u64 = 24 * 3_600;
/// Beyond these, the ones that ended first are forgotten.
const INCIDENTS_MAX: usize = 500;
const INCIDENTS_IN_MESSAGE: usize = 10;
const WHAT_BYTES_MAX: usize = 600;

/// Incidents by their start and id. All that is known of one only grows, so copies can be merged in
/// any order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Incidents(BTreeMap<(u64, String), Incident>);

/// Turns what `shoal top` shows into incidents.
#[derive(Default)]
pub(super) struct Tracker {
    pub(super) incidents: Incidents,
    sightings: BTreeMap<String, Sightings>,
}

struct Sightings {
    first: u64,
    last: u64,
    count: u32,
    /// Whether a later round would have seen it.
    is_gone: bool,
    /// Its site, if viewers may get errors because of it.
    failing_site: Option<String>,
    /// The id of the problem that has taken its place within [`CAUSE_SECONDS`].
    cause: Option<String>,
}

impl Incidents {
    /// Adds what another node knows.
    pub fn merge(&mut self, more: Vec<Incident>) {
        for other in more {
            let own =
                self.0.entry((other.began, other.id.clone())).or_insert_with(|| other.clone());
            own.ended = own.ended.max(other.ended);
            for (name, phase) in other.delivered {
                let known = own.delivered.entry(name).or_default();
                *known = phase.max(*known);
            }
        }
        let mut by_end = Vec::from_iter(
            self.0.iter().map(|(key, it)| (it.ended.unwrap_or(u64::MAX), key.clone())),
        );
        by_end.sort();
        for (_, key) in &by_end[..by_end.len().saturating_sub(INCIDENTS_MAX)] {
            self.0.remove(key);
        }
    }

    /// All of them.
    pub fn to_vec(&self) -> Vec<Incident> {
        self.0.values().cloned().collect()
    }

    /// Those that anybody was told of. A node that was cut off from everything has seen others.
    pub(super) fn delivered(&self) -> Incidents {
        let mut told = self.clone();
        told.0.retain(|_, it| it.delivered.values().any(Option::is_some));
        told
    }

    /// The ids of those that have not ended.
    pub(super) fn open(&self) -> impl Iterator<Item = &str> {
        self.0.values().filter(|it| it.ended.is_none()).map(|it| it.id.as_str())
    }

    /// What the notification `name` is to be told next. One problem's messages stay in order.
    pub(super) fn next_message(&self, name: &str) -> Option<Message> {
        let mut due = BTreeMap::new();
        for incident in self.0.values() {
            let phase = match (incident.delivered.get(name), incident.ended) {
                (Some(None), _) => Phase::Began,
                // A rollback is an event, and has no end to tell of.
                (Some(Some(Phase::Began)), Some(_)) if !incident.id.starts_with("rollback/") => {
                    Phase::Ended
                }
                _ => continue,
            };
            due.entry(&incident.id).or_insert((phase, incident));
        }
        let first = due.values().map(|(phase, _)| *phase).min()?;
        let alike =
            due.into_values().filter(|(phase, _)| *phase == first).map(|(_, it)| it.clone());
        Some(Message::Incidents(first, alike.take(INCIDENTS_IN_MESSAGE).collect()))
    }

    pub(super) fn note_delivered(&mut self, name: &str, message: &Message) {
        let Message::Incidents(phase, all) = message else { return };
        let told = |it: &Incident| Incident {
            delivered: [(name.to_owned(), Some(*phase))].into(),
            ..it.clone()
        };
        self.merge(all.iter().map(told).collect());
    }

    fn quiet_seconds(&self, id: &str, now: u64) -> u64 {
        let flaps = self
            .0
            .values()
            .filter(|it| it.id == id && it.ended.is_some_and(|end| end + FLAP_SECONDS > now));
        QUIET_SECONDS * 3_u64.pow(flaps.take(FLAPS_MAX).count() as u32)
    }
}

impl Tracker {
    /// Takes the problems of one round. `receivers` are to hear of all that have not ended.
    /// One only ends in a round in which it `is_visible`, by its id and first sighting, and missing.
    pub(super) fn observe(
        &mut self,
        Diagnosis { problems, down, .. }: &Diagnosis,
        is_visible: impl Fn(&str, u64) -> bool,
        receivers: &[&str],
        now: u64,
    ) {
        for (_, seen) in
            self.sightings.iter_mut().filter(|(id, it)| !it.is_gone && is_visible(id, it.first))
        {
            seen.is_gone = true;
            seen.last = seen.last.max(now.saturating_sub(QUIET_SECONDS));
        }
        let new = || Sightings {
            first: now,
            last: now,
            count: 0,
            is_gone: false,
            failing_site: None,
            cause: None,
        };
        for problem in problems {
            let is_explained = self.is_explained(problem, problems, now);
            let is_down = failing_site(problem).is_some_and(|site| down.contains(site));
            let id = self.continued(problem, problems, is_down, now).unwrap_or(&problem.id);
            let id = &id.clone();
            let seen = self.sightings.entry(id.clone()).or_insert_with(new);
            seen.failing_site = failing_site(problem).cloned();
            if *id != problem.id && now < seen.first + CAUSE_SECONDS {
                seen.cause = Some(problem.id.clone());
            }
            seen.last = now;
            seen.is_gone = false;
            seen.count = if is_explained { 0 } else { seen.count + 1 };
            if seen.count >= SIGHTINGS_MIN
                && self.incidents.open().count() < INCIDENTS_MAX
                && !self.incidents.open().any(|it| it == id)
            {
                let sentences = [&problem.what].into_iter().chain(&problem.detail);
                let mut what = Vec::from_iter(sentences.map(String::as_str)).join(". ");
                what.truncate(what.floor_char_boundary(WHAT_BYTES_MAX));
                // Another sender may have ended an incident with the same start.
                let began = if self.incidents.0.contains_key(&(seen.first, id.clone())) {
                    now
                } else {
                    seen.first
                };
                self.incidents.merge(vec![Incident {
                    id: id.clone(),
                    began,
                    ended: None,
                    what,
                    delivered: [].into(),
                }]);
            }
        }
        for incident in self.incidents.0.values_mut() {
            match incident.ended {
                None => {
                    self.sightings.entry(incident.id.clone()).or_insert_with(new);
                    for name in receivers {
                        incident.delivered.entry((*name).to_owned()).or_default();
                    }
                }
                Some(ended) if ended + RETRY_SECONDS < now => {
                    incident.delivered.values_mut().for_each(|it| *it = Some(Phase::Ended))
                }
                Some(_) => {}
            }
        }
        let is_over = |id: &String, seen: &mut Sightings| {
            (seen.is_gone && is_visible(id, seen.first)
                || !self.incidents.open().any(|it| it == id))
                && now.abs_diff(seen.last) >= self.incidents.quiet_seconds(id, now)
        };
        let over: BTreeMap<_, _> = self.sightings.extract_if(.., is_over).collect();
        for incident in self.incidents.0.values_mut() {
            incident.ended = incident.ended.or(over.get(&incident.id).map(|seen| seen.last));
        }
    }

    /// The problem whose place `problem` has taken. One outage may show as the errors of a site, and
    /// before or after that as their cause. But it is news if the origin stops answering long after the
    /// errors have begun.
    fn continued(
        &self,
        problem: &Trouble,
        problems: &[Trouble],
        is_down: bool,
        now: u64,
    ) -> Option<&String> {
        let site = failing_site(problem).filter(|_| !self.sightings.contains_key(&problem.id))?;
        let mut earlier = self.sightings.iter().filter(|(id, seen)| {
            seen.failing_site.as_ref() == Some(site) && problems.iter().all(|it| it.id != **id)
        });
        let found = earlier.find(|(id, seen)| match id.starts_with("errors/") {
            true => {
                !is_down
                    || now < seen.first + CAUSE_SECONDS
                    || seen.cause.as_ref() == Some(&problem.id)
            }
            false => problem.kind() == "errors",
        });
        found.map(|(id, _)| id)
    }

    /// The message about the quorum names the nodes that are down. And the figures have the effects of an
    /// origin's outage for a while after its end.
    fn is_explained(&self, problem: &Trouble, problems: &[Trouble], now: u64) -> bool {
        let had_outage = |site: &String| {
            let origins = format!("origin/{site}/");
            self.incidents.0.values().filter(|it| it.id.starts_with(&origins)).any(|it| {
                let last = it.ended.or(self.sightings.get(&it.id).map(|seen| seen.last));
                last.is_none_or(|last| last + FIGURES_SECONDS > now)
            })
        };
        // As the window moves, a stray error can revive the run of an incident that has ended.
        let is_of_ended = |site: &String| {
            let of_site =
                self.incidents.0.values().filter(|it| {
                    it.id == problem.id || it.id.starts_with(&format!("origin/{site}/"))
                });
            of_site.filter_map(|it| it.ended).any(|ended| {
                now < ended + WINDOW_SECONDS && problem.since.is_none_or(|since| since < ended)
            })
        };
        match problem.kind() {
            "errors" => problem.distribution.as_ref().is_some_and(is_of_ended),
            "down" => problems.iter().any(|it| it.id == QUORUM),
            "slow" => problem.distribution.as_ref().is_some_and(had_outage),
            _ => false,
        }
    }
}

fn failing_site(problem: &Trouble) -> Option<&String> {
    let causes_errors = ["errors", "origin", "function", "refused"].contains(&problem.kind());
    problem.distribution.as_ref().filter(|_| causes_errors)
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    /// The messages in these rounds: their round, phase and ids.
    fn run(
        tracker: &mut Tracker,
        rounds: Range<u64>,
        is_up: bool,
        ids: impl Fn(u64) -> &'static str,
    ) -> Vec<String> {
        let mut sent = Vec::new();
        for round in rounds {
            let problems = ids(round).split_whitespace().map(|id| Trouble {
                distribution: id.split('/').nth(1).map(str::to_owned),
                ..Trouble::new(id.into(), String::new())
            });
            tracker.observe(
                &Diagnosis {
                    problems: problems.collect(),
                    down: ["shop".into()].into(),
                    ..Diagnosis::default()
                },
                |id, _| id != "origin/quiet/a" || round == 50,
                &["ops"],
                round * 10,
            );
            if let Some(message @ Message::Incidents(phase, all)) =
                &tracker.incidents.next_message("ops").filter(|_| is_up)
            {
                sent.push(format!(
                    "{round} {phase:?} {}",
                    String::from_iter(all.iter().map(|it| &*it.id))
                ));
                tracker.incidents.note_delivered("ops", message);
            }
        }
        sent
    }

    #[test]
    fn problem_is_sent_once_and_a_short_one_never() {
        let ids = |round| match round {
            0..2 => "a b",
            2..50 => "a",
            _ => "",
        };
        assert_eq!(run(&mut Tracker::default(), 0..99, true, ids), ["2 Began a", "52 Ended a"]);
    }

    #[test]
    fn flapping_problem_stays_open() {
        let sent =
            run(
                &mut Tracker::default(),
                0..2_000,
                true,
                |round| if round % 12 < 6 { "a" } else { "" },
            );
        assert_eq!(sent, ["2 Began a", "8 Ended a", "14 Began a"]);
    }

    #[test]
    fn errors_and_their_cause_are_one_incident_and_a_rollback_has_no_end() {
        let ids = |round| match round {
            0..5 | 20..30 => "errors/shop",
            5..20 => "origin/shop/a rollback/blog/1",
            _ => "",
        };
        assert_eq!(
            run(&mut Tracker::default(), 0..99, true, ids),
            ["2 Began errors/shop", "7 Began rollback/blog/1", "32 Ended errors/shop"]
        );
    }

    #[test]
    fn origin_that_fails_long_after_errors_began_is_news() {
        let ids = |round| if round < 20 { "errors/shop" } else { "origin/shop/a" };
        let sent = run(&mut Tracker::default(), 0..23, true, ids);
        assert_eq!(sent, ["2 Began errors/shop", "22 Began origin/shop/a"]);
    }

    #[test]
    fn next_sender_only_sends_the_end() {
        let [mut first, mut next] = [(); 2].map(|()| Tracker::default());
        assert_eq!(run(&mut first, 0..5, true, |_| "quorum down/a down/b"), ["2 Began quorum"]);
        next.incidents.merge(first.incidents.delivered().to_vec());
        assert_eq!(
            run(&mut next, 5..20, true, |round| if round < 10 { "quorum" } else { "" }),
            ["12 Ended quorum"]
        );
        first.incidents.merge(next.incidents.delivered().to_vec());
        assert!(run(&mut first, 20..30, true, |_| "").is_empty());
    }

    #[test]
    fn receiver_that_was_down_gets_all_in_order() {
        let mut tracker = Tracker::default();
        run(&mut tracker, 0..30, false, |round| if (5..20).contains(&round) { "" } else { "a" });
        assert_eq!(
            run(&mut tracker, 30..40, true, |_| "a"),
            ["30 Began a", "31 Ended a", "32 Began a"]
        );
    }

    #[test]
    fn outage_of_a_quiet_site_lasts_until_a_response_and_hides_no_other_site() {
        let ids = |round| match round {
            0..3 => "origin/quiet/a",
            3..6 => "errors/shop errors/quiet",
            _ => "",
        };
        assert_eq!(
            run(&mut Tracker::default(), 0..60, true, ids),
            [
                "2 Began origin/quiet/a",
                "5 Began errors/shop",
                "8 Ended errors/shop",
                "50 Ended origin/quiet/a"
            ]
        );
    }
}
