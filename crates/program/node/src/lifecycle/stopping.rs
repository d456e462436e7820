//! Stops the parts of a running node in order: viewers, operators and peers, its place in the mesh,
//! and then its disks.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use gateway::Shutdown;
use offload::spawn_blocking;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::cluster::foundation::Foundation;
use crate::config::Config;
use crate::data::lost_log;
use crate::lifecycle::control::{Control, Signals, Stop};
use crate::lifecycle::restart::Upgrade;
use crate::services::Services;
use crate::system::exit::Restart;

/// How long to wait at the end, so that the last messages to other nodes can leave.
const FAREWELL: Duration = Duration::from_millis(100);
/// How long to wait until the log has recorded the stop. Without a quorum the process ends anyway,
/// and purges wait for it as for a node that crashed.
const GOODBYE: Duration = Duration::from_secs(2);
/// How long other nodes get to take the versioned files that they lack.
const SECOND_COPIES: Duration = Duration::from_secs(3);
/// How long to wait for the disks.
const LAST_WRITES: Duration = Duration::from_secs(5);
/// How long admin requests may delay a handover, while viewers wait in the backlog.
const ADMIN_HANDOVER: Duration = Duration::from_millis(500);

/// How long peers hold their requests while a stop waits for this node's own viewers.
const VIEWERS_PAUSE: Duration = Duration::from_secs(2);
/// What viewers get of the drain timeout, however long peers have taken.
const VIEWERS_DRAIN_MIN: Duration = Duration::from_secs(3);
/// How long the last responses to peers may take, once the next owners get their requests.
const LAST_RESPONSES: Duration = Duration::from_secs(1);

/// A node that has started.
pub(crate) struct Running {
    pub(crate) config: Arc<Config>,
    pub(crate) foundation: Foundation,
    pub(crate) services: Arc<Services>,
    pub(crate) tasks: JoinSet<anyhow::Result<()>>,
    pub(crate) control: Arc<Control>,
    pub(crate) servers: Servers,
}

/// The tasks that answer viewers and operators.
pub(crate) struct Servers {
    pub(crate) viewers: JoinHandle<()>,
    pub(crate) operators: JoinHandle<()>,
    pub(crate) connections: Shutdown,
    /// Ends both.
    pub(crate) closing: CancellationToken,
}

impl Running {
    /// Runs until it is told to stop, or a task fails. Then stops everything.
    pub(crate) async fn until_stopped(self, mut signals: Signals) -> anyhow::Result<()> {
        let Running { config, foundation, services, mut tasks, control, servers } = self;
        let mut better_mesh = None;
        let (stop, ended) = tokio::select! {
            biased;
            stop = signals.next_stop(&control) => match stop {
                Stop::Exec => (stop, Err(Upgrade.into())),
                Stop::Close | Stop::HandOver => (stop, Ok(())),
            },
            failed = first_failure(&mut tasks) => {
                (if failed.is::<Restart>() { Stop::Exec } else { Stop::Close }, Err(failed))
            }
            peer = foundation.directory.better_mesh() => {
                tracing::warn!(
                    %peer, "this node formed an empty mesh, but there is one: joining that"
                );
                better_mesh = Some(peer);
                (Stop::Exec, Err(Restart.into()))
            }
        };
        drop(timeout(SECOND_COPIES, serve::prepare_stop(&services.world)).await);
        servers.stop(stop, &control, &services).await;
        services.edge.tag_purges.flush(&services.edge.world);
        // Once this is in the log, purges no longer wait for this process (R25).
        if !follow::leave(&services.follow, GOODBYE).await {
            tracing::warn!(
                "could not tell the leader that this node stops: purges will wait a little for it"
            );
        }
        drop(timeout(LAST_RESPONSES, services.peer_drain.responses.present_ended()).await);
        tokio::time::sleep(FAREWELL).await;
        if stop == Stop::Close {
            adapters::hand_over(&services.node(), &services.voter_secrets()).await;
        }
        tasks.shutdown().await;
        finish_writing(&services).await;
        foundation.raft.group.clone().shutdown().await;
        foundation.links.close().await;
        // A stop that was asked for meanwhile would be lost in the new program.
        let is_cancelled = stop == Stop::Exec && signals.stop().now_or_never().is_some();
        let ended = if is_cancelled { Ok(()) } else { ended };
        better_mesh.map_or(Ok(()), |peer| lost_log::yield_to(&config.data_dir, peer)).and(ended)
    }
}

impl Servers {
    /// Returns once the running responses have finished, or their time is over.
    async fn stop(mut self, stop: Stop, control: &Control, services: &Services) {
        let Services { peer_drain, relay, viewer_settings, .. } = services;
        let drain = viewer_settings.borrow().limits.drain;
        let mut began = Instant::now();
        let will_return = stop != Stop::Close;
        tracing::info!(
            "{}",
            match will_return {
                true => "stopping for a restart: finishing running responses, the ports stay open",
                false => "stopping: finishing running responses",
            }
        );
        // Peers come first, and viewers are served meanwhile. A peer gets most bodies elsewhere too,
        // so no supervisor's timeout is spent on them.
        peer_drain.begin_stop();
        if will_return {
            drop(timeout(drain / 2, peer_drain.responses.present_ended()).await);
            // A relayed request has no other way, so it gets the whole time. Viewers keep a third.
            drop(timeout_at(began + drain, peer_drain.requests.present_ended()).await);
            began += began.elapsed().saturating_sub(drain * 2 / 3);
        }
        let deadline = began + drain;
        peer_drain.close_connections(relay, will_return, deadline).await;
        let spent = Duration::from_secs(began.elapsed().as_secs());
        let left = drain.saturating_sub(spent).max(VIEWERS_DRAIN_MIN).min(drain);
        viewer_settings.send_modify(|settings| settings.limits.drain = left);
        if will_return {
            self.connections.hand_over();
        } else {
            control.close_sockets();
            self.closing.cancel();
        }
        if timeout(VIEWERS_PAUSE, &mut self.viewers).await.is_err() {
            peer_drain.resume();
            drop(self.viewers.await);
            peer_drain.pause(relay, will_return, deadline).await;
        }
        match will_return {
            true => drop(timeout(ADMIN_HANDOVER, self.operators).await),
            false => {
                drop(timeout_at(deadline, peer_drain.requests.present_ended()).await);
                drop(self.operators.await);
            }
        }
    }
}

/// Writes what is still in memory: objects of the cache, lines of access logs, and the history.
async fn finish_writing(services: &Services) {
    let (store, journal) = (services.store.clone(), services.journal.clone());
    let write = move || {
        journal.access_logs.close();
        store.close();
    };
    if timeout(LAST_WRITES, spawn_blocking(write)).await.is_err() {
        tracing::warn!("a disk is slow: the last objects or lines of access logs are not written");
    }
    drop(timeout(LAST_WRITES, services.history.stop()).await);
}

/// Waits until a background task fails, which stops the node, and returns the error.
async fn first_failure(tasks: &mut JoinSet<anyhow::Result<()>>) -> anyhow::Error {
    loop {
        match tasks.join_next().await {
            Some(Ok(Ok(()))) => {}
            Some(Ok(Err(error))) => return error,
            Some(Err(error)) => {
                return anyhow::Error::new(error).context("a task of the node failed");
            }
            None => std::future::pending().await,
        }
    }
}
