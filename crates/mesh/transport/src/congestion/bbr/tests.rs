use std::time::Duration;

use super::Bbr;
use super::bottleneck::{Bottleneck, Link, Outcome};

const OCEAN: Link = Link { mbit: 100.0, rtt_ms: 160, buffer_ms: 100, jitter_ms: 12, loss: 0.001 };
const SHALLOW: Link = Link { mbit: 20.0, rtt_ms: 30, buffer_ms: 5, jitter_ms: 0, loss: 0.0 };
const DEEP: Link = Link { buffer_ms: 200, ..SHALLOW };
const MOBILE: Link = Link { mbit: 10.0, rtt_ms: 60, buffer_ms: 600, jitter_ms: 40, loss: 0.01 };

fn running(link: Link) -> Bottleneck {
    let mut bottleneck = Bottleneck::new(link);
    bottleneck.add_bbr();
    bottleneck.run(5);
    bottleneck
}

fn alone(link: Link) -> Outcome {
    running(link).run(15).remove(0)
}

#[test]
fn random_loss_costs_little_throughput() {
    for loss in [0.0, 0.001, 0.05] {
        let outcome = alone(Link { loss, ..OCEAN });
        assert!(outcome.mbit > 80.0, "{loss}: {outcome:?}");
    }
}

#[test]
fn cubic_cannot_fill_a_long_link_with_loss() {
    let mut bottleneck = Bottleneck::new(OCEAN);
    bottleneck.add_cubic();
    bottleneck.run(20);
    assert!(bottleneck.run(10)[0].mbit < 10.0);
}

#[test]
fn deep_buffer_stays_nearly_empty() {
    for link in [DEEP, Link { buffer_ms: 1_000, mbit: 20.0, ..OCEAN }] {
        let outcome = alone(link);
        assert!(outcome.mbit > link.mbit * 0.95, "{outcome:?}");
        assert!(outcome.median_rtt_ms < u128::from(link.rtt_ms + 25), "{outcome:?}");
    }
}

#[test]
fn shallow_buffer_is_not_flooded() {
    for link in [SHALLOW, Link { rtt_ms: 160, buffer_ms: 20, ..SHALLOW }] {
        let outcome = alone(link);
        assert!(outcome.mbit > link.mbit * 0.75 && outcome.loss < 0.02, "{outcome:?}");
    }
}

#[test]
fn mobile_link_is_filled_without_filling_its_buffer() {
    let outcome = alone(MOBILE);
    assert!(outcome.mbit > 9.0 && outcome.median_rtt_ms < 150, "{outcome:?}");
}

#[test]
fn neither_bbr_nor_cubic_starves() {
    for link in [SHALLOW, DEEP] {
        let mut bottleneck = running(link);
        bottleneck.add_cubic();
        bottleneck.run(15);
        let both = bottleneck.run(30);
        assert!(both.iter().all(|flow| flow.mbit > link.mbit / 6.0), "{both:?}");
        bottleneck.remove_last();
        bottleneck.run(10);
        let after = bottleneck.run(5).remove(0);
        assert!(after.mbit > link.mbit * 0.8 && after.median_rtt_ms < 55, "{after:?}");
    }
}

#[test]
fn three_flows_share_a_link_without_filling_its_buffer() {
    let mut bottleneck = running(DEEP);
    bottleneck.add_bbr();
    bottleneck.add_bbr();
    bottleneck.run(20);
    let all = bottleneck.run(20);
    assert!(all.iter().all(|flow| flow.mbit > 4.0 && flow.median_rtt_ms < 90), "{all:?}");
}

#[test]
fn rate_follows_the_bandwidth_down_and_up() {
    let mut bottleneck = running(OCEAN);
    for mbit in [10.0, 100.0] {
        bottleneck.link.mbit = mbit;
        bottleneck.run(10);
        let outcome = bottleneck.run(5).remove(0);
        assert!(outcome.mbit > mbit * 0.75 && outcome.loss < 0.02, "{mbit}: {outcome:?}");
    }
}

#[test]
fn longer_route_is_learnt() {
    let mut bottleneck = running(DEEP);
    bottleneck.link.rtt_ms = 220;
    bottleneck.run(25);
    let outcome = bottleneck.run(10).remove(0);
    assert!(outcome.mbit > 15.0, "{outcome:?}");
}

