//! Prepared heads: a plain hit has the same fields as one that takes all steps.

use lab::{Ask, Lab, Reply};
use model::CachePolicy;

const HEADS: [&str; 9] = [
    "etag:\"1\"",
    "content-type:text/html",
    "content-type:text/html|vary:accept-encoding",
    "content-type:text/html|vary:accept-language",
    "content-type:text/html|cache-control:no-transform",
    "content-type:image/png|accept-ranges:none|age:5",
    "cache-tag:a|surrogate-key:b",
    "via:1.1 other|x-cache:MISS|cache-status:other; hit",
    "x-own:1|x-own:2|link:</a>|link:</b>",
];

#[test]
fn a_plain_hit_has_the_fields_of_one_whose_condition_is_evaluated() {
    for (compress, expose_tags) in [(true, false), (false, true)] {
        let lab = Lab::three_tiers();
        lab.configure(|shop| {
            let behavior = &mut shop.default_cache_behavior;
            behavior.cache_policy =
                CachePolicy { enable_accept_encoding_gzip: true, ..CachePolicy::default() };
            (behavior.compress, shop.purging.expose_tags) = (compress, expose_tags);
        });
        for (number, head) in HEADS.iter().enumerate() {
            let path = format!("/{number}");
            let head = format!("cache-control:max-age=60|{head}");
            lab.origin.on(&path, Reply::new(&head, &"text ".repeat(300)));
            for coding in ["accept-encoding:identity", "accept-encoding:gzip"] {
                let ask = |ask: Ask| lab.ask("e1", ask.with(coding));
                ask(Ask::get(&path)).body();
                lab.wait(2);
                for method in [Ask::get, Ask::head] {
                    let plain = ask(method(&path));
                    let evaluated = ask(method(&path).with("if-none-match:\"other\""));
                    let is_plain = plain.header("content-encoding").is_empty();
                    assert_eq!((plain.is_patched(), evaluated.is_patched()), (is_plain, false));
                    assert_eq!(plain.head(), evaluated.head(), "{head}, {coding}");
                    assert_eq!(plain.body(), evaluated.body(), "{head}, {coding}");
                }
            }
        }
    }
}

#[test]
fn a_304_for_the_stored_tag_has_the_fields_of_an_evaluated_one() {
    const MORE: &str = "last-modified:Mon, 21 Oct 2013 20:13:21 GMT|content-location:/a\
        |expires:Mon, 21 Oct 2013 20:13:21 GMT|cdn-cache-control:max-age=60|cache-groups:\"a\"";
    let lab = Lab::three_tiers();
    for (number, head) in HEADS[1..].iter().chain(&[MORE]).enumerate() {
        let path = format!("/{number}");
        let head = format!("cache-control:max-age=60|etag:\"1\"|{head}");
        lab.origin.on(&path, Reply::new(&head, &"text ".repeat(300)));
        lab.ask("e1", Ask::get(&path)).body();
        lab.wait(2);
        for method in [Ask::get, Ask::head] {
            let ask = || method(&path).with("if-none-match:\"1\"");
            let prepared = lab.ask("e1", ask());
            let evaluated = lab.ask("e1", ask().with("if-match:*"));
            assert_eq!((prepared.is_patched(), evaluated.is_patched()), (true, false));
            assert_eq!((prepared.status(), prepared.body()), (304, String::new()));
            assert_eq!(prepared.head(), evaluated.head(), "{head}");
        }
    }
}
