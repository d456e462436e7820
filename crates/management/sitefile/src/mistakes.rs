//! Typical mistakes in a site's file, and what their authors read.

use super::site::Site;

/// Files, each with the message for it.
const MISTAKES: &[(&str, &str)] = &[
    ("", "1:1: no site in it: expected at least one [[site]] with a name and an origin"),
    (
        "[[distribution]]\nname = shop\norigin = \"http://app\"",
        "2:8: string values must be quoted, expected literal string",
    ),
    (
        "[[distribution]]\nname = \"shop\norigin = \"http://app\"",
        "2:13: invalid basic string, expected `\"`",
    ),
    (
        "[[distribution]]\nnmae = \"shop\"\norigin = \"http://app\"",
        "2:1: distribution[0].nmae: unknown key \"nmae\", did you mean \"name\"?",
    ),
    (
        "[[distribution]]\norigin = \"http://app\"",
        "1:1: distribution[0]: the key \"name\" is missing",
    ),
    (
        "[[distribution]]\nname = \"shop\"",
        "1:1: distribution[0]: the key \"origin\" is missing. For example: origin = \"localhost:3000\"",
    ),
    (
        "[[distribution]]\nname = \"My Shop\"\norigin = \"http://app\"",
        "2:8: distribution[0].name: site name \"My Shop\" is not valid: expected 1 to 63 \
         characters of a-z, 0-9 and -, not starting or ending with -",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app:0\"",
        "3:10: distribution[0].origin: origin \"http://app:0\" is not valid: expected a port from \
         1 to 65535",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\n\
         [[distribution.origins]]\ndomain_name = \"app\"",
        "1:1: distribution[0]: write either origin or origins: origin = \"URL\" is short \
         for a list of one",
    ),
    (
        "[[distribution]]\nname = \"shop\"\n[[distribution.origins]]\ndomain_name = \"app\"\n\
         http_port = \"eighty\"",
        "5:13: distribution[0].origins[0].http_port: expected a port from 1 to 65535, found \
         \"eighty\". For example: http_port = 80",
    ),
    (
        "[[distribution]]\nname = \"shop\"\n[[distribution.origins]]\ndomain_name = \"app\"\n\
         http_port = 0",
        "5:13: distribution[0].origins[0].http_port: expected a port from 1 to 65535, found 0",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         aliases = [\"a\", \"b\t.org\"]",
        "4:17: distribution[0].aliases[1]: host \"b\\t.org\" is not valid: expected a host \
         name or address with an optional port",
    ),
    (
        "[[distribution]]\nname = \"shop\"\naliases = [\"x\"]\norigin = \"http://app\"\n\
         [[distribution]]\nname = \"blog\"\naliases = [\"y\", \"x\"]\norigin = \"http://app\"",
        "7:17: distribution[1].aliases[1]: shop has \"x\" already",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         [[distribution]]\nname = \"blog\"\norigin = \"http://app\"",
        "4:1: distribution[1].aliases[0]: shop answers for all other hosts already: give this one \
         its own, such as domains = [\"www.example.org\"]",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         [distribution.default_cache_behavior]\ncache_policy = \"CachingOptimised\"",
        "5:16: distribution[0].default_cache_behavior.cache_policy: unknown value \
         \"CachingOptimised\", did you mean \"CachingOptimized\"?",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         [distribution.default_cache_behavior]\ncompress = \"yes\"",
        "5:12: distribution[0].default_cache_behavior.compress: expected true or false, found \
         \"yes\". For example: compress = true",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         [distribution.default_cache_behavior]\ntarget_origin_id = \"web\"",
        "5:20: distribution[0].default_cache_behavior.target_origin_id: \"web\" is no origin's id, \
         expected one of: origin",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         [distribution.default_cache_behavior.cache_policy]\ndefault_ttl_seconds = \"1 moon\"",
        "5:23: distribution[0].default_cache_behavior.cache_policy.default_ttl_seconds: duration \
         \"1 moon\" is not valid: expected a time such as 30s, 2m, 1m30s, 500ms, 1h, 7d, 1w or 30 \
         (seconds)",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         [distribution.default_cache_behavior.cache_policy]\ncookies = [\"session\"]",
        "5:11: distribution[0].default_cache_behavior.cache_policy.cookies: expected text in \
         quotes, or a table. For example: cookies = { whitelist = [\"language\"] }",
    ),
    (
        "[[distribution]]\nname = \"shop\"\norigin = \"http://app\"\n\
         [distribution.default_cache_behavior.cache_policy]\nquery_strings = \"whitelist\"",
        "5:17: distribution[0].default_cache_behavior.cache_policy.query_strings.whitelist: \
         expected a table with a list, such as { whitelist = [\"name\"] }",
    ),
    (
        "[[distribution]]\nname = 'shop'\norigin = 'http://app'\naliases = ['shop.example/blog']",
        "4:12: distribution[0].aliases[0]: host \"shop.example/blog\" is not valid: expected a \
         host without a path or query",
    ),
    (
        "[[distribution]]\nname = 'shop'\norigin = 'http://app'\n\
         ignore_cookies = [\n'a',\n'b=c',\n]",
        "6:1: distribution[0].ignore_cookies[1]: name \"b=c\" is not valid: expected a name \
         without spaces, =, ; or quotes, and at most one *",
    ),
    ("[[distribution]]\nname = “shop”", "2:8: typographic quotes, expected straight ones: \" or '"),
    (
        "[[distribution]]\nname =\u{a0}'shop'",
        "2:7: a no-break or zero-width space, as web pages have them: type the line again",
    ),
    (
        "[acme]\nca_file = \"C:\\certs\\ca.pem\"",
        "2:15: a backslash between double quotes begins an escape: use single quotes",
    ),
    (
        "[[cache_polcy]]\nname = 'a'",
        "1:3: cache_polcy: unknown key \"cache_polcy\", did you mean \"cache_policy\"?",
    ),
    (
        "[[key_group]]\nname = 'a'\nkeys = ['k']\n[[key_group]]\nname = 'a'\nkeys = ['l']",
        "5:8: key_group[1].name: key group a is defined twice: remove or rename one",
    ),
    (
        "[[cache_policy]]\nname = 'a'\nmin_ttl_second = 1",
        "3:1: cache_policy[0].min_ttl_second: unknown key \"min_ttl_second\", did you mean \
         \"min_ttl_seconds\"?",
    ),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\ncache = true",
        "4:9: site[0].cache: expected how long to cache, as in cache = { \"/static/*\" = \"1d\" }",
    ),
    ("name = 'shop'", "1:1: name: the key \"name\" belongs in [[site]]"),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\ncompress = true",
        "4:1: site[0].compress: the key \"compress\" belongs in [site.default_cache_behavior] or \
         [[site.cache_behaviors]]",
    ),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\n[[site.rules]]\npath = '/a'",
        "5:1: site[0].rules[0].path: the key \"path\" belongs in [site.rules.when]",
    ),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\n[[site.rules]]\nblock = true\nhttps = true",
        "6:1: site[0].rules[0].https: the key \"https\" belongs in [[site]]",
    ),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\n[[site.rules]]\nredirect = '/new'",
        "5:12: site[0].rules[0].redirect: expected a table, found \"/new\". For example: \
         redirect = { to = \"/new\" }",
    ),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\ndomain = 'a.example'",
        "4:1: site[0].domain: unknown key \"domain\", did you mean \"domains\"?",
    ),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\nhttps = true",
        "4:9: site[0].https: a certificate needs a domain: add domains = [\"shop.example\"]",
    ),
    (
        "[[site]]\nname = 'a'\norigin = 'a'\ndomains = 'x'\n\
         [[distribution]]\nname = 'b'\norigin = 'a'\naliases = 'x'",
        "4:11: site[0].domains[0]: b has \"x\" already",
    ),
    ("{\"name\": \"shop\"}", "1:1: this is JSON, expected TOML"),
    (
        "\n[acme]\ndirectory = 'https://ca.example/'\neab_key_id = 'a'",
        "2:1: acme: eab_key_id and eab_key_file belong together: give both or none",
    ),
    (
        "[[distribution]]\nname = 'shop'\norigin = 'http://app'\n\
         [[distribution.cache_behaviors]]\npath_pattern = '/*'\n\
         [[distribution.cache_behaviors]]\npath_pattern = '/admin/*'\ntrusted_key_groups = ['a']",
        "7:16: distribution[0].cache_behaviors[1].path_pattern: \"/admin/*\" never applies, since \
         cache_behaviors[0] (\"/*\") matches first, so its paths are served without its \
         trusted_key_groups: list it before \"/*\"",
    ),
];

