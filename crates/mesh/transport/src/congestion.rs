//! Congestion control for QUIC, between nodes and to viewers: connects [`bbr`] to quinn.
//!
//! Cubic takes every lost packet for congestion, and gets 1 MB/s at 160 ms and 0.1 % loss. quinn's
//! own BBR is experimental: it measures the bandwidth between single acknowledgements, and quinn
//! ignores its pacing rate, so it keeps the window that it has reached in startup in the queue.

mod bbr;
mod path;
mod recent_rtt;
mod round;

use std::any::Any;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quinn::congestion::{Controller, ControllerFactory};
use quinn_proto::RttEstimator;

use bbr::Bbr;
use recent_rtt::RecentRtt;

/// What a peer's delayed acknowledgement and its timer may add to a sample.
const ACK_DELAY_ALLOWANCE: Duration = Duration::from_millis(10);

/// The RTT of the path of `connection`, without queues.
pub(crate) fn path_rtt(connection: &quinn::Connection) -> Option<Duration> {
    let controller = connection.congestion_state().into_any().downcast::<BbrController>().ok()?;
    let recent = controller.recent_rtt.lowest()?;
    let lowest = connection.stats().path.min_rtt;
    // The lowest of all is more exact and does not vary, but may be that of an earlier route.
    Some(if recent > lowest + ACK_DELAY_ALLOWANCE { recent } else { lowest })
}

/// Gives each connection a BBR controller.
#[derive(Clone, Copy, Debug)]
pub struct BbrFactory;

impl ControllerFactory for BbrFactory {
    fn build(self: Arc<Self>, now: Instant, current_mtu: u16) -> Box<dyn Controller> {
        Box::new(BbrController::new(now, current_mtu))
    }
}

/// The same between servers, whose links take a page at once: see [`Bbr::burst_window`].
pub(crate) struct LinkFactory;

impl ControllerFactory for LinkFactory {
    fn build(self: Arc<Self>, now: Instant, current_mtu: u16) -> Box<dyn Controller> {
        Box::new(BbrController { in_flight: Some(0), ..BbrController::new(now, current_mtu) })
    }
}

#[derive(Clone)]
struct BbrController {
    bbr: Bbr,
    recent_rtt: RecentRtt,
    /// Of the acknowledgement that is being processed: when its last packet left, and its bytes.
    acked: Option<(Instant, u64)>,
    /// The bytes in flight, if bursts are allowed.
    in_flight: Option<u64>,
}

impl BbrController {
    fn new(now: Instant, mtu: u16) -> BbrController {
        BbrController {
            bbr: Bbr::new(now, mtu),
            recent_rtt: RecentRtt::new(now),
            acked: None,
            in_flight: None,
        }
    }
}

impl Controller for BbrController {
    fn on_sent(&mut self, _: Instant, bytes: u64, _: u64) {
        self.in_flight = self.in_flight.map(|before| before + bytes);
    }

    fn on_ack(&mut self, _: Instant, sent: Instant, bytes: u64, _: bool, _: &RttEstimator) {
        self.acked = Some((sent, bytes + self.acked.map_or(0, |(_, before)| before)));
    }

    fn on_end_acks(&mut self, now: Instant, in_flight: u64, _: bool, _: Option<u64>) {
        self.in_flight = self.in_flight.and(Some(in_flight));
        if let Some((sent, bytes)) = self.acked.take() {
            self.bbr.on_ack(now, sent, bytes, in_flight);
            self.recent_rtt.record(now, now.saturating_duration_since(sent));
        }
    }

    fn on_congestion_event(&mut self, now: Instant, sent: Instant, is_persistent: bool, lost: u64) {
        if is_persistent {
            self.bbr.on_outage(now);
        } else {
            self.bbr.on_loss(now, sent, lost);
        }
    }

    fn on_mtu_update(&mut self, new_mtu: u16) {
        self.bbr.set_packet_bytes(new_mtu);
    }

    fn window(&self) -> u64 {
        self.in_flight.map_or(self.bbr.window(), |bytes| self.bbr.burst_window(bytes))
    }

    fn initial_window(&self) -> u64 {
        self.bbr.initial_window()
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(self.clone())
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
