//! What clients send, and who is trusted.

use http::HeaderValue;
use model::Viewer;
use model::purging::Purging;

use super::*;

fn site(purging: &str) -> Distribution {
    let purging: Purging = serde_json::from_str(purging).unwrap();
    Distribution { purging, ..crate::testing::distribution(Vec::new()) }
}

fn headers<'a>(lines: impl Iterator<Item = &'a str>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for (name, value) in lines.map(|line| line.split_once(": ").unwrap()) {
        headers.append(name.parse::<HeaderName>().unwrap(), HeaderValue::from_str(value).unwrap());
    }
    headers
}

/// The scopes of a request, or its error. Its lines are separated by ` ; `, its body by ` ;; `.
fn outcome(distribution: &Distribution, request: &str) -> String {
    let (head, body) = request.split_once(" ;; ").unwrap_or((request, ""));
    let mut lines = head.split(" ; ");
    let (method, target) = lines.next().unwrap().split_once(' ').unwrap();
    let (headers, host) = (&headers(lines), &Host::parse("a.example").unwrap());
    let line = (&method.parse().unwrap(), &Path::parse(target).unwrap());
    let Some(dialect) = dialect(distribution, line, headers) else { return "origin".into() };
    let is_alias = &|host: &Host| host.as_str().ends_with(".example");
    let request = Request { distribution, is_alias, host, target, headers, body: body.as_bytes() };
    match request.read(&dialect) {
        Ok(purge) => {
            let scopes: Vec<_> = purge.scopes.iter().map(Scope::to_string).collect();
            let soft = if purge.effect == Effect::Soft { "soft " } else { "" };
            format!("{soft}{}", scopes.join(", ").replace("https://a.example", "@"))
        }
        Err(error) => format!("400 {error}"),
    }
}

const ALL_DIALECTS: &str = r#"{"allow_from": ["192.0.2.1"], "get_prefix": "/purge", "tag_headers":
    [{"name": "Cache-Tags"}, {"name": "X-Magento-Tags"}, {"name": "xkey"},
     {"name": "X-Own", "separators": ";"}]}"#;

