//! The figures of a run, computed from the requests of its players. A request belongs to the phase
//! in which it ended.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::events::Timeline;
use super::plan::{Object, PURGED, Phase, Settings};
use super::player::{Failure, Request};
use crate::load::Source;

/// The number of errors, and of stalls for cached titles, that are described.
const DESCRIBED_MAX: usize = 8;

/// The figures of one run.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Run {
    pub(crate) phases: Vec<Figures>,
    /// All phases but the first.
    pub(crate) warm: Figures,
    /// The same for each region.
    pub(crate) regions: Vec<Figures>,
    pub(crate) total: Figures,
    pub(crate) first_errors: Vec<String>,
    pub(crate) first_stalls: Vec<String>,
}

/// The figures of some of the requests.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Figures {
    pub(crate) name: String,
    pub(crate) from_ms: u64,
    pub(crate) requests: u64,
    /// Requests that failed, even if a retry succeeded. The next two are among them.
    pub(crate) errors: u64,
    pub(crate) corrupt: u64,
    /// Old versions, for requests sent after the purge was fenced.
    pub(crate) stale: u64,
    /// Titles whose playback started.
    pub(crate) starts: u64,
    pub(crate) startup_p50_ms: Option<u64>,
    pub(crate) startup_p95_ms: Option<u64>,
    pub(crate) stalls: u64,
    /// Stalls for a segment that some player had received before it was requested.
    pub(crate) stalls_cached: u64,
    pub(crate) stalled_ms: u64,
    /// Requests that each tier answered, by a hit or by collapsing.
    pub(crate) edge: u64,
    pub(crate) regional: u64,
    pub(crate) shield: u64,
    pub(crate) collapsed: u64,
    pub(crate) within_region: u64,
    /// The first requests for a version of an object: the misses of one unlimited cache for each
    /// region, and of one for the mesh.
    pub(crate) first_in_region: u64,
    pub(crate) first_in_mesh: u64,
    /// As counted by the origins, which do not know the region of a player.
    pub(crate) origin_requests: Option<u64>,
}

/// A request, and how it relates to the others.
struct Entry<'a> {
    request: &'a Request,
    phase: Phase,
    was_cached: bool,
    is_stale: bool,
    is_first_in_region: bool,
    is_first_in_mesh: bool,
}

impl Run {
    /// `timeline` is none for a run without the mesh.
    pub(super) fn new(
        settings: Settings,
        requests: &[Request],
        timeline: Option<&Timeline>,
    ) -> Run {
        let entries = entries(settings, requests, timeline.and_then(|own| own.purge_fenced));
        let figures = |name: &str, phases: &[Phase], region: Option<&str>| {
            let chosen = entries.iter().filter(|entry| {
                phases.contains(&entry.phase)
                    && region.is_none_or(|own| own == entry.request.region)
            });
            let origin_requests = timeline.filter(|_| region.is_none()).map(|timeline| {
                let counts = Phase::ALL.iter().zip(&timeline.origin_requests);
                counts.filter(|(phase, _)| phases.contains(phase)).map(|(_, count)| count).sum()
            });
            let from_ms = millis(settings.start_of(phases[0]));
            Figures { name: name.to_owned(), from_ms, origin_requests, ..Figures::of(chosen) }
        };
        let warm = &Phase::ALL[1..];
        let regions: BTreeSet<&str> = requests.iter().map(|own| own.region.as_str()).collect();
        let in_region = |region| figures(&format!("warm, {region}"), warm, Some(region));
        Run {
            phases: Phase::ALL.map(|phase| figures(phase.name(), &[phase], None)).into(),
            warm: figures("warm", warm, None),
            regions: regions.into_iter().map(in_region).collect(),
            total: figures("whole run", &Phase::ALL, None),
            first_errors: entries.iter().filter_map(Entry::error).take(DESCRIBED_MAX).collect(),
            first_stalls: entries.iter().filter_map(Entry::stall).take(DESCRIBED_MAX).collect(),
        }
    }
}

impl Figures {
    pub(crate) fn within_mesh(&self) -> u64 {
        self.edge + self.regional + self.shield
    }

    fn of<'a>(entries: impl Iterator<Item = &'a Entry<'a>>) -> Figures {
        let (mut figures, mut startups) = (Figures::default(), Vec::new());
        for entry in entries {
            figures.add(entry);
            startups.extend(entry.request.startup.map(millis));
        }
        startups.sort_unstable();
        let percentile = |percent: usize| {
            startups.get((startups.len() * percent).div_ceil(100).checked_sub(1)?).copied()
        };
        let (startup_p50_ms, startup_p95_ms) = (percentile(50), percentile(95));
        Figures { starts: startups.len() as u64, startup_p50_ms, startup_p95_ms, ..figures }
    }

    fn add(&mut self, entry: &Entry) {
        let Request { result, stall, .. } = entry.request;
        self.requests += 1;
        self.errors += u64::from(result.is_err() || entry.is_stale);
        self.corrupt += u64::from(matches!(result, Err(Failure::Corrupt)));
        self.stale += u64::from(entry.is_stale);
        self.stalls += u64::from(stall.is_some());
        self.stalls_cached += u64::from(stall.is_some() && entry.was_cached);
        self.stalled_ms += stall.map_or(0, millis);
        self.first_in_region += u64::from(entry.is_first_in_region);
        self.first_in_mesh += u64::from(entry.is_first_in_mesh);
        let Ok(response) = result else { return };
        self.collapsed += u64::from(response.answerer.collapsed);
        self.within_region += u64::from(response.answerer.within_region);
        match response.answerer.tier {
            Source::Edge => self.edge += 1,
            Source::Regional => self.regional += 1,
            Source::Shield => self.shield += 1,
            Source::Origin => {}
        }
    }
}

