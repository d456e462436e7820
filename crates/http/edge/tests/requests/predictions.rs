//! `explain`, `trace` and rehearsals run the steps of a request, so they foretell exactly what the
//! viewer and the origin then get.

use std::collections::BTreeSet;

use bytes::Bytes;
use control::{Batch, Change};
use http::Method;
use lab::{Ask, Lab, Reply, Seen, fields};
use model::Url;
use model::explanation::{Decision, ForwardedRequest};
use model::rehearsal::{Difference, FindingKind, RehearsalId, Severity};
use ports::account::Outcome;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::{Value, json};
use wire::explain::{ExplainRequest, Explanation, TracedSteps};

const ERROR_PAGE: &str = "/error.html";
const PASSWORD: &str = "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=";

/// The keys of a distribution, and those of its default behavior.
type Site = (Value, Value);

#[derive(Clone, Debug)]
struct Request {
    method: Method,
    is_https: bool,
    target: String,
    headers: String,
    address: [u8; 4],
}

/// With `changes_responses`, the origin's headers may not be those that an edge has.
fn site(changes_responses: bool) -> impl Strategy<Value = Site> {
    let rules = vec![
        json!({ "when": { "path": "/admin/*" }, "block": true }),
        json!({ "when": { "path": "/staff/*" }, "basic_auth": { "users": { "a": PASSWORD } } }),
        json!({ "when": { "path": "/old/*" }, "redirect": { "to": "/new/$1" } }),
        json!({ "request_headers": { "set": { "X-Team": "red" }, "remove": ["X-Debug"] } }),
        json!({ "when": { "path": "/live/*" }, "bypass_cache": true }),
        json!({ "when": { "path": "/go/*" }, "rewrite": "/api/$1" }),
    ];
    let page = json!({ "error_code": 403, "response_page_path": ERROR_PAGE, "response_code": 200 });
    let fixed = json!({ "response_code": 200, "content_type": "text/plain", "body": "ok" });
    let behaviors = json!([
        { "path_pattern": "/api/*", "target_origin_id": "main", "cache_policy": "CachingDisabled" },
        { "path_pattern": "/fixed/*", "target_origin_id": "main", "fixed_response": fixed },
    ]);
    let mut of_site = vec![
        ("geo_restriction", json!({ "type": "blacklist", "locations": ["DE"] })),
        ("ignore_cookies", json!(["_ga"])),
        ("ignore_headers", json!(["x-debug"])),
        ("index_file", json!("index.html")),
        ("custom_error_responses", json!([page])),
        ("cache_behaviors", behaviors),
    ];
    let mut forwarded = vec![
        json!({}),
        json!({ "query_strings": "none", "headers": "none" }),
        json!({ "query_strings": "all" }),
    ];
    let mut policies = vec![
        json!({}),
        json!({ "query_strings": "none" }),
        json!({ "default_ttl_seconds": 60 }),
        json!({ "viewer_cache_control": "ignore" }),
    ];
    if changes_responses {
        policies.push(json!({ "set_cookie": "strip" }));
        let set = json!([{ "name": "Cache-Control", "value": "s-maxage=600" }]);
        of_site.push(("origin_responses", json!([{ "set_headers": set }])));
        forwarded.push(json!({ "cookies": "none" }));
    }
    let of_behavior = vec![
        ("allowed_methods", json!(["GET", "HEAD"])),
        ("viewer_protocol_policy", json!("redirect-to-https")),
        ("bypass", json!({ "cookies": ["login"] })),
    ];
    let keys = (subsequence(of_site, 0..=4), subsequence(of_behavior, 0..=1));
    (subsequence(rules, 0..=5), keys, select(policies), select(forwarded)).prop_map(
        |(rules, (mut site, mut behavior), policy, forwarded)| {
            site.push(("rules", json!(rules)));
            behavior.extend([("cache_policy", policy), ("origin_request_policy", forwarded)]);
            (Value::from_iter(site), Value::from_iter(behavior))
        },
    )
}