#[test]
fn requests_of_clients_are_understood() {
    let site = site(ALL_DIALECTS);
    for (request, expect) in [
        ("PURGE /index.php?title=X ; X-Purge-Token: t", "@/index.php?title=X"),
        ("PURGE /a.b/ ; X-Purge-Method: default", "@/a.b/"),
        ("PURGE /.* ; X-Purge-Method: regex", "@/*"),
        ("PURGE /blog/.* ; X-Purge-Method: regex", "@/blog/*"),
        ("PURGE /blog ; X-Purge-Method: regex", "@/blog*"),
        (r"PURGE /a\.css$ ; X-Purge-Method: regex", "@/a.css"),
        ("PURGE /.*", "@/*"),
        ("PURGE /logo.*?v=1", "@/logo*?v=1"),
        (
            r"PURGE /([a-z0-9_\-]*?)sitemap([a-z0-9_\-]*)?\.(?:xml|xsl)",
            "@/*sitemap*.xml*, @/*sitemap*.xsl*",
        ),
        ("GET /purge/a?b", "@/a?b"),
        ("PURGE /purgeall", "/*"),
        ("BAN / ; Cache-Tags: node:1|config:a.b c,d", "tag node:1, tag config:a.b, tag c, tag d"),
        ("BAN / ; Purge-Cache-Tags: node:1", "tag node:1"),
        ("BAN /", "@/*"),
        ("BAN /.*part.*", "@/*part*"),
        ("BAN / ; X-Own: a;b", "tag a, tag b"),
        ("PURGE / ; X-Magento-Tags-Pattern: ((^|,)p_1(,|$))|((^|,)c_2(,|$))", "tag p_1, tag c_2"),
        ("PURGE / ; X-Magento-Tags-Pattern: .*", "/*"),
        (
            r"BAN / ; X-Cache-Tags: (^|,)(a\-1|b\|c)(,|$) ; X-Host: .* ; X-Url: .*",
            "tag a-1, tag b|c",
        ),
        ("BAN / ; X-Cache-Tags: (a|b)(,.+)?$", "tag a, tag b"),
        ("BAN / ; X-Host: .* ; X-Url: .* ; X-Content-Type: .*", "/*"),
        ("BAN / ; X-Host: ^(a.example|b.example)$ ; X-Url: ^/a/", "@/a/*, https://b.example/a/*"),
        ("BAN / ; X-Host: .* ; X-Url: /a", "/a*, /*/a*"),
        (r"BAN / ; X-Host: .* ; X-Url: \.png$", "/*.png, /*.png?*"),
        ("PURGEKEYS / ; xkey-softpurge: a b", "soft tag a, tag b"),
        ("PURGEKEYS / ; xkey-softpurge: a ; xkey-purge: b", "tag a, tag b"),
        ("PURGETAGS / ; X-Cache-Tags: a,b", "tag a, tag b"),
        ("PURGE / ; Clear-Cache: true", "/*"),
        (r"BAN / ; ApiPlatform-Ban-Regex: (/books/1|/books)($|\,)", "tag /books/1, tag /books"),
        ("POST /service/x/purge ; Fastly-Key: k ; Surrogate-Key: a b", "tag a, tag b"),
        (r#"POST /service/x/purge ; Fastly-Key: k ;; {"surrogate_keys":["a"]}"#, "tag a"),
        ("POST /service/x/purge/a%2Fb ; Fastly-Key: k ; Fastly-Soft-Purge: 1", "soft tag a/b"),
        ("POST /service/x/purge_all ; Fastly-Key: k", "/*"),
        ("POST /purge/a.example/b.css?v=1 ; Fastly-Key: k", "@/b.css?v=1"),
        ("POST /purge/https://b.example/c ; Fastly-Key: k", "https://b.example/c"),
        ("POST /purge/a.example%2Fb ; Fastly-Key: k ; Fastly-Soft-Purge: 1", "soft @/b"),
        ("POST /service/x/purge_all", "origin"),
        ("GET /purged/a", "origin"),
    ] {
        assert_eq!(outcome(&site, request), expect, "{request}");
    }
}

#[test]
fn what_is_not_fully_understood_is_an_error() {
    let site = site(ALL_DIALECTS);
    for (request, reason) in [
        ("BAN /site", "names no URL"),
        ("PURGEKEYS /", "names no URL"),
        ("BAN / ; Cache-Tags: |", "names no URL"),
        ("POST /service/x/purge ; Fastly-Key: k", "names no URL"),
        ("POST /purge/other.test/a ; Fastly-Key: k", "other.test is not part"),
        ("GET /service/x/version ; Fastly-Key: k", "only the purge routes"),
        ("PURGE /(a|b)/.*", "no known shape"),
        ("PURGE /a[0-9]*", "no known shape"),
        ("PURGE /ab?c ; X-Purge-Method: regex", "no known shape"),
        ("PURGE / ; X-Magento-Tags-Pattern: cat_p", "no known shape"),
        ("PURGE / ; X-Magento-Tags-Pattern: (^|,)cat_(p|c)(,|$)", "no known shape"),
        ("PURGE / ; X-Magento-Tags-Pattern: (((((((a)))))))$", "no known shape"),
        ("BAN / ; Cache-Tags: node:.*", "no known shape"),
        ("PURGE / ; X-Purge-Method: tags", "x-purge-method has a value"),
        ("BAN / ; X-Url: .* ; X-Content-Type: image/png", "x-content-type has a value"),
        ("BAN / ; X-Url: ^/a ; X-Url: ^/b", "x-url has a value"),
        ("BAN / ; X-Url: .* ; X-Host: ^(other.test)$", "other.test is not part"),
        ("PURGE / ; X-Purge-Regex: .*", "x-purge-regex is not understood"),
        ("PURGE / ; X-Surrogate-Key: a", "x-surrogate-key is not understood"),
        ("PURGE / ;; /a", "the body is not understood"),
        (r#"POST /service/x/purge ; Fastly-Key: k ;; {"files":[]}"#, "the body"),
        (&format!("BAN / ; Cache-Tags: {}", "a|".repeat(SCOPES_MAX + 1)), "more than 3000"),
    ] {
        let outcome = outcome(&site, request);
        assert!(outcome.starts_with("400 ") && outcome.contains(reason), "{request}: {outcome}");
    }
}

#[test]
fn tags_that_no_copy_can_have_are_an_error() {
    let plain = site(r#"{"allow_from": ["192.0.2.1"]}"#);
    for (request, header) in [
        ("PURGE / ; X-Magento-Tags-Pattern: ((^|,)a(,|$))", "x-magento-tags"),
        ("BAN / ; Purge-Cache-Tags: a", "cache-tags"),
        ("PURGEKEYS / ; xkey-purge: a", "xkey"),
    ] {
        let expect = format!("400 no copy has these tags: add {header} to purging.tag_headers");
        assert_eq!(outcome(&plain, request), expect);
    }
}

#[test]
fn only_purge_and_fastlys_purges_are_taken_from_the_origin_while_purging_is_off() {
    let off = site(r#"{"get_prefix": "/purge"}"#);
    for request in ["BAN /.*", "GET /purge/a", "POST /purge/a.example/b"] {
        assert_eq!(outcome(&off, request), "origin");
    }
    for request in ["PURGE /a", "POST /service/x/purge_all", "POST /purge/a.example/b"] {
        assert_ne!(outcome(&off, &format!("{request} ; Fastly-Key: k")), "origin");
    }
}

#[test]
fn address_counts_only_if_no_untrusted_proxy_is_on_the_way() {
    let purging = site(r#"{"allow_from": ["192.0.2.0/24"]}"#).purging;
    for (address, is_behind_trusted_proxy, line, expect) in [
        ("192.0.2.1", false, "A: b", true),
        ("::ffff:192.0.2.1", false, "A: b", true),
        ("192.0.3.1", false, "A: b", false),
        ("192.0.2.1", false, "X-Forwarded-For: 192.0.2.1", false),
        ("192.0.2.1", false, "X-Forwarded-Proto: https", false),
        ("192.0.2.1", false, "Forwarded: for=192.0.2.1", false),
        ("192.0.2.1", false, "Via: 1.1 a", false),
        ("192.0.2.1", true, "X-Forwarded-For: 192.0.2.1, 10.0.0.1", true),
        ("192.0.2.1", true, "X-Forwarded-For: 203.0.113.9, 192.0.2.1", false),
        ("192.0.2.1", true, "X-Forwarded-For: 192.0.2.1, 203.0.113.9, 192.0.2.1", false),
        ("192.0.2.1", true, "X-Forwarded-For: 192.0.2.1, unknown", false),
        ("192.0.2.1", true, "X-Real-IP: 203.0.113.9", false),
    ] {
        let (viewer, headers) =
            (Viewer::at(address.parse().unwrap()), &headers([line].into_iter()));
        let sender = Sender { viewer, is_behind_trusted_proxy, hides_forwarding: false, headers };
        assert_eq!(sender.is_trusted(&purging), expect, "{address} {line}");
        assert!(!Sender { hides_forwarding: true, ..sender }.is_trusted(&purging));
    }
}

#[test]
fn purge_of_the_root_with_an_unknown_header_is_refused() {
    let site = site("{}");
    for header in ["X-Pool: default", "key: content-5", "X-Location-Id: 5"] {
        let refused = outcome(&site, &format!("PURGE / ; {header}"));
        assert!(refused.contains("is not understood"), "{header}: {refused}");
        assert_eq!(outcome(&site, &format!("PURGE /a ; {header}")), outcome(&site, "PURGE /a"));
    }
    let ordinary =
        "PURGE / ; User-Agent: a ; Content-Length: 0 ; X-Request-Id: 1 ; X-Purge-Token: t";
    assert_eq!(outcome(&site, ordinary), outcome(&site, "PURGE /"));
}
