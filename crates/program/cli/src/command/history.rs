//! `shoal history`, `shoal diff` and `shoal rollback`: the versions of a resource.

use std::time::Duration;

use http::Method;
use manage::view::{Difference, History, Rollback, RollbackRequest, Undo, UndoRequest};
use model::resource::{Key, Kind};
use terminal::output::inline;
use terminal::table::{Fit, Table};

use crate::client::{Change, Globals, LARGE_TIMEOUT, Retry, Written, from_value};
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

/// Undo the last change, such as a whole `apply`, or go back to an earlier version.
#[derive(clap::Args)]
pub(crate) struct RollbackArguments {
    /// The kind of resource, such as site, cache-policy or function. Without it, everything
    /// is undone that the last change wrote, created or deleted.
    #[arg(requires = "name")]
    kind: Option<Kind>,
    /// Its name; `default` for acme and mesh-settings.
    name: Option<String>,
    /// The version, as `shoal history` shows it. By default, the one before the current one.
    #[arg(long, value_name = "VERSION", requires = "name")]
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
    /// The kind of resource, such as site, cache-policy or function.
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
        format!("{key}, version {} -> {}\n{}", found.from, found.to, lines(&found.differences))
    })
}

/// Runs `shoal rollback`.
pub(crate) async fn rollback(
    arguments: RollbackArguments,
    globals: &Globals,
) -> anyhow::Result<()> {
    let Some((kind, name)) = arguments.kind.zip(arguments.name.clone()) else {
        return undo(&arguments, globals).await;
    };
    let (key, path) = Resource { kind, name }.parse()?;
    let request =
        RollbackRequest { to: arguments.to, purge: arguments.purge.clone(), if_version: None };
    let written = send(&format!("{path}/rollback"), &request, &arguments, globals).await?;
    if written.is_earlier {
        return globals.show(&written.answer, || format!("{key} rolled back\n"));
    }
    let Rollback { difference, result } = from_value(&written.answer)?;
    let Difference { from, to, differences } = difference;
    let what = format!("{key} {} from version {from} to {to}\n", verb(&arguments));
    report(&written, what + &lines(&differences), &result, globals)
}

async fn undo(arguments: &RollbackArguments, globals: &Globals) -> anyhow::Result<()> {
    let request = UndoRequest { purge: arguments.purge.clone() };
    let written = send("/v1/rollback", &request, arguments, globals).await?;
    if written.is_earlier {
        return globals.show(&written.answer, || "the change was rolled back\n");
    }
    let Undo { time, author, resources, result } = from_value(&written.answer)?;
    let by = author.map(|author| format!(" by {}", inline(&author))).unwrap_or_default();
    let date = when::date(Duration::from_secs(time));
    let mut text = format!("the change of {date} UTC{by} {}\n", verb(arguments));
    for one in resources {
        text += &format!("{} {}\n{}", one.kind.noun(), one.name, lines(&one.differences));
    }
    report(&written, text, &result, globals)
}

fn verb(arguments: &RollbackArguments) -> &'static str {
    if arguments.dry_run { "would be rolled back" } else { "rolled back" }
}

/// Sends a rollback, or has it checked in a dry run.
async fn send(
    target: &str,
    request: &impl serde::Serialize,
    arguments: &RollbackArguments,
    globals: &Globals,
) -> anyhow::Result<Written> {
    if arguments.dry_run {
        let target = format!("{target}?dry_run=true");
        let answer = globals.admin.post(&target, request, LARGE_TIMEOUT).await?;
        return Ok(Written { answer, is_earlier: false });
    }
    let change = Change::new(Method::POST, target).json(request)?;
    let mut writer = arguments.retry.writer(&globals.admin);
    match arguments.purge.is_empty() {
        true => writer.send(&change).await,
        false => writer.send_fenced(&change, "serve old content").await,
    }
}

fn report(
    written: &Written,
    mut text: String,
    result: &manage::view::ResourcesReceipt,
    globals: &Globals,
) -> anyhow::Result<()> {
    if !globals.json {
        warnings::print(&result.warnings);
    }
    text.extend(result.purged.iter().map(|name| format!("site {name} purged\n")));
    text.extend(result.outdated.iter().map(|purge| format!("{purge}\n")));
    let end = if result.receipt.is_none() { "dry run: nothing was written\n" } else { "" };
    globals.show(&written.answer, || text + end)
}

fn lines(differences: &[String]) -> String {
    match differences.is_empty() {
        true => "  no difference\n".to_owned(),
        false => differences.iter().map(|it| format!("  {}\n", inline(it))).collect(),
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