#[test]
fn window_from_a_faster_link_shrinks_although_it_is_never_filled() {
    for buffer_ms in [20, 1_000] {
        let mut bottleneck = running(Link { mbit: 300.0, loss: 0.0, ..OCEAN });
        bottleneck.link = Link { mbit: 20.0, buffer_ms, ..bottleneck.link };
        bottleneck.flow_window = 1_500;
        bottleneck.run(20);
        let outcome = bottleneck.run(10).remove(0);
        assert!(outcome.mbit > 14.0 && outcome.loss < 0.02, "{outcome:?}");
        assert!(outcome.median_rtt_ms < 220, "{outcome:?}");
    }
}

#[test]
fn late_acknowledgement_of_a_handshake_does_not_end_the_startup() {
    let start = Bottleneck::new(OCEAN).now;
    let at = |ms| start + Duration::from_millis(ms);
    let mut bbr = Bbr::new(start, 1_200);
    bbr.on_ack(at(220), at(0), 2_400, 0);
    bbr.on_ack(at(990), at(220), 2_400, 0);
    assert_eq!(bbr.window(), bbr.initial_window());
}

#[test]
fn loss_that_begins_later_is_learnt_as_random() {
    let mut bottleneck = running(Link { mbit: 40.0, ..OCEAN });
    bottleneck.link.loss = 0.05;
    let outcome = bottleneck.run(12).remove(0);
    assert!(outcome.mbit > 25.0, "{outcome:?}");
}

#[test]
fn flooding_of_a_link_that_became_slower_ends_within_two_seconds() {
    let mut bottleneck = running(Link { mbit: 600.0, ..OCEAN });
    bottleneck.link.mbit = 40.0;
    bottleneck.flow_window = 1_500;
    bottleneck.run(2);
    let outcome = bottleneck.run(5).remove(0);
    assert!(outcome.mbit > 25.0 && outcome.loss < 0.03, "{outcome:?}");
}

#[test]
fn page_leaves_as_a_burst_until_the_path_shows_congestion() {
    let start = Bottleneck::new(OCEAN).now;
    let at = |ms| start + Duration::from_millis(ms);
    let mut bbr = Bbr::new(start, 1_200);
    assert_eq!(bbr.burst_window(0), bbr.window(), "the RTT is unknown");
    bbr.on_ack(at(200), at(0), 2_400, 0);
    assert_eq!(bbr.burst_window(super::BURST_BYTES - 1), 2_000_000);
    assert_eq!(bbr.burst_window(super::BURST_BYTES), bbr.window());
    bbr.on_loss(at(500), at(300), 60_000);
    assert_eq!(bbr.burst_window(0), bbr.window());
}

#[test]
fn loss_in_a_burst_ends_the_startup_only_beyond_its_share_of_the_burst() {
    for (lost_every, is_congestion) in [(30, false), (4, true)] {
        let start = Bottleneck::new(OCEAN).now;
        let rtt = Duration::from_millis(160);
        let mut bbr = Bbr::new(start, 1_200);
        bbr.on_ack(start + rtt, start, 100, 0);
        let sent = start + rtt * 2;
        let now = sent + rtt;
        let packets = super::BURST_BYTES / 1_200;
        for number in 1..=packets {
            match number % lost_every {
                0 => bbr.on_loss(now, sent, 1_200),
                _ => bbr.on_ack(now, sent, 1_200, (packets - number) * 1_200),
            }
        }
        assert_eq!(bbr.phase != super::Phase::Startup, is_congestion, "1 of {lost_every} is lost");
    }
}

#[test]
fn small_buffer_on_a_short_path_is_not_flooded() {
    for (mbit, rtt_ms, buffer_ms) in [(500.0, 0, 2), (500.0, 1, 1), (100.0, 2, 2), (200.0, 5, 2)] {
        let outcome = running(Link { mbit, rtt_ms, buffer_ms, ..SHALLOW }).run(2).remove(0);
        assert!(outcome.mbit > mbit * 0.9 && outcome.loss < 0.02, "{rtt_ms} ms: {outcome:?}");
    }
}

#[test]
fn jitter_does_not_make_random_loss_count_as_congestion() {
    for (rtt_ms, jitter_ms) in [(2, 6), (20, 30)] {
        let outcome = alone(Link { mbit: 50.0, rtt_ms, jitter_ms, loss: 0.03, buffer_ms: 100 });
        assert!(outcome.mbit > 42.0, "{rtt_ms} ms: {outcome:?}");
    }
}
