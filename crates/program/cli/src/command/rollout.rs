//! `shoal rollout`: follows, promotes and aborts changes that reach viewers in stages.

use std::fmt::{self, Display};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Subcommand;
use http::Method;
use manage::view::{
    PromotionRequest, Rollout, RolloutReceipt, RolloutState, Rollouts, VersionFigures,
};
use terminal::output::{self, BAD, paint};
use terminal::table::{Fit, Table};
use terminal::units::grouped;
use tokio::time::{Instant, sleep};

use crate::client::{Change, Globals, Identity, Refused, Retry, from_value};
use crate::command::when;

const TIMEOUT: Duration = Duration::from_secs(30);
const POLL: Duration = Duration::from_millis(500);
/// Exit codes. 1 and 2 are failures of the command itself.
const ROLLED_BACK: u8 = 3;
const STILL_RUNNING: u8 = 4;
/// Ended rollouts that `status` shows.
const ENDED_SHOWN: usize = 5;

/// Follow, promote or abort a change that `apply --rollout` has started.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Show running rollouts with the figures of both versions, and how recent ones have ended.
    Status {
        #[command(flatten)]
        which: Which,
    },
    /// Wait until a rollout ends. The exit status is 3 if it was rolled back, and 4 at the timeout.
    Wait {
        #[command(flatten)]
        which: Which,
        /// How long to wait. The rollout goes on after that.
        #[arg(long, value_name = "TIME", default_value = "30m")]
        #[arg(value_parser = model::duration::parse)]
        timeout: Duration,
    },
    /// Begin the next stage now; after the last one, all viewers get the change.
    Promote {
        #[command(flatten)]
        which: Which,
        /// Skip the remaining stages.
        #[arg(long)]
        all: bool,
        #[command(flatten)]
        retry: Retry,
    },
    /// End a rollout, and keep the current version.
    Abort {
        #[command(flatten)]
        which: Which,
        #[command(flatten)]
        retry: Retry,
    },
}

#[derive(clap::Args)]
struct Which {
    /// Its number, or the name of a site or function. Needed if several are running.
    rollout: Option<String>,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let is_promotion = matches!(arguments.what, What::Promote { .. });
    let (change, retry) = match arguments.what {
        What::Status { which } => return status(&which, globals).await.map(|()| ExitCode::SUCCESS),
        What::Wait { which, timeout } => return wait(&which, timeout, globals).await,
        What::Promote { which, all, retry } => {
            let Rollout { id, stage, .. } = which.one(globals).await?;
            let change = Change::new(Method::POST, &format!("/v1/rollouts/{id}/promotion"));
            let identity = Identity::of(&("promote", id, all))?;
            let request = PromotionRequest { all, if_stage: (!all).then_some(stage) };
            (change.json(&request)?.identified_by(identity), retry)
        }
        What::Abort { which, retry } => {
            let id = which.one(globals).await?.id;
            (Change::new(Method::POST, &format!("/v1/rollouts/{id}/abort")), retry)
        }
    };
    let answer = retry.writer(&globals.admin).send(&change).await?.answer;
    let rollout = from_value::<RolloutReceipt>(&answer).ok().and_then(|it| it.rollout);
    let has_failed =
        is_promotion && rollout.as_ref().is_some_and(|it| it.state == RolloutState::RolledBack);
    let text =
        || rollout.map_or("done: see shoal rollout status\n".into(), |it| Shown(&it).to_string());
    globals.show(&answer, text).map(|()| if has_failed { ROLLED_BACK } else { 0 }.into())
}

impl Which {
    /// The rollouts that it names, oldest first.
    async fn all(&self, globals: &Globals) -> anyhow::Result<Vec<Rollout>> {
        let Rollouts { mut rollouts } = globals.admin.get("/v1/rollouts", TIMEOUT).await?;
        if let Some(given) = &self.rollout {
            rollouts.retain(|it| {
                let resources = it.resources.iter().filter_map(|it| it.rsplit(' ').next());
                let mut names = it.distributions.iter().map(String::as_str).chain(resources);
                it.id.to_string() == *given || names.any(|name| name.eq_ignore_ascii_case(given))
            });
            anyhow::ensure!(
                !rollouts.is_empty(),
                "no rollout of {given:?}: see `shoal rollout status`"
            );
        }
        Ok(rollouts)
    }

    /// The only running one, or else the last.
    async fn one(&self, globals: &Globals) -> anyhow::Result<Rollout> {
        let (mut running, mut ended): (Vec<_>, Vec<_>) =
            self.all(globals).await?.into_iter().partition(|it| it.state == RolloutState::Running);
        if running.len() > 1 {
            let ids: Vec<_> = running.iter().map(|it| it.id.to_string()).collect();
            bail!("several rollouts are running: name one of {}", ids.join(", "));
        }
        running
            .pop()
            .or(ended.pop())
            .context("there is no rollout: start one with `shoal apply --rollout`")
    }
}

