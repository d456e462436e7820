//! Starts rehearsals on all edges, and adds up their reports. The edges hold all that is known of
//! one, so any node can be asked.

mod blind_spots;

use control::{Change, State};
use follow::encoding::encode_batch;
use follow::nodes::Responses;
use model::evidence::{Area, Evidence};
use model::limits::COMMAND_BYTES_MAX;
use model::limits::rollouts::{REHEARSAL_SAMPLES_MAX, REHEARSAL_TIMEOUT};
use model::rehearsal::{FindingKind, Findings, RehearsalId, Severity};
use model::{NodeName, Tier};
use wire::query::Query;
use wire::rollouts::{EndRehearsal, GetFindings, RehearsedSamples, StartRehearsal};

use crate::candidates::Checked;
use crate::error::Error;
use crate::session::Session;
use crate::view::{Candidate, Finding, HitRatioForecast, Rehearsal, RehearsalReport};

/// Points by which the hit ratio may fall without a finding.
const HIT_RATIO_MARGIN: f64 = 5.0;

impl Session {
    /// Has all edges rehearse a change.
    pub async fn start_rehearsal(&self, candidate: Candidate) -> Result<Rehearsal, Error> {
        let state = self.log.state();
        let Checked { batch, mut warnings, after } =
            self.check_candidate(&state, candidate).await?;
        let after = after.map_err(|refusal| self.redact(refusal.into()))?;
        // Edges limit rehearsals for each distribution, so these would count against none.
        let keys = batch.changes.iter().map(Change::key).collect();
        if self.is_scoped() && state.users_of(&keys).chain(after.users_of(&keys)).next().is_none() {
            let problem = "changes: no site uses these: write them without a rehearsal";
            return Err(Error::Invalid(problem.into()));
        }
        let not_rehearsed = blind_spots::of(&state, &after, &batch.changes);
        let id = self.rehearsal_id(&state);
        let batch = encode_batch(&batch);
        if batch.len() > COMMAND_BYTES_MAX {
            return Err(Error::Invalid(format!("changes: more than {COMMAND_BYTES_MAX} bytes")));
        }
        let start = StartRehearsal { id, batch, applied: state.applied() };
        let mut edges = Vec::new();
        for (edge, response) in self.ask_edges(&state, &start).await {
            match response.map_err(|error| error.to_string()).and_then(|started| started) {
                Ok(()) => edges.push(edge.to_string()),
                Err(reason) => warnings.push(format!("{edge} does not take part: {reason}")),
            }
        }
        if edges.is_empty() {
            let reason = warnings.pop().unwrap_or_else(|| "the mesh has none".into());
            return Err(Error::Unacceptable(format!("no edge rehearses: {reason}")));
        }
        let (id, timeout_seconds) = (id.to_string(), REHEARSAL_TIMEOUT.as_secs());
        Ok(Rehearsal { id, edges, timeout_seconds, not_rehearsed, warnings })
    }

    /// What a rehearsal has found so far. Asking keeps it going.
    pub async fn rehearsal(&self, id: RehearsalId) -> Result<RehearsalReport, Error> {
        let responses = self.ask_edges(&self.log.state(), &GetFindings(id)).await;
        let (edges, silent) = answered(responses)?;
        Ok(report(&add_up(edges), silent))
    }

    /// Ends a rehearsal. This report has the forecast of the hit ratio.
    pub async fn end_rehearsal(&self, id: RehearsalId) -> Result<RehearsalReport, Error> {
        let state = self.log.state();
        let edges = state.roster().filter(|member| member.tiers.contains(Tier::Edge)).count();
        let samples_max = (REHEARSAL_SAMPLES_MAX / edges.max(1)).max(1_000) as u32;
        let responses = self.ask_edges(&state, &EndRehearsal { id, samples_max }).await;
        let (edges, silent) = answered(responses)?;
        let (findings, samples): (Vec<_>, Vec<_>) = edges.into_iter().unzip();
        let all = add_up(findings);
        let mut report = report(&all, silent);
        report.hit_ratio = (all.requests > 0).then(|| forecast(&all, samples));
        let fallen = report.hit_ratio.filter(|it| it.current - it.candidate > HIT_RATIO_MARGIN);
        report.findings.extend(fallen.map(|HitRatioForecast { current, candidate, .. }| Finding {
            severity: Severity::Warning,
            kind: FindingKind::HitRatio,
            distribution: None,
            paths: "*".into(),
            detail: format!("the hit ratio would fall from {current:.0} % to {candidate:.0} %"),
            requests: ((current - candidate) / 100.0 * all.requests as f64) as u64,
            percent: current - candidate,
            examples: Vec::new(),
        }));
        report.findings.sort_by_key(|finding| finding.severity);
        Ok(report)
    }

