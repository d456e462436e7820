//! Pools of origins: who gets a request, who gets it next, and the cookie that keeps a viewer.

use std::collections::BTreeSet;

use futures_util::{StreamExt, stream};
use http::Method;
use lab::{Ask, Gate, Lab, Large, Reply, Seen, Viewer};
use ports::{Body, Chunk, OriginError};
use serde_json::{Value, json};

const PRIVATE: &str = "cache-control:no-store";

/// Three tiers before members `a`, `b` and `c` with these keys. Each answers with its id.
fn lab(balance: &str, keys: [Value; 3]) -> Lab {
    let origins = ["a", "b", "c"].into_iter().zip(keys).map(|(id, mut keys)| {
        keys["id"] = json!(id);
        keys["domain_name"] = json!(format!("{id}.example"));
        keys
    });
    let groups = json!([{ "id": "pool", "balance": balance }]);
    let site = json!({ "origins": Vec::from_iter(origins), "origin_groups": groups, "versioned_files": true });
    let lab = Lab::with_keys(site, json!({ "target_origin_id": "pool" }));
    lab.origin.otherwise(|seen| Reply::new(PRIVATE, &seen.to));
    lab
}

fn plain() -> [Value; 3] {
    [json!({}), json!({}), json!({})]
}

fn fail(lab: &Lab, member: &'static str, reply: Reply) {
    let answer = move |seen: &Seen| match seen.to == member {
        true => reply.clone(),
        false => Reply::new(PRIVATE, &seen.to),
    };
    lab.origin.otherwise(answer);
}

fn post(lab: &Lab, seed: u128, cookie: &str) -> Viewer {
    lab.set_dice(seed);
    lab.ask("e1", Ask::with_method(Method::POST, "/a").with(cookie))
}

fn members_asked(lab: &Lab) -> BTreeSet<String> {
    (0..40).map(|seed| post(lab, seed, "").body()).collect()
}

fn cookie_of(viewer: &Viewer) -> String {
    format!("cookie:{}", viewer.header("set-cookie").split(';').next().unwrap())
}

#[test]
fn waiting_requests_are_spread_evenly() {
    let lab = lab("least-requests", plain());
    let gate = Gate::default();
    lab.origin.otherwise(move |_| Reply::new(PRIVATE, "").held_at(&gate));
    let _viewers = Vec::from_iter((0..9).map(|_| post(&lab, 0, "")));
    let count = |id| lab.origin.seen().iter().filter(|seen| seen.to == id).count();
    assert_eq!(["a", "b", "c"].map(count), [3, 3, 3]);
}

#[test]
fn backup_and_drained_member_get_no_requests_while_another_works() {
    let lab =
        lab("least-requests", [json!({ "drain": true }), json!({}), json!({ "backup": true })]);
    assert_eq!(members_asked(&lab), ["b".to_owned()].into());
    fail(&lab, "b", Reply::failure(OriginError::Unreachable("refused".into())));
    assert_eq!(members_asked(&lab), ["c".to_owned()].into());
}

#[test]
fn failing_member_is_ejected_and_returns() {
    let lab = lab("least-requests", plain());
    fail(&lab, "a", Reply::failure(OriginError::Unreachable("refused".into())));
    assert_eq!(members_asked(&lab), ["b", "c"].map(String::from).into());
    assert_eq!(lab.origin.seen().iter().filter(|seen| seen.to == "a").count(), 5);
    lab.origin.otherwise(|seen| Reply::new(PRIVATE, &seen.to));
    lab.wait(2);
    assert_eq!(members_asked(&lab).len(), 3);
}

