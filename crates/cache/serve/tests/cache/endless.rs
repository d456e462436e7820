//! A site's default TTL does not make a cache replay an endless stream.

use lab::{Gate, Lab, Reply};
use serde_json::json;

fn with_default_ttl() -> Lab {
    Lab::with_keys(json!({}), json!({"cache_policy": {"default_ttl_seconds": 86_400}}))
}

/// Sends `first` at once, and one more piece after each of the `gates`.
fn arriving(lines: &str, first: &str, gates: &[Gate]) -> Reply {
    let next = |reply: Reply, gate| reply.then_wait(gate).then(".");
    gates.iter().fold(Reply::new(lines, first), next).unannounced()
}

/// Lets the next piece arrive after more time than a video segment takes.
fn open_late(lab: &Lab, gate: &Gate) {
    lab.wait(caching::ENDLESS_AFTER.as_secs());
    gate.open();
    lab.run();
}

#[test]
fn stream_that_says_so_is_never_shared() {
    for lines in [
        "content-type:multipart/x-mixed-replace; boundary=f",
        "content-type:text/event-stream",
        "content-type:audio/mpeg|icy-name:Radio",
    ] {
        let lab = with_default_ttl();
        lab.origin.on("/live", arriving(lines, "early", &[Gate::default()]));
        let first = lab.get("e1", "/live");
        assert!(first.header("cache-status").ends_with("detail=endless"), "{lines}");
        lab.origin.on("/live", arriving(lines, "late", &[Gate::default()]));
        assert_eq!(lab.get("e1", "/live").so_far(), "late", "{lines}");
    }
}

#[test]
fn stream_with_a_ttl_of_its_origin_is_shared() {
    let (lab, gates) = (with_default_ttl(), [Gate::default(), Gate::default()]);
    let lines = "content-type:multipart/x-mixed-replace|cache-control:max-age=60";
    lab.origin.on("/live", arriving(lines, "early", &gates));
    let _first = lab.get("e1", "/live");
    open_late(&lab, &gates[0]);
    assert_eq!(lab.get("e1", "/live").so_far(), "early.");
}

#[test]
fn body_that_keeps_arriving_is_shared_only_for_its_first_seconds() {
    let (lab, gates) = (with_default_ttl(), [Gate::default(), Gate::default()]);
    lab.origin.on("/radio", arriving("content-type:audio/mpeg", "early", &gates));
    let first = lab.get("e1", "/radio");
    lab.origin.on("/radio", arriving("content-type:audio/mpeg", "late", &[Gate::default()]));
    assert_eq!(lab.get("e1", "/radio").so_far(), "early");
    open_late(&lab, &gates[0]);
    assert_eq!(lab.get("e1", "/radio").so_far(), "late");
    assert_eq!(first.so_far(), "early.");
}

#[test]
fn body_that_keeps_arriving_ends_with_its_last_viewer() {
    let (lab, gates) = (Lab::alone(), [Gate::default(), Gate::default()]);
    lab.configure(|shop| shop.default_cache_behavior.cache_policy.default_ttl_seconds = 86_400);
    lab.origin.on("/radio", arriving("content-type:audio/mpeg", "early", &gates));
    lab.get("n1", "/radio").hang_up();
    lab.run();
    assert_eq!(lab.world("n1").fills.running(), 1);
    open_late(&lab, &gates[0]);
    assert_eq!(lab.world("n1").fills.running(), 0);
}

#[test]
fn long_download_of_unknown_length_is_cached() {
    let (lab, gates) = (with_default_ttl(), [Gate::default(), Gate::default()]);
    lab.origin.on("/archive", arriving("content-type:application/zip", "zip", &gates));
    let first = lab.get("e1", "/archive");
    open_late(&lab, &gates[0]);
    let late = lab.get("e1", "/archive");
    open_late(&lab, &gates[1]);
    assert_eq!([first.body(), late.body()], ["zip.."; 2]);
    assert_eq!(lab.get("e1", "/archive").body(), "zip..");
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn long_download_of_a_file_is_shared_until_its_end() {
    let (lab, gates) = (with_default_ttl(), [Gate::default(), Gate::default()]);
    let film = arriving("content-type:video/mp4", "mp4", &gates);
    lab.origin.on("/known", film.announced(5));
    lab.origin.on("/tagged", arriving("content-type:video/mp4|etag:W/\"1\"", "mp4", &gates));
    let _first = ["/known", "/tagged"].map(|target| lab.get("e1", target));
    open_late(&lab, &gates[0]);
    assert_eq!(["/known", "/tagged"].map(|target| lab.get("e1", target).so_far()), ["mp4."; 2]);
    assert_eq!(lab.origin.count(), 2);
}
