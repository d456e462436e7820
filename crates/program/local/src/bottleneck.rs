//! The bottleneck of an emulated link: a bandwidth limit behind a drop-tail buffer, and counters of
//! what passed it.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// A bandwidth limit. Narrower ones sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Bottleneck {
    /// The bandwidth.
    pub bytes_per_second: u64,
    /// The longest queueing delay: a packet that would wait longer is dropped.
    pub buffer: Duration,
}

/// The transport protocol of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// TCP.
    Tcp,
    /// UDP, and anything else that is not TCP.
    Udp,
}

/// What happened to the packets of one protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// Packets that passed.
    pub packets: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The sum of their queueing delays.
    pub queued_micros: u64,
    /// Packets that were dropped because the buffer was full.
    pub dropped: u64,
}

/// The packets that wait at a bottleneck.
#[derive(Debug, Default)]
pub struct Queue {
    empty_at: Option<Instant>,
    tcp: Counters,
    udp: Counters,
}

impl Queue {
    /// When a packet that comes at `now` has passed `bottleneck`, or `None` if it is dropped.
    pub(crate) fn pass(
        &mut self,
        now: Instant,
        bottleneck: Option<Bottleneck>,
        protocol: Protocol,
        bytes: usize,
    ) -> Option<Instant> {
        let counters = match protocol {
            Protocol::Tcp => &mut self.tcp,
            Protocol::Udp => &mut self.udp,
        };
        let mut passed = now;
        if let Some(Bottleneck { bytes_per_second, buffer }) = bottleneck {
            let waits = self.empty_at.map_or(Duration::ZERO, |empty_at| empty_at - now);
            if waits > buffer {
                counters.dropped += 1;
                return None;
            }
            let takes = bytes as u64 * 1_000_000_000 / bytes_per_second.max(1);
            passed += waits + Duration::from_nanos(takes);
            self.empty_at = Some(passed);
            counters.queued_micros += waits.as_micros() as u64;
        }
        counters.packets += 1;
        counters.bytes += bytes as u64;
        Some(passed)
    }

    /// The counters of one protocol.
    pub fn counters(&self, protocol: Protocol) -> Counters {
        match protocol {
            Protocol::Tcp => self.tcp,
            Protocol::Udp => self.udp,
        }
    }
}

impl Counters {
    /// What was counted after `earlier`.
    #[must_use]
    pub fn since(self, earlier: Counters) -> Counters {
        Counters {
            packets: self.packets - earlier.packets,
            bytes: self.bytes - earlier.bytes,
            queued_micros: self.queued_micros - earlier.queued_micros,
            dropped: self.dropped - earlier.dropped,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_buffer_drops_until_it_has_room() {
        let (now, ms) = (Instant::now(), Duration::from_millis);
        let narrow = Some(Bottleneck { bytes_per_second: 1_000, buffer: ms(100) });
        let mut queue = Queue::default();
        let passed = [0, 0, 0, 100].map(|at| queue.pass(now + ms(at), narrow, Protocol::Udp, 100));
        assert_eq!(passed, [Some(100), Some(200), None, Some(300)].map(|at| Some(now + ms(at?))));
        let counted = Counters { packets: 3, bytes: 300, queued_micros: 200_000, dropped: 1 };
        assert_eq!(queue.counters(Protocol::Udp), counted);
        assert_eq!(queue.counters(Protocol::Tcp), Counters::default());
    }
}
