//! The keys of the preset `video`: titles play on without their origin, and players share copies.

use std::time::Duration;

use lab::{Ask, Gate, Lab, Reply};
use serde_json::json;

const PLAYLIST: &str = "/1/main.m3u8";

fn video(cors: serde_json::Value) -> Lab {
    let rule = json!({ "path_pattern": "*.m3u8", "default_ttl_seconds": 1, "heuristic_max_ttl_seconds": 30 });
    let behavior = json!({
        "cache_policy": { "default_ttl_seconds": 3600 },
        "serve_stale_on_error": true,
        "serve_stale_after_seconds": 2,
        "ignore_origin_header": true,
        "response_headers_policy": { "cors": cors },
    });
    Lab::with_keys(json!({ "origin_responses": [rule] }), behavior)
}

#[test]
fn a_playlist_is_cached_longer_the_longer_it_has_not_changed() {
    for (modified, seconds) in [("11:59:58", 1), ("11:58:00", 12), ("00:00:00", 30)] {
        let lab = video(json!(null));
        let dates = format!(
            "date:Fri, 01 Jan 2100 12:00:00 GMT|last-modified:Fri, 01 Jan 2100 {modified} GMT"
        );
        lab.origin.on(PLAYLIST, Reply::new(&dates, "#EXTM3U"));
        lab.get("e1", PLAYLIST);
        let status = lab.get("e1", PLAYLIST).header("cache-status");
        assert!(status.contains(&format!("hit; ttl={seconds}")), "{modified}: {status}");
    }
}

#[test]
fn only_the_first_player_waits_for_an_origin_that_hangs() {
    let lab = video(json!(null));
    lab.origin.on(PLAYLIST, Reply::new("", "old"));
    lab.get("e1", PLAYLIST);
    lab.wait(2);
    let gate = Gate::default();
    lab.origin.on(PLAYLIST, Reply::new("cache-control:max-age=60", "new").held_at(&gate));
    let first = lab.get("e1", PLAYLIST);
    lab.pass(Duration::from_millis(1_900));
    lab.run();
    assert!(first.waits());
    lab.pass(Duration::from_millis(200));
    lab.run();
    assert_eq!(first.body(), "old");
    assert_eq!(lab.get("e1", PLAYLIST).body(), "old");
    gate.open();
    lab.run();
    assert_eq!(lab.get("e1", PLAYLIST).body(), "new");
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn an_edge_without_a_copy_gets_that_of_the_next_tier() {
    let lab = video(json!(null));
    lab.origin.on(PLAYLIST, Reply::new("", "old"));
    lab.get("e1", PLAYLIST);
    drop(lab.evict("e1", PLAYLIST));
    lab.wait(2);
    lab.origin.on(PLAYLIST, Reply::new("", "new").held_at(&Gate::default()));
    let viewer = lab.get("e1", PLAYLIST);
    lab.wait(2);
    lab.run();
    assert_eq!(viewer.body(), "old");
}

#[test]
fn an_origin_that_hangs_after_its_head_stops_no_player() {
    let lab = video(json!(null));
    lab.origin.on(PLAYLIST, Reply::new("", "old"));
    lab.get("e1", PLAYLIST);
    lab.wait(2);
    let gate = Gate::default();
    let reply = Reply::new("cache-control:max-age=60", "ne").then_wait(&gate).then("w");
    lab.origin.on(PLAYLIST, reply);
    let first = lab.get("e1", PLAYLIST);
    lab.wait(3);
    lab.run();
    assert_eq!(first.body(), "old");
    assert_eq!(lab.get("e1", PLAYLIST).body(), "old");
    gate.open();
    lab.wait(1);
    lab.run();
    assert_eq!(lab.get("e1", PLAYLIST).body(), "new");
}

#[test]
fn a_purged_copy_does_not_stand_in_for_an_origin_that_hangs() {
    let lab = video(json!(null));
    lab.origin.on(PLAYLIST, Reply::new("", "old"));
    lab.get("e1", PLAYLIST);
    lab.wait(2);
    let gate = Gate::default();
    lab.origin.on(PLAYLIST, Reply::new("", "new").held_at(&gate));
    let viewer = lab.get("e1", PLAYLIST);
    lab.purge(PLAYLIST);
    lab.wait(3);
    lab.run();
    assert!(viewer.waits());
    gate.open();
    lab.run();
    assert_eq!(viewer.body(), "new");
}

#[test]
fn players_on_all_pages_share_a_copy_if_the_edge_answers_cors() {
    let pages = ["origin:https://a.example", "origin:https://b.example", ""];
    let allowed = json!({ "allow_origins": ["https://a.example"] });
    for (cors, fetches, first) in [(allowed, 1, "https://a.example"), (json!(null), 3, "")] {
        let lab = video(cors);
        lab.origin.on("/0.ts", Reply::new("vary:Origin", "0"));
        let viewers = pages.map(|page| lab.ask("e1", Ask::get("/0.ts").with(page)));
        assert_eq!(viewers.map(|it| it.header("access-control-allow-origin")), [first, "", ""]);
        assert_eq!(lab.origin.count(), fetches);
    }
}

#[test]
fn a_copy_for_ffmpeg_serves_browsers() {
    let lab = Lab::with_keys(json!({}), json!({ "prefetch_segments": true }));
    lab.origin.on("/init", Reply::new("cache-control:max-age=60|vary:Accept-Encoding", "0"));
    lab.ask("e1", Ask::get("/init").with("icy-metadata:1"));
    assert_eq!(lab.ask("e1", Ask::get("/init").with("accept-encoding:gzip")).body(), "0");
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn blocking_reloads_with_cookies_share_their_fetches() {
    const RELOAD: &str = "/1/main.m3u8?_HLS_msn=7&_HLS_part=1";
    for headers in ["", "cache-control:max-age=12", "cache-control:public, max-age=12"] {
        let lab = video(json!(null));
        let gate = Gate::default();
        lab.origin.on(RELOAD, Reply::new(headers, "part 1").held_at(&gate));
        let player = |it: u8| {
            let request = Ask::get(RELOAD).from([198, 51, 100, it]);
            lab.ask("e1", request.with(&format!("cookie:session={it}")))
        };
        let players = Vec::from_iter((0..20).map(player));
        lab.wait(3);
        lab.run();
        assert_eq!(lab.origin.count(), 1, "{headers}");
        gate.open();
        lab.run();
        assert!(players.iter().all(|it| it.body() == "part 1"), "{headers}");
        // One more request without a cookie shows that the playlist is the same for all.
        assert_eq!(lab.origin.count(), 2, "{headers}");
    }
}
