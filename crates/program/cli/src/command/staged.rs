//! `--rehearse` and `--rollout`: the flags of `shoal apply` and `shoal function publish` that try a
//! change before all viewers get it.

mod rehearsal;

use std::fmt::{self, Display};
use std::time::Duration;

use http::Method;
use manage::view::{Candidate, Rollout, RolloutPlan, RolloutReceipt, RolloutRequest};
use model::NodeName;
use model::rehearsal::FindingKind;
use model::rollout::Signal;
use serde::Serialize;

use super::rollout::Shown;
use crate::client::{Change, Globals, Writer, from_value};
use rehearsal::Rehearsed;

/// Neither a rehearsal nor a stage lasts longer.
const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);

#[derive(clap::Args)]
#[command(next_help_heading = "Safe changes")]
#[command(group(clap::ArgGroup::new("staged").args(["rehearse", "rollout"]).multiple(true)))]
pub(super) struct Staged {
    /// Judge live requests under the change for this long, and write nothing. The exit status is 3
    /// if viewers or origins would notice, and 4 if there were too few requests.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    rehearse: Option<Duration>,
    /// Kinds of findings that are intended, and do not fail the rehearsal, such as other-origin.
    #[arg(long, value_name = "KINDS", value_delimiter = ',', requires = "rehearse")]
    allow: Vec<FindingKind>,
    /// Roll the change out in stages: a few viewers, a quarter, then all. The mesh rolls it back if
    /// it is clearly worse. With --rehearse, only if that passes.
    #[arg(long)]
    rollout: bool,
    /// The edges of the first stage.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "rollout")]
    edges: Vec<NodeName>,
    /// Begin with requests that have a secret header, until `shoal rollout promote`.
    #[arg(long, requires = "rollout")]
    header_first: bool,
    /// Begin each further stage only at `shoal rollout promote`.
    #[arg(long, requires = "rollout", conflicts_with = "stage_time")]
    manual: bool,
    /// The shortest duration of a stage. [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = duration, requires = "rollout")]
    stage_time: Option<Duration>,
    /// What may get worse without a rollback: errors, incomplete, refusals, redirects, bytes,
    /// function-failures, latency, origin-load.
    #[arg(long, value_name = "SIGNALS", value_delimiter = ',', requires = "rollout")]
    tolerate: Vec<Signal>,
    /// Requests that a rehearsal needs, and each version in a stage. [default: 100]
    #[arg(long, value_name = "NUMBER", requires = "staged")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    min_requests: Option<u32>,
}

/// What the flags have led to.
#[derive(Default, Serialize)]
pub(super) struct Outcome {
    #[serde(skip_serializing_if = "Option::is_none")]
    rehearsal: Option<Rehearsed>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rollout: Option<Rollout>,
    #[serde(skip)]
    is_started: bool,
}

impl Staged {
    /// Whether the change is not simply written.
    pub(super) fn is_wanted(&self) -> bool {
        self.rehearse.is_some() || self.rollout
    }

    /// Rehearses `candidate`, starts its rollout, or both.
    pub(super) async fn run(
        &self,
        candidate: Candidate,
        writer: &mut Writer<'_>,
        globals: &Globals,
    ) -> anyhow::Result<Outcome> {
        let (mut outcome, plan) = (Outcome::default(), self.plan());
        if let Some(time) = self.rehearse {
            let gate = (&self.allow[..], plan.requests_min);
            outcome.rehearsal = Some(rehearsal::run(&candidate, time, gate, globals).await?);
        }
        if self.rollout && outcome.exit_code() == 0 {
            let request = RolloutRequest { candidate, plan };
            let change = Change::new(Method::POST, "/v1/rollouts").json(&request)?;
            let receipt = from_value::<RolloutReceipt>(&writer.send(&change).await?.answer);
            (outcome.rollout, outcome.is_started) = (receipt.ok().and_then(|it| it.rollout), true);
        }
        Ok(outcome)
    }

    fn plan(&self) -> RolloutPlan {
        let usual = RolloutPlan::default();
        RolloutPlan {
            edges: self.edges.iter().cloned().collect(),
            header_first: self.header_first,
            manual: self.manual,
            stage_seconds: self.stage_time.map_or(usual.stage_seconds, |it| it.as_secs() as u32),
            requests_min: self.min_requests.unwrap_or(usual.requests_min),
            tolerate: (self.tolerate.iter().copied())
                .chain(self.allow.contains(&FindingKind::Redirected).then_some(Signal::Redirects))
                .collect(),
        }
    }
}

impl Outcome {
    pub(super) fn exit_code(&self) -> u8 {
        self.rehearsal.as_ref().map_or(0, Rehearsed::exit_code)
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rehearsal.iter().try_for_each(|rehearsal| rehearsal.fmt(f))?;
        self.rollout.iter().try_for_each(|rollout| Shown(rollout).fmt(f))?;
        match self.is_started {
            true => writeln!(f, "next: shoal rollout wait, status, promote or abort"),
            false => writeln!(f, "nothing was changed"),
        }
    }
}

fn duration(given: &str) -> Result<Duration, String> {
    let seconds = model::duration::seconds(given).map_err(|invalid| invalid.to_string())?;
    let is_valid = (1..=DURATION_MAX.as_secs()).contains(&seconds);
    is_valid.then(|| Duration::from_secs(seconds)).ok_or_else(|| "expected 1s to 24h".into())
}
