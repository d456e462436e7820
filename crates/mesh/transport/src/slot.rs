//! The connection state of one address and lane: never dialled, dialling, up, or down until the
//! next attempt.
//!
//! The state is a watch channel. The first caller that finds a dial due starts it, and all others
//! wait for the same result. While a peer is down, calls fail at once until the next attempt is
//! due.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use model::NodeName;
use model::limits::{REDIAL_FIRST, REDIAL_MAX};
use quinn::ConnectionError;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use wire::hello::Kind;

use crate::channel::Channel;
use crate::code;
use crate::credit::Outbox;
use crate::error::LinkError;
use crate::identity::PeerIdentity;
use crate::pulse::Pulse;

/// A connection that we opened, and its peer.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) connection: quinn::Connection,
    pub(crate) peer: PeerIdentity,
    /// Detects a silent peer, on lanes where answers may take long.
    pub(crate) pulse: Option<Pulse>,
    /// Flow control for large bodies, if the connection has it.
    pub(crate) outbox: Option<Arc<Outbox>>,
}

impl Link {
    /// Opens a stream; waits while the peer's limit of streams is reached.
    pub(crate) async fn open(&self, kind: Kind) -> Result<Channel, LinkError> {
        let (send, receive) = self.connection.open_bi().await.map_err(LinkError::Lost)?;
        let listener = self.pulse.as_ref().and_then(Pulse::listener);
        let mut channel = Channel::opened(send, receive, self.connection.rtt(), listener);
        channel.sender.begin(kind);
        channel.receiver.outbox = self.outbox.clone();
        Ok(channel)
    }

    /// Waits until the connection ends, and watches for signs of life meanwhile.
    pub(crate) async fn tend(&self) -> ConnectionError {
        let listening = async {
            match &self.pulse {
                Some(pulse) => pulse.listen(&self.connection).await,
                None => std::future::pending().await,
            }
        };
        let reporting = async {
            if let Some(outbox) = &self.outbox
                && outbox.send(&self.connection).await.is_err()
                && self.connection.close_reason().is_none()
            {
                // Large bodies would wait for ever.
                self.connection.close(code::MALFORMED, b"flow control has ended");
            }
            self.connection.closed().await
        };
        tokio::select! {
            biased;
            end = self.connection.closed() => end,
            end = reporting => end,
            never = listening => match never {},
        }
    }
}

/// The state of one address and lane.
#[derive(Debug)]
pub(crate) struct Slot {
    state: watch::Sender<State>,
    /// Gossip messages that wait for the connection.
    pub(crate) casts: OnceLock<mpsc::Sender<Bytes>>,
}

#[derive(Debug)]
enum State {
    Fresh,
    Dialling,
    Up(Arc<Link>),
    Down { until: Instant, past: Past, error: LinkError },
}

/// What is known of an address from earlier dials.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Past {
    /// Failed dials since the last successful one.
    pub(crate) failures: u32,
    /// The node that last answered there.
    pub(crate) name: Option<NodeName>,
}

impl Past {
    /// The history after one more failure, and the pause before the next attempt.
    pub(crate) fn failed(self) -> (Past, Duration) {
        let pause = model::duration::back_off(REDIAL_FIRST, self.failures, REDIAL_MAX);
        (Past { failures: self.failures.saturating_add(1), ..self }, pause)
    }
}

impl Slot {
    pub(crate) fn new() -> Slot {
        Slot { state: watch::Sender::new(State::Fresh), casts: OnceLock::new() }
    }

    /// The connection, if it is open.
    pub(crate) fn open(&self) -> Option<Arc<Link>> {
        match &*self.state.borrow() {
            state @ State::Up(link) => state.is_settled().then(|| Arc::clone(link)),
            State::Fresh | State::Dialling | State::Down { .. } => None,
        }
    }

    /// Marks the slot as dialling if an attempt is due; the caller must then dial.
    pub(crate) fn claim(&self, now: Instant) -> Option<Past> {
        let mut claimed = None;
        self.state.send_if_modified(|state| {
            claimed = match state {
                State::Fresh => Some(Past::default()),
                State::Down { until, past, .. } if *until <= now => Some(past.clone()),
                State::Down { .. } | State::Dialling | State::Up(_) => None,
            };
            if claimed.is_some() {
                *state = State::Dialling;
            }
            claimed.is_some()
        });
        claimed
    }

    /// Waits for the connection, or for the reason why there is none.
    pub(crate) async fn outcome(&self) -> Result<Arc<Link>, LinkError> {
        let mut states = self.state.subscribe();
        let settled = states.wait_for(|state| state.is_settled()).await;
        match &*settled.expect("the slot itself holds the sender") {
            State::Up(link) => Ok(Arc::clone(link)),
            State::Down { error, .. } => Err(error.clone()),
            State::Fresh | State::Dialling => unreachable!("not settled"),
        }
    }

    /// The dial succeeded.
    pub(crate) fn rise(&self, link: Arc<Link>) {
        self.state.send_replace(State::Up(link));
    }

    /// The dial failed, or the link is lost; the next dial may start at `until`.
    pub(crate) fn fall(&self, error: LinkError, until: Instant, past: Past) {
        self.state.send_replace(State::Down { until, past, error });
    }

    /// Whether the slot can be removed.
    pub(crate) fn is_idle(&self) -> bool {
        match &*self.state.borrow() {
            State::Fresh | State::Down { .. } => true,
            State::Dialling | State::Up(_) => false,
        }
    }
}

impl State {
    fn is_settled(&self) -> bool {
        match self {
            State::Fresh | State::Dialling => false,
            // A connection that has just closed is about to be marked as down.
            State::Up(link) => link.connection.close_reason().is_none(),
            State::Down { .. } => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit() {
        let mut past = Past::default();
        let mut pauses = Vec::new();
        for _ in 0..40 {
            let (next, pause) = past.failed();
            pauses.push(pause);
            past = next;
        }
        assert_eq!(pauses[..3], [REDIAL_FIRST, REDIAL_FIRST * 2, REDIAL_FIRST * 4]);
        assert!(pauses[2..].iter().all(|pause| *pause == REDIAL_MAX));
    }

    #[tokio::test]
    async fn one_claims_and_a_failure_holds_until_its_time() {
        let slot = Slot::new();
        let now = Instant::now();
        assert_eq!(slot.claim(now), Some(Past::default()));
        assert_eq!(slot.claim(now), None);
        let past = Past { failures: 1, name: None };
        slot.fall(LinkError::Deadline, now + REDIAL_FIRST, past.clone());
        assert_eq!(slot.claim(now), None);
        assert!(matches!(slot.outcome().await, Err(LinkError::Deadline)));
        assert_eq!(slot.claim(now + REDIAL_FIRST), Some(past));
        assert!(!slot.is_idle());
    }
}
