//! What a release before 0.7 has shared may have been made for one viewer.

use lab::{Ask, Lab, Reply};

const FILE: &str = "cache-control:public, max-age=600|content-type:image/png|etag:\"1\"";
const DATED: &str = "cache-control:public, max-age=600|content-type:image/png|\
                     last-modified:Sat, 01 Jan 1994 00:00:00 GMT";
const PAGE: &str = "cache-control:s-maxage=600|content-type:text/html|etag:\"1\"";

/// A mesh in which all nodes have Ann's response, as a disk of that release has it.
fn after_upgrade(lines: &str) -> Lab {
    let lab = Lab::three_tiers();
    lab.origin.on("/a", Reply::new(lines, "ann's"));
    lab.get("e1", "/a");
    lab.forget_confirmation("/a");
    lab
}

#[test]
fn copy_from_beside_an_older_node_is_a_hit_until_that_is_upgraded() {
    let lab = Lab::three_tiers();
    lab.set_oldest_protocol(7);
    lab.origin.on("/a", Reply::new(PAGE, "ann's"));
    lab.get("e1", "/a");
    assert_eq!(lab.get("e1", "/a").header("x-cache"), "Hit from shoal");
    lab.store("s1").wipe();
    lab.set_oldest_protocol(8);
    lab.origin.on("/a", Reply::status(401, "", ""));
    assert_eq!(lab.get("e1", "/a").status(), 401);
}

#[test]
fn no_stranger_gets_a_copy_that_the_origin_refuses_or_cannot_confirm() {
    for lines in [FILE, DATED, PAGE] {
        for status in [401, 503] {
            let lab = after_upgrade(lines);
            lab.origin.on("/a", Reply::status(status, "", ""));
            assert_eq!([(); 2].map(|()| lab.get("e1", "/a").status()), [status; 2], "{lines}");
        }
    }
}

#[test]
fn file_is_confirmed_once_without_a_body() {
    for (first, fetches) in [("", 2), ("cookie:bob", 3)] {
        let lab = after_upgrade(FILE);
        lab.origin.by("/a", |seen| Reply::new(FILE, "ann's").or_not_modified(seen));
        assert_eq!(lab.ask("e1", Ask::get("/a").with(first)).body(), "ann's");
        assert_eq!(lab.get("e1", "/a").header("x-cache"), "Hit from shoal");
        assert_eq!((lab.origin.count(), lab.origin.sent_bytes()), (fetches, 5));
    }
}

#[test]
fn page_and_file_whose_date_is_not_repeated_are_fetched_again() {
    for lines in [DATED, PAGE] {
        let lab = after_upgrade(lines);
        lab.origin.by("/a", move |seen| {
            match ["if-none-match", "if-modified-since"]
                .iter()
                .any(|it| seen.headers.contains_key(*it))
            {
                true => Reply::status(304, "", ""),
                false => Reply::new(&lines.replace("00:00:00", "01:00:00"), "for strangers"),
            }
        });
        assert_eq!(lab.get("e1", "/a").body(), "for strangers", "{lines}");
    }
}

#[test]
fn confirmed_file_loses_the_headers_that_a_stranger_does_not_get() {
    for first in ["", "cookie:bob"] {
        let lab = after_upgrade(&format!("{FILE}|x-user:ann|x-checksum:7"));
        lab.origin.by("/a", |seen| match seen.headers.contains_key("if-none-match") {
            true => Reply::status(304, "", ""),
            false => Reply::new(&format!("{FILE}|x-checksum:7"), "ann's"),
        });
        for viewer in [lab.ask("e1", Ask::get("/a").with(first)), lab.get("e1", "/a")] {
            let headers = ["x-user", "x-checksum"].map(|name| viewer.header(name));
            assert_eq!(headers, ["", "7"], "{first}");
        }
        assert_eq!(lab.origin.seen().last().unwrap().method, "HEAD");
    }
}
