//! Opens a connection to an origin: finds its addresses, tries them, and shakes hands if it uses
//! TLS. All of that must fit into the connection timeout.
//!
//! The addresses are tried one after another, each a moment after the last, and the first that
//! accepts wins (RFC 8305 §5): one that drops packets costs a quarter of a second, once. Only the
//! address itself decides whether a node may connect to it, so the DNS cannot change its mind in
//! between.

use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::stream::{self, FusedStream, FuturesUnordered};
use futures_util::{FutureExt, StreamExt};
use model::Host;
use model::limits::output::UNSENT_BYTES_MAX;
use model::limits::tunnels::TUNNEL_IDLE;
use ports::OriginError;
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::time::{self, Instant};
use tokio_util::either::Either;

use crate::affinity::Owner;
use crate::destination::Purpose;
use crate::pool::{Lane, fallback};
use crate::stream::{Plain, Relayed, Stream};

/// How long one address is tried alone (RFC 8305 §5).
const STAGGER: Duration = Duration::from_millis(250);

/// How long a relayed connection gets requests. Its other end resolves the name, and only for new
/// connections.
const RELAYED_AGE_MAX: Duration = Duration::from_secs(60);

/// Until when a connection gets requests.
#[derive(Clone, Copy)]
pub(crate) struct Validity {
    /// That of the origin's name.
    generation: u64,
    until: Option<Instant>,
    is_fallback: bool,
}

impl Validity {
    /// One that a viewer has authenticated has no maximum age.
    pub(crate) fn holds(&self, lane: &Lane, owner: Owner) -> bool {
        self.generation == lane.name.generation()
            && self.until.is_none_or(|until| owner != Owner::Shared || Instant::now() < until)
            && (!self.is_fallback || lane.history.known().fallback().is_some())
    }
}

/// Connects to the origin of `lane` within `patience`, for requests to `host`.
pub(crate) async fn open(
    lane: &Lane,
    host: &Host,
    patience: Duration,
) -> Result<(Stream, Validity), OriginError> {
    if let Some(relay) = lane.ways.relay.as_ref().filter(|_| !lane.to.via.is_empty()) {
        relay.wait_for_restart(&lane.to.via).await;
    }
    let due = Instant::now() + patience;
    let until = Some(Instant::now() + RELAYED_AGE_MAX);
    let generation = lane.name.generation();
    // A connector has a connection timeout of its own, and its line may be silent for a while.
    let extra = if lane.to.is_tunnel() { TUNNEL_IDLE } else { Duration::ZERO };
    if let Some(stream) = relayed(lane, due + extra, patience + extra).await? {
        let opened = (None, Either::Right(stream));
        let stream = secure(lane, host, opened, due + extra, patience + extra).await?;
        return Ok((stream, Validity { generation, until, is_fallback: false }));
    }
    let opened = fallback::connect(lane, due, patience).await?;
    let validity = match opened.0 {
        Some(to) => {
            Validity { generation: lane.name.generation_of(to), until: None, is_fallback: false }
        }
        None => Validity { generation: lane.name.generation(), until, is_fallback: true },
    };
    Ok((secure(lane, host, opened, due, patience).await?, validity))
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
    let Some(relay) = lane.ways.relay.as_ref().filter(|_| !to.has_address() || !to.via.is_empty())
    else {
        return Ok(None);
    };
    match time::timeout_at(
        due,
        relay.open(&to.name, to.port, &to.via, lane.purpose == Purpose::WebSockets),
    )
    .await
    {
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
    // Once all have had their turn, the name is looked up again: it may have moved.
    let others = async {
        let mut all = lane.name.addresses_anew(due).await;
        all.retain(|it| !addresses.contains(it));
        stream::iter(all)
    };
    let mut waiting = pin!(stream::iter(addresses.clone()).chain(others.flatten_stream()).fuse());
    let mut next_at = Instant::now();
    let mut trying: Vec<IpAddr> = Vec::new();
    let mut attempts = FuturesUnordered::new();
    let mut refusal = format!("{}: its name has no address", lane.address);
    loop {
        if waiting.is_terminated() && attempts.is_empty() {
            return Err(OriginError::Unreachable(refusal));
        }
        let has_more = !waiting.is_terminated();
        let next = async {
            // A timer rounds up to the next millisecond.
            if next_at > Instant::now() {
                time::sleep_until(next_at).await;
            }
            waiting.next().await
        };
        tokio::select! {
            biased;
            Some((address, outcome)) = attempts.next() => match outcome {
                Ok(stream) => {
                    // Those that began earlier and have not answered yet are slow or dead.
                    let slow = trying.iter().take_while(|one| **one != address);
                    slow.for_each(|slow| lane.name.failed(*slow));
                    lane.name.worked(address);
                    return Ok((address, stream));
                }
                Err(why) => {
                    trying.retain(|one| *one != address);
                    lane.name.failed(address);
                    refusal = why;
                    next_at = Instant::now();
                }
            },
            address = next, if has_more => {
                trying.extend(address);
                attempts.extend(address.map(|address| attempt(lane, address)));
                next_at = Instant::now() + STAGGER;
            }
            () = time::sleep_until(due) => {
                trying.iter().for_each(|slow| lane.name.failed(*slow));
                return Err(late("no connection to"));
            }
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
