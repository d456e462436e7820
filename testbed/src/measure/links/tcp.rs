//! Plain TCP flows over the emulated links, as the baseline for Shoal's throughput.

use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, ensure};
use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::download::Transfers;
use crate::dialer::Dialer;

/// The kernel's names of congestion controllers.
pub(super) const BBR: &str = "bbr";
pub(super) const CUBIC: &str = "cubic";
const CHUNK_BYTES: usize = 256 * 1024;

/// The two ends of flows.
pub(super) struct Flows {
    pub(super) sender: Dialer,
    pub(super) receiver: Dialer,
}

impl Flows {
    /// Starts `count` downloads of `bytes`, each on a new connection with this congestion control.
    pub(super) fn start(&self, name: &str, count: usize, bytes: u64) -> anyhow::Result<Transfers> {
        let mut transfers = Transfers::default();
        for _ in 0..count {
            let socket = self.sender.socket()?;
            SockRef::from(&socket).set_tcp_congestion(name.as_bytes()).with_context(|| {
                format!("the kernel has no TCP with {name}: load it with `modprobe tcp_{name}`")
            })?;
            let (listener, receiver) = (socket.listen(1)?, self.receiver.clone());
            let address = listener.local_addr()?;
            transfers.spawn(|received| async move {
                tokio::select! {
                    outcome = receive(&receiver, address, bytes, &received) => outcome,
                    outcome = send(listener, bytes) => outcome,
                }
            });
        }
        Ok(transfers)
    }
}

async fn send(listener: TcpListener, bytes: u64) -> anyhow::Result<()> {
    let (mut stream, _) = listener.accept().await?;
    // A cancelled flow must not go on sending what is in its buffer.
    stream.set_zero_linger()?;
    let (chunk, mut left) = (vec![0; CHUNK_BYTES], bytes);
    while left > 0 {
        left -= stream.write(&chunk[..left.min(CHUNK_BYTES as u64) as usize]).await? as u64;
    }
    // The flow ends when the receiver has the last byte.
    std::future::pending().await
}

async fn receive(
    dialer: &Dialer,
    address: std::net::SocketAddr,
    bytes: u64,
    received: &AtomicU64,
) -> anyhow::Result<()> {
    let mut stream = dialer.connect(address).await?;
    let (mut chunk, mut left) = (vec![0; CHUNK_BYTES], bytes);
    while left > 0 {
        let read = stream.read(&mut chunk).await? as u64;
        ensure!(read > 0, "the TCP flow ended {left} bytes early");
        received.fetch_add(read, Ordering::Relaxed);
        left -= read;
    }
    Ok(())
}
