//! Conditions, targets, tokens and passes.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use model::{Scope, Secret};
use serde_json::{Value, json};

use super::challenge::{Challenge, PATH, Step};
use super::jwt::JwtError;
use super::*;
use crate::testing::{distribution, fields};

const NOW: u64 = 1_800_000_000;

/// 198.x is in the set `office` and in Switzerland.
struct Tables(RedirectList);

impl Lookups for Tables {
    fn has_address(&self, name: &DefinitionName, address: IpAddr) -> bool {
        name.as_str() == "office" && address.to_string().starts_with("198.")
    }

    fn country(&self, address: IpAddr) -> Option<Country> {
        address.to_string().starts_with("198.").then(|| read(json!("CH")))
    }

    fn redirect_list(&self, _: &DefinitionName) -> Option<&RedirectList> {
        Some(&self.0)
    }
}

fn read<T: serde::de::DeserializeOwned>(written: Value) -> T {
    serde_json::from_value(written).unwrap()
}

fn site(rules: Value) -> Distribution {
    let crawlers = read(json!([{ "user_agent": "Googlebot", "address_set": "office" }]));
    Distribution { rules: read(rules), crawlers, ..distribution(Vec::new()) }
}

fn viewer(address: &str) -> Viewer {
    Viewer::at(address.parse::<IpAddr>().unwrap())
}

/// What a request meets that is written as `METHOD TARGET [ADDRESS [HEADERS]]`.
fn met(rules: Value, line: &str) -> Vec<Match> {
    let words: Vec<_> = line.splitn(4, ' ').collect();
    let list = read(json!({ "name": "moved", "redirects": [
        { "from": "/old", "to": "/new" },
        { "from": "/item?id=7", "to": "/lamp", "status": 302 },
        { "from": "https://other.example/jobs", "to": "/work" },
    ] }));
    let request = Request {
        distribution: &site(rules),
        method: &words[0].parse().unwrap(),
        scheme: Scheme::Https,
        host: &Host::parse("www.shop.example").unwrap(),
        port: None,
        path: &Path::parse(words[1]).unwrap(),
        headers: &fields(words.get(3).unwrap_or(&"")),
        viewer: viewer(words.get(2).unwrap_or(&"203.0.113.7")),
        is_fragment: false,
        variables: None,
    };
    request.matches(&Tables(list))
}

fn blocks(when: &Value, line: &str) -> bool {
    !met(json!([{ "when": when, "block": true }]), line).is_empty()
}

fn destination(rule: &Value, target: &str) -> String {
    match met(json!([rule]), &format!("GET {target}")).pop().and_then(|it| it.destination) {
        Some(Destination::Redirect(status, to)) => format!("{} {to}", status.as_u16()),
        Some(Destination::Rewrite(path)) => path.map_or("refused".into(), |it| it.to_string()),
        Some(Destination::Error(status)) => status.as_u16().to_string(),
        None => "none".into(),
    }
}

#[test]
fn each_condition_holds_and_can_be_negated() {
    let (office, other) = ("GET / 198.51.100.1", "GET / 203.0.113.7");
    let bot = |start: &str| format!("{start} user-agent:Mozilla (googlebot/2.1)");
    for (when, yes, no) in [
        (json!({ "path": "/a/*" }), "GET /a/b/c?d", "GET /ab"),
        (json!({ "path_regex": r"^/p/\d+$" }), "GET /p/12?x", "GET /p/x"),
        (json!({ "method": ["GET", "PUT"] }), "HEAD /", "POST /"),
        (json!({ "query": { "q": "a b*" } }), "GET /?%71=a+bc", "GET /?r=a+b"),
        (json!({ "header": { "User-Agent": "*BOT*" } }), &bot(other), other),
        (json!({ "cookie": { "plan": "pro" } }), "GET / ::1 cookie:a=1; plan=pro", "GET / ::1"),
        (json!({ "address": "2001:db8::/32" }), "GET / 2001:db8::1", other),
        (json!({ "address_set": "office" }), office, other),
        (json!({ "country": "CH" }), office, other),
        (json!({ "verified_crawler": true }), &bot(office), &bot(other)),
        (json!({ "verified_crawler": true }), &bot(office), office),
    ] {
        assert!(blocks(&when, yes) && !blocks(&when, no), "{when}");
        let negated = json!({ "not": when });
        assert!(!blocks(&negated, yes) && blocks(&negated, no), "{negated}");
    }
    assert!(blocks(&json!({ "host": "*.shop.example", "method": "GET" }), other));
    assert!(!blocks(&json!({ "host": "shop.example", "method": "GET" }), other));
}

