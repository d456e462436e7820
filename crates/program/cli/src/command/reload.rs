//! `shoal reload`: has one node read its settings again.

use std::time::Duration;

use bytes::Bytes;
use http::Method;
use manage::view::Reloaded;

use crate::client::Globals;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Reload a node's settings file, as SIGHUP does.
///
/// The node applies what can change while it runs, and names what needs `shoal restart`. A file
/// with a mistake changes nothing. Only the node that is asked reloads.
#[derive(clap::Args)]
pub(crate) struct Arguments {}

/// Runs the command.
pub(crate) async fn run(globals: &Globals) -> anyhow::Result<()> {
    let answer = globals.admin.expect(Method::POST, "/v1/reload", Bytes::new(), TIMEOUT).await?;
    let reloaded: Reloaded = globals.admin.read(&answer)?;
    globals.show(&reloaded, || describe(&reloaded))
}

fn describe(reloaded: &Reloaded) -> String {
    let Reloaded { node, file, applied, needs_restart, overridden } = reloaded;
    let mut lines = vec![match file {
        Some(file) => format!("{node} reloaded {file}"),
        None => format!("{node} has no settings file; it reloaded the files that its flags name"),
    }];
    let lists = [
        ("applied", applied),
        ("needs `shoal restart`", needs_restart),
        ("no effect, since a flag or variable sets it", overridden),
    ];
    let lists = lists.into_iter().filter(|(_, keys)| !keys.is_empty());
    lines.extend(lists.map(|(label, keys)| format!("  {label}: {}", keys.join(", "))));
    if lines.len() == 1 {
        lines.push("  no key has changed".to_owned());
    }
    lines.join("\n") + "\n"
}
