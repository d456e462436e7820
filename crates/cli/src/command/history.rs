//! `shoal history`, `shoal diff` and `shoal rollback`: the versions of a resource.

use std::time::Duration;

use http::Method;
use manage::view::{Difference, History, Rollback, RollbackRequest};
use model::resource::{Key, Kind};
use terminal::output::inline;
use terminal::table::{Fit, Table};

use crate::client::{Change, Globals, Retry};
use crate::command::rollout::Shown;
use crate::command::{warnings, when};

const DEADLINE: Duration = Duration::from_secs(30);
/// Differences of one version that the list shows.
const DIFFERENCES_MAX: usize = 5;

/// Show the versions of a resource: when, who, and what changed.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    resource: Resource,
}

/// Show what differs between two versions of a resource.
#[derive(clap::Args)]
pub(crate) struct DiffArguments {
    #[command(flatten)]
    resource: Resource,
    /// The first version. By default, the one before the current one.
    from: Option<u64>,
    /// The second version. By default, the current one.
    to: Option<u64>,
}

/// Write an earlier version of a resource again, also of a deleted one.
#[derive(clap::Args)]
pub(crate) struct RollbackArguments {
    #[command(flatten)]
    resource: Resource,
    /// The version, as `shoal history` shows it. By default, the one before the current one.
    #[arg(long, value_name = "VERSION")]
    to: Option<u64>,
    /// Purge everything, or this path, in the same step; may be repeated.
    #[arg(long, value_name = "PATH", num_args = 0..=1, default_missing_value = "/*")]
    purge: Vec<String>,
    /// Show what would change, but write nothing.
    #[arg(long, conflicts_with = "idempotency_key")]
    dry_run: bool,
    #[command(flatten)]
    retry: Retry,
}

#[derive(clap::Args)]
struct Resource {
    /// The kind of resource, such as distribution, cache-policy or function.
    kind: Kind,
    /// Its name; `default` for acme and mesh-settings.
    name: String,
}

impl Resource {
    /// Its key, and its path in the API.
    fn parse(&self) -> anyhow::Result<(Key, String)> {
        let key = match self.kind {
            Kind::Distribution => Key::new(self.kind, &self.name.to_ascii_lowercase()),
            _ => Key::new(self.kind, &self.name),
        }?;
        let path = format!("/v1/resources/{}/{}", key.kind(), key.name());
        Ok((key, path))
    }
}

/// Runs `shoal history`.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let (_, path) = arguments.resource.parse()?;
    let history: History = globals.admin.get(&format!("{path}/history"), DEADLINE).await?;
    globals.show(&history, || {
        let rollouts = history.rollouts.iter().map(|rollout| format!("\n{}", Shown(rollout)));
        format!("{}{}", table(&history), rollouts.collect::<String>())
    })
}

/// Runs `shoal diff`.
pub(crate) async fn diff(arguments: DiffArguments, globals: &Globals) -> anyhow::Result<()> {
    let (key, path) = arguments.resource.parse()?;
    let versions = [("from", arguments.from), ("to", arguments.to)].into_iter();
    let query: Vec<_> = versions.filter_map(|(name, it)| Some(format!("{name}={}", it?))).collect();
    let target = format!("{path}/difference?{}", query.join("&"));
    let found: Difference = globals.admin.get(&target, DEADLINE).await?;
    globals.show(&found, || {
        format!("{key}, version {} -> {}\n{}", found.from, found.to, lines(&found))
    })
}

/// Runs `shoal rollback`.
pub(crate) async fn rollback(
    arguments: RollbackArguments,
    globals: &Globals,
) -> anyhow::Result<()> {
    let RollbackArguments { resource, to, purge, dry_run, retry } = arguments;
    let (key, path) = resource.parse()?;
    let (target, request) =
        (format!("{path}/rollback"), RollbackRequest { to, purge, if_version: None });
    let answer = if dry_run {
        globals.admin.post(&format!("{target}?dry_run=true"), &request, DEADLINE).await?
    } else {
        let change = Change::new(Method::POST, &target).json(&request)?;
        let mut writer = retry.writer(&globals.admin);
        let written = match request.purge.is_empty() {
            true => writer.send(&change).await?,
            false => writer.send_fenced(&change, "serve old content").await?,
        };
        if written.is_earlier {
            return globals.show(&written.answer, || format!("{key} rolled back\n"));
        }
        written.answer
    };
    let Rollback { difference, result } = serde_json::from_value(answer.clone())?;
    if !globals.json {
        warnings::print(&result.warnings);
    }
    globals.show(&answer, || {
        let (from, to) = (difference.from, difference.to);
        let mut text =
            format!("{key} rolled back from version {from} to {to}\n{}", lines(&difference));
        text.extend(result.purged.iter().map(|name| format!("distribution {name} purged\n")));
        text + if dry_run { "dry run: nothing was written\n" } else { "" }
    })
}

fn lines(difference: &Difference) -> String {
    match difference.differences.is_empty() {
        true => "  no difference\n".to_owned(),
        false => difference.differences.iter().map(|it| format!("  {}\n", inline(it))).collect(),
    }
}

fn table(history: &History) -> Table<4> {
    let mut table = Table::new(["VERSION", "TIME (UTC)", "BY", "CHANGE"].map(|it| (it, Fit)));
    for one in &history.versions {
        let mut lines: Vec<_> = one.differences.iter().take(DIFFERENCES_MAX).cloned().collect();
        if one.differences.len() > DIFFERENCES_MAX {
            lines.push(format!(
                "and {} more: see shoal diff",
                one.differences.len() - DIFFERENCES_MAX
            ));
        }
        let mut lines = lines.into_iter();
        table.row([
            one.version.to_string(),
            one.time.map_or_else(|| "-".into(), |at| when::date(Duration::from_secs(at))),
            one.author.clone().unwrap_or_else(|| "-".into()),
            lines.next().unwrap_or_else(|| one.change.as_str().into()),
        ]);
        lines.for_each(|line| table.row([String::new(), String::new(), String::new(), line]));
    }
    table
}
