//! A write with the tag of a compressed response.

use http::Method;
use lab::{Ask, Lab, Reply};
use model::CachePolicy;

#[test]
fn write_with_the_tag_that_a_viewer_got_succeeds_until_the_resource_changes() {
    for tag in ["\"1\"", "W/\"1\""] {
        let lab = Lab::three_tiers();
        lab.compressing(CachePolicy::default());
        lab.origin.by("/a", move |seen| match seen.headers.get("if-match") {
            Some(given) => Reply::status(if given == tag { 204 } else { 412 }, "", ""),
            None => {
                let headers = format!("cache-control:private|content-type:text/plain|etag:{tag}");
                Reply::new(&headers, &"text ".repeat(400)).or_not_modified(seen)
            }
        });
        let read = lab.ask("e1", Ask::get("/a").with("accept-encoding:gzip"));
        assert_eq!([read.header("content-encoding"), read.header("etag")], ["gzip", "W/\"1\""]);
        let put = |tag| {
            let write = Ask::with_method(Method::PUT, "/a").with(&format!("if-match:{tag}"));
            lab.ask("e1", write).status()
        };
        assert_eq!([put("W/\"1\""), put("W/\"0\"")], [204, 412], "{tag}");
    }
}
