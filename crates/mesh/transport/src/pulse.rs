//! Detects a silent peer while answers from it are awaited, long before QUIC closes the connection.
//!
//! QUIC closes a silent connection only after 1.5 s or three probes, since a new one is expensive.
//! A request that waits for an answer should go to the next peer much earlier. So while streams of
//! a connection wait, its pulse counts incoming packets. After a moment without any, it sends
//! datagrams that the peer must acknowledge (RFC 9221); if there is still nothing, the peer counts
//! as silent.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use model::limits::{PULSE_AFTER, PULSE_PATIENCE, PULSE_TICK};
use model::test_switches::scaled;
use quinn::Connection;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep};

/// The content of such a datagram. It is not read: only its acknowledgement matters.
const BEAT: Bytes = Bytes::from_static(&[0]);

/// How long the peer has been silent, once that is too long.
type Silence = Option<Duration>;

/// Watches one connection for signs of life.
#[derive(Debug)]
pub(crate) struct Pulse {
    silence: watch::Sender<Silence>,
    /// Whether it watches also while no stream waits.
    is_continuous: bool,
    /// Signals that a stream has begun to wait.
    subscribed: Notify,
}

/// Tells a waiting stream when the peer is silent.
#[derive(Clone, Debug)]
pub(crate) struct Listener {
    silence: watch::Receiver<Silence>,
}

impl Pulse {
    pub(crate) fn new() -> Pulse {
        Pulse { silence: watch::Sender::new(None), is_continuous: false, subscribed: Notify::new() }
    }

    /// One for a connection whose streams outlast a silence, and must not be opened during one.
    pub(crate) fn continuous() -> Pulse {
        Pulse { is_continuous: true, ..Pulse::new() }
    }

    /// What a stream needs to end at a silence, if it is to.
    pub(crate) fn listener(&self) -> Option<Listener> {
        (!self.is_continuous).then(|| {
            let listener = Listener { silence: self.silence.subscribe() };
            self.subscribed.notify_one();
            listener
        })
    }

    pub(crate) fn is_silent(&self) -> bool {
        self.silence.borrow().is_some()
    }

    /// Watches the connection for as long as it is polled.
    pub(crate) async fn listen(&self, connection: &Connection) -> Infallible {
        let mut ear = Ear::default();
        let mut last = Instant::now();
        loop {
            sleep(PULSE_TICK).await;
            let passed = std::mem::replace(&mut last, Instant::now()).elapsed();
            if !self.is_continuous && self.silence.receiver_count() == 0 {
                // Whoever waits next finds out anew: the peer may be back by then.
                self.silence.send_replace(None);
                self.subscribed.notified().await;
                ear = Ear { packets: connection.stats().udp_rx.datagrams, quiet: Duration::ZERO };
                last = Instant::now();
                continue;
            }
            let packets = connection.stats().udp_rx.datagrams;
            let heard = ear.hear(packets, passed, connection.rtt());
            if heard == Heard::Quiet {
                // Fails only if the peer does not accept datagrams or the connection is gone.
                let _ = connection.send_datagram(BEAT);
            }
            let silence = (heard == Heard::Silence).then_some(ear.quiet);
            self.silence.send_if_modified(|known| {
                let changed = known.is_some() != silence.is_some();
                *known = silence;
                changed
            });
        }
    }
}

