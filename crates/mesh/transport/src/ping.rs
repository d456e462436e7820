//! Measures the RTT to nodes without a certificate or a connection.
//!
//! A QUIC server answers a packet of an unknown version with Version Negotiation, which repeats the
//! packet's connection IDs (RFC 9000 §6.1). That costs it no state and no cryptography.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout_at};

/// Samples for each node. Only the lowest counts, so a busy machine must be slow in all of them to
/// seem far.
const ROUNDS_MAX: usize = 40;
/// Samples if one of the nodes is near.
const ROUNDS_MIN: usize = 3;
/// No divisor of the 100 ms after which a container's CPU quota is renewed.
const INTERVAL: Duration = Duration::from_millis(57);
/// A long header with a reserved version (RFC 9000 §15), and the length of the connection ID.
const REQUEST: [u8; 6] = [0xc0, 0x1a, 0x2a, 0x3a, 0x4a, 16];
/// Version 0, an empty connection ID, and the length of ours.
const RESPONSE: [u8; 6] = [0, 0, 0, 0, 0, 16];
/// Servers drop shorter packets (RFC 9000 §5.2.2).
const PACKET_BYTES: usize = 1200;

/// The index of the nearest of `nodes` with its RTT; none if no node answers. Ends early if one is
/// within `near`. A random `nonce` keeps others from answering for them.
///
/// Sends from `listen` if that is free, so that the packets take the path of the node's own.
pub async fn nearest(
    listen: SocketAddr,
    nodes: &[SocketAddr],
    near: Duration,
    nonce: u128,
) -> io::Result<Option<(usize, Duration)>> {
    let socket = UdpSocket::bind(&[listen, (listen.ip(), 0).into()][..]).await?;
    let mut sent = Vec::new();
    let mut nearest: Option<(usize, Duration)> = None;
    for round in 1..=ROUNDS_MAX {
        for (index, node) in nodes.iter().enumerate() {
            let packet = request(nonce ^ sent.len() as u128);
            sent.push((index, Instant::now()));
            // A node to which there is no route is like one that does not answer.
            drop(socket.send_to(&packet, node).await);
        }
        let end = Instant::now() + INTERVAL;
        let mut packet = [0; 64];
        while Instant::now() < end
            && let Ok(received) = timeout_at(end, socket.recv(&mut packet)).await
        {
            let id = received.ok().and_then(|bytes| response_id(&packet[..bytes]));
            let request = id.and_then(|id| sent.get(usize::try_from(id ^ nonce).ok()?));
            let sample = request.map(|(index, at)| (*index, at.elapsed()));
            nearest = nearest.into_iter().chain(sample).min_by_key(|(_, rtt)| *rtt);
        }
        if round >= ROUNDS_MIN && nearest.is_some_and(|(_, rtt)| rtt <= near) {
            break;
        }
    }
    Ok(nearest)
}

fn request(id: u128) -> Vec<u8> {
    let mut packet = [&REQUEST[..], &id.to_be_bytes()].concat();
    packet.resize(PACKET_BYTES, 0);
    packet
}

fn response_id(packet: &[u8]) -> Option<u128> {
    let id = packet.get(1..)?.strip_prefix(&RESPONSE)?.first_chunk()?;
    Some(u128::from_be_bytes(*id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::JoinListener;
    use crate::tests::fixture::{anywhere, now};

    #[tokio::test]
    async fn quic_server_answers_and_silent_node_is_skipped() {
        let silent = UdpSocket::bind(anywhere()).await.unwrap();
        let server = JoinListener::bind(anywhere(), now()).unwrap();
        let nodes = [silent.local_addr().unwrap(), server.local_addr()];
        let found = nearest(server.local_addr(), &nodes, Duration::MAX, 7).await.unwrap();
        assert_eq!(found.unwrap().0, 1);
    }

    #[tokio::test]
    async fn node_that_is_mostly_slow_is_still_near() {
        const STALL: Duration = Duration::from_millis(400);
        let node = UdpSocket::bind(anywhere()).await.unwrap();
        let nodes = [node.local_addr().unwrap()];
        let answer = async {
            let mut packet = [0; PACKET_BYTES];
            for count in 0..=ROUNDS_MAX {
                let (_, from) = node.recv_from(&mut packet).await.unwrap();
                if count < ROUNDS_MIN {
                    tokio::time::sleep(STALL).await;
                }
                let response = [&[0x80][..], &RESPONSE, &packet[6..22]].concat();
                node.send_to(&response, from).await.unwrap();
            }
        };
        tokio::select! {
            biased;
            found = nearest(anywhere(), &nodes, STALL / 2, 7) => {
                assert!(found.unwrap().unwrap().1 < STALL);
            }
            () = answer => panic!("too many packets"),
        }
    }
}