#[test]
fn member_that_fails_its_health_checks_is_ejected_although_requests_work() {
    let check = json!({ "health_check": { "path": "/up", "interval_seconds": 5 } });
    let lab = lab("least-requests", [check, json!({}), json!({})]);
    lab.spawn(Box::pin(serve::tend(lab.world("s1").clone())));
    let after = |status, seconds| {
        lab.origin.on("/up", Reply::status(status, PRIVATE, ""));
        for _ in 0..seconds {
            lab.wait(1);
            lab.run();
        }
        let now = ports::Host::now(&*lab.world("s1").host);
        let failing = lab.world("s1").health.failing(now);
        lab.world("e1").health.hear(now, failing.into_iter().collect());
    };
    after(503, 15);
    assert_eq!(members_asked(&lab), ["b", "c"].map(String::from).into());
    after(200, 10);
    let share = || (0..300).filter(|seed| post(&lab, *seed, "").body() == "a").count();
    assert!(share() < 10, "it returns gradually");
    after(200, 10);
    assert!((70..130).contains(&share()));
}

#[test]
fn only_reads_are_sent_again_after_a_member_has_got_them() {
    let broken = || Reply::failure(OriginError::Unusable("closed".into()));
    for (reply, status) in [(broken(), 502), (Reply::status(503, PRIVATE, ""), 503)] {
        let lab =
            lab("least-requests", [json!({}), json!({ "backup": true }), json!({ "drain": true })]);
        fail(&lab, "a", reply);
        assert_eq!(post(&lab, 0, "").status(), status);
        assert_eq!(lab.origin.count(), 1);
        assert_eq!(lab.get("e1", "/b").body(), "b");
    }
}

#[test]
fn body_that_a_member_has_read_is_never_sent_to_another() {
    let lab =
        lab("least-requests", [json!({}), json!({ "backup": true }), json!({ "drain": true })]);
    fail(&lab, "a", Reply::failure(OriginError::Unreachable("refused".into())));
    let stream = stream::iter([Ok(Chunk::Data("order".into()))]).boxed();
    let ask = Ask::with_method(Method::POST, "/a").body(Body::Stream { stream, bytes: Some(5) });
    assert_eq!(lab.ask("e1", ask).status(), 502);
    assert_eq!(lab.origin.count(), 1);
}

#[test]
fn cookie_keeps_a_viewer_on_its_member_through_all_tiers() {
    let lab = lab("cookie", plain());
    let first = lab.get("e1", "/first");
    let cookie = cookie_of(&first) + "; theme=dark";
    for seed in 0..20 {
        let viewer = post(&lab, seed, &cookie);
        assert_eq!((viewer.body(), viewer.header("set-cookie")), (first.body(), String::new()));
        assert_eq!(lab.ask("e1", Ask::get(&format!("/{seed}")).with(&cookie)).body(), first.body());
    }
    for seen in lab.origin.seen().iter().skip(1) {
        assert_eq!(seen.headers["cookie"], "theme=dark");
        assert!(!seen.headers.contains_key("x-forwarded-shoal-member"));
    }
}

#[test]
fn viewer_of_a_failed_member_moves_to_one_other() {
    let lab = lab("cookie", plain());
    let first = (0..).map(|seed| post(&lab, seed, "")).find(|it| it.body() == "a").unwrap();
    fail(&lab, "a", Reply::failure(OriginError::Unreachable("refused".into())));
    let later = Vec::from_iter((0..10).map(|seed| post(&lab, seed, &cookie_of(&first))));
    let members = BTreeSet::from_iter(later.iter().map(Viewer::body));
    assert!(members.len() == 1 && !members.contains("a"), "{members:?}");
    assert_eq!(post(&lab, 99, &cookie_of(&later[9])).body(), later[0].body());
}

#[test]
fn viewers_of_all_members_share_one_copy_without_a_cookie() {
    let lab = lab("cookie", plain());
    lab.origin.on("/shared", Reply::new("cache-control:max-age=60", "page"));
    let cookies = BTreeSet::from_iter((0..20).map(|seed| cookie_of(&post(&lab, seed, ""))));
    assert_eq!(cookies.len(), 3);
    assert!(lab.get("e1", "/shared").header("set-cookie").starts_with("shoal_pool_"));
    for cookie in cookies {
        let viewer = lab.ask("e1", Ask::get("/shared").with(&cookie));
        assert_eq!([viewer.header("x-cache"), viewer.header("set-cookie")], ["Hit from shoal", ""]);
    }
}

