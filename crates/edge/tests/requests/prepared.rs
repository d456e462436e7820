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
