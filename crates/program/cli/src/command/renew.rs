//! `shoal renew`: has the mesh order a certificate before its time.

use clap::Subcommand;
use http::Method;
use model::Host;

use crate::client::{Change, Globals, Retry};

/// Order a new certificate now.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
    #[command(flatten)]
    retry: Retry,
}

#[derive(Subcommand)]
enum What {
    /// Order a new certificate for a host, or try again at once after a failure.
    ///
    /// The current one is served until the new one is issued. `shoal get certificates` shows it.
    Certificate {
        /// The host, such as `www.example.org`: a domain with certificate = "auto".
        #[arg(value_parser = Host::from_input)]
        host: Host,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let What::Certificate { host } = arguments.what;
    let target = format!("/v1/certificates/{host}/renewal");
    let mut writer = arguments.retry.writer(&globals.admin);
    let done = writer.send(&Change::new(Method::POST, &target)).await?.answer;
    let text = || {
        format!(
            "an edge orders a new certificate for {host}\n\
             shoal get certificates shows when it is there\n"
        )
    };
    globals.show(&done, text)
}
