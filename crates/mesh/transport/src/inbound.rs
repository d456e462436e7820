//! Connections that peers open to us: their hello, then their streams.
//!
//! Only the kind of a stream is read before it is known that this peer may open it. Malformed data
//! ends its stream, or the connection if it is the hello, and nothing else.

use std::iter;
use std::sync::Arc;

use futures_util::FutureExt;
use model::limits::{CASTS_MAX, GUESTS_MAX, HANDSHAKE, STREAMS_MAX};
use quinn::{Connection, ConnectionError, Endpoint, Incoming, RecvStream};
use tokio::select;
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinSet};
use tokio::time::timeout;
use tracing::{debug, info, warn};
use wire::hello::{Kind, Shape};
use wire::tunnel::TUNNEL_ALPN;

use crate::batch::Batch;
use crate::channel::{Channel, Receiver, Verdict};
use crate::credit::{self, Inbox};
use crate::enrol::{self, Porch};
use crate::error::{LinkError, Refused};
use crate::greet::{self, Acquaintance};
use crate::identity::{PeerIdentity, canonical};
use crate::join::message;
use crate::presence::{Left, Presence};
use crate::service::Service;
use crate::tunnel::Applicant;
use crate::window::Budget;
use crate::{code, gossip, tls};

/// Streams that share a task, and so one thread: about a millisecond of work.
const BATCH_STREAMS_MAX: usize = 16;

/// The accepting side.
pub(crate) struct Host {
    pub(crate) presence: Arc<Presence>,
    pub(crate) service: Arc<dyn Service>,
    /// For machines without a certificate.
    pub(crate) porch: Porch,
    pub(crate) send_windows: Arc<Budget>,
    /// For what connectors send.
    pub(crate) receive_windows: Arc<Budget>,
}

impl Host {
    /// Accepts connections until the endpoint closes.
    pub(crate) async fn listen(self: Arc<Self>, endpoint: Endpoint) {
        let mut guests = JoinSet::new();
        loop {
            let incoming = select! {
                biased;
                Some(ended) = guests.join_next() => {
                    note_panic(ended);
                    continue;
                }
                incoming = endpoint.accept() => incoming,
            };
            let Some(incoming) = incoming else {
                return;
            };
            if guests.len() >= GUESTS_MAX {
                incoming.refuse();
            } else if guests.len() >= GUESTS_MAX / 2 && !incoming.remote_address_validated() {
                // Many connections may come from one sender with forged addresses, so they must
                // prove theirs. `retry` fails only for an address that is validated already.
                let _ = incoming.retry();
            } else {
                guests.spawn(Arc::clone(&self).guest(incoming));
            }
        }
    }

    /// One connection, from its handshake to its end.
    async fn guest(self: Arc<Self>, incoming: Incoming) {
        let address = incoming.remote_address();
        let greeted = async {
            let connection = incoming.await.map_err(LinkError::Lost)?;
            if connection.peer_identity().is_none() {
                return Ok((connection, None));
            }
            let acquaintance = greet::receive(&self.presence.us, &connection).await?;
            Ok((connection, Some(acquaintance)))
        };
        match timeout(HANDSHAKE, greeted).await.unwrap_or(Err(LinkError::Deadline)) {
            Ok((connection, Some(acquaintance))) => self.entertain(connection, acquaintance).await,
            Ok((connector, None)) if message::alpn(&connector) == TUNNEL_ALPN => {
                if let Some(applicant) =
                    Applicant::read(connector, self.receive_windows.clone()).await
                {
                    self.service.connector(applicant).await;
                }
            }
            Ok((stranger, None)) => enrol::receive(&self.porch, &self.service, stranger).await,
            Err(LinkError::Unwelcome { text, .. }) => warn!(%address, "connection refused: {text}"),
            Err(LinkError::Lost(end)) => match code::distrust(&end) {
                Some(why) => info!(%address, reason = %end, "connection refused: {why}"),
                // Usually a peer that has given up dialling by now.
                None => debug!(%address, reason = %end, "connection ended before the hello"),
            },
            Err(other) => debug!(%address, reason = %other, "connection ended before the hello"),
        }
    }

    async fn entertain(self: Arc<Self>, connection: Connection, guest: Acquaintance) {
        tls::welcome(&connection);
        let stay = self.presence.register(&guest);
        let guest = Arc::new(guest);
        let end = select! {
            end = self.streams(&connection, &guest) => end,
            Refused(text) = self.presence.outstayed(&guest.peer) => {
                warn!(peer = %guest.peer.name, "connection closed: {text}");
                connection.close(code::UNWELCOME, text.as_bytes());
                connection.closed().await
            }
        };
        let (name, address) = (&guest.peer.name, &guest.peer.address);
        if let ConnectionError::ApplicationClosed(close) = &end
            && close.error_code == code::UNWELCOME
        {
            let text = String::from_utf8_lossy(&close.reason);
            warn!(peer = %name, %address, "the peer refused the connection: {text:?}");
        }
        if stay.is_some_and(|stay| stay.leave() == Left::ForGood) && code::is_loss(&end) {
            self.presence.report(name);
        }
    }

