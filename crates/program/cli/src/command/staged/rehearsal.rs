//! Keeps a rehearsal going, and prints its report.

use std::fmt::{self, Display};
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use manage::view::{Candidate, Finding, HitRatioForecast, Rehearsal, RehearsalReport};
use model::duration::format_compact;
use model::rehearsal::{FindingKind, Severity};
use serde::Serialize;
use terminal::output::{self, BAD, DIM, paint};
use terminal::units::{count, grouped};
use tokio::time::{Instant, sleep};

use crate::client::Globals;
use crate::command::warnings;

const TIMEOUT: Duration = Duration::from_secs(30);
/// The pause between two reports, each of which keeps the rehearsal going.
const POLL: Duration = Duration::from_secs(2);
/// How often progress is printed if that is not on a terminal.
const NOTE_EVERY: u32 = 15;

/// The last report, and whether the change passes.
#[derive(Serialize)]
pub(super) struct Rehearsed {
    result: Gate,
    /// The kinds of findings that fail it.
    failed_by: Vec<FindingKind>,
    #[serde(flatten)]
    report: RehearsalReport,
    not_rehearsed: Vec<String>,
    #[serde(skip)]
    requests_min: u32,
}

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
enum Gate {
    Passed = 0,
    Failed = 3,
    TooLittleTraffic = 4,
}

pub(super) async fn run(
    candidate: &Candidate,
    time: Duration,
    (allowed, requests_min): (&[FindingKind], u32),
    Globals { admin, json }: &Globals,
) -> anyhow::Result<Rehearsed> {
    let rehearsal: Rehearsal = admin.post("/v1/rehearsals", candidate, TIMEOUT).await?;
    let (target, end) = (format!("/v1/rehearsals/{}", rehearsal.id), Instant::now() + time);
    if !json {
        let of_edges = rehearsal.warnings.iter().filter(|it| !it.starts_with("changes["));
        warnings::print(&of_edges.cloned().collect::<Vec<_>>());
    }
    let edges = count(rehearsal.edges.len() as u64, "edge", "edges");
    output::note(format!("rehearsing on {edges} for {}", format_compact(time)));
    for round in 1.. {
        sleep(POLL.min(end - Instant::now())).await;
        if Instant::now() >= end {
            break;
        }
        // One report may be lost: the edges wait for longer.
        let Ok(report) = admin.get::<RehearsalReport>(&target, POLL * 2).await else { continue };
        let (judged, left) = (grouped(report.judged), format_compact(end - Instant::now()));
        let line = format!("{judged} requests, {} findings; {left} left", report.findings.len());
        match output::has_audience() {
            true => output::progress(line),
            false if round % NOTE_EVERY == 0 => output::note(line),
            false => {}
        }
    }
    output::clear_progress();
    let answer = admin.expect(Method::DELETE, &target, Bytes::new(), TIMEOUT).await?;
    let report: RehearsalReport = admin.read(&answer)?;
    let failing = report.findings.iter().filter(|finding| finding.severity < Severity::Note);
    let mut failed_by: Vec<_> =
        failing.map(|it| it.kind).filter(|it| !allowed.contains(it)).collect();
    failed_by.sort();
    failed_by.dedup();
    let result = match failed_by.is_empty() {
        false => Gate::Failed,
        true if report.judged < u64::from(requests_min) => Gate::TooLittleTraffic,
        true => Gate::Passed,
    };
    Ok(Rehearsed {
        result,
        failed_by,
        report,
        not_rehearsed: rehearsal.not_rehearsed,
        requests_min,
    })
}

impl Rehearsed {
    pub(super) fn exit_code(&self) -> u8 {
        self.result as u8
    }
}

impl Display for Rehearsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RehearsalReport { judged, skipped, findings, hit_ratio, silent, .. } = &self.report;
        let judged = count(*judged, "request was", "requests were");
        writeln!(f, "{judged} judged under both versions; viewers got the current one")?;
        findings.iter().try_for_each(|finding| write_finding(f, finding))?;
        if let Some(HitRatioForecast { current, candidate, refetched }) = *hit_ratio {
            write!(f, "  hit ratio {current:.0} % -> {candidate:.0} %")?;
            if refetched > 0 {
                write!(f, "; {} would be fetched again", count(refetched, "copy", "copies"))?;
            }
            writeln!(f)?;
        }
        if *skipped > 0 {
            writeln!(f, "  not judged to the end: {}", count(*skipped, "request", "requests"))?;
        }
        if !silent.is_empty() {
            writeln!(f, "  not in this report: {}", silent.join(", "))?;
        }
        self.not_rehearsed.iter().try_for_each(|what| writeln!(f, "  not rehearsed: {what}"))?;
        match self.result {
            Gate::Passed => writeln!(f, "the rehearsal passed"),
            Gate::Failed => {
                let kinds: Vec<_> = self.failed_by.iter().map(|kind| kind.as_str()).collect();
                let how = format!("if all of this is intended, add --allow {}", kinds.join(","));
                writeln!(f, "{}: {how}", paint(BAD, "the rehearsal failed"))
            }
            Gate::TooLittleTraffic => writeln!(
                f,
                "too little traffic: {} requests are needed; rehearse for longer, or lower \
                 --min-requests",
                self.requests_min
            ),
        }
    }
}

fn write_finding(f: &mut fmt::Formatter<'_>, finding: &Finding) -> fmt::Result {
    let Finding { severity, paths, detail, percent, examples, .. } = finding;
    let share = if *percent < 0.05 { "< 0.1 %".to_owned() } else { format!("{percent:.1} %") };
    let label = match severity {
        Severity::Danger => paint(BAD, "DANGER  "),
        Severity::Warning => format!("{share:<8}"),
        Severity::Note => paint(DIM, format!("{share:<8}")),
    };
    let site = finding.distribution.as_ref().map(|name| format!("{name} {paths}: "));
    writeln!(f, "  {label} {}{detail}", site.unwrap_or_default())?;
    match examples.is_empty() || *severity == Severity::Note {
        true => Ok(()),
        false => writeln!(f, "           {}", paint(DIM, examples.join("  "))),
    }
}
