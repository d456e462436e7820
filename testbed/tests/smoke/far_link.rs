//! Cold content over a long, lossy link, beside TCP with BBR over the same link.

use std::sync::PoisonError;

use serde_json::Value;

use super::{TURN, Testbed, is_offered, say, text};

/// At 2 % loss and an RTT of 160 ms, a controller that takes loss for congestion gets less than a
/// tenth of this bandwidth, which a debug build reaches easily.
const LINK: [&str; 8] =
    ["fault", "link", "region:eu", "region:ap", "--megabits", "32", "--percent", "2"];

/// About the MB/s of TCP with BBR here. It is far slower if it loses one of its first packets,
/// which must not lower the limit.
const BBR_MIN: f64 = 1.8;

/// The MB/s of Shoal and of TCP with BBR.
fn measure(testbed: &Testbed) -> (f64, f64) {
    let effort = ["--downloads", "1x7", "--rounds", "1", "--for", "5s"];
    testbed.well(&[&["report", "report", "--only", "throughput"], &effort[..]].concat());
    let file = testbed.directory.path().join("report/links-two-regions-netns.json");
    let results = std::fs::read(file).expect("the report has stored its figures");
    let results: Value = serde_json::from_slice(&results).expect("they are JSON");
    let found = &results["throughput"][0];
    assert_eq!(found["errors"], 0, "{found}");
    let rate = |key: &str| found[key].as_f64().expect("a rate");
    (rate("shoal"), rate("tcp_bbr"))
}

#[test]
fn far_throughput_is_more_than_a_fifth_of_tcp_with_bbr() {
    if !is_offered("netns") {
        return;
    }
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    let testbed = Testbed::new("netns");
    // A node that waits for a CPU must not be skipped: the download would then use TCP.
    let mut up = testbed.command(&["up", "--topology", "two-regions", "--backend", "netns"]);
    let up = up.env(model::test_switches::TIMEOUT_FACTOR, "5").output().expect("it runs");
    assert!(up.status.success(), "{}", text(&up.stderr));
    testbed.well(&LINK);
    let (shoal, bbr) = measure(&testbed);
    say(&format!("far throughput: Shoal {shoal:.2} MB/s, TCP with BBR {bbr:.2} MB/s"));
    assert!(shoal > bbr.max(BBR_MIN) / 5.0, "Shoal {shoal:.2} MB/s, TCP with BBR {bbr:.2} MB/s");
    let refused = testbed.run(&["fault", "link", "edge-ap-1", "--percent", "1"]);
    assert!(text(&refused.stderr).contains("region:NAME"), "{}", text(&refused.stderr));
    testbed.down();
}
