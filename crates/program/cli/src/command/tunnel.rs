//! `shoal tunnel`: creates, runs, lists and revokes tunnels to origins that admit no connections.

mod connector;
mod target;

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::ensure;
use clap::Subcommand;
use http::Method;
use manage::view::{ConnectorState, CreatedTunnel, TunnelRequest, TunnelStatus, Tunnels};
use model::{DefinitionName, DistributionName};
use terminal::output::{self, BAD, paint};
use terminal::table::{Fit, Right, Table};
use terminal::units::count;

use crate::client::{Change, Globals, Retry, from_value};
use crate::command::{warnings, when};

pub(super) use connector::read_token;
pub(super) use target::Target;

const DEADLINE: Duration = Duration::from_secs(10);

const EXAMPLES: &str = "\
Examples:
  shoal tunnel create home --site shop          then write origin = \"tunnel://home\" in the site
  shoal tunnel run token.txt --to localhost:3000    on the machine beside the origin
  SHOAL_TUNNEL_TOKEN=… shoal tunnel run --to unix:/run/app.sock";

pub(crate) use connector::Revoked;

/// Reach an origin behind a NAT or a firewall, without an open port.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Create a tunnel, and print the command for the machine beside the origin.
    Create {
        /// Its name in tunnel://NAME.
        name: DefinitionName,
        /// A site that may use it; may be repeated.
        #[arg(long = "site", value_name = "NAME|DOMAIN", value_delimiter = ',', required = true)]
        sites: Vec<DistributionName>,
        #[command(flatten)]
        retry: Retry,
    },
    /// Run a connector: it dials out to nodes over UDP, and connects them to one origin.
    Run(connector::Arguments),
    /// List the tunnels and their connectors.
    #[command(visible_alias = "get")]
    List,
    /// Revoke a tunnel, which disconnects its connectors.
    #[command(visible_alias = "delete")]
    Revoke {
        /// Its name.
        name: String,
        #[command(flatten)]
        retry: Retry,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    match arguments.what {
        What::Create { name, sites, retry } => create(name, sites, retry, globals).await,
        What::Run(arguments) => connector::run(arguments, globals.json).await,
        What::List => {
            let tunnels: Tunnels = globals.admin.get("/v1/tunnels", DEADLINE).await?;
            globals.show(&tunnels, || list(&tunnels))
        }
        What::Revoke { name, retry } => {
            let Tunnels { tunnels, .. } = globals.admin.get("/v1/tunnels", DEADLINE).await?;
            ensure!(
                tunnels.iter().any(|tunnel| tunnel.name == name),
                "there is no such tunnel: `shoal tunnel list` shows their names"
            );
            let change = Change::new(Method::DELETE, &format!("/v1/tokens/{name}"));
            let done = retry.writer(&globals.admin).send_fenced(&change, "use the tunnel").await?;
            globals.show(&done.answer, || format!("tunnel {name} revoked: its connectors stop\n"))
        }
    }
}

/// One line for each tunnel, for `status` and `top`. A mesh that is not ready cannot say it.
pub(crate) async fn summary(globals: &Globals) -> String {
    let Tunnels { tunnels, .. } =
        globals.admin.get("/v1/tunnels", DEADLINE).await.unwrap_or_default();
    let line = |TunnelStatus { name, connectors, .. }: &TunnelStatus| {
        let Some(rtt) = connectors.iter().map(|it| it.rtt_ms).min_by(f64::total_cmp) else {
            let text = format!(
                "tunnel {name} has no connector: start `shoal tunnel run` beside its origin"
            );
            return format!("{}\n", paint(BAD, text));
        };
        let open =
            count(connectors.iter().map(|it| it.connections).sum(), "connection", "connections");
        let others = connectors.iter().filter(|it| it.state != ConnectorState::Up);
        let others =
            Vec::from_iter(others.map(|it| format!("; {}: {}", it.id, state(it.state)))).concat();
        let connectors = count(connectors.len() as u64, "connector", "connectors");
        format!("tunnel {name}: {connectors}, RTT {rtt:.0} ms, {open} to its origin{others}\n")
    };
    tunnels.iter().map(line).collect()
}

async fn create(
    name: DefinitionName,
    sites: Vec<DistributionName>,
    retry: Retry,
    globals: &Globals,
) -> anyhow::Result<()> {
    let request = TunnelRequest { name: name.clone(), distributions: sites.into_iter().collect() };
    let change = Change::new(Method::POST, "/v1/tunnels").json(&request)?;
    let written = retry.writer(&globals.admin).send(&change).await?;
    ensure!(
        !written.is_earlier,
        "the token is shown only once: run `shoal tunnel revoke {name}`, and create it again"
    );
    if globals.json {
        return globals.show(&written.answer, String::new);
    }
    let created: CreatedTunnel = from_value(&written.answer)?;
    warnings::print(&created.warnings);
    output::note("On the machine beside the origin, with its address after --to:\n");
    // Every account can read the arguments of a process.
    output::line(format!(
        "SHOAL_TUNNEL_TOKEN={} shoal tunnel run --to localhost:3000",
        created.token
    ));
    let is_local = |it: &String| it.parse().is_ok_and(|it: SocketAddr| it.ip().is_loopback());
    let reach = match created.addresses.iter().all(is_local) {
        true => {
            "Only this machine reaches the nodes: for others, start them with --advertise.".into()
        }
        false => format!("It must reach UDP {}.", created.addresses.join(" or ")),
    };
    output::note(format!(
        "\nThe token is shown only now. {reach}\nTo run the connector as a service, save the token in a \
         file, and run `shoal service install --tunnel FILE --to ADDRESS`.\nIn the site, write: origin = \"tunnel://{name}\""
    ));
    Ok(())
}

fn state(state: ConnectorState) -> String {
    match state {
        ConnectorState::Up => "up".to_owned(),
        ConnectorState::Draining => "draining".to_owned(),
        ConnectorState::OriginDown => paint(BAD, "origin down"),
        ConnectorState::Silent => paint(BAD, "silent"),
    }
}

fn list(Tunnels { tunnels, silent }: &Tunnels) -> String {
    if tunnels.is_empty() {
        return "no tunnels: create one with shoal tunnel create NAME --site SITE\n".to_owned();
    }
    let mut table = Table::new([
        ("TUNNEL", Fit),
        ("SITES", Fit),
        ("CONNECTOR", Fit),
        ("STATE", Fit),
        ("ADDRESS", Fit),
        ("RTT", Right(7)),
        ("OPEN", Right(5)),
        ("SINCE (UTC)", Fit),
        ("NODES", Fit),
    ]);
    for TunnelStatus { name, distributions, connectors } in tunnels {
        let sites = distributions.iter().flatten().map(DistributionName::as_str);
        let sites = Vec::from_iter(sites).join(", ");
        let sites = if sites.is_empty() { "all".to_owned() } else { sites };
        if connectors.is_empty() {
            let mut row = std::array::from_fn(|_| "-".to_owned());
            row[..3].clone_from_slice(&[name.clone(), sites.clone(), paint(BAD, "none")]);
            table.row(row);
        }
        for connector in connectors {
            table.row([
                name.clone(),
                sites.clone(),
                connector.id.clone(),
                state(connector.state),
                connector.address.clone(),
                format!("{:.0} ms", connector.rtt_ms),
                connector.connections.to_string(),
                when::date(Duration::from_secs(connector.since)),
                connector.nodes.join(", "),
            ]);
        }
    }
    match silent.is_empty() {
        true => table.to_string(),
        false => format!("{table}\nno answer from {}: its part is missing\n", silent.join(", ")),
    }
}