fn request(methods: Vec<Method>) -> impl Strategy<Value = Request> {
    let directories = ["", "", "", "/admin", "/staff", "/old", "/live", "/go", "/api", "/fixed"];
    let ends = vec!["/a", "/", "/a?page=2&utm_source=x", "/x/../a?page=2"];
    let cookies = vec!["", "", "cookie:_ga=1", "cookie:session=1; _ga=1", "cookie:login=1"];
    let others = vec!["x-debug:1", "accept-language:de", "authorization:Bearer a", "pragma:x"];
    let headers = (select(cookies), subsequence(others, 0..=2));
    let addresses = vec![[192, 0, 2, 1], [198, 51, 100, 1], [192, 0, 2, 2], [203, 0, 113, 1]];
    let target = (select(directories.to_vec()), select(ends));
    (select(methods), prop::bool::weighted(0.8), target, headers, select(addresses)).prop_map(
        |(method, is_https, (directory, end), (cookie, others), address)| Request {
            method,
            is_https,
            target: format!("{directory}{end}"),
            headers: [&[cookie], &others[..]].concat().join("|"),
            address,
        },
    )
}

fn response() -> impl Strategy<Value = &'static str> {
    select(vec![
        "cache-control:s-maxage=60",
        "cache-control:s-maxage=60",
        "cache-control:max-age=60",
        "cache-control:private",
        "cache-control:s-maxage=60|set-cookie:id=1",
        "",
    ])
}

fn lab((site, behavior): &Site, response: &'static str) -> Lab {
    let lab = Lab::with_keys(site.clone(), behavior.clone());
    lab.origin.on(ERROR_PAGE, Reply::new("", "sorry"));
    lab.origin.otherwise(move |_| Reply::new(response, "content"));
    lab
}

impl Request {
    fn get(target: &str, headers: &str) -> Request {
        Request {
            method: Method::GET,
            is_https: true,
            target: target.into(),
            headers: headers.into(),
            address: [192, 0, 2, 1],
        }
    }

    fn explain(&self, lab: &Lab, node: &str) -> Explanation {
        let lines = fields(&self.headers);
        let headers = lines.iter();
        let scheme = if self.is_https { "https" } else { "http" };
        let request = ExplainRequest {
            method: self.method.to_string(),
            url: format!("{scheme}://{}{}", lab::ALIAS, self.target),
            headers: wire::explain::HeaderLines(
                headers
                    .map(|(n, v)| (n.to_string(), Bytes::copy_from_slice(v.as_bytes())))
                    .collect(),
            ),
            address: Some(self.address.into()),
        };
        let edge = lab.edge(node).clone();
        lab.finish(async move { edge::explain(&edge, &request, None).await }).unwrap()
    }

    /// Sends it, and says what the viewer and the origin have got.
    fn send(&self, lab: &Lab) -> Got {
        let ask = Ask::with_method(self.method.clone(), &self.target).with(&self.headers);
        let ask = if self.is_https { ask.over_tls() } else { ask };
        let before = lab.origin.count();
        let viewer = lab.ask("e1", ask.from(self.address));
        let account = lab.accounts("e1").into_iter().rfind(|it| it.viewer.is_some()).unwrap();
        let mut seen = lab.origin.seen().split_off(before);
        seen.retain(|it| it.target != ERROR_PAGE);
        let decision = match account.outcome() {
            _ if (300..400).contains(&viewer.status()) => Decision::Answer,
            Outcome::Refused | Outcome::Failed => Decision::Refuse,
            Outcome::Local => Decision::Answer,
            Outcome::Pass => Decision::Pass,
            Outcome::Hit | Outcome::Stale | Outcome::Revalidated | Outcome::Miss => {
                Decision::Lookup
            }
        };
        Got {
            decision,
            status: viewer.status(),
            location: viewer.header("location"),
            is_hit: account.is_hit(),
            detail: account.detail,
            origin_request: seen.first().map(forwarded),
        }
    }
}

