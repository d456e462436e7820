//! The origin of tests that decide every byte: a script makes its replies. It shares no code with
//! the node's own HTTP.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use serde::Deserialize;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_util::task::AbortOnDropHandle;

use crate::conformance::message::{Body, Head, Reader};

/// How long an origin that stalls does nothing.
const STALL: Duration = Duration::from_secs(30);

/// A request as it came.
#[derive(Clone, Debug)]
pub(crate) struct Received {
    pub(crate) head: Head,
    pub(crate) body: Body,
}

/// What the origin does about a request.
pub(crate) struct Reply {
    pub(crate) delay: Duration,
    pub(crate) bytes: Vec<u8>,
    pub(crate) then: Then,
}

/// What the origin does after the bytes of a reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Then {
    /// Closes the connection.
    Close,
    /// Keeps it open and takes the next request.
    Keep,
    /// Keeps it open and says nothing more.
    Stall,
}

type Script = Arc<dyn Fn(Received) -> Reply + Send + Sync>;

/// The server. It stops when it is dropped.
pub(crate) struct ScriptedOrigin {
    pub(crate) address: SocketAddr,
    _listener: AbortOnDropHandle<()>,
}

impl ScriptedOrigin {
    /// Starts it on a free port.
    pub(crate) async fn start(
        script: impl Fn(Received) -> Reply + Send + Sync + 'static,
    ) -> Result<ScriptedOrigin> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let address = listener.local_addr()?;
        let script: Script = Arc::new(script);
        let accept = async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                // A connection that breaks is the node's business.
                while connections.try_join_next().is_some() {}
                connections.spawn(serve(stream, script.clone()));
            }
        };
        Ok(ScriptedOrigin { address, _listener: AbortOnDropHandle::new(tokio::spawn(accept)) })
    }
}

async fn serve(stream: TcpStream, script: Script) -> Result<()> {
    let mut reader = Reader::new(stream);
    while let Some(head) = reader.head().await? {
        if head.field("expect").is_some() {
            reader.stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n").await?;
        }
        let body = reader.request_body(&head).await;
        let Reply { delay, bytes, then } = script(Received { head, body });
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        reader.stream.write_all(&bytes).await?;
        match then {
            Then::Keep => continue,
            Then::Close => reader.stream.shutdown().await?,
            Then::Stall => tokio::time::sleep(STALL).await,
        }
        break;
    }
    Ok(())
}
