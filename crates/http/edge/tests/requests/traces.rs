//! `trace` shows the states of a request and of its fill, and names each source with its time.

use std::sync::{Arc, mpsc};

use lab::{Fault, Gate, Lab, Large, Reply};
use model::{Tier, Url};
use serde_json::json;

const FRESH: &str = "cache-control:max-age=60|etag:\"1\"";
const MISS: &str = "cache: lookup → miss → lead → serve";

async fn states(edge: Arc<edge::Edge>, target: &'static str) -> Vec<String> {
    let url = Url::parse(&format!("https://shop.example{target}")).unwrap();
    let mut steps = edge::trace(&edge, &url, &Default::default(), 1).await.steps;
    steps.retain(|it| ["cache", "slice", "fill"].contains(&&*it.step));
    Vec::from_iter(steps.into_iter().map(|it| format!("{}: {}", it.step, it.effect)))
}

/// The states at `node`, without the times of sources that took none.
fn trace(lab: &Lab, node: &str, target: &'static str) -> Vec<String> {
    let lines = lab.finish(states(lab.edge(node).clone(), target));
    Vec::from_iter(lines.into_iter().map(|it| it.replace(" 0.0 ms", "")))
}

#[test]
fn miss_asks_one_owner_after_another() {
    let lab = Lab::three_tiers();
    lab.origin.otherwise(|seen| Reply::new(FRESH, "one").or_not_modified(seen));
    lab.wires.spoil("r1", Fault::Broken);
    let fill = "fill: ask (regional r1) → ask (shield s1) → classify (200) → stream → store → done";
    assert_eq!(trace(&lab, "e1", "/a"), [MISS, fill]);
    assert!(trace(&lab, "e1", "/a").is_empty(), "a hit");
    lab.wait(100);
    let fill = "fill: ask (regional r1) → classify (304) → freshen → store → done";
    assert_eq!(trace(&lab, "e1", "/a"), [MISS, fill]);
}

#[test]
fn source_has_its_time() {
    let lab = Lab::alone();
    let head = Gate::default();
    lab.origin.on("/a", Reply::new(FRESH, "one").held_at(&head));
    let (sender, lines) = mpsc::channel();
    let traced = states(lab.edge("n1").clone(), "/a");
    lab.spawn(Box::pin(async move { sender.send(traced.await).unwrap() }));
    lab.run();
    lab.wait(2);
    head.open();
    lab.run();
    let lines = lines.try_recv().unwrap();
    assert!(lines[1].starts_with("fill: ask (origin) 2000.0 ms → classify"), "{lines:?}");
}

#[test]
fn private_body_that_arrives_with_its_head_is_not_streamed() {
    let lab = Lab::alone();
    lab.origin.otherwise(|_| Reply::new("cache-control:private", "one"));
    assert_eq!(trace(&lab, "n1", "/a"), [MISS, "fill: ask (origin) → classify (200) → done"]);
    assert_eq!(lab.get("n1", "/b").answer(), (200, "one".into()));
    assert!(!lab.is_stored_anywhere("/b"));
}

#[test]
fn size_of_an_image_is_resized_and_its_original_is_a_hop() {
    let lab = Lab::alone();
    lab.configure(|site| site.images = serde_json::from_value(json!(true)).unwrap());
    lab.origin.otherwise(|_| Reply::new(&format!("{FRESH}|content-type:image/jpeg"), "one"));
    for target in ["/a.jpg?w=640", "/a.jpg?w=64"] {
        let fill = "fill: ask (resize) → classify (200) → store → done";
        assert_eq!(trace(&lab, "n1", target), [MISS, fill]);
    }
    assert_eq!(lab.origin.count(), 1);
    let accounts = lab.accounts("n1");
    let [original, size] = [Tier::Shield, Tier::Edge]
        .map(|tier| accounts.iter().find(|it| it.tier == tier).unwrap().trace.unwrap());
    assert_eq!(original.parent, size.next);
}

#[test]
fn entry_of_a_previous_owner_is_a_success() {
    let after_absence = |[node, other]: [&str; 2]| {
        let lab = Lab::of(&["n1 eu edge,shield", "n2 eu edge,shield"]);
        lab.origin.otherwise(|_| Reply::new(FRESH, "one"));
        lab.bury(node);
        trace(&lab, other, "/a");
        lab.revive(node);
        let states = trace(&lab, node, "/a");
        assert_eq!(lab.origin.count(), 1);
        states
    };
    // One of the two owns the key.
    let both = [["n1", "n2"], ["n2", "n1"]].map(after_absence);
    let request = "cache: lookup → miss → lead → retry (moved) → lookup → serve";
    let expected = [request, "fill: ask (previous owners) → moved"];
    assert!(both.iter().any(|it| *it == expected), "{both:?}");
}

#[test]
fn slice_takes_the_states_of_a_request() {
    let lab = Lab::alone();
    let large = Large::of_slices(20);
    lab.origin.by("/a", move |seen| large.reply(seen));
    assert_eq!(trace(&lab, "n1", "/a")[1], "slice: lookup → serve");
    let hit = ["cache: lookup → slice → serve", "slice: lookup → serve"];
    assert_eq!(trace(&lab, "n1", "/a"), hit);
}
