//! `shoal audit`: who changed and purged what.

use std::time::Duration;

use manage::view::{Audit, AuditEvent};
use model::{DefinitionName, duration};
use terminal::output;
use terminal::table::{Fit, Table};

use crate::client::Globals;
use crate::command::when;

const DEADLINE: Duration = Duration::from_secs(30);

/// Show who changed and purged what, and which attempts the node has refused.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Only what happened in this time, such as 1d.
    #[arg(long, value_name = "TIME", value_parser = duration::seconds)]
    since: Option<u64>,
    /// Only what this token did.
    #[arg(long, value_name = "NAME")]
    actor: Option<DefinitionName>,
    /// Show at most so many events, the newest.
    #[arg(long, value_name = "NUMBER", default_value_t = 1_000)]
    limit: usize,
}

/// Runs the command.
pub(crate) async fn run(
    Arguments { since, actor, limit }: Arguments,
    globals: &Globals,
) -> anyhow::Result<()> {
    let mut target = format!("/v1/audit?limit={limit}");
    target.extend(since.map(|seconds| format!("&since_seconds={seconds}")));
    target.extend(actor.map(|name| format!("&actor={name}")));
    let audit: Audit = globals.admin.get(&target, DEADLINE).await?;
    if globals.json {
        return globals.show(&audit, String::new);
    }
    let headings = ["TIME (UTC)", "BY", "FROM", "NODE", "ACTION", "WHAT"];
    let mut table = Table::new(headings.map(|heading| (heading, Fit)));
    audit.events.iter().for_each(|event| table.row(row(event)));
    match audit.events.is_empty() {
        true => output::note("no events"),
        false => output::text(table),
    }
    if audit.truncated {
        output::note(format!("earlier events are not shown: raise --limit above {limit}"));
    }
    if audit.denials_dropped > 0 {
        output::note(format!("{} more refused attempts were only counted", audit.denials_dropped));
    }
    Ok(())
}

fn row(event: &AuditEvent) -> [String; 6] {
    let known = |text: Option<String>| text.unwrap_or_else(|| "-".into());
    let resource = event.kind.zip(event.name.as_ref());
    let resource = resource.map(|(kind, name)| format!("{} {name}", kind.noun()));
    let detail = Some(event.detail.clone()).filter(|it| !it.is_empty());
    [
        when::date(Duration::from_secs(event.time)),
        known(event.actor.clone()),
        known(event.address.map(|address| address.to_string())),
        known(event.node.clone()),
        event.action.clone(),
        resource.into_iter().chain(detail).collect::<Vec<_>>().join(": "),
    ]
}
