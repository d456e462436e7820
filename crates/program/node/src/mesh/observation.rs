//! Asks peers how they see this node, and answers them.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use follow::join_all;
use machine::Machine;
use model::test_switches::scaled;
use tokio::time::timeout;
use transport::{Links, PeerIdentity, Refused, Target};
use wire::codec;
use wire::hello::Kind;
use wire::observation::{CallBack, OBSERVE_BYTES_MAX, Observation, Observe};

/// How long a call back may take: three round trips, and a lost packet.
const CALL_BACK_TIMEOUT: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(4);

/// The observation of `peer`, if it makes one in time.
pub(crate) async fn ask(
    links: &Links,
    peer: &PeerIdentity,
    call_back: Option<CallBack>,
) -> Option<Observation> {
    let to = Target::Connected(peer.name.clone(), peer.instance);
    let request = codec::encode(&Observe { call_back });
    let response = links.call(&to, Kind::Observe, request, scaled(TIMEOUT)).await.ok()?;
    codec::decode(&response, OBSERVE_BYTES_MAX).ok()
}

/// Answers the `request` of a peer.
pub(super) async fn answer(
    links: &Links,
    from: &PeerIdentity,
    request: &[u8],
) -> Result<Bytes, Refused> {
    let Observe { call_back } =
        codec::decode(request, OBSERVE_BYTES_MAX).map_err(|error| Refused(error.to_string()))?;
    let sender = from.address.ip();
    let addresses = call_back.map(|it| [it.advertised, SocketAddr::new(sender, it.port)]);
    let calls = addresses.into_iter().flatten().map(|address| async move {
        let is_reached = timeout(scaled(CALL_BACK_TIMEOUT), links.reaches(from, address)).await;
        (is_reached == Ok(true)).then_some(address)
    });
    let reached = join_all(calls).await.into_iter().flatten().collect();
    let wall_unix_ms = u64::try_from(Machine.since_1970().as_millis()).unwrap_or(u64::MAX);
    Ok(codec::encode(&Observation { sender, reached, wall_unix_ms }))
}
