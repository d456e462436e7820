//! Accounts: what is recorded of a request once its response has ended.

use http::Version;
use lab::{Gate, Lab, Reply, Viewer};
use ports::account::BrokenBy;

const FRESH: &str = "cache-control:max-age=60|etag:\"1\"";

/// A viewer who has received half of a body.
fn half_way(lab: &Lab, gate: &Gate) -> Viewer {
    lab.origin.on("/a", Reply::new(FRESH, "one ").then_wait(gate).then("two"));
    let viewer = lab.get("n1", "/a");
    assert_eq!(viewer.so_far(), "one ");
    assert!(lab.accounts("n1").is_empty(), "the last byte is not out");
    viewer
}

#[test]
fn an_account_closes_with_the_last_byte() {
    let (lab, gate) = (Lab::alone(), Gate::default());
    let viewer = half_way(&lab, &gate);
    lab.wait(3);
    gate.open();
    lab.run();
    assert_eq!(viewer.body(), "one two");
    let [account] = &lab.accounts("n1")[..] else { panic!("one account") };
    assert_eq!((account.sent_bytes, account.broken_by), (7, None));
    assert_eq!((account.time_to_head.as_secs(), account.took.as_secs()), (0, 3));
    assert_eq!(account.viewer.unwrap().address().to_string(), "192.0.2.1");
    assert_eq!(account.protocol, Some(Version::HTTP_11));
}

#[test]
fn an_answer_that_ends_early_says_who_ended_it() {
    for by in [BrokenBy::Asker, BrokenBy::Purge, BrokenBy::Origin] {
        let (lab, gate) = (Lab::alone(), Gate::default());
        let viewer = match by {
            BrokenBy::Origin => {
                lab.origin.on("/a", Reply::new(FRESH, "one ").then_break().announced(7));
                lab.get("n1", "/a")
            }
            BrokenBy::Asker | BrokenBy::Purge | BrokenBy::Node => half_way(&lab, &gate),
        };
        match by {
            BrokenBy::Asker => viewer.hang_up(),
            BrokenBy::Purge => drop(lab.purge("/a")),
            BrokenBy::Origin | BrokenBy::Node => {}
        }
        lab.run();
        let [account] = &lab.accounts("n1")[..] else { panic!("one account for {by:?}") };
        assert_eq!((account.sent_bytes, account.broken_by), (4, Some(by)));
    }
}