async fn status(which: &Which, globals: &Globals) -> anyhow::Result<()> {
    let all = Rollouts { rollouts: which.all(globals).await? };
    globals.show(&all, || {
        let (running, ended): (Vec<_>, Vec<_>) =
            all.rollouts.iter().partition(|it| it.state == RolloutState::Running);
        let shown = ended[ended.len().saturating_sub(ENDED_SHOWN)..].iter().chain(&running);
        match all.rollouts.is_empty() {
            true => "no rollouts: start one with `shoal apply -f FILE --rollout`\n".to_owned(),
            false => shown.map(|it| Shown(it).to_string()).collect::<Vec<_>>().join("\n"),
        }
    })
}

async fn wait(which: &Which, timeout: Duration, globals: &Globals) -> anyhow::Result<ExitCode> {
    let (mut rollout, began, mut noted) = (which.one(globals).await?, Instant::now(), 0);
    let same = Which { rollout: Some(rollout.id.to_string()) };
    while rollout.state == RolloutState::Running && began.elapsed() < timeout {
        if std::mem::replace(&mut noted, rollout.stage) != rollout.stage {
            output::clear_progress();
            output::note(format!("rollout {}: {}", rollout.id, stage(&rollout)));
        }
        output::progress(&rollout.reason);
        sleep(POLL).await;
        match same.all(globals).await {
            Ok(all) => rollout = all.into_iter().find(|it| it.id == rollout.id).unwrap_or(rollout),
            Err(error) if error.is::<Refused>() => return Err(error),
            // The node may be restarting, and the rollout does not depend on it.
            Err(error) => output::progress(format!("{error:#}")),
        }
    }
    output::clear_progress();
    globals.show(&rollout, || Shown(&rollout))?;
    Ok(match rollout.state {
        RolloutState::Promoted => ExitCode::SUCCESS,
        RolloutState::RolledBack => ROLLED_BACK.into(),
        RolloutState::Running => STILL_RUNNING.into(),
    })
}

fn stage(rollout: &Rollout) -> String {
    let audience = rollout.stages.get(rollout.stage as usize - 1).map_or("", String::as_str);
    format!("stage {} of {}: {audience}", rollout.stage, rollout.stages.len())
}

/// A rollout in a few lines.
pub(super) struct Shown<'a>(pub(super) &'a Rollout);

impl Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Rollout { id, state, resources, since, reason, header, figures, .. } = self.0;
        let what = resources.join(", ").replace("distribution ", "site ");
        let since = when::date(Duration::from_secs(*since));
        let state = match state {
            RolloutState::Running => format!("in {}, since", stage(self.0)),
            RolloutState::Promoted => "promoted to all viewers at".to_owned(),
            RolloutState::RolledBack => {
                format!("{} in {}, at", paint(BAD, "rolled back"), stage(self.0))
            }
        };
        writeln!(f, "rollout {id} of {what}: {state} {since} UTC")?;
        if !reason.is_empty() {
            writeln!(f, "  {reason}")?;
        }
        header.iter().try_for_each(|it| writeln!(f, "  to get the candidate at any edge: {it}"))?;
        if figures.is_empty() {
            return Ok(());
        }
        let columns = [
            "SITE",
            "VERSION",
            "REQUESTS",
            "5XX",
            "4XX",
            "3XX",
            "INCOMPLETE",
            "FUNCTION FAILURES",
            "MISSES",
            "P95",
        ];
        let mut table = Table::new(columns.map(|it| (it, Fit)));
        for (name, both) in figures {
            table.row(row(name, "current", &both.current));
            table.row(row(name, "candidate", &both.candidate));
        }
        table.to_string().lines().try_for_each(|line| writeln!(f, "  {line}"))
    }
}

fn row(name: &str, version: &str, figures: &VersionFigures) -> [String; 10] {
    let VersionFigures { requests, errors, refusals, function_failures, .. } = *figures;
    let percent = |part: u64, all: u64| match all {
        0 => "-".to_owned(),
        _ => format!("{:.1} %", 100.0 * part as f64 / all as f64),
    };
    [
        name.to_owned(),
        version.to_owned(),
        grouped(requests),
        percent(errors, requests),
        percent(refusals, requests),
        percent(figures.redirects, figures.ended),
        percent(figures.incomplete, figures.ended),
        percent(function_failures, requests),
        percent(figures.warm_misses, figures.warm),
        figures.p95_ms.map_or("-".to_owned(), |ms| format!("< {ms} ms")),
    ]
}
