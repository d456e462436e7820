//! `shoal purge`: removes content from the caches of all nodes, or marks it stale. Waits until no
//! node can serve the old content, and prints a receipt.

mod delivery;
mod fold;
mod items;

use std::process::ExitCode;
use std::time::Duration;

use admin::Problem;
use anyhow::bail;
use machine::Machine;
use manage::view::{Answer, InvalidationRequest, Receipt};
use model::limits::SCOPES_MAX;
use model::{DistributionName, Effect, Host, Level, Tag};
use serde_json::json;

use crate::client::{Globals, Stage, Unfinished, fact};
use crate::command::patience::{Wait, patience};
use crate::command::{progress, receipt};
use terminal::output::{self, BAD, paint};

use delivery::Delivered;
use items::Item;

const EXAMPLES: &str = "\
Examples:
  shoal purge https://shop.example/a.css                  one URL, with all its variants
  shoal purge '/img/*' --soft                             marks copies stale
  shoal purge '/*.jpg'                                    * is any characters; any query
  shoal purge --tag product-42 --tag home                 responses with these tags
  shoal purge --host shop.example                         everything on a host
  shoal purge --all --site shop                           everything in a site
  shoal purge --pages                                     after a deploy: all but versioned files
  shoal purge -f paths.txt --optimize                     up to 3,000 items, as one purge
  shoal purge '/img/*' --dry-run                          only counts copies
  shoal purge /a.css --wait applied --timeout 2s --json

Levels (--wait):
  committed   a majority of the voters has the purge on disk, so it will happen
  applied     every live node has applied it
  fenced      no node can serve the old content, even if it is disconnected or paused

Exit code:
  0   the purge reached the level
  1   it failed, and nothing was purged
  2   the outcome is unknown, or the wait timed out: repeat it with the same --idempotency-key";

/// Remove content from the caches of all nodes.
///
/// Paths are exact URLs with their query (/a.css, https://shop.example/a.css?v=2) or patterns
/// (/img/*, /*.jpg). You need no --site if there is only one, or with a full URL. A
/// URL may be pasted from a browser, and covers other spellings too, such as %40 for @.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    /// Paths, patterns or full URLs.
    #[arg(
        value_name = "PATH",
        value_parser = Item::parse,
        required_unless_present_any = ["all", "pages", "tags", "hosts", "file"]
    )]
    paths: Vec<Item>,
    /// The site.
    #[arg(short = 'd', long = "site", visible_alias = "distribution", value_name = "NAME|DOMAIN")]
    distribution: Option<DistributionName>,
    /// All responses with this tag (Surrogate-Key, Cache-Tag); can be repeated.
    #[arg(long = "tag", value_name = "TAG", value_parser = Tag::parse)]
    tags: Vec<Tag>,
    /// Everything on this host; can be repeated.
    #[arg(long = "host", value_name = "HOST", value_parser = Host::from_input)]
    hosts: Vec<Host>,
    /// Everything in the site.
    #[arg(long, conflicts_with_all = ["paths", "tags", "hosts", "file"])]
    all: bool,
    /// Everything in the site but its versioned_files: for after a deploy.
    #[arg(long, conflicts_with_all = ["all", "paths", "tags", "hosts", "file"])]
    pages: bool,
    /// A sitemap, or a file with a path or full URL in the first column of each line; - is standard
    /// input. Blank lines and lines that start with # are skipped.
    #[arg(short, long, value_name = "FILE")]
    file: Option<String>,
    /// If more than ten paths are in one directory, purge the whole directory.
    #[arg(long)]
    optimize: bool,
    /// Mark copies stale instead of removing them: they are revalidated, and may be served until
    /// then.
    #[arg(long)]
    soft: bool,
    /// The level that the purge must reach before the command returns [default: fenced; applied if
    /// the site has when_fenced = "stale-ok"].
    #[arg(long, value_enum)]
    wait: Option<Wait>,
    /// Timeout for reaching the level: 30s, 500ms, 2m.
    #[arg(long, default_value = "30s", value_name = "TIME", value_parser = patience)]
    timeout: Duration,
    /// The key of an earlier purge whose outcome is unknown, to repeat it safely.
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    /// Only count the copies that would be purged, on every node.
    #[arg(long = "dry-run", visible_alias = "plan")]
    plan: bool,
}

