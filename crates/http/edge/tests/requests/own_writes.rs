//! Writes invalidate further URLs, of the copies whose TTL was guessed.

use http::Method;
use lab::{Ask, Lab, Reply};

const GUESSED: &str = "last-modified:Sat, 01 Jan 1994 00:00:00 GMT";
const URLS: [&str; 7] = ["/", "/d/a", "/d/a?v=1", "/d/sub/", "/d/sub/b", "/e/c", "/d/stated"];

/// Those of [`URLS`] that the edges `e1` and `e2` fetch again after this write through `e1`.
fn fetched_again(request: &str, headers: &str, status: u16) -> Vec<&'static str> {
    let lab = Lab::of(&["e1 eu edge", "e2 eu edge", "r1 eu regional", "s1 us shield"]);
    lab.origin.otherwise(move |seen| match seen.method {
        Method::GET if seen.target == "/d/stated" => Reply::new("cache-control:max-age=60", ""),
        Method::GET => Reply::new(GUESSED, ""),
        _ => Reply::status(status, "", ""),
    });
    let misses = |edge: &str| -> Vec<_> {
        let is_miss = |url: &&str| lab.get(edge, url).header("x-cache") != "Hit from shoal";
        URLS.into_iter().filter(is_miss).collect()
    };
    assert_eq!([misses("e1"), misses("e2")], [URLS, URLS]);
    let (method, target) = request.split_once(' ').unwrap();
    lab.ask("e1", Ask::with_method(method.parse().unwrap(), target).with(headers));
    let before_the_log = misses("e1");
    lab.commit_changes("e1");
    lab.catch_up_all();
    assert_eq!(misses("e2"), before_the_log);
    before_the_log
}

#[test]
fn move_and_copy_invalidate_their_destination() {
    let to = "destination:https://shop.example/d/a";
    assert_eq!(fetched_again("MOVE /tmp", to, 201), ["/d/a"]);
    assert_eq!(fetched_again("COPY /d/x", "destination:/d/sub", 204), ["/d/sub/", "/d/sub/b"]);
    assert_eq!(fetched_again("MOVE /tmp", "destination:/d/stated", 201), [""; 0]);
    assert_eq!(fetched_again("MOVE /tmp", "destination:https://other.example/d/a", 201), [""; 0]);
}

#[test]
fn moved_or_deleted_collection_takes_its_members_along() {
    assert_eq!(fetched_again("DELETE /d/sub", "", 204), ["/d/sub/", "/d/sub/b"]);
    let all = ["/d/a", "/d/a?v=1", "/d/sub/", "/d/sub/b"];
    assert_eq!(fetched_again("MOVE /d/", "destination:/f/", 201), all);
}

#[test]
fn signed_write_invalidates_its_url_without_the_query() {
    assert_eq!(fetched_again("POST /d/a?uploadId=1", "authorization:x", 200), ["/d/a"]);
    assert_eq!(fetched_again("PUT /d/a?X-Amz-Signature=1", "", 200), ["/d/a"]);
    assert_eq!(fetched_again("POST /d/a?uploadId=1", "", 200), [""; 0]);
    assert_eq!(fetched_again("POST /d/a?uploadId=1", "authorization:x", 403), [""; 0]);
}

#[test]
fn stranger_cannot_empty_the_cache() {
    assert_eq!(fetched_again("DELETE /d", "authorization:x", 200), [""; 0]);
    assert_eq!(fetched_again("MOVE /x", "destination:/d/a", 200), [""; 0]);
    assert_eq!(fetched_again("DELETE /", "", 204), ["/"]);
    assert_eq!(fetched_again("MOVE /beacon", "destination:/d", 204), [""; 0]);
    assert_eq!(fetched_again("POST /d?x", "authorization:x", 204), [""; 0]);
}

#[test]
fn not_found_without_a_lifetime_is_kept_for_a_second() {
    let lab = Lab::three_tiers();
    lab.origin.on("/simple/a/", Reply::status(404, "", ""));
    assert_eq!([0, 0].map(|_| lab.get("e1", "/simple/a/").status()), [404, 404]);
    lab.origin.on("/simple/a/", Reply::new("", "uploaded"));
    lab.wait(1);
    assert_eq!(lab.get("e1", "/simple/a/").status(), 200);
    assert_eq!(lab.origin.count(), 2);
}