#[test]
fn typical_mistakes_are_explained() {
    let mut wrong = Vec::new();
    for (text, expect) in MISTAKES {
        let said = Site::parse_beside(text, "".as_ref()).map(|_| "no mistake".to_owned());
        let said = said.unwrap_or_else(|mistake| mistake.in_file("site.toml"));
        let sentence = said.lines().next().unwrap_or_default();
        if sentence != format!("site.toml:{expect}") {
            wrong.push(format!("{text}\n\nexpected  site.toml:{expect}\nfound     {said}\n"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n----\n"));
}

#[test]
fn no_mistake_quotes_a_secret_or_its_line() {
    let site = |keys: &str| format!("[[distribution]]\nname = 'a'\n{keys}");
    let origin = |keys: &str| site(&format!("[[distribution.origins]]\ndomain_name = 'a'\n{keys}"));
    let rule = |keys: &str| site(&format!("origin = 'http://a'\n[[distribution.rules]]\n{keys}"));
    for text in [
        "hunter2".to_owned(),
        "DB=hunter2".to_owned(),
        "[default]\naws_secret_access_key = hunter2".to_owned(),
        site("origin = 'https://alice:hunter2@a'"),
        site("origin = 'https://alice:hunter2/b@a'"),
        site("origin = true # hunter2"),
        site("origin = 'http://a'\npurging.viewer_token_sha256 = 'hunter2'"),
        site("origins = [{ http_port = 0, custom_headers = [{ name = 'A', value = 'hunter2' }] }]"),
        origin("custom_headers = ['A: hunter2']"),
        origin("custom_headers = [{ name = 'A: hunter2', value = '' }]"),
        origin("custom_headers = [{ name = 'A', value = 'hunter2 ' }]"),
        origin("custom_headers = [{ name = 'A', value_env = 'hunter2' }]"),
        origin("custom_headers = [{ name = 'A', value_file = 'hunter2' }]"),
        origin("[[distribution.origins.custom_headers]]\nname = 'A'\nvaleu = hunter2"),
        origin("scret = 'hunter2'"),
        rule("jwt = { algorithm = 'HS257', secret = 'hunter2' }"),
        rule("jwt = { algorithm = 'HS256', secret = 'hunter2' }"),
        rule("jwt = { algorithm = 'HS256', key = 'hunter2' }"),
        rule("jwt.secret = \"\"\"\n[a]\nb = hunter2\\x\n\"\"\""),
        rule("basic_auth = 'alice:hunter2'"),
        rule("basic_auth.users = {\nalice = 'hunter2',\n}"),
        rule("[distribution.rules.basic_auth.users]\nalice = 'hunter2'"),
        rule("forward_auth.url = 'https://alice:hunter2@a/'"),
    ] {
        let said = Site::parse_beside(&text, "".as_ref()).unwrap_err().in_file("site.toml");
        assert!(!said.contains("hunter2"), "{said}");
    }
    let said = Site::parse(&origin("http_port = 0")).unwrap_err().in_file("site.toml");
    assert!(said.contains("\n  5 | http_port = 0\n"), "{said}");
}