/// Runs the command. Exit codes: 0 if the level was reached; 1 if the purge failed; 2 if its
/// outcome is unknown, or the level was not reached in time.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let request = request(&arguments)?;
    let timeout = arguments.timeout;
    let admin = &globals.admin;
    let key = request.idempotency_key.clone().unwrap_or_default();
    let delivering = delivery::deliver(admin, request, timeout);
    let delivered = match arguments.plan {
        true => delivering.await?,
        false => progress::shown_during(admin, &key, delivering).await?,
    };
    match delivered {
        Delivered::Answered(answer) => show(&answer, &key, timeout, globals),
        Delivered::Unknown(problem) => {
            match globals.json {
                true => output::json(json!({
                    "error": fact(&problem), "code": problem.code(), "idempotency_key": key,
                })),
                false => output::note(unknown(&problem, &key)),
            }
            Ok(ExitCode::from(2))
        }
    }
}

/// Purges one URL, and returns once no node can serve what it had.
pub(crate) async fn completely(url: &str, key: &str, globals: &Globals) -> anyhow::Result<()> {
    let request = InvalidationRequest {
        distribution: None,
        paths: vec![url.to_owned()],
        tags: Vec::new(),
        hosts: Vec::new(),
        all: false,
        pages: false,
        effect: Effect::Hard,
        wait: None,
        timeout_ms: None,
        idempotency_key: Some(key.to_owned()),
        plan: false,
        count: false,
    };
    let delivered = delivery::deliver(&globals.admin, request, Duration::from_secs(30)).await?;
    let (stage, reason) = match delivered {
        Delivered::Answered(answer) => match *answer {
            Answer::Receipt(receipt) if receipt.level >= receipt.wanted => return Ok(()),
            answer => (
                Stage::Committed(serde_json::to_value(answer)?),
                format!("{url} is not purged on all nodes yet"),
            ),
        },
        Delivered::Unknown(problem) => (Stage::Unknown, fact(&problem).to_owned()),
    };
    Err(Unfinished { stage, reason, key: Some(key.to_owned()) }.into())
}

fn request(arguments: &Arguments) -> anyhow::Result<InvalidationRequest> {
    let mut items = arguments.paths.clone();
    if let Some(file) = &arguments.file {
        items.extend(items::read(file)?);
    }
    let mut scopes: Vec<_> = items.iter().map(|item| item.scope.clone()).collect();
    if arguments.optimize {
        let (kept, folds) = fold::fold(scopes);
        for fold in folds {
            output::note(format!("purging {} instead of {} paths in it", fold.into, fold.paths));
        }
        scopes = kept;
    }
    let given = scopes.len() + arguments.tags.len() + arguments.hosts.len();
    if given > SCOPES_MAX {
        let advice = "use several purges, or --optimize";
        bail!("{given} items given, expected at most {SCOPES_MAX}: {advice}");
    }
    let drawn = || Machine.new_id().to_string();
    Ok(InvalidationRequest {
        distribution: arguments.distribution.as_ref().map(DistributionName::to_string),
        paths: items::to_paths(&scopes, &items),
        tags: arguments.tags.iter().map(Tag::to_string).collect(),
        hosts: arguments.hosts.iter().map(Host::to_string).collect(),
        all: arguments.all,
        pages: arguments.pages,
        effect: if arguments.soft { Effect::Soft } else { Effect::Hard },
        wait: arguments.wait.map(Level::from),
        timeout_ms: None,
        idempotency_key: Some(arguments.idempotency_key.clone().unwrap_or_else(drawn)),
        plan: arguments.plan,
        // Who only waits for the commit is in a hurry.
        count: arguments.wait != Some(Wait::Committed),
    })
}

fn show(
    answer: &Answer,
    key: &str,
    waited: Duration,
    globals: &Globals,
) -> anyhow::Result<ExitCode> {
    globals.show(answer, || match answer {
        Answer::Receipt(receipt) => receipt::text(receipt),
        Answer::Plan(plan) => receipt::plan(plan),
    })?;
    match answer {
        Answer::Receipt(receipt) if receipt.level < receipt.wanted => {
            if !globals.json {
                output::note(short(receipt, key, waited));
            }
            Ok(ExitCode::from(2))
        }
        Answer::Receipt(_) | Answer::Plan(_) => Ok(ExitCode::SUCCESS),
    }
}

/// The message if it is unknown whether the purge is in the log.
fn unknown(problem: &Problem, key: &str) -> String {
    let unknown = paint(BAD, "unknown");
    let reason = fact(problem).trim_start_matches("unknown: ");
    format!("{unknown}: retry with the same key: --idempotency-key {key}\n  {reason}")
}

/// The message if the purge is in the log, but it is unknown how far it has come since.
fn short(receipt: &Receipt, key: &str, waited: Duration) -> String {
    let unknown = paint(BAD, "unknown");
    format!(
        "{unknown}: retry with the same key: --idempotency-key {key}\n  \
         the purge is not {} after {} ms, but continues by itself: see shoal invalidations {}",
        receipt.wanted,
        waited.as_millis(),
        receipt.id
    )
}

#[cfg(test)]
mod tests;
