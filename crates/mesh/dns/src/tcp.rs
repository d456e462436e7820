//! Queries over connections, of which there are few at once, each for a short time.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use model::Network;
use model::limits::routing::{DNS_CONNECTIONS_EACH_MAX, DNS_CONNECTIONS_MAX};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::answer::Transport;
use crate::desk::Desk;

/// How long a client may take for a query, and to read the response.
const PATIENCE: Duration = Duration::from_secs(10);
/// Bytes of the longest query.
const QUERY_BYTES_MAX: usize = 4_096;
/// The pause after a connection that could not be accepted.
const PAUSE: Duration = Duration::from_millis(50);

/// Answers for as long as the future is polled.
pub(crate) async fn serve(listener: TcpListener, desk: Arc<Desk>) {
    let places = Arc::new(Semaphore::new(DNS_CONNECTIONS_MAX));
    let (guests, mut running) = (Guests::default(), JoinSet::new());
    loop {
        while running.try_join_next().is_some() {}
        let Ok(place) = places.clone().acquire_owned().await else { return };
        let Ok((mut stream, from)) = listener.accept().await else {
            sleep(PAUSE).await;
            continue;
        };
        let from = from.ip().to_canonical();
        let Some(guest) = guests.enter(from) else { continue };
        let desk = desk.clone();
        running.spawn(async move {
            let _place = (place, guest);
            while timeout(PATIENCE, exchange(&mut stream, from, &desk)).await == Ok(Some(())) {}
        });
    }
}

/// Reads one query and sends its response. None if the connection is of no more use.
async fn exchange(stream: &mut TcpStream, from: IpAddr, desk: &Desk) -> Option<()> {
    let length = usize::from(stream.read_u16().await.ok()?);
    let mut query = vec![0; Some(length).filter(|length| *length <= QUERY_BYTES_MAX)?];
    stream.read_exact(&mut query).await.ok()?;
    let response = desk.answer(&query, from, Transport::Tcp)?;
    let length = u16::try_from(response.len()).ok()?;
    stream.write_all(&[&length.to_be_bytes()[..], &response].concat()).await.ok()
}

/// The number of connections of each network.
#[derive(Clone, Default)]
struct Guests(Arc<Mutex<HashMap<Network, usize>>>);

/// A connection, as long as it is counted.
struct Guest {
    guests: Guests,
    network: Network,
}

impl Guests {
    /// Counts a connection, unless its network has too many.
    fn enter(&self, from: IpAddr) -> Option<Guest> {
        let network = Network::of(from);
        let mut all = self.0.lock();
        let count = all.entry(network).or_default();
        if *count >= DNS_CONNECTIONS_EACH_MAX && !from.is_loopback() {
            return None;
        }
        *count += 1;
        Some(Guest { guests: self.clone(), network })
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        let mut all = self.guests.0.lock();
        if let Some(count) = all.get_mut(&self.network) {
            *count -= 1;
            if *count == 0 {
                all.remove(&self.network);
            }
        }
    }
}
