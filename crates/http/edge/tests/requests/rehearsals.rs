//! Rehearsals, as far as they depend on time and on the cache. The testbed has their findings.

use control::{Batch, Change};
use lab::{Ask, Lab, Reply};
use model::Distribution;
use model::policy::Names;
use model::rehearsal::{FindingKind, RehearsalId};

const ID: RehearsalId = RehearsalId(1);

fn rehearse(lab: &Lab, change: impl FnOnce(&mut Distribution)) {
    let edge = lab.edge("e1");
    let mut shop = edge.world.ledger.state().distributions().next().unwrap().as_ref().clone();
    change(&mut shop);
    edge::start_rehearsal(edge, ID, &Batch::from(vec![Change::put(shop)]), None).unwrap();
}

#[test]
fn hits_with_different_content_under_one_key_are_found_without_the_origin() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| shop.default_cache_behavior.cache_policy.cookies = Names::All);
    let page = |seen: &lab::Seen| format!("{:?}", seen.headers.get("cookie"));
    lab.origin.by("/account", move |seen| Reply::new("cache-control:s-maxage=600", &page(seen)));
    lab.origin.on("/logo", Reply::new("cache-control:s-maxage=600", "logo"));
    let visit = || {
        for (target, cookie) in [("/account", 1), ("/account", 2), ("/logo", 1), ("/logo", 2)] {
            lab.ask("e1", Ask::get(target).with(&format!("cookie:session={cookie}")));
        }
    };
    visit();
    rehearse(&lab, |shop| {
        let policy = &mut shop.default_cache_behavior.cache_policy;
        policy.cookies = Names::None;
        policy.share_if_public = true;
    });
    visit();
    lab.wait(1);
    lab.run();
    let findings = edge::rehearsal_findings(lab.edge("e1"), ID).unwrap();
    let (group, seen) = findings.groups.first_key_value().unwrap();
    assert_eq!((group.difference.kind, findings.judged), (FindingKind::SharedKey, 4));
    assert!(
        group.difference.detail.ends_with("(cookie `session` is no longer in it)"),
        "{group:?}"
    );
    assert!(seen.examples.iter().all(|url| url.ends_with("/account")), "{seen:?}");
    assert_eq!(lab.origin.count(), 4);
}

#[test]
fn hits_of_a_popular_key_are_each_in_the_forecast() {
    let lab = Lab::three_tiers();
    lab.configure(|shop| shop.default_cache_behavior.cache_policy.query_strings = Names::None);
    lab.origin.on("/a", Reply::new("cache-control:max-age=600", "a"));
    lab.get("e1", "/a");
    lab.sample_for(7);
    rehearse(&lab, |shop| shop.default_cache_behavior.cache_policy.query_strings = Names::All);
    (0..3).for_each(|number| drop(lab.get("e1", &format!("/a?click={number}"))));
    let accounts = lab.accounts("e1");
    let others = accounts[1..].iter().map(|account| account.clue.as_ref().unwrap().others);
    assert_eq!(others.collect::<Vec<_>>(), [0, 0, 0]);
}

#[test]
fn rehearsal_ends_when_nobody_asks_for_it() {
    let lab = Lab::three_tiers();
    rehearse(&lab, |shop| shop.enabled = false);
    lab.run();
    for (seconds, is_running) in [(14, true), (14, true), (16, false)] {
        lab.wait(seconds);
        lab.run();
        assert_eq!(edge::rehearsal_findings(lab.edge("e1"), ID).is_some(), is_running);
    }
    assert!(!lab.edge("e1").rehearsals.has_any());
}

#[test]
fn rehearsals_of_one_quota_are_limited_whatever_their_distributions() {
    let lab = Lab::three_tiers();
    let start = |quota: u128, number: u128| {
        let site = Distribution::of_origin(format!("s{number}").parse().unwrap(), "http://a");
        let batch = Batch::from(vec![Change::put(site.unwrap())]);
        let id = RehearsalId(quota << 96 | number);
        edge::start_rehearsal(lab.edge("e1"), id, &batch, None).is_ok()
    };
    assert_eq!([start(1, 1), start(1, 2), start(1, 3), start(2, 3)], [true, true, false, true]);
}