#[derive(Debug)]
struct Got {
    decision: Decision,
    status: u16,
    location: String,
    is_hit: bool,
    detail: Option<&'static str>,
    origin_request: Option<ForwardedRequest>,
}

fn forwarded(seen: &Seen) -> ForwardedRequest {
    let lines = seen.headers.get_all("cookie").iter().map(|line| line.to_str().unwrap());
    let cookies = lines.flat_map(|line| line.split("; ")).map(|it| it.split('=').next().unwrap());
    let sorted = |names: BTreeSet<&str>| names.into_iter().map(str::to_owned).collect();
    ForwardedRequest {
        method: seen.method.to_string(),
        server: "http://origin.example:80".into(),
        host: seen.hosts[0].clone(),
        target: seen.target.clone(),
        headers: sorted(seen.headers.keys().map(|name| name.as_str()).collect()),
        cookies: sorted(cookies.collect()),
    }
}

/// What a rehearsal of `candidate` finds while `traffic` runs.
fn rehearse<T>(lab: &Lab, candidate: &Site, traffic: impl FnOnce() -> T) -> (Vec<Difference>, T) {
    let other = Lab::with_keys(candidate.0.clone(), candidate.1.clone());
    let site = other.world("e1").ledger.state().distributions().next().unwrap().as_ref().clone();
    let id = RehearsalId(1);
    edge::start_rehearsal(lab.edge("e1"), id, &Batch::from(vec![Change::put(site)]), None).unwrap();
    let result = traffic();
    lab.wait(1);
    lab.run();
    let findings = edge::rehearsal_findings(lab.edge("e1"), id).unwrap();
    assert!(findings.judged > 0 && findings.skipped == 0, "{findings:?}");
    (findings.groups.into_keys().map(|group| group.difference).collect(), result)
}

