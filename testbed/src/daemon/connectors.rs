//! The connectors of origins that are behind tunnels. They run on this machine, near all nodes.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, ensure};
use http::Method;
use local::client;
use manage::view::{CreatedTunnel, Tunnels};
use model::NodeName;
use serde_json::json;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::DISTRIBUTION;
use crate::operator::Operator;
use crate::scene::{OriginPlace, Place, Scene};

const TIMEOUT: Duration = Duration::from_secs(30);
/// How long it takes until all nodes know who holds a connector.
const GOSSIP: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Connectors {
    program: PathBuf,
    log: PathBuf,
    tunnels: BTreeMap<NodeName, Tunnel>,
}

struct Tunnel {
    command: Command,
    /// The oldest first.
    running: VecDeque<Child>,
}

impl Connectors {
    pub(super) fn new(scene: &Scene, program: &Path) -> Connectors {
        let log = scene.state.join("logs/connectors.txt");
        Connectors { program: program.to_owned(), log, tunnels: BTreeMap::new() }
    }

    /// Creates the tunnel of `origin` through `node`, and waits until its connectors are connected.
    pub(super) async fn open(
        &mut self,
        operator: &Operator,
        node: &Place,
        origin: &OriginPlace,
    ) -> anyhow::Result<()> {
        let request = json!({ "name": origin.name, "distributions": [DISTRIBUTION] });
        let answer = operator.call(node, Method::POST, "/v1/tunnels", &request, TIMEOUT).await?;
        ensure!(answer.status.is_success(), "{}", client::problem(&answer));
        let created: CreatedTunnel = serde_json::from_slice(&answer.body)?;
        let log = File::options().create(true).append(true).open(&self.log)?;
        let mut command = Command::new(&self.program);
        command.args(["tunnel", "run", &created.token, "--to", &origin.address.to_string()]);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        let running = (0..origin.connectors).map(|_| command.spawn()).collect::<Result<_, _>>()?;
        self.tunnels.insert(origin.name.clone(), Tunnel { command, running });
        let connected = async {
            loop {
                let answer = operator.call(node, Method::GET, "/v1/tunnels", &(), TIMEOUT).await?;
                let Tunnels { tunnels, .. } = serde_json::from_slice(&answer.body)?;
                let own = tunnels.iter().find(|tunnel| tunnel.name == origin.name.as_str());
                if own.is_some_and(|it| it.connectors.len() == usize::from(origin.connectors)) {
                    sleep(GOSSIP).await;
                    return Ok(());
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        let connected = timeout(TIMEOUT, connected).await;
        connected
            .with_context(|| format!("connectors do not connect: see {}", self.log.display()))?
    }

    /// Kills the oldest connector of `origin`, and starts a new one.
    pub(super) async fn replace(&mut self, origin: &NodeName) -> anyhow::Result<()> {
        let tunnel = self.tunnels.get_mut(origin);
        let tunnel = tunnel.context("it has no tunnel: give it `connectors` in the topology")?;
        if let Some(mut oldest) = tunnel.running.pop_front() {
            oldest.kill().await?;
        }
        tunnel.running.push_back(tunnel.command.spawn()?);
        Ok(())
    }

    /// Kills all connectors.
    pub(super) async fn end(&mut self) {
        for connector in self.tunnels.values_mut().flat_map(|tunnel| &mut tunnel.running) {
            drop(connector.kill().await);
        }
    }
}
