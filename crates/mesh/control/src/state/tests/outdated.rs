//! The purges that the leader adds for each way in which a site's settings change.

use model::Right;
use model::resource::Record;
use serde_json::json;

use super::owners::{
    MESH, caching, envelope, go, policy, site_with, start, token, two_sites, write,
};
use super::*;
use crate::command::Batch;
use crate::quota::PurgeQuota;
use crate::rollouts::Target;

const NONE: [&str; 0] = [];

fn at_origin(url: &str) -> Change {
    site_with("a", json!({ "origins": [{ "domain_name": url }] }))
}

impl Log {
    /// Logs the `command` of `sender`, and returns the purges that the leader adds.
    fn purges_with(&mut self, sender: &str, command: Command) -> Vec<String> {
        let commands = [envelope(self.next, sender, command.clone())];
        let admitted = self.state.admit(&commands, PurgeQuota::default());
        let [Admission::Accept(purges)] = &admitted[..] else { panic!("{admitted:?}") };
        self.submit(sender, command).unwrap();
        let retried = self.state.admit(&commands, PurgeQuota::default());
        assert_eq!(retried, [Admission::Accept(Vec::new())]);
        let text = |added: &AddedPurge| {
            let AddedPurge::Outdated(purge) = added else { panic!("{added:?}") };
            format!("{} {} {}", purge.distribution, purge.effect, purge.scopes[0])
        };
        purges.iter().map(text).collect()
    }
}

#[test]
fn new_tag_purges_the_copies_that_lack_it() {
    let mut log = two_sites(true);
    for (rule, expected) in [
        (json!({ "tags": ["pages"] }), &["a hard /*"][..]),
        (json!({ "tags": ["pages"], "browser_ttl_seconds": 5 }), &[]),
        (json!({ "tags": ["news"], "path_pattern": "/news/a*" }), &["a hard /news/a*"]),
    ] {
        let command = write([site_with("a", json!({ "origin_responses": [rule] }))]);
        assert_eq!(log.purges_with("a", command), expected);
    }
}

#[test]
fn token_that_may_not_purge_still_changes_the_origin() {
    let mut log = two_sites(true);
    let writer = model::Token { can: [Right::Write].into(), ..token("writer", &["a"]) };
    log.apply(vec![Change::put(writer)]).unwrap();
    assert_eq!(log.purges_with("writer", write([at_origin("new.example")])), ["a soft /*"]);
}

#[test]
fn named_policy_purges_each_site_that_uses_it() {
    let mut log = two_sites(true);
    let sites = [policy("p", 600), caching("a", "p"), caching("b", "p"), site_with("c", json!({}))];
    assert_eq!(log.purges_with(MESH, write(sites)), NONE);
    assert_eq!(log.purges_with(MESH, write([policy("p", 60)])), ["a soft /*", "b soft /*"]);
    assert_eq!(log.purges_with(MESH, write([policy("p", 61)])), NONE);
}

#[test]
fn promotion_keeps_the_candidates_copies_and_the_way_back_purges_them() {
    let mut log = two_sites(true);
    assert_eq!(log.purges_with(MESH, start([at_origin("new")])), NONE);
    assert_eq!(log.purges_with(MESH, go(1, Target::All)), NONE);
    assert_eq!(log.purges_with(MESH, write([at_origin("app")])), ["a soft /*"]);
}

#[test]
fn end_of_a_rollout_purges_what_only_the_other_version_shared() {
    let guarded = |shared| {
        let rule = json!({ "forward_auth": { "url": "http://auth/", "shared": shared } });
        [site_with("a", json!({ "rules": [rule] }))]
    };
    for (is_current_shared, to, expected) in [
        (true, Target::All, &["a hard /*"][..]),
        (true, Target::Back, &[]),
        (false, Target::All, &[]),
        (false, Target::Back, &["a hard /*"]),
    ] {
        let mut log = two_sites(true);
        log.submit(MESH, write(guarded(is_current_shared))).unwrap();
        log.submit(MESH, start(guarded(!is_current_shared))).unwrap();
        assert_eq!(log.purges_with(MESH, go(1, to)), expected, "{is_current_shared} {to:?}");
    }
}

#[test]
fn distribution_of_cloudfronts_api_keeps_its_copies() {
    let mut log = two_sites(true);
    let recorded = |url| at_origin(url).with_record(Some(Arc::new(Record::default())));
    log.submit(MESH, write([recorded("app")])).unwrap();
    assert_eq!(log.purges_with(MESH, write([recorded("new")])), NONE);
    assert_eq!(log.purges_with(MESH, write([at_origin("other")])), ["a soft /*"]);
}

#[test]
fn purge_of_everything_needs_no_second_one() {
    let mut log = two_sites(true);
    for (url, path, expected) in [("one", "/*", &[][..]), ("two", "/a", &["a soft /*"])] {
        let scopes = vec![Scope::parse(path).unwrap()];
        let purge =
            Invalidation { distribution: "a".parse().unwrap(), scopes, effect: Effect::Hard };
        let batch = Batch { purges: vec![purge], ..vec![at_origin(url)].into() };
        assert_eq!(log.purges_with(MESH, Command::Apply(batch)), expected);
    }
}
