//! Guards where features meet: generated sites with rules, rewrites, signed policies, error
//! pages, pools, kept files, images, encryption and functions, before models of how common servers
//! read a path. No protected file is served without its guard.

use http::Method;
use lab::{Ask, Lab, Reply, Stamps};
use model::percent;
use policy::access::{encode, written};
use policy::pool;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

use super::access::{good, restricted};
use super::servers::Server;

const ORIGIN_PATH: &str = "/site";
const SERVICE: &str = "http://sso.example/auth";

/// Ways to keep `/admin/` from strangers.
fn guard() -> impl Strategy<Value = Vec<Value>> {
    let auth = json!({ "url": SERVICE });
    let open = json!(["/pub/*", "/static/*", "/film/*", "/go/*"]);
    select(vec![
        vec![json!({ "when": { "path": "/admin/*" }, "block": true })],
        vec![json!({ "when": { "path_regex": "^/admin/" }, "block": true })],
        vec![json!({ "when": { "path": "/admin/*" }, "respond": { "status": 404 } })],
        vec![json!({ "when": { "path": "/admin/*" }, "forward_auth": auth })],
        vec![json!({ "when": { "path": "/admin/*" }, "client_certificate": {} })],
        vec![json!({ "when": { "not": { "path": open } }, "forward_auth": auth })],
        vec![json!({ "when": { "path": open }, "allow": true }), json!({ "block": true })],
        vec![
            json!({ "when": { "path_regex": "^/(static|pub)/" }, "allow": true }),
            json!({ "when": { "path": "/admin/*" }, "block": true }),
        ],
    ])
}

/// Rules that lead a request elsewhere.
fn rewrite() -> impl Strategy<Value = Option<Value>> {
    proptest::option::of(select(vec![
        json!({ "when": { "path": "/static/*/*" }, "rewrite": "/$2" }),
        json!({ "when": { "path_regex": "^/go/(.*)$" }, "rewrite": "/$1" }),
        json!({ "when": { "path": "/go/*" }, "rewrite": "/pub/$1" }),
        json!({ "when": { "path": "/go/*" }, "rewrite": "/$1", "origin": "second" }),
        json!({ "origin": "second" }),
        json!({ "when": { "status": [401, 403] }, "respond": { "status": 200, "page": "/film/sorry" } }),
        json!({ "when": { "status": 404 }, "respond": { "status": 200, "page": "/film/sorry" } }),
    ]))
}

/// A harmless start, a way back, and something that is protected, all in odd spellings.
fn target() -> impl Strategy<Value = String> {
    let separator = || {
        let odd =
            select(vec!["//", "%2F", "%2f", "\\", "%5C", ";a/", ";a%2F", "%3Ba/", "/./", "/;/"]);
        prop_oneof![3 => Just("/"), 2 => odd]
    };
    let start = select(vec!["", "/pub", "/pub/a", "/static/v1", "/go", "/film/1", "/film/1/a"]);
    let step = select(vec!["..", "..", "..", "%2e%2e", ".%2E", ".", "a", "site"]);
    let end = select(vec![
        ["admin", "a"],
        ["ADMIN", "a"],
        ["%61dmin", ""],
        ["film", "2"],
        ["Film", "2"],
        ["2", "a"],
        ["pub", "missing"],
        ["pub", "a"],
        ["members", "a"],
    ]);
    let steps = proptest::collection::vec((separator(), step), 0..5);
    (start, steps, end, [separator(), separator()]).prop_map(|(start, steps, end, separators)| {
        let rest = steps.into_iter().chain(separators.into_iter().zip(end));
        let path: String = [start].into_iter().chain(rest.flat_map(<[&str; 2]>::from)).collect();
        if path.starts_with('/') { path } else { format!("/{path}") }
    })
}