#[test]
fn response_of_a_backup_or_drained_member_is_for_its_viewer_alone() {
    for key in ["backup", "drain"] {
        let before = lab("cookie", plain());
        let of_a = || (0..).map(|seed| post(&before, seed, "")).find(|it| it.body() == "a");
        let cookie = cookie_of(&of_a().unwrap());
        let site = before.world("e1").ledger.state().distributions().next().unwrap().clone();
        let (name, _) = cookie.split_once('=').unwrap();
        let guessed = format!("{name}={:016x}", policy::pool::mark(&site.origins[0]));

        let lab = lab("cookie", [json!({ key: true }), json!({}), json!({ "drain": true })]);
        lab.origin.otherwise(|seen| Reply::new("cache-control:public, max-age=60", &seen.to));
        let get = |target, cookie| lab.ask("e1", Ask::get(target).with(cookie)).body();
        assert_eq!([get("/page", &cookie), get("/page", "")], ["a", "b"]);
        assert_eq!(get("/other", &guessed), "b");

        lab.origin.by("/big", |seen| Large::of_slices(9).reply(seen));
        let earlier = lab.origin.count();
        lab.ask("e1", Ask::get("/big").with("range:bytes=0-9")).body();
        lab.ask("e1", Ask::get("/big").with(&format!("{cookie}|range:bytes=-9"))).body();
        assert!(lab.origin.seen()[earlier..].iter().all(|seen| seen.to == "b"), "shared slices");
    }
}

fn cookie_for(lab: &Lab, member: &str) -> String {
    cookie_of(&(0..).map(|seed| post(lab, seed, "")).find(|it| it.body() == member).unwrap())
}

#[test]
fn broken_page_moves_no_viewer_and_ends_no_session() {
    let closed = Reply::failure(OriginError::Unusable("closed".into()));
    for failure in [Reply::status(500, PRIVATE, ""), closed] {
        let lab = lab("cookie", plain());
        let cookie = cookie_for(&lab, "a");
        lab.origin.by("/bug", move |seen| match seen.to.as_str() {
            "a" => failure.clone(),
            _ => Reply::new("cache-control:no-store|set-cookie:session=new", "other"),
        });
        for viewer in 0..10 {
            let ask = Ask::get("/bug").with(&cookie).from([192, 0, 2, viewer]);
            let viewer = lab.ask("e1", ask);
            assert_eq!([viewer.body(), viewer.header("set-cookie")], ["other", ""]);
        }
        assert_eq!(post(&lab, 0, &cookie).body(), "a");
    }
}

#[test]
fn member_that_fails_all_pages_for_all_viewers_loses_them() {
    let lab = lab("cookie", plain());
    let cookie = cookie_for(&lab, "a");
    fail(&lab, "a", Reply::status(503, PRIVATE, ""));
    for number in 0..5 {
        let ask = Ask::with_method(Method::POST, &format!("/{number}"));
        lab.ask("e1", ask.with(&cookie).from([192, 0, 2, number]));
    }
    assert_eq!(post(&lab, 0, &cookie).status(), 200);
}

#[test]
fn cookie_names_the_member_that_has_answered() {
    for method in [Method::GET, Method::POST] {
        let lab = lab("cookie", plain());
        let cookie = cookie_for(&lab, "a");
        fail(&lab, "a", Reply::failure(OriginError::Unreachable("refused".into())));
        let viewer = lab.ask("e1", Ask::with_method(method, "/cart").with(&cookie));
        assert_eq!(cookie_of(&viewer), cookie_for(&lab, &viewer.body()));
        assert_eq!(viewer.header("shoal-member"), "");
    }
}

