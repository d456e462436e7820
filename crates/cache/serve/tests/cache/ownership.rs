//! What stores are told about their copies: whose they are, and how often they were requested.

use lab::{Ask, Gate, Lab, Large, Reply};
use model::limits::SLICE_BYTES;
use ports::Demand;
use ports::Ownership::{Duplicate, Owned};

#[test]
fn only_an_edge_near_the_owner_has_a_duplicate() {
    let lab = Lab::of(&["e1 eu edge", "far ap edge", "r1 eu regional", "s1 eu shield"]);
    let gate = Gate::default();
    lab.origin.on("/a", Reply::new("cache-control:max-age=60", "a").held_at(&gate));
    let _viewers = ["e1", "e1", "e1", "far"].map(|edge| lab.get(edge, "/a"));
    gate.open();
    lab.run();
    for (name, ownership, requests) in
        [("e1", Duplicate, 3), ("far", Owned, 1), ("r1", Owned, 1), ("s1", Owned, 2)]
    {
        assert_eq!(lab.store(name).demands(), [Demand { ownership, requests }], "{name}");
    }
}

#[test]
fn player_that_reads_in_order_counts_once_for_each_slice() {
    const SLICES: u64 = 12;
    const STEP: u64 = SLICE_BYTES / 4;
    let lab = Lab::alone();
    let large = Large::of_slices(2 * SLICES);
    lab.origin.by("/big", move |seen| large.reply(seen));
    for first in (0..4 * SLICES).map(|number| number * STEP) {
        lab.ask("n1", Ask::get("/big").with(&format!("range:bytes={first}-{}", first + STEP - 1)))
            .body();
    }
    let store = lab.store("n1");
    let requests = store.hits() + store.demands().iter().map(|it| it.requests).sum::<usize>();
    let of_manifest = 4 * SLICES;
    assert_eq!(requests as u64, of_manifest + SLICES);
}
