//! The service of a connector.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use folder::Allowance;

use super::changes::{Changes, remove};
use super::sandbox::{self, Access};
use super::systemd::{self, CONNECTOR, NODE};
use crate::command::tunnel::{Target, read_token};

const TOKEN_FILE: &str = "/etc/shoal/tunnel.token";
/// `COMMAND` stands for the connector's command line. It exits with 3 if its token is revoked.
const UNIT: &str = "\
[Unit]
Description=Shoal, a connector
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
Type=exec
ExecStart=COMMAND
LoadCredential=token:/etc/shoal/tunnel.token
User=shoal-tunnel
Group=shoal-tunnel
Restart=always
RestartPreventExitStatus=3
RestartSec=1
LimitNOFILE=1048576
CapabilityBoundingSet=
NoNewPrivileges=yes
ProtectSystem=strict
ProtectHome=yes
PrivateTmp=yes
PrivateDevices=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes
SystemCallArchitectures=native

[Install]
WantedBy=multi-user.target
";

#[derive(clap::Args)]
#[group(id = "connector")]
pub(super) struct Arguments {
    /// Install a connector instead, as the service `shoal-tunnel`: the token that `shoal tunnel
    /// create` printed, a file that has it, or - for standard input.
    #[arg(long, value_name = "TOKEN", requires = "to")]
    tunnel: Option<String>,
    /// The connector's origin: HOST:PORT, a folder such as ./dist, or unix:PATH.
    #[arg(long, value_name = "ADDRESS", value_parser = Target::parse, requires = "tunnel")]
    to: Option<Target>,
    /// As for `shoal tunnel run`; may be repeated.
    #[arg(long, value_name = "NAME|PATH", requires = "tunnel")]
    allow: Vec<Allowance>,
    /// As for `shoal tunnel run`; may be repeated.
    #[arg(long = "node", value_name = "HOST:PORT", requires = "tunnel")]
    nodes: Vec<String>,
}

impl Arguments {
    pub(super) fn is_meant(&self) -> bool {
        self.tunnel.is_some()
    }

    /// The token, if it stands in the command line itself.
    pub(super) fn inline_token(&self) -> Option<&str> {
        self.tunnel.as_deref().filter(|it| model::TokenSecret::resembles(it))
    }
}

/// Returns the service's name.
pub(super) async fn install(
    arguments: Arguments,
    changes: &mut Changes,
) -> anyhow::Result<&'static str> {
    CONNECTOR.remember_state(changes);
    let ended = set_up(arguments, changes).await;
    finish(ended, changes)
}

/// Restarts the installed connector with this program.
pub(super) async fn upgrade(changes: &mut Changes) -> anyhow::Result<&'static str> {
    CONNECTOR.remember_state(changes);
    let ended = match systemd::install_program(changes) {
        Ok(_) => CONNECTOR.start(changes).await,
        Err(error) => Err(error),
    };
    finish(ended, changes)
}

fn finish(ended: anyhow::Result<()>, changes: &mut Changes) -> anyhow::Result<&'static str> {
    if let Err(error) = ended {
        let outcome =
            if changes.undo() { "everything is undone" } else { "not everything is undone" };
        bail!("{error:#}\n{outcome}");
    }
    if NODE.own_unit().is_some() && changes.steps().iter().any(|it| it.starts_with("copied")) {
        changes.say("The node's service gets this program at its next restart.".to_owned());
    }
    changes.say("`sudo journalctl -u shoal-tunnel` shows the connector's log.".to_owned());
    Ok(CONNECTOR.name)
}

async fn set_up(
    Arguments { tunnel, to, allow, nodes }: Arguments,
    changes: &mut Changes,
) -> anyhow::Result<()> {
    let (token, to) = tunnel.zip(to).context("--tunnel needs --to")?;
    let token = read_token(&token)?;
    let mut needed = Vec::new();
    if let Target::Local(local) = &to {
        let path = local.to_string();
        needed.push(match path.strip_prefix("unix:") {
            Some(socket) => (PathBuf::from(socket), Access::Connect),
            None => (path.into(), Access::Read),
        });
    }
    let mut arguments = vec![format!("--to={to}")];
    for allowance in allow {
        arguments.push(format!("--allow={allowance}"));
        if let Allowance::LinkTarget(path) = allowance {
            needed.push((path, Access::Read));
        }
    }
    arguments.extend(nodes.iter().map(|node| format!("--node={node}")));
    ensure!(!arguments.concat().contains(char::is_control), "an argument has a control character");

    let user = CONNECTOR.create_user(changes)?;
    sandbox::open(CONNECTOR, user, &needed, changes)?;
    let program = systemd::install_program(changes)?;
    changes.write(Path::new(TOKEN_FILE), format!("{token}\n").as_bytes(), 0o600)?;
    changes.say(format!("saved the token in {TOKEN_FILE}"));
    let arguments = Vec::from_iter(arguments.iter().map(|it| quoted(it))).join(" ");
    let command = format!("{program} tunnel run ${{CREDENTIALS_DIRECTORY}}/token {arguments}");
    ensure!(
        CONNECTOR.write_unit(&UNIT.replace("COMMAND", &command), changes)?,
        "there is a unit shoal-tunnel.service that this command has not written: remove it first"
    );
    CONNECTOR.start(changes).await
}

/// One argument of `ExecStart` (`systemd.service(5)`).
fn quoted(argument: &str) -> String {
    let escaped = argument.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{}\"", escaped.replace('%', "%%").replace('$', "$$"))
}

/// Returns the service's name.
pub(super) fn uninstall(
    deletes_token: bool,
    changes: &mut Changes,
) -> anyhow::Result<&'static str> {
    let token = Path::new(TOKEN_FILE);
    ensure!(
        CONNECTOR.is_installed() || (deletes_token && token.exists()),
        "this machine has no service `shoal-tunnel`"
    );
    sandbox::close(CONNECTOR, changes);
    CONNECTOR.remove(changes)?;
    changes.say(match deletes_token && remove(token)? {
        true => format!("deleted {TOKEN_FILE}"),
        false => format!("The token stays in {TOKEN_FILE}, and valid until `shoal tunnel revoke`."),
    });
    Ok(CONNECTOR.name)
}
