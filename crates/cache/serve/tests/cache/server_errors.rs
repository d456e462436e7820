//! A shared fetch ends in a 5xx: who gets its page, and how many ask the origin again.

use lab::{Ask, Gate, Lab, Reply, Viewer};

const EDGES: [&str; 3] = ["e1", "e2", "e3"];

fn mesh() -> Lab {
    Lab::of(&[
        "e1 eu edge",
        "e2 eu edge",
        "e3 us edge",
        "r1 eu regional",
        "r2 us regional",
        "s1 us shield",
    ])
}

/// So many viewers at `edges`, each with its own address and the headers that `lines` gives it, who
/// have waited for one fetch that ends with `reply`. Further fetches get `later` at once.
fn crowd(
    lab: &Lab,
    (edges, count): (&[&str], usize),
    [reply, later]: [Reply; 2],
    lines: impl Fn(usize) -> String,
) -> Vec<Viewer> {
    let gate = Gate::default();
    lab.origin.on("/a", reply.held_at(&gate));
    let ask = |number: usize| {
        let ask = Ask::get("/a").with(&lines(number)).from([198, 51, 100, number as u8]);
        lab.ask(edges[number % edges.len()], ask)
    };
    let viewers = (0..count).map(ask).collect();
    lab.origin.on("/a", later);
    gate.open();
    lab.run();
    viewers
}

fn errors(lines: &str) -> [Reply; 2] {
    [(); 2].map(|()| Reply::status(500, lines, "oops"))
}

fn pages(viewers: &[Viewer]) -> usize {
    viewers.iter().filter(|viewer| viewer.answer() == (500, "oops".into())).count()
}

fn refusals(viewers: &[Viewer]) -> usize {
    let is_ours = |viewer: &&Viewer| viewer.header("cache-status").ends_with("=origin-error");
    viewers.iter().filter(|it| !it.waits() && it.status() == 503).filter(is_ours).count()
}

#[test]
fn equal_requests_share_the_error_page_through_all_tiers() {
    let lab = mesh();
    let viewers = crowd(&lab, (&EDGES, 200), errors(""), |_| "accept:text/html".into());
    assert_eq!((pages(&viewers), lab.origin.count()), (200, 1));
    lab.get("e1", "/a").body();
    assert_eq!(lab.origin.count(), 2, "it is not stored");
}

#[test]
fn others_never_get_the_page_and_at_most_a_tenth_ask_again() {
    type RequestHeader = fn(usize) -> String;
    let cases: [(&str, RequestHeader); 10] = [
        ("", |_| "cookie:id=1".into()),
        ("", |_| "authorization:Basic eDp5".into()),
        ("", |_| "x-api-key:1".into()),
        ("", |number| format!("user-agent:{number}")),
        ("cache-control:max-age=60", |number| format!("x-api-key:{number}")),
        ("vary:x-forwarded-for", |_| String::new()),
        ("vary:*", |_| String::new()),
        ("set-cookie:id=1", |_| String::new()),
        ("cache-control:private", |_| String::new()),
        ("cache-control:no-store", |_| String::new()),
    ];
    for (response, lines) in cases {
        let (lab, case) = (mesh(), format!("{response} {}", lines(0)));
        let viewers = crowd(&lab, (&EDGES, 200), errors(response), lines);
        let asked = lab.origin.count();
        assert!(asked <= 20 && pages(&viewers) <= asked, "{case}: {asked}, {}", pages(&viewers));
        assert_eq!(pages(&viewers) + refusals(&viewers), 200, "{case}");
    }
}

#[test]
fn ten_waiters_get_one_more_fetch_and_nine_get_none() {
    for (waiters, fetches, served) in [(9, 1, 0), (10, 2, 10)] {
        let lab = Lab::three_tiers();
        let replies = [Reply::status(500, "", "oops"), Reply::new("cache-control:max-age=9", "ok")];
        let odd = |number| if number == 0 { "x-odd:1".into() } else { String::new() };
        let viewers = crowd(&lab, (&["e1"], waiters + 1), replies, odd);
        let well = viewers.iter().filter(|viewer| viewer.status() == 200).count();
        assert_eq!((lab.origin.count(), well), (fetches, served));
        assert_eq!((pages(&viewers), refusals(&viewers)), (1, waiters - served));
    }
}

#[test]
fn stale_copy_comes_before_page_and_retry() {
    let lab = mesh();
    lab.origin.on("/a", Reply::new("cache-control:max-age=1, stale-if-error=60", "old"));
    EDGES.iter().for_each(|edge| drop(lab.get(edge, "/a").body()));
    lab.wait(2);
    let viewers = crowd(&lab, (&EDGES, 60), errors(""), |n| format!("user-agent:{}", n % 2));
    assert!(viewers.iter().all(|viewer| viewer.answer() == (200, "old".into())));
    assert_eq!(lab.origin.count(), 2);
}

#[test]
fn waiter_with_credentials_is_not_passed_when_the_retry_is_slow() {
    let lab = Lab::three_tiers();
    let [error, later] = errors("");
    let replies = [error, later.held_at(&Gate::default())];
    let viewers = crowd(&lab, (&["e1"], 30), replies, |number| format!("cookie:id={number}"));
    lab.wait(2);
    lab.run();
    assert_eq!((lab.origin.count(), refusals(&viewers)), (2, 28));
}
