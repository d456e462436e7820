//! Entries that are evicted while somebody reads them: the store holds them as long as it can, and
//! after that the edge fetches the rest.

use bytes::Bytes;
use lab::{Ask, Gate, Lab, Reply, Viewer};

const NAMED: &str = "cache-control:max-age=600|etag:\"1\"";
const CHUNK: usize = 64 * 1024;
const CHUNKS: u64 = 9;

fn lab(lines: &str) -> Lab {
    let lab = Lab::alone();
    let chunk = Bytes::from(vec![b'x'; CHUNK]);
    let reply = (0..CHUNKS).fold(Reply::new(lines, ""), |reply, _| reply.then_bytes(chunk.clone()));
    lab.origin.on("/a", reply);
    lab
}

/// Viewers who have begun to read: one whose request fetched it, one with a hit, one with a range.
fn slow_readers(lab: &Lab, gate: &Gate) -> Vec<Viewer> {
    let asks = ["", "", "range:bytes=70000-400000"];
    asks.map(|lines| lab.ask("n1", Ask::get("/a").with(lines).reading_after(gate))).into()
}

#[test]
fn a_reader_holds_no_more_of_a_large_body_than_a_piece() {
    let (lab, gate) = (lab(NAMED), Gate::default());
    let readers = slow_readers(&lab, &gate);
    let entry = lab.evict("n1", "/a");
    assert_eq!(std::sync::Arc::strong_count(&entry), 1, "nobody holds it but the store");
    drop(entry);
    gate.open();
    lab.run();
    let sizes: Vec<u64> = readers.iter().map(Viewer::bytes_so_far).collect();
    assert_eq!(sizes, [CHUNKS * CHUNK as u64, CHUNKS * CHUNK as u64, 330_001]);
    assert!(readers.iter().all(|viewer| viewer.end() == Some(Ok(()))));
    assert_eq!(lab.origin.count(), 2, "one fetch for all who had to look again");
}

#[test]
fn two_versions_are_not_mixed_when_a_body_has_to_be_found_again() {
    let (lab, gate) = (lab(NAMED), Gate::default());
    let readers = slow_readers(&lab, &gate);
    drop(lab.evict("n1", "/a"));
    lab.origin.on("/a", Reply::new("cache-control:max-age=600|etag:\"2\"", "another"));
    gate.open();
    lab.run();
    assert!(readers.iter().all(Viewer::is_broken));
}

#[test]
fn another_fetch_without_a_validator_does_not_continue_a_body() {
    let (lab, gate) = (lab("cache-control:max-age=600"), Gate::default());
    let readers = slow_readers(&lab, &gate);
    lab.wait(2);
    drop(lab.evict("n1", "/a"));
    gate.open();
    lab.run();
    assert!(readers.iter().all(Viewer::is_broken));
}

#[test]
fn a_body_that_is_evicted_again_and_again_goes_on_uncached() {
    let lab = lab(NAMED);
    let gate = Gate::default();
    let reader = lab.ask("n1", Ask::get("/a").reading_after(&gate));
    for fetches in 2..=5 {
        drop(lab.evict("n1", "/a"));
        while lab.origin.count() < fetches {
            assert_eq!(reader.end(), None, "it has ended before fetch {fetches}");
            gate.admit_one();
            lab.run();
        }
    }
    gate.open();
    lab.run();
    assert_eq!(reader.end(), Some(Ok(())));
    assert_eq!(reader.bytes_so_far(), CHUNKS * CHUNK as u64);
    assert_eq!(lab.origin.count(), 5);
}