#[test]
fn no_spelling_of_a_path_gets_past_a_rule_or_into_an_exception() {
    for target in [
        "/admin",
        "/ADMIN/x",
        "/%61dmin/x",
        "//admin/x",
        "/./admin/x",
        "/admin%2Fx",
        "/admin%5Cx",
        "/admin;a=b/x",
        "/public/../admin/x",
        "/public/%2e%2e/admin/x",
        "/public/..%2Fadmin/x",
        "/public/..%5cadmin/x",
        "/public/..;/admin/x",
        r"/public/a%2Fb\..\..\admin/x",
    ] {
        let line = format!("GET {target}");
        assert!(blocks(&json!({ "path": "/admin/*" }), &line), "{target}");
        assert!(blocks(&json!({ "path_regex": "^/admin(/|$)" }), &line), "{target}");
        assert!(blocks(&json!({ "not": { "path": "/public/*" } }), &line), "{target}");
        let allow = json!([{ "when": { "path": "/public/*" }, "allow": true }]);
        assert_eq!(met(allow, &line), [], "{target}");
    }
    assert!(!blocks(&json!({ "path": "/admin/*" }), "GET /administrator"));
    assert!(blocks(&json!({ "not": { "query": { "a": "1" } } }), "GET /?a=1&a=2"));
}

#[test]
fn expressions_with_escapes_or_a_final_slash_match_other_spellings() {
    let when = json!({ "path_regex": ["^/internal%20docs/", r"^/caf\%C3%A9/", "^/admin/$"] });
    for (target, expect) in [
        ("//internal%20docs/x", true),
        ("/Internal%20docs%2Fx", true),
        ("/a/..%2Finternal%20docs/x", true),
        ("//caf%c3%a9/x", true),
        ("/admin", true),
        ("/admin/x", false),
        ("/internal-docs/x", false),
    ] {
        assert_eq!(blocks(&when, &format!("GET {target}")), expect, "{target}");
    }
    let directories = json!({ "path_regex": "/$" });
    assert!(blocks(&directories, "GET /a/") && !blocks(&directories, "GET /a"));
}

#[test]
fn guards_hold_for_the_target_of_a_rewrite_wherever_they_stand() {
    let rewrite = json!({ "when": { "path": "/static/v*/*" }, "rewrite": "/$2" });
    let block = json!({ "when": { "path": "/admin/*" }, "block": true });
    let allow = json!({ "when": { "path": "/static/*" }, "allow": true });
    let except = json!({ "when": { "not": { "path": "/static/*" } }, "block": true });
    for rules in [
        json!([rewrite, block]),
        json!([block, rewrite]),
        json!([rewrite, allow, block]),
        json!([allow, rewrite, block]),
        json!([rewrite, except]),
        json!([except, rewrite]),
    ] {
        let last = met(rules.clone(), "GET /static/v1/admin/x").pop().unwrap();
        assert_eq!(rules[last.index]["block"], true, "{rules}");
    }
}

#[test]
fn block_above_a_rewrite_makes_its_target_internal() {
    let block = json!({ "when": { "path": ["*.php", "/admin/*"] }, "block": true });
    let rewrite = json!({ "when": { "path": "/p/*" }, "rewrite": "/$1.php" });
    let last = |line| met(json!([block, rewrite]), line).pop().unwrap().index;
    assert_eq!(["GET /a.php", "GET /p/a", "GET /p/admin/a"].map(last), [0, 1, 0]);
}

#[test]
fn allow_exempts_from_later_blocks_but_not_from_authentication() {
    let rules = |mode| {
        json!([
            { "mode": mode, "allow": true },
            { "block": true },
            { "forward_auth": { "url": "http://sso.example/auth" } },
        ])
    };
    let indexes = |mode| Vec::from_iter(met(rules(mode), "GET /").iter().map(|it| it.index));
    assert_eq!((indexes("enforce"), indexes("count")), (vec![0, 2], vec![0, 1]));
}