impl Listener {
    /// Returns when the peer is silent. Never returns if the connection is gone, which its streams
    /// report themselves.
    pub(crate) async fn silence(&mut self) -> Duration {
        let silent = self.silence.wait_for(Option::is_some).await.map(|silence| *silence);
        match silent {
            Ok(Some(silence)) => silence,
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Heard {
    /// Packets arrived recently.
    Something,
    /// Nothing arrived for a moment: the peer must be probed.
    Quiet,
    /// Nothing arrived for so long that waiting requests should go to another peer.
    Silence,
}

/// Packets received until the last tick, and the time since the last one.
#[derive(Debug, Default)]
struct Ear {
    packets: u64,
    quiet: Duration,
}

impl Ear {
    /// A late tick means that this process was paused, not the peer: it counts as two ticks at
    /// most.
    fn hear(&mut self, packets: u64, passed: Duration, rtt: Duration) -> Heard {
        if self.packets != packets {
            *self = Ear { packets, quiet: Duration::ZERO };
            return Heard::Something;
        }
        self.quiet += passed.min(PULSE_TICK * 2);
        if self.quiet >= scaled(PULSE_PATIENCE) + rtt {
            Heard::Silence
        } else if self.quiet >= PULSE_AFTER {
            Heard::Quiet
        } else {
            Heard::Something
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::tests::fixture::pair;

    const NEAR: Duration = Duration::from_millis(1);
    const FAR: Duration = Duration::from_millis(200);

    /// Ticks without a packet until the peer is silent.
    fn ticks_until_silence(rtt: Duration, passed: Duration) -> u32 {
        let mut ear = Ear::default();
        assert_eq!(ear.hear(7, PULSE_TICK, rtt), Heard::Something);
        (1..).find(|_| ear.hear(7, passed, rtt) == Heard::Silence).unwrap()
    }

    #[test]
    fn a_peer_is_silent_after_a_moment_and_a_round_trip() {
        let (near, far) =
            (ticks_until_silence(NEAR, PULSE_TICK), ticks_until_silence(FAR, PULSE_TICK));
        assert!(PULSE_TICK * near < PULSE_PATIENCE + PULSE_TICK * 2, "{near}");
        assert!(PULSE_TICK * far >= PULSE_PATIENCE + FAR, "{far}");
    }

    #[test]
    fn a_pause_of_this_process_does_not_make_peers_silent() {
        let late = ticks_until_silence(NEAR, Duration::from_secs(5));
        assert!(late >= 4, "{late} late ticks were enough");
    }

    #[test]
    fn any_packet_is_a_sign_of_life() {
        let mut ear = Ear::default();
        for packets in 1..100 {
            assert_eq!(ear.hear(packets, PULSE_TICK, NEAR), Heard::Something);
            assert_eq!(ear.hear(packets, PULSE_TICK, NEAR), Heard::Something);
        }
    }

    #[tokio::test]
    async fn a_peer_that_was_silent_gets_another_chance() {
        let pair = pair().await;
        let pulse = Pulse::new();
        pulse.silence.send_replace(Some(PULSE_PATIENCE));
        let begins = sleep(PULSE_TICK * 3);
        tokio::select! {
            never = pulse.listen(&pair.dialler) => match never {},
            () = async {
                begins.await;
                let silence = pulse.listener().unwrap().silence().now_or_never();
                assert_eq!(silence, None, "nobody has waited since");
            } => {}
        }
    }

    #[tokio::test]
    async fn a_stream_that_waits_after_an_idle_time_has_its_peer_probed() {
        let pair = pair().await;
        let pulse = Pulse::new();
        let probed = async {
            sleep(PULSE_TICK * 3).await;
            let _listener = pulse.listener();
            while pair.dialler.stats().frame_tx.datagram == 0 {
                sleep(PULSE_TICK).await;
            }
        };
        tokio::select! {
            never = pulse.listen(&pair.dialler) => match never {},
            probed = tokio::time::timeout(Duration::from_secs(20), probed) => probed.unwrap(),
        }
    }

    #[tokio::test]
    async fn acknowledgements_are_signs_of_life_of_a_peer_without_answers() {
        let pair = pair().await;
        let pulse = Pulse::new();
        let mut listener = pulse.listener().unwrap();
        let long = PULSE_PATIENCE * 3;
        tokio::select! {
            never = pulse.listen(&pair.dialler) => match never {},
            silence = listener.silence() => panic!("silent for {silence:?}"),
            () = sleep(long) => {}
        }
        assert!(pair.dialler.stats().frame_tx.datagram > 0, "the peer was not probed");
    }
}
