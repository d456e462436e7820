//! Runs the blocking calls of the traffic history, and copies it to another node.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use follow::Follow;
use follow::nodes::Nodes;
use machine::Machine;
use model::{DistributionName, NodeName};
use parking_lot::Mutex;
use telemetry::{History, HistoryError};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use wire::history::{DAY, KeepRows, Row};
use wire::query::QueryError;

/// A crash loses the traffic of this time.
const FLUSH_INTERVAL: Duration = Duration::from_secs(15);
/// A disk that hangs must not take the threads that the disk cache needs.
const CALLS_MAX: usize = 2;
const CALL_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) struct HistoryService {
    history: Arc<History>,
    follow: Arc<Follow>,
    nodes: Arc<dyn Nodes>,
    me: NodeName,
    calls: Arc<Semaphore>,
    /// A search waits for a deletion in the request log, which totals do not.
    searches: Arc<Semaphore>,
    /// The `request_log_seconds` of sites, also of deleted ones.
    retention: Mutex<HashMap<DistributionName, u32>>,
}

impl HistoryService {
    pub(crate) fn new(
        history: Arc<History>,
        follow: Arc<Follow>,
        nodes: Arc<dyn Nodes>,
        me: &NodeName,
    ) -> Arc<Self> {
        Arc::new(HistoryService {
            history,
            follow,
            nodes,
            me: me.clone(),
            calls: Arc::new(Semaphore::new(CALLS_MAX)),
            searches: Arc::new(Semaphore::new(1)),
            retention: Mutex::default(),
        })
    }

    pub(crate) async fn run(self: Arc<Self>) {
        loop {
            sleep(FLUSH_INTERVAL).await;
            self.flush().await;
        }
    }

    /// Writes the rest. A drained node may be retiring, and has served since it handed over.
    pub(crate) async fn stop(&self) {
        self.flush().await;
        let is_drained = self.follow.replica.state().draining_since(&self.me).is_some();
        let since = Machine.since_1970().as_secs().saturating_sub(3 * u64::from(DAY));
        if is_drained && let Err(error) = self.hand_over(since).await {
            tracing::info!(%error, "no other node has the last traffic of this one");
        }
    }

    /// Copies the steps `since` then to the first node that stays, and returns its name.
    pub(crate) async fn hand_over(&self, since: u64) -> Result<NodeName, QueryError> {
        let state = Arc::clone(&self.follow.replica.state());
        let stays = |(name, is_alive): &(NodeName, bool)| {
            *is_alive && *name != self.me && state.draining_since(name).is_none()
        };
        let (to, _) = self.nodes.members().into_iter().find(stays).ok_or(QueryError::Down)?;
        let mut after = Row::default();
        loop {
            let rows = self.call(move |history| history.export(&after, since)).await?;
            let Some(last) = rows.last() else { return Ok(to) };
            after = last.clone();
            self.nodes.ask(&to, &KeepRows(rows)).await?;
        }
    }

    pub(crate) async fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&History) -> Result<T, HistoryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.call_within(&self.calls, work).await
    }

    /// The same for the request log.
    pub(crate) async fn search<T: Send + 'static>(
        &self,
        work: impl FnOnce(&History) -> Result<T, HistoryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.call_within(&self.searches, work).await
    }

    async fn call_within<T: Send + 'static>(
        &self,
        permits: &Arc<Semaphore>,
        work: impl FnOnce(&History) -> Result<T, HistoryError> + Send + 'static,
    ) -> Result<T, QueryError> {
        let history = self.history.clone();
        history.add_peer_traffic(Machine.since_1970(), transport::take_peer_bytes());
        let call = async {
            let permit = permits.clone().acquire_owned().await;
            crate::data::THREADS.call(move || (work(&history), permit)).await
        };
        let Ok(Ok((result, _))) = timeout(CALL_TIMEOUT, call).await else {
            return Err(QueryError::Busy);
        };
        result.map_err(|error| QueryError::Refused(error.to_string()))
    }

    fn retention(&self) -> Vec<(DistributionName, u32)> {
        let state = self.follow.replica.state();
        let mut all = self.retention.lock();
        all.retain(|name, _| state.distribution(name).is_none());
        all.extend(
            state
                .distributions()
                .filter_map(|site| Some((site.name.clone(), site.request_log_seconds?))),
        );
        Vec::from_iter(all.clone())
    }

    async fn flush(&self) {
        let retention = self.retention();
        let flush = move |history: &History| {
            history.flush(Machine.since_1970(), &retention);
            Ok(())
        };
        if self.call(flush).await.is_err() {
            tracing::warn!("the traffic history waits for a slow disk");
        }
    }
}