/// The cookies, parameters and headers of a request.
fn parts(request: &ForwardedRequest) -> [BTreeSet<String>; 3] {
    let query = request.target.split_once('?').map_or("", |(_, query)| query);
    let pairs = query.split('&').filter(|pair| !pair.is_empty());
    let headers = request.headers.iter().filter(|name| *name != "cookie");
    [
        request.cookies.iter().cloned().collect(),
        pairs.map(Into::into).collect(),
        headers.cloned().collect(),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn explain_foretells_what_viewer_and_origin_get(
        site in site(true),
        request in request(vec![Method::GET, Method::GET, Method::HEAD, Method::POST]),
        response in response(),
    ) {
        let lab = lab(&site, response);
        let mut last: Option<Got> = None;
        // The second request meets what the cache has learned from the first.
        for _ in 0..2 {
            let before = lab.origin.count();
            let explained = request.explain(&lab, "e1");
            prop_assert_eq!(lab.origin.count(), before);
            let got = request.send(&lab);
            prop_assert_eq!(explained.decision, got.decision, "{:?} {:?}", explained, got);
            prop_assert_eq!(explained.status.unwrap_or(200), got.status);
            let expected = explained.origin_request.filter(|_| !got.is_hit);
            prop_assert_eq!(&expected, &got.origin_request);
            let reason = explained.not_cached.map(|it| it.reason);
            if let Some(last) = last.filter(|it| it.decision == Decision::Lookup) {
                prop_assert_eq!(reason.as_deref(), last.detail);
            }
            last = Some(got);
        }
    }

    #[test]
    fn rehearsal_foretells_what_a_change_does(
        current in site(false),
        candidate in site(true),
        request in request(vec![Method::GET]),
        response in response(),
    ) {
        let twice = |lab: &Lab| [request.send(lab), request.send(lab)];
        let real = lab(&current, response);
        let (found, [old_first, old]) = rehearse(&real, &candidate, || twice(&real));
        let [new_first, new] = twice(&lab(&candidate, response));
        let has = |kinds: &[FindingKind]| found.iter().any(|it| kinds.contains(&it.kind));
        let context = format!("{found:#?}\n{old:?}\n{new:?}");
        let [was_refused, is_refused] = [&old, &new].map(|it| it.decision == Decision::Refuse);
        prop_assert_eq!(has(&[FindingKind::NewlyRefused]), !was_refused && is_refused, "{}", context);
        // The redirect to HTTPS comes before the password.
        let secure = Request { is_https: true, ..request.clone() };
        let was_guarded = was_refused || secure.send(&real).status == 401;
        let is_open = was_guarded && !is_refused && new.location.is_empty();
        let opens = [FindingKind::NewlyOpen, FindingKind::Unprotected];
        prop_assert_eq!(has(&opens), is_open, "{}", context);
        if !has(&opens) {
            let is_redirected = !is_refused && old.location != new.location;
            prop_assert_eq!(has(&[FindingKind::Redirected]), is_redirected, "{}", context);
        }
        let before = old.origin_request.or(old_first.origin_request);
        let after = new.origin_request.or(new_first.origin_request);
        let Some((before, after)) = before.zip(after) else { return Ok(()) };
        let [path, new_path] = [&before, &after].map(|it| it.target.split('?').next());
        prop_assert_eq!(has(&[FindingKind::OtherPath]), path != new_path, "{}", context);
        prop_assert_eq!(has(&[FindingKind::NoLongerStored]), old.is_hit && !new.is_hit, "{}", context);
        let stores = has(&[FindingKind::NewlyStored, FindingKind::PrivateStored]);
        prop_assert!(stores || old.is_hit || !new.is_hit, "{}", context);
        if response == "cache-control:private" && new.is_hit {
            prop_assert!(has(&[FindingKind::PrivateStored]), "{}", context);
        }
        // A fetch for all viewers also has the headers that select copies which are cached already.
        let are_passed = [old.decision, new.decision] == [Decision::Pass; 2];
        let classes = ["cookie", "query parameter", "header"].into_iter().take(2 + usize::from(are_passed));
        for (class, (before, after)) in classes.zip(parts(&before).into_iter().zip(parts(&after))) {
            let is_named = found.iter().any(|it| it.detail.contains(&format!("no longer get the {class}")));
            prop_assert_eq!(is_named, !before.is_subset(&after), "{}: {}", class, context);
        }
    }
}

#[test]
fn rehearsal_judges_the_origins_own_headers_of_a_passed_page() {
    let private = json!([{ "set_headers": [{ "name": "Cache-Control", "value": "private" }] }]);
    let lab = lab(&(json!({ "origin_responses": private }), json!({})), "cache-control:s-maxage=9");
    let request = Request::get("/account", "accept:text/html");
    request.send(&lab);
    let (found, got) = rehearse(&lab, &(json!({}), json!({})), || request.send(&lab));
    assert_eq!(got.decision, Decision::Pass);
    assert_eq!(Vec::from_iter(found.iter().map(|it| it.kind)), [FindingKind::NewlyStored]);
}

#[test]
fn rehearsal_warns_if_passed_requests_lose_cookies_or_parameters() {
    let disabled = json!("CachingDisabled");
    let nothing = json!({ "cookies": "none", "query_strings": "none" });
    let candidate =
        (json!({}), json!({ "cache_policy": disabled, "origin_request_policy": nothing }));
    let lab = lab(&(json!({}), json!({ "cache_policy": disabled })), "");
    let request = Request::get("/a?order=1&s3cret", "cookie:session=alice");
    let (found, _) = rehearse(&lab, &candidate, || request.send(&lab));
    let finding = |names: &str| Difference {
        severity: Severity::Warning,
        kind: FindingKind::NotForwarded,
        detail: format!("the origin would no longer get the {names}"),
    };
    assert_eq!(
        found,
        ["cookie `session`", "query parameters `order`, (one without a value)"].map(finding)
    );
}

#[test]
fn explain_checks_no_password_and_counts_for_no_rate_limit() {
    let rules = json!([
        { "rate_limit": { "requests": 1, "per": "1m" } },
        { "name": "staff", "when": { "path": "/staff" }, "basic_auth": { "users": { "a": PASSWORD } } },
    ]);
    let lab = lab(&(json!({ "rules": rules }), json!({})), "");
    let explain = |headers| Request::get("/staff", headers).explain(&lab, "e1");
    // `a:password` and `a:wrong`.
    let right = explain("authorization:Basic YTpwYXNzd29yZA==");
    assert_eq!(right, explain("authorization:Basic YTp3cm9uZw=="));
    assert!(right.steps.iter().any(|it| it.effect.starts_with("staff: not checked")), "{right:?}");
    assert_eq!((right.decision, explain("").status), (Decision::Lookup, Some(401)));
    assert_eq!([0, 1].map(|_| Request::get("/a", "").send(&lab).status), [200, 429]);
}

#[test]
fn trace_and_explain_name_why_a_response_is_not_stored() {
    for (response, reason, remedy) in [
        ("cache-control:max-age=60|set-cookie:a=1", "set-cookie", "set_cookie"),
        ("cache-control:private", "private", "s-maxage"),
        ("", "never-fresh", "default_ttl_seconds"),
        ("cache-control:max-age=60|vary:*", "vary-any", "Vary"),
    ] {
        let lab = lab(&(json!({}), json!({})), response);
        // A miss, and then a pass.
        let traces = [trace(&lab), trace(&lab)].map(|traced| traced.not_cached);
        let explained =
            ["e1", "s1"].map(|node| Request::get("/a", "").explain(&lab, node).not_cached);
        for why in traces.into_iter().chain(explained).map(Option::unwrap) {
            assert_eq!(why.reason, reason);
            assert!(why.remedy.as_ref().unwrap().contains(remedy), "{why:?}");
        }
    }
    let lab = lab(&(json!({}), json!({})), "cache-control:max-age=60");
    let effects = [trace(&lab), trace(&lab)]
        .map(|it| (it.steps.last().unwrap().effect.clone(), it.not_cached));
    let expected = ["is from r1 (uri-miss), and is stored", "is a fresh copy"];
    assert_eq!(effects, expected.map(|effect| (effect.to_owned(), None)));
}

#[test]
fn trace_shows_where_a_redirect_leads_and_names_a_loop() {
    let is_loop = "redirects to its own URL: a redirect loop";
    for (location, expected) in [
        ("location:/b", "redirects to /b"),
        ("location:http://shop.example/a", "redirects to http://shop.example/a"),
        ("location:/a", is_loop),
        ("location:https://shop.example/a", is_loop),
    ] {
        let lab = lab(&(json!({}), json!({})), "");
        lab.origin.on("/a", Reply::status(302, location, ""));
        let traced = trace(&lab);
        assert_eq!(traced.steps.last().unwrap().effect, expected);
        assert_eq!(traced.not_cached.is_none(), expected == is_loop);
    }
}

fn trace(lab: &Lab) -> TracedSteps {
    let edge = lab.edge("e1").clone();
    let url = Url::parse("https://shop.example/a").unwrap();
    lab.finish(async move { edge::trace(&edge, &url, &Default::default(), 1).await })
}

#[test]
fn passed_request_takes_at_most_one_look_up() {
    let disabled = json!({ "cache_policy": "CachingDisabled" });
    let bypass = json!({ "bypass": { "paths": ["/a"] } });
    for (behavior, expected) in [(json!({}), 1), (disabled, 0), (bypass, 0)] {
        let lab = lab(&(json!({}), behavior), "cache-control:private");
        lab.get("e1", "/a");
        let before = lab.store("e1").lookups();
        assert!(lab.get("e1", "/a").header("cache-status").contains("fwd=bypass"));
        assert_eq!(lab.store("e1").lookups() - before, expected);
    }
}
