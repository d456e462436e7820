//! The protocol between commands and the daemon: one JSON object per line over a socket in the
//! state directory, and one line as the answer.

use std::time::Duration;

use anyhow::{Context, bail};
use local::Counters;
use model::NodeName;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::sync::Mutex;

use crate::fault::Fault;
use crate::processes::Condition;
use crate::scene::Scene;

/// The maximum length of a line in bytes.
pub(crate) const LINE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// A request to the daemon.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "ask")]
pub(crate) enum Ask {
    /// The [`Condition`] of each node, and the active faults.
    Roll,
    /// Inject a fault.
    Inject { fault: Fault, whom: Vec<String>, last_ms: Option<u64> },
    /// End one fault, or all.
    Heal { id: Option<u64> },
    /// Change the content of these paths; returns their new versions.
    Raise { paths: Vec<String> },
    /// Set the tags and the length of responses for this path.
    Tag { path: String, keys: Vec<String>, bytes: usize },
    /// The number of requests to all origins.
    OriginRequests,
    /// The resources that each node's process uses.
    Resources,
    /// The bytes sent between members since the start.
    Traffic,
    /// The [`LinkState`] of each direction between regions.
    Links,
    /// Stop everything.
    Down,
}

/// The condition of all nodes, and the active faults.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Roll {
    pub(crate) conditions: Vec<(NodeName, Condition)>,
    pub(crate) faults: Vec<Active>,
}

/// An active fault.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Active {
    pub(crate) id: u64,
    pub(crate) fault: Fault,
    pub(crate) whom: Vec<NodeName>,
}

/// One direction between two regions, and its packets since the start.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LinkState {
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) delay: Duration,
    pub(crate) tcp: Counters,
    pub(crate) udp: Counters,
}

/// The resources that a node's process uses.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Usage {
    pub(crate) memory_kib: u64,
    pub(crate) descriptors: u64,
    pub(crate) sockets: u64,
    pub(crate) threads: u64,
    /// Processor time since its start, in hundredths of a second.
    pub(crate) ticks: u64,
}

/// The answer of the daemon.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Answer {
    Well(Value),
    Refused(String),
}

/// A connection to the daemon.
pub(crate) struct Control {
    stream: Mutex<BufReader<UnixStream>>,
}

impl Control {
    pub(crate) async fn open(scene: &Scene) -> anyhow::Result<Control> {
        let socket = scene.state.join("control");
        let stream = UnixStream::connect(&socket).await.with_context(|| {
            format!(
                "the daemon of {} is gone (clean up with `testbed down`)",
                scene.state.display()
            )
        })?;
        Ok(Control { stream: Mutex::new(BufReader::new(stream)) })
    }

    pub(crate) async fn ask<T: DeserializeOwned>(&self, ask: &Ask) -> anyhow::Result<T> {
        let mut line = serde_json::to_vec(ask)?;
        line.push(b'\n');
        let mut stream = self.stream.lock().await;
        stream.get_mut().write_all(&line).await?;
        let mut answer = String::new();
        stream.read_line(&mut answer).await?;
        match serde_json::from_str(&answer).context("the daemon hung up")? {
            Answer::Well(value) => Ok(serde_json::from_value(value)?),
            Answer::Refused(why) => bail!(why),
        }
    }

    /// Injects a fault, and returns its id.
    pub(crate) async fn inject(
        &self,
        fault: Fault,
        whom: Vec<String>,
        last: Option<Duration>,
    ) -> anyhow::Result<u64> {
        let last_ms = last.map(|last| u64::try_from(last.as_millis()).unwrap_or(u64::MAX));
        self.ask(&Ask::Inject { fault, whom, last_ms }).await
    }

    /// Ends faults, and returns how many. One that has already ended, or never existed, is not
    /// counted.
    pub(crate) async fn heal(&self, id: Option<u64>) -> anyhow::Result<usize> {
        self.ask(&Ask::Heal { id }).await
    }

    pub(crate) async fn raise(&self, paths: Vec<String>) -> anyhow::Result<Vec<u64>> {
        self.ask(&Ask::Raise { paths }).await
    }
}
