//! Viewers that send requests to every edge while nodes are killed. None of them may see an error.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::client::{self, Call};
use crate::mesh::now;

/// The results of the viewers' requests.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen {
    /// The number of requests, including failed ones.
    pub(super) requests: u64,
    /// The errors.
    pub(super) failures: Vec<String>,
    /// The longest response time.
    pub(super) slowest: Duration,
}

/// Running viewers.
pub(super) struct Load {
    viewers: JoinSet<()>,
    stop: CancellationToken,
    seen: Arc<Mutex<Seen>>,
}

const PAUSE: Duration = Duration::from_millis(15);
const DEADLINE: Duration = Duration::from_secs(10);

impl Load {
    /// Starts two viewers at each of `edges`. Every fifth request is for a new object.
    pub(super) fn start(edges: &[SocketAddr], chapter: &str) -> Load {
        let stop = CancellationToken::new();
        let seen: Arc<Mutex<Seen>> = Arc::default();
        let mut viewers = JoinSet::new();
        for (number, edge) in edges.iter().chain(edges).copied().enumerate() {
            let name = format!("{chapter}-{number}");
            let visits = visit(edge, name, seen.clone());
            let stop = stop.clone();
            viewers.spawn(async move {
                stop.run_until_cancelled(visits).await;
            });
        }
        Load { viewers, stop, seen }
    }

    /// Stops the viewers, and returns their results.
    pub(super) async fn end(mut self) -> Seen {
        self.stop.cancel();
        while self.viewers.join_next().await.is_some() {}
        self.seen.lock().clone()
    }
}

async fn visit(edge: SocketAddr, name: String, seen: Arc<Mutex<Seen>>) {
    for turn in 0..=u64::MAX {
        let path = match turn % 5 {
            0 => format!("/load/{name}/{turn}?bytes=20000"),
            warm => format!("/load/warm/{warm}?bytes=20000"),
        };
        let began = now();
        let answer = client::send(edge, Call::get("demo.example", &path), DEADLINE).await;
        let failure = match answer {
            Ok(answer) if answer.status.is_success() && answer.body.len() == 20_000 => None,
            Ok(answer) => Some(format!("{path} at {edge}: status {}", answer.status.as_u16())),
            Err(error) => Some(format!("{path} at {edge}: {error:#}")),
        };
        {
            let mut seen = seen.lock();
            seen.requests += 1;
            seen.slowest = seen.slowest.max(began.elapsed());
            seen.failures.extend(failure);
        }
        tokio::time::sleep(PAUSE).await;
    }
}
