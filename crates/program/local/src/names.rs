//! Asks a name server for an address, as the resolver of a viewer does.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tokio::net::UdpSocket;
use tokio::time::timeout;

/// Bytes of a header with one question (RFC 1035 §4.1.1).
const HEADER: [u8; 12] = [7, 7, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0];
/// Type A, class IN.
const ADDRESS: [u8; 4] = [0, 1, 0, 1];
/// Bytes of a record whose name is a pointer, and whose data is an address.
const RECORD_BYTES: usize = 16;

/// The first address of `host`, and for how long that is valid.
pub async fn resolve(
    server: SocketAddr,
    host: &str,
    patience: Duration,
) -> Result<(Ipv4Addr, Duration)> {
    let mut query = HEADER.to_vec();
    for label in host.split('.') {
        query.push(u8::try_from(label.len())?);
        query.extend_from_slice(label.as_bytes());
    }
    query.push(0);
    query.extend_from_slice(&ADDRESS);
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    socket.connect(server).await?;
    socket.send(&query).await?;
    let mut answer = [0; 512];
    let length = timeout(patience, socket.recv(&mut answer)).await??;
    let (code, count) = (answer[3] & 15, answer[7]);
    ensure!(code == 0 && count > 0, "no address of {host}, code {code}");
    let record = answer[..length].get(query.len()..query.len() + RECORD_BYTES);
    let record = record.context("an answer without a record")?;
    let (ttl, address): ([u8; 4], [u8; 4]) = (record[6..10].try_into()?, record[12..].try_into()?);
    Ok((address.into(), Duration::from_secs(u32::from_be_bytes(ttl).into())))
}
