//! What a connection repeats: each of its requests is treated as if it were the first.

use lab::{Ask, Lab, Reply};
use model::CacheBehavior;
use model::behavior::PathPattern;
use model::policy::Names;

const COOKIES: [&str; 7] = [
    "cookie:_ga=1; a=1",
    "cookie:_ga=1; a=2",
    "cookie:_ga=1",
    "cookie:a=1",
    "cookie:_ga=1; a=1|cookie:b=1",
    "cookie:CloudFront-Signature=x; a=1",
    "",
];

#[test]
fn origins_get_the_same_whatever_a_connection_has_sent_before() {
    let lab = Lab::three_tiers();
    lab.origin.otherwise(|seen| {
        let cookies: Vec<_> = seen.headers.get_all("cookie").iter().collect();
        let said = format!("{cookies:?} {:?}", seen.headers.get("x-forwarded-for"));
        Reply::new("cache-control:public, max-age=60", &said)
    });
    lab.configure(|shop| {
        let mut named = shop.default_cache_behavior.clone();
        named.cache_policy.cookies = Names::Whitelist(vec!["_ga".parse().unwrap()]);
        let path_pattern = PathPattern::parse("/named/*").ok();
        shop.cache_behaviors.push(CacheBehavior { path_pattern, ..named });
    });
    let mut number = 0;
    let mut check = |directory: &str, cookies: &str, viewer: u8, connection: u64| {
        let [fresh, repeated] = [0, connection].map(|connection| {
            number += 1;
            let ask = Ask::get(&format!("{directory}{number}")).with(cookies);
            lab.ask("e1", ask.from([192, 0, 2, viewer]).on_connection(connection)).body()
        });
        assert_eq!(repeated, fresh, "{directory} {cookies}");
        fresh
    };
    for cookies in COOKIES {
        for directory in ["/", "/", "/named/", "/named/", "/"] {
            check(directory, cookies, 1, 1);
        }
    }
    // These connections share a slot, and one changes its address.
    for (viewer, connection) in [(1, 1), (2, 65), (1, 1), (3, 1)] {
        check("/", COOKIES[0], viewer, connection);
    }
    assert!(!check("/", COOKIES[0], 3, 1).contains("_ga"));
    lab.configure(|shop| shop.ignore_cookies.clear());
    assert!(check("/", COOKIES[0], 3, 1).contains("_ga"));
}