    async fn streams(
        self: &Arc<Self>,
        connection: &Connection,
        guest: &Arc<Acquaintance>,
    ) -> ConnectionError {
        let inbox = credit::is_used(guest.lane).then(|| Inbox::new(Arc::clone(&self.send_windows)));
        let two_way = accept_all(
            STREAMS_MAX,
            || connection.accept_bi(),
            |(send, receive)| {
                let mut channel = Channel::accepted(send, receive);
                channel.sender.inbox = inbox.clone();
                Arc::clone(self).two_way(Arc::clone(guest), connection.clone(), channel)
            },
        );
        let one_way = async {
            if let Some(inbox) = &inbox {
                if inbox.receive(connection).await.is_err() && connection.close_reason().is_none() {
                    connection.close(code::MALFORMED, b"flow control has ended");
                }
                return connection.closed().await;
            }
            let serve = |receive| Arc::clone(self).one_way(Arc::clone(guest), receive);
            accept_all(CASTS_MAX, || connection.accept_uni(), serve).await
        };
        select! {
            biased;
            end = two_way => end,
            end = one_way => end,
        }
    }

    async fn two_way(
        self: Arc<Self>,
        guest: Arc<Acquaintance>,
        connection: Connection,
        mut channel: Channel,
    ) {
        let served = async {
            let kind = channel.receiver.kind().await?;
            if let Err(Refused(reason)) = self.admit(&guest, kind) {
                debug!(peer = %guest.peer.name, %kind, reason, "stream refused");
                return Box::pin(channel.sender.refuse(&reason)).await;
            }
            match kind.shape() {
                Shape::Call => {
                    // A connection outlasts a change of the peer's address.
                    let address = canonical(connection.remote_address());
                    let from = PeerIdentity { address, ..guest.peer.clone() };
                    Box::pin(self.answer(from, kind, channel)).await
                }
                Shape::Channel => {
                    channel.sender.admit();
                    self.service.channel(guest.peer.clone(), kind, channel).await;
                    Ok(())
                }
                Shape::Cast => Err(LinkError::Malformed),
            }
        };
        if let Err(error) = served.await {
            debug!(peer = %guest.peer.name, %error, "stream ended early");
        }
    }

    async fn answer(
        &self,
        from: PeerIdentity,
        kind: Kind,
        channel: Channel,
    ) -> Result<(), LinkError> {
        let Channel { mut sender, mut receiver } = channel;
        let request = receiver.message().await?;
        let stopped = sender.stopped();
        let answered = select! {
            biased;
            answered = self.service.call(from, kind, request) => answered,
            () = stopped => return Err(LinkError::Stopped),
        };
        match answered {
            Ok(answer) => {
                sender.admit();
                sender.message(answer).await
            }
            Err(Refused(reason)) => sender.refuse(&reason).await,
        }
    }

    async fn one_way(self: Arc<Self>, guest: Arc<Acquaintance>, receive: RecvStream) {
        let mut receiver = Receiver::new(receive, Some(Verdict::Admitted));
        let heard = async {
            let kind = receiver.kind().await?;
            self.admit(&guest, kind).map_err(|Refused(reason)| LinkError::Refused(reason))?;
            if kind.shape() != Shape::Cast {
                return Err(LinkError::Malformed);
            }
            let deliver = |message| self.service.cast(guest.peer.clone(), message);
            gossip::receive(receiver, &guest.peer, deliver).await
        };
        if let Err(error) = heard.await {
            debug!(peer = %guest.peer.name, %error, "message dropped");
        }
    }

    /// Checks whether a peer may open a stream. A pure edge may never send Raft messages, whatever
    /// the service says.
    fn admit(&self, guest: &Acquaintance, kind: Kind) -> Result<(), Refused> {
        let Acquaintance { peer, lane, .. } = guest;
        if kind.lane() != *lane {
            return Err(Refused(format!("{kind} does not travel on the {lane} lane")));
        }
        if kind == Kind::Raft && !peer.tiers.may_vote() {
            let text = format!("{} is certified for {} and may not vote", peer.name, peer.tiers);
            return Err(Refused(text));
        }
        self.service.admit(peer, kind)
    }
}

/// Serves up to `max` streams at once, in batches. The end of one wakes nobody below that.
async fn accept_all<S, A, T>(
    max: usize,
    accept: impl Fn() -> A,
    serve: impl Fn(S) -> T,
) -> ConnectionError
where
    A: Future<Output = Result<S, ConnectionError>>,
    T: Future<Output = ()> + Send + 'static,
{
    let (mut batches, places) = (JoinSet::new(), Arc::new(Semaphore::new(max)));
    let next = || async {
        let place = Arc::clone(&places).acquire_owned().await;
        accept().await.map(|stream| (stream, place))
    };
    loop {
        let first = match next().await {
            Ok(first) => first,
            Err(end) => return end,
        };
        // An error comes again in the next round.
        let waiting = iter::from_fn(|| next().now_or_never()?.ok());
        let streams = iter::once(first).chain(waiting).take(BATCH_STREAMS_MAX);
        let jobs = streams.map(|(stream, place)| serve(stream).map(|()| drop(place)));
        batches.spawn(jobs.collect::<Batch<_>>());
        // A batch reports the panics of its jobs itself.
        while batches.try_join_next().is_some() {}
    }
}

fn note_panic(ended: Result<(), JoinError>) {
    if let Err(ended) = ended
        && ended.is_panic()
    {
        debug!(%ended, "a task of a connection panicked");
    }
}
