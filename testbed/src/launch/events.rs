//! What happens to the mesh during a launch day: a regional is killed, later a shield, and a title
//! is replaced and purged while the shield is down.
//!
//! The two nodes are not down at the same time: of three voters, that would leave no quorum for the
//! purge.

use std::time::Duration;

use anyhow::Context;
use manage::view::InvalidationRequest;
use model::Level;
use serde_json::json;
use tokio::time::{sleep, sleep_until, timeout};

use super::plan::{PURGED, Phase};
use super::player::Shared;
use super::{DISTRIBUTION, HOST};
use crate::control::{Ask, Control};
use crate::daemon;
use crate::fault::Fault;
use crate::operator::{self, Operator};
use crate::scene::{Place, Scene};

/// The timeout for the purge to be fenced, and for killed nodes to be ready again.
const TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(200);

pub(super) struct Events<'a> {
    scene: &'a Scene,
    control: &'a Control,
    operator: Operator,
    /// The nodes to kill. Edges are spared, since players stay with theirs.
    pub(super) regional: Option<&'a Place>,
    pub(super) shield: Option<&'a Place>,
}

/// What was observed beside the players. Times count from the start of the run.
#[derive(Debug, Default)]
pub(super) struct Timeline {
    /// The requests that the origins got in each phase.
    pub(super) origin_requests: Vec<u64>,
    pub(super) purge_sent: Duration,
    pub(super) purge_fenced: Option<Duration>,
}

impl Timeline {
    pub(super) fn purge_fenced_ms(&self) -> Option<u64> {
        u64::try_from((self.purge_fenced? - self.purge_sent).as_millis()).ok()
    }
}

impl<'a> Events<'a> {
    pub(super) fn new(scene: &'a Scene, control: &'a Control) -> anyhow::Result<Events<'a>> {
        let last = |tiers: &dyn Fn(&str) -> bool| {
            scene.nodes.iter().rfind(|node| !node.is_edge() && tiers(&node.tiers))
        };
        let regional = last(&|tiers| tiers == "regional")
            .or_else(|| last(&|tiers| tiers.contains("regional")));
        let shield = scene.shield();
        Ok(Events { scene, control, operator: Operator::of(scene)?, regional, shield })
    }

    /// Creates the distribution. Its purges let running responses finish: by default they are cut
    /// off, which suits a takedown, but not a new encoding of a title that people are watching.
    pub(super) async fn publish(&self) -> anyhow::Result<()> {
        let mut body = daemon::distribution(self.scene);
        body["name"] = json!(DISTRIBUTION);
        body["aliases"] = json!([HOST]);
        body["purging"] = json!({ "stop_in_flight": false });
        let node = self.scene.nodes.first().context("the mesh has no node")?;
        self.operator.publish(node, DISTRIBUTION, &body).await
    }

    pub(super) async fn run(&self, run: &Shared) -> anyhow::Result<Timeline> {
        let (origin_requests, (purge_sent, purge_fenced), (), ()) = tokio::try_join!(
            self.count_origin_requests(run),
            self.purge(run),
            self.kill(run, self.regional, Phase::RegionalDown, Phase::RegionalBack),
            self.kill(run, self.shield, Phase::ShieldDown, Phase::ShieldBack),
        )?;
        Ok(Timeline { origin_requests, purge_sent, purge_fenced })
    }

    pub(super) async fn wait_until_ready(&self) -> anyhow::Result<()> {
        for node in self.regional.iter().chain(&self.shield) {
            let ready = async {
                while !operator::is_ready(node).await {
                    sleep(RETRY_DELAY).await;
                }
            };
            timeout(TIMEOUT, ready).await.with_context(|| {
                format!("{0} is not ready after its restart: see `testbed logs {0}`", node.name)
            })?;
        }
        Ok(())
    }

    async fn count_origin_requests(&self, run: &Shared) -> anyhow::Result<Vec<u64>> {
        let starts = Phase::ALL.map(|phase| run.settings.start_of(phase));
        let mut totals: Vec<u64> = Vec::new();
        for time in starts.into_iter().chain([run.settings.duration()]) {
            sleep_until(run.start + time).await;
            totals.push(self.control.ask(&Ask::OriginRequests).await?);
        }
        Ok(totals.windows(2).map(|pair| pair[1] - pair[0]).collect())
    }

    /// The daemon ends the fault, so the node also returns if this command is interrupted.
    async fn kill(
        &self,
        run: &Shared,
        node: Option<&Place>,
        from: Phase,
        until: Phase,
    ) -> anyhow::Result<()> {
        let Some(node) = node else { return Ok(()) };
        let (from, until) = (run.settings.start_of(from), run.settings.start_of(until));
        sleep_until(run.start + from).await;
        self.control.inject(Fault::Kill, vec![node.name.to_string()], Some(until - from)).await?;
        Ok(())
    }

    /// Returns when the purge was sent, and when it was fenced.
    async fn purge(&self, run: &Shared) -> anyhow::Result<(Duration, Option<Duration>)> {
        let edge = self.scene.edges().next().context("the mesh has no edge")?;
        let request = InvalidationRequest {
            distribution: Some(DISTRIBUTION.into()),
            paths: vec![format!("{}/*", PURGED.directory(&run.prefix))],
            wait: Some(Level::Fenced),
            idempotency_key: Some(format!("launch-{:016x}", rand::random::<u64>())),
            ..InvalidationRequest::default()
        };
        sleep_until(run.start + run.settings.start_of(Phase::Purge)).await;
        self.control
            .raise(PURGED.objects().map(|object| object.path(&run.prefix)).collect())
            .await?;
        let sent = run.start.elapsed();
        let fenced = async {
            loop {
                match self.operator.purge(edge, &request).await {
                    Ok(receipt) if receipt.level == Level::Fenced => return run.start.elapsed(),
                    Ok(_) | Err(_) => sleep(RETRY_DELAY).await,
                }
            }
        };
        Ok((sent, timeout(TIMEOUT, fenced).await.ok()))
    }
}