#[test]
fn redirects_keep_path_and_query_and_stay_on_their_host() {
    let apex = json!({ "redirect": { "host": "shop.example" } });
    assert_eq!(destination(&apex, "/a?b=%20"), "301 https://shop.example/a?b=%20");
    let moved = json!({ "when": { "path": "/old/*" }, "redirect": { "to": "/$1", "status": 308 } });
    assert_eq!(destination(&moved, "/old/a?b"), "308 /a?b");
    assert_eq!(destination(&moved, "/old//other.example"), "308 /other.example");
    assert_eq!(destination(&json!({ "redirect": { "to": "/here" } }), "/here"), "none");
    let listed = json!({ "redirect_list": "moved" });
    for (target, expect) in [
        ("/old?a", "301 /new?a"),
        ("/item?id=7", "302 /lamp"),
        ("/item?id=8", "none"),
        ("/jobs", "none"),
    ] {
        assert_eq!(destination(&listed, target), expect);
    }
}

#[test]
fn captures_of_a_rewrite_stay_in_their_place() {
    let to_query = json!({ "when": { "path": "/p/*" }, "rewrite": "/item?id=$1" });
    assert_eq!(destination(&to_query, "/p/1&admin=1?x"), "/item?id=1%26admin%3D1&x");
    let to_path = json!({ "when": { "path": "/f-*" }, "rewrite": "/files/$1" });
    for target in ["/f-../secret", "/f-..%2Fsecret"] {
        assert_eq!(destination(&to_path, target), "refused");
    }
    let guarded = json!([to_path, { "when": { "path": "/files/keys" }, "block": true }]);
    assert_eq!(met(guarded, "GET /f-keys").len(), 2);
}

#[test]
fn purge_covers_what_its_urls_are_rewritten_to() {
    let site = site(json!([{ "when": { "path": "/p/*" }, "rewrite": "/items/$1" }]));
    let scope = |text| Scope::parse(text).unwrap();
    let covers = |given, other| purges::implied(Some(&site), &scope(given)).contains(&scope(other));
    assert!(covers("/p/1", "/items/1") && covers("/p/*", "/items/*"));
    assert!(!covers("/q/*", "/items/*"));
}

#[test]
fn claims_of_a_token_are_checked() {
    let settings = read(json!({
        "algorithm": "RS256", "jwks_url": "https://sso.example/keys", "issuer": "sso",
        "audience": "shop", "claim_headers": { "X-Groups": "groups" },
    }));
    let judge = |algorithm: &str, changes: Value| {
        let mut claims =
            json!({ "exp": NOW, "iss": "sso", "aud": ["a", "shop"], "groups": [1, 2] });
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let [head, claims] = [json!({ "alg": algorithm }), claims]
            .map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string()));
        let headers = fields(&format!("authorization:bearer {head}.{claims}.x"));
        jwt::read(&settings, (&headers, None), NOW).map(|token| token.identity)
    };
    assert_eq!(judge("RS256", json!({})), Ok(fields("x-groups:1,2")));
    for (algorithm, changes, error) in [
        ("none", json!({}), JwtError::Algorithm),
        ("HS256", json!({}), JwtError::Algorithm),
        ("RS256", json!({ "exp": NOW - 30 }), JwtError::Expired),
        ("RS256", json!({ "exp": null }), JwtError::Expired),
        ("RS256", json!({ "nbf": NOW + 31 }), JwtError::Early),
        ("RS256", json!({ "iss": "other" }), JwtError::Issuer),
        ("RS256", json!({ "aud": "other" }), JwtError::Audience),
        ("RS256", json!({ "groups": "a\r\nb: c" }), JwtError::Malformed),
    ] {
        assert_eq!(judge(algorithm, changes), Err(error));
    }
}