impl Entry<'_> {
    fn error(&self) -> Option<String> {
        Some(self.describe(match &self.request.result {
            Err(Failure::Failed(reason)) => reason,
            Err(Failure::Corrupt) => "corrupt body",
            Ok(_) if self.is_stale => "old version after the fenced purge",
            Ok(_) => return None,
        }))
    }

    fn stall(&self) -> Option<String> {
        let Request { stall, sent, finished, result, .. } = self.request;
        let stall = stall.filter(|_| self.was_cached && self.phase != Phase::Cold)?;
        let tier = format!("{:?}", result.as_ref().ok()?.answerer.tier).to_lowercase();
        let (stall, took) = (millis(stall), millis(*finished - *sent));
        Some(self.describe(&format!("stall of {stall} ms; answered by the {tier} in {took} ms")))
    }

    fn describe(&self, event: &str) -> String {
        let Request { finished, region, object, .. } = self.request;
        format!("at {:.1} s in {region}, {}: {event}", finished.as_secs_f64(), object.path(""))
    }
}

/// The requests in the order in which they ended.
fn entries(settings: Settings, requests: &[Request], fenced: Option<Duration>) -> Vec<Entry<'_>> {
    let mut requests: Vec<&Request> = requests.iter().collect();
    requests.sort_by_key(|request| request.finished);
    let mut first_received: BTreeMap<(Object, u64), Duration> = BTreeMap::new();
    let mut in_regions = BTreeSet::new();
    let mut entries = Vec::new();
    for request in requests {
        let version = request.result.as_ref().ok().map(|response| response.version);
        let key = (request.object, version.unwrap_or(0));
        let received = first_received.get(&key).copied();
        if version.is_some() {
            first_received.entry(key).or_insert(request.finished);
        }
        let is_purged =
            request.object.title == PURGED && fenced.is_some_and(|at| at < request.sent);
        entries.push(Entry {
            request,
            phase: settings.phase_at(request.finished),
            was_cached: received.is_some_and(|at| at <= request.sent),
            is_stale: is_purged && version == Some(0),
            is_first_in_region: version.is_some() && in_regions.insert((&request.region, key)),
            is_first_in_mesh: version.is_some() && received.is_none(),
        });
    }
    entries
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::super::cache_status::Answerer;
    use super::super::player::Response;
    use super::*;

    /// A request for a segment of the purged title that takes a second, and stalls playback.
    fn request(region: &str, sent: u64, version: u64) -> Request {
        let answerer = Answerer { tier: Source::Edge, within_region: true, collapsed: false };
        Request {
            region: region.into(),
            object: Object { title: PURGED, segment: Some(1) },
            sent: Duration::from_secs(sent),
            finished: Duration::from_secs(sent + 1),
            result: Ok(Response { version, answerer }),
            startup: None,
            stall: Some(Duration::from_millis(10)),
        }
    }

    fn run(requests: &[Request]) -> Run {
        let purge_fenced = Some(Duration::from_secs(105));
        let timeline =
            Timeline { purge_fenced, origin_requests: vec![1; 8], ..Timeline::default() };
        Run::new(Settings::DEFAULT, requests, Some(&timeline))
    }

    #[test]
    fn a_segment_is_cached_once_any_player_has_received_its_version() {
        let Run { warm, total, .. } =
            run(&[request("eu", 1, 0), request("ap", 50, 0), request("ap", 110, 1)]);
        assert_eq!((warm.stalls, warm.stalls_cached), (2, 1));
        assert_eq!((warm.first_in_region, warm.first_in_mesh), (2, 1));
        assert_eq!((warm.origin_requests, total.origin_requests), (Some(7), Some(8)));
    }

    #[test]
    fn failures_and_old_versions_after_the_fenced_purge_are_errors() {
        let corrupt = Request { result: Err(Failure::Corrupt), ..request("eu", 60, 0) };
        let run = run(&[corrupt, request("eu", 104, 0), request("eu", 106, 0)]);
        assert_eq!((run.warm.errors, run.warm.corrupt, run.warm.stale), (2, 1, 1));
        assert_eq!((run.warm.within_mesh(), run.first_errors.len()), (2, 2));
    }
}