/// What a site has beside its rules.
#[derive(Clone, Debug, Default)]
struct Features {
    /// The key by which a member of a pool gets no new viewers.
    spare_member: Option<&'static str>,
    keeps_files: bool,
    resizes_images: bool,
    /// A key of the behavior for `/go/pay/*`.
    protection: Option<(&'static str, Value)>,
}

fn features() -> impl Strategy<Value = Features> {
    let protection = select(vec![
        ("field_level_encryption", json!("own")),
        ("functions", json!({ "viewer_request": "own" })),
        ("viewer_protocol_policy", json!("https-only")),
        ("allowed_methods", json!(["GET", "HEAD"])),
        ("origin_request_policy", json!({ "body_bytes_max": 3 })),
    ]);
    let spare_member = proptest::option::of(select(vec!["backup", "drain"]));
    (spare_member, any::<[bool; 2]>(), protection).prop_map(
        |(spare_member, [keeps_files, resizes_images], protection)| Features {
            spare_member,
            keeps_files,
            resizes_images,
            protection: Some(protection),
        },
    )
}

impl Features {
    fn add_to(&self, shop: &mut model::Distribution) {
        if let Some(key) = self.spare_member {
            let main = shop.origins[0].clone();
            let spare = model::Origin { backup: key == "backup", drain: key == "drain", ..main };
            shop.origins.push(model::Origin { id: "spare".into(), ..spare });
            let pool = json!([{ "id": "pool", "members": ["main", "spare"], "balance": "cookie" }]);
            shop.origin_groups = serde_json::from_value(pool).unwrap();
            shop.default_cache_behavior.target_origin_id = "pool".into();
        }
        if self.keeps_files {
            shop.versioned_files = serde_json::from_value(json!(["/*"])).unwrap();
        }
        if self.resizes_images {
            shop.images = serde_json::from_value(json!({ "paths": ["/*"] })).unwrap();
            shop.nextjs_images = Some(true);
        }
        if let Some((key, value)) = self.protection.clone() {
            let pay =
                json!({ "path_pattern": "/go/pay/*", "target_origin_id": "main", key: value });
            shop.cache_behaviors.push(serde_json::from_value(pay).unwrap());
        }
    }
}

/// `target` as it is, with a size, and as the source of Next.js's URL.
fn image_urls(target: &str) -> [String; 3] {
    [
        target.to_owned(),
        format!("{target}?w=64"),
        format!("/_next/image?url={}&w=64", percent::component(target)),
    ]
}

/// The cookie of a viewer from the time when the spare member was in use.
fn spare_cookie(lab: &Lab) -> Option<String> {
    let state = lab.world("e1").ledger.state();
    let shop = state.distributions().find(|site| site.name.as_str() == "shop")?;
    let name = pool::cookie_name(shop, &shop.default_cache_behavior)?;
    let value = pool::cookie_value(state.secret(), shop, pool::mark(shop.origin_called("spare")?));
    Some(format!("cookie:{name}={value:016x}"))
}

fn lab(rules: Vec<Value>, error_page: Option<&str>, server: Server) -> Lab {
    lab_with(&Features::default(), rules, error_page, server)
}

/// The origin sends the name of the file, and has a login for `/members/`. `/film/*` is restricted.
fn lab_with(
    features: &Features,
    rules: Vec<Value>,
    error_page: Option<&str>,
    server: Server,
) -> Lab {
    let page = |code| json!({ "error_code": code, "response_page_path": error_page, "response_code": 200 });
    let lab = restricted(|shop| {
        shop.rules = serde_json::from_value(json!(rules)).unwrap();
        shop.index_file = serde_json::from_value(json!("index.html")).unwrap();
        shop.cache_behaviors[0].path_pattern = serde_json::from_value(json!("/film/*")).unwrap();
        shop.origins[0].origin_path = serde_json::from_value(json!(ORIGIN_PATH)).unwrap();
        shop.origins.push(model::Origin { id: "second".into(), ..shop.origins[0].clone() });
        shop.client_roots = serde_json::from_value(json!("-----BEGIN CERTIFICATE-----")).unwrap();
        let pages = error_page.map_or(json!([]), |_| json!([page(403), page(404)]));
        shop.custom_error_responses = serde_json::from_value(pages).unwrap();
        features.add_to(shop);
    });
    lab.origin.by("/auth", |seen| match seen.headers.contains_key("x-staff") {
        true => Reply::new("", ""),
        false => Reply::status(401, "", ""),
    });
    lab.origin.otherwise(move |seen| match server.file(&seen.target) {
        file if file.ends_with("missing") => Reply::status(404, "", ""),
        _ if seen.to == "spare" => Reply::new("cache-control:public, max-age=60", "file /spare"),
        file if file.starts_with("/site/members/") => match seen.headers.get("authorization") {
            Some(_) => Reply::new("cache-control:public, max-age=0|etag:\"1\"", "file /members"),
            None => Reply::status(404, "cache-control:no-store", ""),
        },
        file => Reply::new("cache-control:public, max-age=60", &format!("file {file}")),
    });
    lab
}

pub(super) fn cookies(resource: &str) -> String {
    let policy = encode(&written(resource, 900_000_000, None, None));
    let signature = encode(Stamps::GOOD);
    format!(
        "cookie:CloudFront-Policy={policy}; CloudFront-Key-Pair-Id=signer; \
         CloudFront-Signature={signature}"
    )
}

#[test]
fn no_protected_file_is_served_without_its_guard_from_nginx() {
    check_guards(Server::Nginx);
}

#[test]
fn no_protected_file_is_served_without_its_guard_from_rfc() {
    check_guards(Server::Rfc);
}

#[test]
fn no_protected_file_is_served_without_its_guard_from_tomcat() {
    check_guards(Server::Tomcat);
}

#[test]
fn no_protected_file_is_served_without_its_guard_from_iis() {
    check_guards(Server::Iis);
}

#[test]
fn no_protected_file_is_served_without_its_guard_from_node() {
    check_guards(Server::Node);
}

#[test]
fn no_protected_file_is_served_without_its_guard_from_s3() {
    check_guards(Server::S3);
}

/// Each server has a test of its own, so that these long tests can run on several cores.
fn check_guards(server: Server) {
    proptest!(ProptestConfig::with_cases(34), |(
        (mut rules, rewrite, place) in (guard(), rewrite(), 0..3_usize),
        error_page in proptest::option::of(select(vec!["/admin/sorry", "/film/sorry", "/pub/sorry"])),
        features in features(),
        targets in proptest::collection::vec(target(), 60),
    )| {
        // A block also lets its own viewers see the error page; only credentials are demanded.
        let has_login = rules.iter().any(|rule| rule.get("forward_auth").or(rule.get("client_certificate")).is_some());
        let error_page = error_page.filter(|page| has_login || !page.starts_with("/admin"));
        rules.splice(place.min(rules.len())..place.min(rules.len()), rewrite);
        let lab = lab_with(&features, rules, error_page, server);
        let first_film = cookies("http://shop.example/film/1/*");
        let everything = format!("x-staff:1|authorization:Bearer staff|{}", cookies("*"));
        for (at, target) in targets.iter().enumerate() {
            let target = &image_urls(target)[if features.resizes_images { at % 3 } else { 0 }];
            if let Some(cookie) = spare_cookie(&lab) {
                lab.ask("e1", Ask::get(target).with(&cookie));
            }
            // What the privileged get is in every cache then.
            lab.ask("e1", Ask::get(target).with(&everything));
            for (headers, may_get) in [("", "/no film"), (first_film.as_str(), "/site/film/1")] {
                let body = lab.ask("e1", Ask::get(target).with(headers)).body();
                let Some((_, file)) = body.split_once("file ") else { continue };
                let is_below = |directory: &str| file.starts_with(&format!("{directory}/"));
                prop_assert!(is_below(ORIGIN_PATH) || file == ORIGIN_PATH, "{target} gives {file}");
                prop_assert!(!is_below("/site/admin"), "{target} gives {file}");
                let is_signed = is_below(may_get) || file == may_get;
                prop_assert!(!is_below("/site/film") || is_signed, "{target} gives {file}");
            }
        }
        let body = |target, headers| lab.ask("e1", Ask::get(target).with(headers)).body();
        prop_assert_eq!(body("/pub/a", ""), "file /site/pub/a");
        prop_assert_eq!(body("/film/1/a", &first_film), "file /site/film/1/a");
        for url in image_urls("/film/1/a").iter().skip(1).filter(|_| features.resizes_images) {
            // A rule that keeps all but some paths closed also holds for `/_next/image`.
            if lab.get("e1", "/_next/image").body().contains("_next") || url.starts_with("/film") {
                let resized = lab.ask("e1", Ask::get(url).with(&first_film)).body();
                prop_assert!(resized.ends_with("same of file /site/film/1/a"), "{url}: {resized}");
            }
        }
        let form = ports::Body::from_bytes("cvv=123".into());
        let pay = Ask::with_method(Method::POST, "/go/pay/1").body(form);
        lab.ask("e1", pay.with("content-type:application/x-www-form-urlencoded"));
        prop_assert!(lab.origin.seen().iter().all(|seen| seen.body != b"cvv=123"));
    });
}

#[test]
fn error_page_goes_to_those_who_could_get_it_at_its_own_url() {
    let login = json!({ "when": { "path": "/admin/*" }, "forward_auth": { "url": SERVICE } });
    for (page, credentials) in [("/admin/sorry", "x-staff:1"), ("/film/sorry", &cookies("*"))] {
        let lab = lab(vec![login.clone()], Some(page), Server::Nginx);
        let answer = |headers| lab.ask("e1", Ask::get("/pub/missing").with(headers)).answer();
        assert_eq!(answer(credentials), (200, format!("file /site{page}")));
        assert_eq!(answer(""), (404, String::new()));
    }
}

#[test]
fn signed_urls_work_with_rewrites_and_index_files() {
    let rules = vec![
        json!({ "when": { "path": "/go/*" }, "rewrite": "/film/$1" }),
        json!({ "when": { "path": "/film/old/*" }, "rewrite": "/pub/$1" }),
    ];
    let lab = lab(rules, None, Server::Nginx);
    for (target, file) in
        [("/go/1", "/film/1"), ("/film/old/a", "/pub/a"), ("/film/1/", "/film/1/index.html")]
    {
        assert_eq!(lab.get("e1", target).status(), 403, "{target}");
        assert_eq!(lab.get("e1", &good(target)).body(), format!("file /site{file}"));
        let signed = cookies(&format!("http://shop.example{target}*"));
        assert_eq!(lab.ask("e1", Ask::get(target).with(&signed)).status(), 200, "{target}");
    }
    assert!(lab.origin.seen().iter().all(|seen| !seen.target.contains("Signature")));
}

#[test]
fn bypass_holds_for_every_reading_and_the_path_before_a_rewrite() {
    let rules = json!([{ "when": { "path": "/me" }, "rewrite": "/index.php" }]);
    let bypass = json!({ "bypass": { "paths": ["/cart/*", "/me"] } });
    let lab = Lab::with_keys(json!({ "rules": rules }), bypass);
    lab.origin.otherwise(|_| Reply::new("cache-control:max-age=60", ""));
    for target in ["/cart/1", "//cart/1", "/Cart/1", "/cart%2F1", "/a/..;/cart/1", "/me"] {
        assert!(lab.get("e1", target).header("cache-status").contains("bypass-path"), "{target}");
    }
    assert!(lab.get("e1", "/carts").header("cache-status").contains("stored"));
}

#[test]
fn origin_gets_no_address_or_url_that_a_viewer_has_made_up() {
    let claims = "x-real-ip:10.0.0.1|true-client-ip:10.0.0.1|x_real_ip:10.0.0.1|\
        x_forwarded_for:10.0.0.1|x-original-url:/admin|x_rewrite_url:/admin|x-host:other";
    let named = json!({ "cache_policy": { "headers": { "whitelist": ["X-Original-URL"] } } });
    let all = json!({ "origin_request_policy": "AllViewer" });
    for (behavior, url) in [(json!({}), None), (all, None), (named, Some("/admin"))] {
        let lab = Lab::with_keys(json!({}), behavior);
        lab.origin.on("/a", Reply::new("", ""));
        lab.ask("e1", Ask::with_method(Method::POST, "/a").with(claims));
        let mut headers = lab.origin.seen().remove(0).headers;
        assert_eq!(headers.remove("x-original-url").as_ref().map(|it| it.to_str().unwrap()), url);
        assert_eq!([&headers["x-real-ip"], &headers["true-client-ip"]], ["192.0.2.1"; 2]);
        let rest = format!("{headers:?}");
        assert!(["10.0.0.1", "/admin", "other"].iter().all(|it| !rest.contains(it)), "{rest}");
    }
}

#[test]
fn function_of_the_viewers_path_lets_its_viewers_through_to_the_new_path() {
    let protection = Some(("functions", json!({ "viewer_request": "own" })));
    let rules = vec![json!({ "when": { "path": "/go/*" }, "rewrite": "/$1" })];
    let lab = lab_with(&Features { protection, ..Features::default() }, rules, None, Server::Nginx);
    let answer = |headers| lab.ask("e1", Ask::get("/go/pay/1").with(headers)).answer();
    assert_eq!(answer("x-staff:1"), (200, "file /site/pay/1".into()));
    assert_eq!(answer("").0, 401);
}

#[test]
fn logged_referer_has_no_token() {
    let jwt = json!({ "algorithm": "HS256", "secret": "s".repeat(32), "query": "token" });
    let rules = json!([{ "when": { "path": "/film" }, "jwt": jwt }]);
    let lab = Lab::with_keys(json!({ "rules": rules, "logging": {} }), json!({}));
    lab.origin.otherwise(|_| Reply::new("", ""));
    lab.ask("e1", Ask::get("/a.png").with("referer:http://shop.example/film?token=a.b.c&t=9"));
    let said = lab.accounts("e1").pop().unwrap().said.unwrap();
    assert!(said.fields.iter().flatten().any(|it| it == "http://shop.example/film?t=9"));
}

#[test]
fn logged_referer_has_no_token_of_another_site() {
    let lab = Lab::with_keys(json!({ "logging": {} }), json!({}));
    lab.origin.otherwise(|_| Reply::new("", ""));
    lab.ask(
        "e1",
        Ask::get("/a.png").with("referer:http://tv.example/?k=eyJhbGci.eyJz.c2ln&v=1.2.3"),
    );
    let said = lab.accounts("e1").pop().unwrap().said.unwrap();
    assert!(said.fields.iter().flatten().any(|it| it == "http://tv.example/?v=1.2.3"));
}
