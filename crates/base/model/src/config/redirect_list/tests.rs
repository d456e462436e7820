use super::*;

fn list(rows: &[&str]) -> Redirects {
    let row = |text: &&str| {
        let (from, to) = text.split_once(' ').unwrap();
        let to = Target::parse(to).ok();
        let status = if to.is_some() { 301 } else { 410 };
        ListedRedirect {
            from: Source::parse(from).unwrap(),
            to,
            status,
            keep_query: true,
            force: false,
        }
    };
    Vec::from_iter(rows.iter().map(row)).into()
}

fn check(rows: &[&str], cases: &[(&str, &str)]) {
    let list = list(rows);
    for (target, expected) in cases {
        let found =
            list.find(&Host::parse("www.a.example").unwrap(), &Path::parse(target).unwrap());
        let found = found.map(|it| it.location.unwrap_or(it.row.status.to_string()));
        assert_eq!(found.unwrap_or_default(), *expected, "{target}");
    }
}

#[test]
fn exact_rows_match_other_spellings() {
    let rows =
        ["/@me,2 /1", "/b /2", "/c /3", "/c/ /4", "/q?x=a%20b&y=%C3%A9 /5", "/d/ /d?a", "/gone -"];
    check(
        &rows,
        &[
            ("/%40me%2c2?a", "/1?a"),
            ("/b/", "/2"),
            ("/B", ""),
            ("/c", "/3"),
            ("/c/", "/4"),
            ("/q?y=%c3%a9&fbclid=1&x=a+b", "/5?fbclid=1"),
            ("/q?y=%c3%a9&x=a+b&page=2", ""),
            ("/q", ""),
            ("/d?a", ""),
            ("/gone", "410"),
        ],
    );
}

#[test]
fn most_specific_pattern_wins() {
    let rows = [
        "/blog/* /news/:splat",
        "/blog/old /exact",
        "/blog/:year/:slug /p/:slug?y=:year",
        "/blog/tag/:tag /t/$1",
        "/blog/v*.html /version/*",
        "/store?id=:id /item/:id",
        "/out/* /:splat",
        "https://*.a.example/h/* /any",
        "https://www.a.example/h/* /www",
        "https://b.example/* /b",
    ];
    check(
        &rows,
        &[
            ("/blog", "/news/"),
            ("/blog/a/b/c/?d", "/news/a/b/c/?d"),
            ("/blog/old", "/exact"),
            ("/blog/a&b/hello/", "/p/hello?y=a%26b"),
            ("/blog/tag/x", "/t/x"),
            ("/blog/v2.html", "/version/2"),
            ("/blogs", ""),
            ("/store?utm_source=a&id=..%2F7", "/item/..%2F7?utm_source=a"),
            ("/out//evil.example", "/evil.example"),
            ("/h/1", "/www"),
        ],
    );
}

#[test]
fn parameter_of_the_target_is_not_repeated() {
    let cases = [
        ("/sale?campaign=other&page=2", "/shop?campaign=winter&page=2#top"),
        ("/sale?%63ampaign", "/shop?campaign=winter#top"),
    ];
    check(&["/sale /shop?campaign=winter#top"], &cases);
}

#[test]
fn colon_within_a_segment_of_a_stored_list_is_text() {
    check(&["/wiki/File:Logo /a"], &[("/wiki/File:Logo", "/a"), ("/wiki/Files", "")]);
}

#[test]
fn placeholder_without_a_value_is_found() {
    let rows =
        list(&["/a /:splat", "/b/:id /:other", "/c/* /$2", "/d/* https://b.example:8443/File:X/*"]);
    let unknown =
        Vec::from_iter(rows.iter().map(|it| it.unknown_placeholder().unwrap_or_default()));
    assert_eq!(unknown, [":splat", ":other", "$2", ""]);
}

#[test]
fn patterns_are_limited() {
    let check = |count| {
        let rows = Vec::from_iter((0..count).map(|it| format!("/a/{it}-* /b")));
        let redirects = list(&Vec::from_iter(rows.iter().map(String::as_str)));
        RedirectList { name: "moved".parse().unwrap(), redirects }.check()
    };
    assert!(check(1_000).is_ok() && check(1_001).is_err());
    assert!(Source::parse(&format!("{}/*", "/a".repeat(32))).is_ok());
    for bad in [format!("{}/*", "/a".repeat(33)), "/*".repeat(10), "/*/:a".into(), "/a?b=*".into()]
    {
        assert!(Source::parse(&bad).is_err(), "{bad}");
    }
}
