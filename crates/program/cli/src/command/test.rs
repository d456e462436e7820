//! `shoal test`: sends a test message to a notification.

use std::time::Duration;

use clap::Subcommand;
use manage::view::NotificationTest;
use model::DefinitionName;

use crate::client::Globals;

const TIMEOUT: Duration = Duration::from_secs(30);

/// Test a notification.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Send a test message to its URL, and a heartbeat if it has a URL for those.
    Notification {
        /// Its name.
        name: DefinitionName,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let What::Notification { name } = arguments.what;
    let done: NotificationTest =
        globals.admin.post(&format!("/v1/notifications/{name}/test"), &(), TIMEOUT).await?;
    globals.show(&done, || {
        format!(
            "{} has delivered a test to the {} of {name}\n",
            done.node,
            done.tested.join(" and the ")
        )
    })
}
