//! Opens a connection to an origin: finds its addresses, tries them, and shakes hands if it uses
//! TLS. All of that must fit into the connection timeout.
//!
//! The addresses are tried one after another, each a moment after the last, and the first that
//! accepts wins (RFC 8305 §5): one that drops packets costs a quarter of a second, once. Only the
//! address itself decides whether a node may connect to it, so the DNS cannot change its mind in
//! between.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::Host;
use model::limits::output::UNSENT_BYTES_MAX;
use ports::OriginError;
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::time::{self, Instant};
use tokio_util::either::Either;

use crate::pool::{Lane, fallback};
use crate::stream::{Plain, Relayed, Stream};

/// How long one address is tried alone (RFC 8305 §5).
const STAGGER: Duration = Duration::from_millis(250);

/// Connects to the origin of `lane` within `patience`, for requests to `host`. Also returns whether
/// the connection leads through a fallback.
pub(crate) async fn open(
    lane: &Lane,
    host: &Host,
    patience: Duration,
) -> Result<(Stream, bool), OriginError> {
    let due = Instant::now() + patience;
    if let Some(stream) = relayed(lane, due, patience).await? {
        return Ok((
            secure(lane, host, (None, Either::Right(stream)), due, patience).await?,
            false,
        ));
    }
    let opened = fallback::connect(lane, due, patience).await?;
    let is_fallback = opened.0.is_none();
    Ok((secure(lane, host, opened, due, patience).await?, is_fallback))
}

/// Shakes hands if the origin uses TLS.
async fn secure(
    lane: &Lane,
    host: &Host,
    (address, plain): (Option<IpAddr>, Plain),
    due: Instant,
    patience: Duration,
) -> Result<Stream, OriginError> {
    if !lane.to.tls {
        return Ok(Either::Left(plain));
    }
    match time::timeout_at(due, lane.ways.tls.secure(plain, &lane.to, host)).await {
        Ok(Ok(tls)) => Ok(Either::Right(Box::new(tls))),
        Ok(Err(why)) => {
            let why = format!("{}: {why}", lane.address);
            Err(match host.as_str() == lane.to.name {
                true => OriginError::Unreachable(why),
                false => OriginError::Misnamed(why),
            })
        }
        Err(_) => {
            address.into_iter().for_each(|address| lane.name.failed(address));
            let seconds = patience.as_secs();
            let why = format!("no TLS handshake with {} within {seconds} s", lane.address);
            Err(OriginError::Unconnected(why))
        }
    }
}

/// A connection through another node or a connector, if the origin needs one.
async fn relayed(
    lane: &Lane,
    due: Instant,
    timeout: Duration,
) -> Result<Option<Box<dyn Relayed>>, OriginError> {
    let to = &lane.to;
    let Some(relay) = lane.ways.relay.as_ref().filter(|_| to.is_tunnel() || !to.via.is_empty())
    else {
        return Ok(None);
    };
    match time::timeout_at(due, relay.open(&to.name, to.port, &to.via)).await {
        Ok(opened) => {
            opened.map_err(|why| OriginError::Unreachable(format!("{}: {why}", lane.address)))
        }
        Err(_) => {
            let why = format!("no connection to {} within {} s", lane.address, timeout.as_secs());
            Err(OriginError::Unconnected(why))
        }
    }
}

/// A TCP connection from this node, and the address that has accepted it.
pub(crate) async fn direct(
    lane: &Lane,
    due: Instant,
    timeout: Duration,
) -> Result<(IpAddr, TcpStream), OriginError> {
    let (address, tcp) = reach(lane, due, timeout).await?;
    // Without TCP_NODELAY, the end of a request would wait for the origin's delayed
    // acknowledgement.
    let _ = tcp.set_nodelay(true);
    // Otherwise the kernel buffers megabytes of an upload that the origin does not read.
    let _ = SockRef::from(&tcp).set_tcp_notsent_lowat(UNSENT_BYTES_MAX);
    lane.ways.congestion.apply(&tcp, address);
    Ok((address, tcp))
}

/// The first connection to one of the addresses.
async fn reach(
    lane: &Lane,
    due: Instant,
    patience: Duration,
) -> Result<(IpAddr, TcpStream), OriginError> {
    let late = |what: &str| {
        let seconds = patience.as_secs();
        OriginError::Unconnected(format!("{what} {} within {seconds} s", lane.address))
    };
    let addresses = match lane.name.addresses(due).await {
        Ok(Some(addresses)) => addresses,
        Ok(None) => return Err(late("the name lookup did not end for")),
        Err(why) => return Err(OriginError::Unreachable(format!("{}: {why}", lane.address))),
    };
    let mut waiting = addresses.into_iter();
    let mut trying = Vec::new();
    let mut attempts = FuturesUnordered::new();
    let mut refusal = format!("{}: its name has no address", lane.address);
    loop {
        match waiting.next() {
            Some(address) => {
                trying.push(address);
                attempts.push(attempt(lane, address));
            }
            None if attempts.is_empty() => return Err(OriginError::Unreachable(refusal)),
            None => {}
        }
        let next = if waiting.len() == 0 { due } else { due.min(Instant::now() + STAGGER) };
        match time::timeout_at(next, attempts.next()).await {
            Ok(Some((address, Ok(stream)))) => {
                // Those that began earlier and have not answered yet are slow or dead.
                let slow = trying.iter().take_while(|one| **one != address);
                slow.for_each(|slow| lane.name.failed(*slow));
                lane.name.worked(address);
                return Ok((address, stream));
            }
            Ok(Some((address, Err(why)))) => {
                trying.retain(|one| *one != address);
                lane.name.failed(address);
                refusal = why;
            }
            Err(_) if next == due => {
                trying.iter().for_each(|slow| lane.name.failed(*slow));
                return Err(late("no connection to"));
            }
            Ok(None) | Err(_) => {}
        }
    }
}

/// Connects to one address, if that is allowed.
async fn attempt(lane: &Lane, ip: IpAddr) -> (IpAddr, Result<TcpStream, String>) {
    let to = SocketAddr::new(ip, lane.to.port);
    let bounds = &lane.ways.bounds;
    let forbidden = |why| {
        lane.history.is_forbidden.store(true, Ordering::Relaxed);
        Err(format!("{} must not be asked: {why}", named(lane, to)))
    };
    if let Some(why) = bounds.forbid(to) {
        return (ip, forbidden(why));
    }
    let stream = match TcpStream::connect(to).await {
        Ok(stream) => stream,
        Err(error) => {
            let error = error.to_string();
            let why = error.split(" (os error").next().unwrap_or(&error);
            return (ip, Err(format!("{}: {why}", named(lane, to))));
        }
    };
    let here = stream.local_addr().ok();
    match here.and_then(|here| bounds.forbid_opened(here.ip(), to)) {
        Some(why) => (ip, forbidden(why)),
        None => (ip, Ok(stream)),
    }
}

/// The origin's name, with the address that it stands for.
fn named(lane: &Lane, address: SocketAddr) -> String {
    match lane.address == address.to_string() {
        true => lane.address.clone(),
        false => format!("{} ({address})", lane.address),
    }
}