#[test]
fn pass_is_earned_and_holds_for_one_site_network_and_day() {
    let (site, secret) = (site(json!([])), Secret::new(1));
    let first = Challenge { secret: &secret, distribution: &site, viewer: viewer("::1"), now: NOW };
    let (page, _) = first.page(&Path::parse("/a?b=\"><script>").unwrap());
    assert_eq!(page.matches("<script>").count(), 1);
    let token = page.split('"').skip_while(|it| !it.ends_with("data-token=")).nth(1).unwrap();
    let step = |seconds: u64, more: &str| {
        let path = Path::parse(&format!("{PATH}?token={token}&return=//a.example{more}")).unwrap();
        Challenge { now: NOW + seconds, ..first }.step(&path, &HeaderMap::new())
    };
    for (seconds, more) in [(0, ""), (3, "&nonce=wrong"), (600, "")] {
        assert_eq!(step(seconds, more), Step::Return("/a.example".into()));
    }
    let Step::Solved(cookie, check) = step(3, "") else { panic!("it has waited") };
    assert_eq!(first.step(&Path::parse(&check).unwrap(), &HeaderMap::new()), Step::NoCookie);
    let sent = fields(&format!("cookie:{}", cookie.to_str().unwrap().split(';').next().unwrap()));
    assert!(Challenge { viewer: viewer("0:0:0:7::2"), now: NOW + 86_400, ..first }.has_pass(&sent));
    let other = Distribution { name: "other".parse().unwrap(), ..site.clone() };
    for stranger in [
        Challenge { now: NOW + 86_403, ..first },
        Challenge { viewer: viewer("2001:db8::1"), ..first },
        Challenge { distribution: &other, ..first },
        Challenge { secret: &Secret::new(2), ..first },
    ] {
        assert!(!stranger.has_pass(&sent));
    }
    assert!(!first.has_pass(&fields(&format!("cookie:shoal-pass={token}"))));
    let moved = Challenge { viewer: viewer("2001:db8::1"), now: NOW + 3, ..first };
    for path in [format!("{PATH}?token={token}"), check] {
        assert_eq!(moved.step(&Path::parse(&path).unwrap(), &sent), Step::Moved);
    }
    assert!(moved.has_moved(&sent) && !Challenge { now: NOW + 8, ..moved }.has_moved(&sent));
}

fn token(required_claims: Value, mut claims: Value) -> jwt::Token {
    let settings = read(json!({ "algorithm": "RS256", "required_claims": required_claims }));
    claims["exp"] = NOW.into();
    let [head, claims] =
        [json!({ "alg": "RS256" }), claims].map(|it| BASE64_URL_SAFE_NO_PAD.encode(it.to_string()));
    let headers = fields(&format!("authorization:bearer {head}.{claims}.x"));
    jwt::read(&settings, (&headers, None), NOW).unwrap()
}

#[test]
fn nested_claims_can_be_required_and_a_whole_name_comes_first() {
    for (claims, is_sufficient) in [
        (json!({ "access": { "my.app": { "roles": ["user", "admin"] } } }), true),
        (json!({ "access": { "my.app": { "roles": ["user"] } } }), false),
        (json!({ "access.my.app.roles": "admin" }), true),
        (json!({ "access.my.app.roles": "user", "access": { "my.app.roles": "admin" } }), false),
    ] {
        let token = token(json!({ "access.my.app.roles": "admin" }), claims.clone());
        assert_eq!(token.is_sufficient, is_sufficient, "{claims}");
    }
}

#[test]
fn key_with_an_issuer_signs_only_for_that() {
    let entra = |tenant| format!("https://login.microsoftonline.com/{tenant}/v2.0");
    for (of_key, of_token, is_allowed) in [
        (entra("ours"), entra("ours"), true),
        (entra("ours"), entra("theirs"), false),
        (entra("{tenantid}"), entra("ours"), true),
        (entra("{tenantid}"), entra("theirs"), false),
        (entra("ours"), "https://sts.windows.net/ours/".into(), true),
        (entra("ours"), "https://sts.windows.net/theirs/".into(), false),
    ] {
        let keys = jwt::keys(json!({ "kty": "RSA", "issuer": of_key }).to_string().as_bytes());
        let token = token(json!({}), json!({ "iss": of_token, "tid": "ours" }));
        assert_eq!(token.may_be_signed_by(&keys.unwrap()[0]), is_allowed, "{of_key} {of_token}");
    }
}

#[test]
fn token_in_the_query_follows_a_redirect_only_on_its_own_host() {
    for (to, query) in [
        ("/new", "?t=secret&a=1"),
        ("https://www.shop.example/new", "?t=secret&a=1"),
        ("https://other.example/new", "?a=1"),
    ] {
        let jwt = json!({ "algorithm": "RS256", "query": "t" });
        let rules = json!([{ "redirect": { "to": to, "status": 302 } }, { "jwt": jwt }]);
        let expected = Destination::Redirect(StatusCode::FOUND, format!("{to}{query}"));
        assert_eq!(met(rules, "GET /old?t=secret&a=1")[0].destination, Some(expected));
    }
}
