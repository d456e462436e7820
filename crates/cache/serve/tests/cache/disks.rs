//! A store that has to read from a disk: which requests wait for a read, and how many reads there
//! are.

use lab::{Ask, Lab, Large, MemoryStore, Reply};
use model::limits::SLICE_BYTES;

const FRESH: &str = "cache-control:max-age=600|etag:\"1\"";

#[test]
fn a_thousand_requests_for_what_is_on_a_disk_cost_one_read() {
    let lab = Lab::alone();
    lab.origin.on("/a", Reply::new(FRESH, "hello"));
    lab.get("n1", "/a").body();
    let store = lab.leave_memory("n1");
    let viewers: Vec<_> = (0..1_000).map(|_| lab.send("n1", Ask::get("/a"))).collect();
    lab.run();
    assert!(viewers.iter().all(|viewer| viewer.waits()));
    store.disk_gate.open();
    lab.run();
    for viewer in &viewers {
        assert_eq!((viewer.body(), viewer.header("x-cache")), hit("hello"));
    }
    assert_eq!((store.disk_reads(), lab.origin.count()), (1, 1));
    lab.get("n1", "/a").body();
    assert_eq!(store.disk_reads(), 1, "a hit in memory reads nothing");
}

#[test]
fn whoever_leaves_takes_no_read_with_it() {
    let lab = Lab::alone();
    lab.origin.on("/a", Reply::new(FRESH, "hello"));
    lab.get("n1", "/a").body();
    let store = lab.leave_memory("n1");
    let [gone, stays] = [(), ()].map(|()| lab.ask("n1", Ask::get("/a")));
    gone.hang_up();
    lab.run();
    store.disk_gate.open();
    lab.run();
    assert_eq!((stays.body(), stays.header("x-cache")), hit("hello"));
    assert_eq!((store.disk_reads(), lab.origin.count()), (1, 1));
}

#[test]
fn what_was_purged_meanwhile_is_judged_like_anything_in_memory() {
    let lab = Lab::alone();
    lab.origin.on("/a", Reply::new(FRESH, "old"));
    lab.get("n1", "/a").body();
    let store = lab.leave_memory("n1");
    let viewer = lab.ask("n1", Ask::get("/a"));
    lab.origin.on("/a", Reply::new(FRESH, "new"));
    lab.purge("/a");
    store.disk_gate.open();
    lab.run();
    assert_eq!(viewer.body(), "new");
}

#[test]
fn a_variant_is_found_by_way_of_its_signpost() {
    let lab = Lab::alone();
    lab.origin.on("/a", Reply::new("cache-control:max-age=600|vary:x-variant", "hello"));
    lab.ask("n1", Ask::get("/a").with("x-variant:one")).body();
    let asked = lab.origin.count();
    let store = lab.leave_memory("n1");
    store.disk_gate.open();
    let viewer = lab.ask("n1", Ask::get("/a").with("x-variant:one"));
    assert_eq!((viewer.body(), viewer.header("x-cache")), hit("hello"));
    assert_eq!((store.disk_reads(), lab.origin.count()), (2, asked));
}

#[test]
fn a_large_object_is_read_slice_by_slice() {
    let lab = Lab::alone();
    let large = Large::of_slices(9);
    let content = large.content(0, large.length - 1);
    lab.origin.by("/big", move |seen| large.reply(seen));
    lab.get("n1", "/big").body();
    let asked = lab.origin.count();
    let store = lab.leave_memory("n1");
    store.disk_gate.open();
    assert_eq!(lab.get("n1", "/big").body(), content);
    // Ten slices, and the manifest.
    assert_eq!((store.disk_reads(), lab.origin.count()), (11, asked));
}

/// A disk with four slices of `a`, `b`, `c` and `d`, from an origin without ranges.
fn film_on_disk(lab: &Lab) -> &MemoryStore {
    let film = ["a", "b", "c", "d"].map(|letter| letter.repeat(SLICE_BYTES as usize)).concat();
    lab.origin.on("/film", Reply::new("cache-control:max-age=600", &film));
    lab.get("n1", "/film").body();
    lab.leave_memory("n1")
}

#[test]
fn a_range_of_a_whole_object_reads_only_its_slices_once_for_all_viewers() {
    for (range, body, reads) in [
        ("range:bytes=2097152-2097154", "ccc", 1),
        ("range:bytes=1048575-1048576", "ab", 2),
        ("range:bytes=-2", "dd", 1),
    ] {
        let lab = Lab::alone();
        let store = film_on_disk(&lab);
        let viewers = [(); 3].map(|()| lab.ask("n1", Ask::get("/film").with(range)));
        store.disk_gate.open();
        lab.run();
        for viewer in viewers {
            assert_eq!((viewer.body(), viewer.header("x-cache")), hit(body));
        }
        let in_memory = lab.world("n1").store.page(None, 9);
        assert!(in_memory.iter().all(|(_, entry)| entry.content_bytes() == SLICE_BYTES));
        assert_eq!((store.disk_reads(), lab.origin.count()), (reads, 1));
    }
}

#[test]
fn a_range_that_is_purged_while_its_slice_is_read_is_fetched_again() {
    let lab = Lab::alone();
    let store = film_on_disk(&lab);
    let viewer = lab.ask("n1", Ask::get("/film").with("range:bytes=0-2"));
    lab.origin.on("/film", Reply::new(FRESH, "newer"));
    lab.purge("/film");
    store.disk_gate.open();
    lab.run();
    assert_eq!(viewer.body(), "new");
}

fn hit(body: &str) -> (String, String) {
    (body.into(), "Hit from shoal".into())
}