#[test]
fn cookie_survives_a_form_of_another_site() {
    let lab = lab("cookie", plain());
    let secure = lab.ask("e1", Ask::get("/").over_tls()).header("set-cookie");
    assert!(secure.ends_with("SameSite=None; Secure"), "{secure}");
    let returned = post(&lab, 0, "accept:text/html|origin:https://pay.example");
    assert_eq!(returned.header("set-cookie"), "");
}

#[test]
fn slices_come_from_the_member_of_the_first() {
    for balance in ["least-requests", "cookie"] {
        let lab = lab(balance, plain());
        lab.origin.by("/film", |seen| {
            Large::of_slices(9).version(seen.to.as_bytes()[0] - b'a').reply(seen)
        });
        for slice in 0..9 {
            lab.set_dice(slice);
            if slice == 3 {
                let first = lab.origin.seen()[0].to.clone();
                let state = lab.world("e1").ledger.state().clone();
                lab.configure(|site| {
                    site.clone_from(state.distributions().next().unwrap());
                    site.origins.iter_mut().for_each(|it| it.drain = it.id == first)
                });
            }
            let range = format!("range:bytes={0}-{0}", slice << 20);
            let viewer = lab.ask("e1", Ask::get("/film").with(&range));
            assert_eq!((viewer.status(), viewer.header("shoal-member")), (206, String::new()));
        }
        let members = BTreeSet::from_iter(lab.origin.seen().into_iter().map(|seen| seen.to));
        assert_eq!(members.len(), 1, "{balance}");
    }
}

#[test]
fn health_check_follows_a_redirect_to_https() {
    let check = json!({ "health_check": { "path": "/up", "interval_seconds": 1 } });
    let lab = lab("least-requests", [check, json!({}), json!({})]);
    lab.origin.by("/up", |seen| match seen.headers["x-forwarded-proto"] == "https" {
        true => Reply::status(503, PRIVATE, ""),
        false => Reply::status(301, "location:https://shop.example/up", ""),
    });
    lab.spawn(serve::tend(lab.world("s1").clone()));
    for _ in 0..4 {
        lab.wait(1);
        lab.run();
    }
    for seed in 0..20 {
        lab.set_dice(seed);
        assert_ne!(lab.get("e1", &format!("/{seed}")).body(), "a");
    }
}

#[test]
fn versioned_file_comes_from_an_active_member_that_has_it() {
    let not_found = Reply::status(404, "", "none");
    for (name, keys_of_c, others, expected, requests_max) in [
        ("0a1b2c3d.js", json!({}), not_found.clone(), "script", 3),
        ("0a1b2c3d.js", json!({}), Reply::new("content-type:text/html", "page"), "script", 3),
        ("0a1b2c3d.js", json!({}), Reply::status(410, "", "gone"), "gone", 1),
        ("0a1b2c3d.js", json!({ "drain": true }), not_found.clone(), "none", 2),
        ("0a1b2c3d.js", json!({ "backup": true }), not_found.clone(), "none", 2),
        ("js", json!({}), not_found, "none", 1),
    ] {
        let lab = lab("cookie", [json!({}), json!({}), keys_of_c]);
        let of_a = (0..40).map(|seed| post(&lab, seed, "")).find(|it| it.body() == "a").unwrap();
        let before = lab.origin.count();
        let script = Reply::new("cache-control:max-age=60", "script");
        lab.origin
            .otherwise(move |seen| if seen.to == "c" { script.clone() } else { others.clone() });
        let viewer = lab.ask("e1", Ask::get(&format!("/app.{name}")).with(&cookie_of(&of_a)));
        assert_eq!([viewer.body(), viewer.header("set-cookie")], [expected, ""]);
        assert!(lab.origin.count() - before <= requests_max, "{name} {expected}");
    }
}
