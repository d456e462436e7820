//! Runs the real review of rollouts in every process. It reads the edges' counts directly.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use follow::nodes::Nodes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, ready};
use model::NodeName;
use wire::codec;
use wire::query::{QueryError, Request};

use crate::stage::Stage;

struct Counters(Arc<Stage>);

pub(super) async fn keep_running(stage: Arc<Stage>) {
    let mut started = BTreeSet::new();
    loop {
        let processes =
            (0..stage.setting.scenario.members.len()).filter_map(|it| stage.process(it));
        for process in processes.filter(|process| started.insert(process.owner)) {
            let (follow, nodes) = (process.follow, Counters(stage.clone()));
            let review = async move { follow::rollouts::supervise(&follow, &nodes, || 0).await };
            stage.setting.clock.spawn(process.owner, review);
        }
        stage.setting.clock.sleep(Duration::from_secs(1)).await;
    }
}

impl Nodes for Counters {
    fn members(&self) -> BTreeMap<NodeName, bool> {
        self.0.setting.scenario.members.iter().map(|member| (member.name.clone(), true)).collect()
    }

    fn call(&self, name: &NodeName, _: Request) -> BoxFuture<'_, Result<Bytes, QueryError>> {
        let node = self.0.setting.scenario.members.iter().position(|member| member.name == *name);
        let process = node.and_then(|node| self.0.process(node)).ok_or(QueryError::Down);
        ready(process.map(|process| {
            codec::encode(&process.edge.rollouts.all::<wire::rollouts::WholeCounts>())
        }))
        .boxed()
    }
}