    /// Edges limit the rehearsals whose ids begin alike, so all of one quota get the same start.
    fn rehearsal_id(&self, state: &State) -> RehearsalId {
        let random = self.host.dice();
        let Some(account) = state.account_of(&self.token) else { return RehearsalId(random) };
        let names: Vec<&[u8]> = account.iter().map(|name| name.as_str().as_bytes()).collect();
        let digest = u128::from_be_bytes(state.secret().mac("rehearsal quota 1", &names));
        RehearsalId(digest & RehearsalId::QUOTA_BITS | random & !RehearsalId::QUOTA_BITS)
    }

    async fn ask_edges<Q: Query>(&self, state: &State, query: &Q) -> Responses<Q::Response> {
        let is_edge =
            |name: &NodeName| state.member(name).is_some_and(|it| it.tiers.contains(Tier::Edge));
        let ask = |name: NodeName| async move {
            if is_edge(&name) { self.nodes.ask(&name, query).await.map(Some) } else { Ok(None) }
        };
        let responses = self.nodes.for_each(ask).await.into_iter();
        let responses = responses.filter(|(name, _)| is_edge(name));
        responses.filter_map(|(name, response)| Some((name, response.transpose()?))).collect()
    }
}

/// The responses of the edges that have the rehearsal, and the names of the others.
fn answered<T>(responses: Responses<Option<T>>) -> Result<(Vec<T>, Vec<String>), Error> {
    let (mut found, mut silent) = (Vec::new(), Vec::new());
    for (edge, response) in responses {
        match response {
            Ok(Some(response)) => found.push(response),
            Ok(None) | Err(_) => silent.push(edge.to_string()),
        }
    }
    let seconds = REHEARSAL_TIMEOUT.as_secs();
    let gone = format!("no edge has this rehearsal: one ends {seconds} s after its last report");
    if found.is_empty() { Err(Error::NoSuchRehearsal(gone)) } else { Ok((found, silent)) }
}

fn add_up(edges: Vec<Findings>) -> Findings {
    let mut all = Findings::default();
    edges.into_iter().for_each(|edge| all.add(edge));
    all
}

fn report(all: &Findings, silent: Vec<String>) -> RehearsalReport {
    let findings = all.groups.iter().map(|(group, seen)| Finding {
        severity: group.difference.severity,
        kind: group.difference.kind,
        distribution: Some(group.distribution.to_string()),
        paths: group.paths.clone(),
        detail: group.difference.detail.clone(),
        requests: seen.requests,
        percent: 100.0 * seen.requests as f64 / all.represented.max(1) as f64,
        examples: seen.examples.iter().cloned().collect(),
    });
    let Findings { requests, judged, skipped, .. } = *all;
    let findings = findings.collect();
    RehearsalReport { requests, judged, skipped, findings, hit_ratio: None, silent }
}

fn forecast(all: &Findings, edges: Vec<RehearsedSamples>) -> HitRatioForecast {
    let lookups: f64 = edges.iter().map(|edge| edge.lookups as f64).sum();
    let distribution = "all".parse().expect("a DNS label");
    let areas = vec![(0, Area { distribution, pattern: None, directory: "/".into() })];
    let edges =
        edges.into_iter().map(|RehearsedSamples { halvings, popular, room, samples, .. }| {
            let areas = areas.clone();
            (Evidence { halvings, popular, room, areas, ..Evidence::default() }, samples)
        });
    let advice::Forecast { points, refetched } = advice::foretell(edges.collect());
    let current = 100.0 * all.hits as f64 / all.requests as f64;
    let candidate = (current + points * lookups / all.requests as f64).clamp(0.0, 100.0);
    HitRatioForecast { current, candidate, refetched }
}
