//! Rollouts: their versions, how they end, and what they refuse.

use model::resource::Kind;
use model::rollout::{Plan, RolloutId, Stage};
use serde_json::json;

use super::batches::{document, function, publish, site};
use super::*;
use crate::rollouts::{Step, Target};

const FIRST: RolloutId = RolloutId(1);

fn shop(port: u16) -> Change {
    let behavior = json!({ "cache_policy": "pages", "functions": { "viewer_request": name() } });
    let origin = format!("http://app:{port}");
    let shop = json!({ "name": "shop", "origin": origin, "default_cache_behavior": behavior });
    Change::put(document(Kind::Distribution, shop))
}

fn pages(ttl: u32) -> Change {
    Change::put(document(Kind::CachePolicy, json!({ "name": "pages", "default_ttl_seconds": ttl })))
}

fn name() -> model::DefinitionName {
    function("", None).name
}

fn code(code: &str) -> Change {
    Change::put(function(code, None).published())
}

fn log() -> Log {
    let mut log = Log::formed();
    log.apply(vec![Change::put(function("old", None))]).unwrap();
    log.apply(vec![publish(function("old", None)), pages(1), shop(80)]).unwrap();
    log
}

impl Log {
    fn start(&mut self, changes: Vec<Change>) -> Result<(), Refusal> {
        let (stages, tolerated) = (vec![Stage::Viewers(5), Stage::Viewers(25)], [].into());
        let plan = Plan { stages, stage_seconds: 1, requests_min: 1, tolerated, is_manual: false };
        self.step(Step::Start { changes, plan })
    }

    fn go(&mut self, stage: Option<u32>, to: Target) -> Result<(), Refusal> {
        let id = self.state.rollouts.last;
        self.step(Step::Move { id, stage, to, reason: "why".into(), time: 9 })
    }

    /// Also checks that a snapshot has all of the state.
    fn step(&mut self, step: Step) -> Result<(), Refusal> {
        let verdict = self.say(Command::Rollout(step));
        let snapshot = codec::encode(&self.state);
        assert_eq!(codec::decode::<State>(&snapshot, SNAPSHOT_BYTES_MAX).unwrap(), self.state);
        verdict
    }

    /// Origin port, TTL, code and salt of a version.
    fn version(&self, version: u64) -> Option<(u16, u32, &str, u64)> {
        let site = self.state.distribution_in(&"shop".parse().unwrap(), RolloutId(version))?;
        let (behavior, code) =
            (&site.default_cache_behavior, self.state.function_of(site, &name())?);
        let ttl = behavior.cache_policy.default_ttl_seconds;
        Some((site.origins[0].http_port, ttl, &code.code, behavior.salt.0))
    }

    fn reason(&self) -> &str {
        &self.state.rollouts()[&FIRST].end.as_ref().unwrap().reason
    }
}

#[test]
fn both_versions_are_served_and_the_promoted_one_keeps_its_salt() {
    let mut log = log();
    log.start(vec![shop(81), pages(2), code("new")]).unwrap();
    let both = [Some((80, 1, "old", 0)), Some((81, 2, "new", 1))];
    assert_eq!([log.version(0), log.version(1)], both);
    log.go(Some(0), Target::Next).unwrap();
    assert!(log.go(Some(0), Target::Next).is_err() && log.state.has_rollouts());
    log.go(Some(1), Target::Next).unwrap();
    assert_eq!([log.version(0), log.version(1)], both);
    assert_eq!(log.state.distributions().next().unwrap().version, FIRST);
    log.apply(vec![shop(82)]).unwrap();
    assert_eq!(log.version(1), Some((82, 2, "new", 1)));
}

#[test]
fn rollback_leaves_the_table_as_it_was_and_says_why() {
    let mut log = log();
    let table = log.state.table.clone();
    log.start(vec![code("new")]).unwrap();
    assert!(log.start(vec![pages(2)]).unwrap_err().to_string().contains("shop is in rollout 1"));
    log.go(None, Target::Back).unwrap();
    assert_eq!((&log.state.table, log.reason()), (&table, "why"));
    assert!(log.go(None, Target::All).is_err());
    log.start(vec![pages(2)]).unwrap();
    assert_eq!([log.version(1), log.version(2)], [None, Some((80, 2, "old", 2))]);
}

#[test]
fn another_write_of_what_a_version_is_made_from_ends_the_rollout() {
    for change in [shop(82), pages(3)] {
        let mut log = log();
        log.start(vec![shop(81)]).unwrap();
        log.apply(vec![site("blog", "blog.example")]).unwrap();
        assert!(log.state.has_rollouts());
        log.apply(vec![change.clone()]).unwrap();
        let reason = format!("the {} was changed", change.key().stable_text());
        assert!(log.reason().starts_with(&reason));
    }
}

#[test]
fn changes_without_two_versions_are_refused() {
    let mut log = log();
    for (change, expected) in [
        (site("blog", "blog.example"), "a new site"),
        (site("shop", "other.example"), "`aliases` cannot have two values"),
        (Change::delete(shop(80).key()), "a deletion"),
        (shop(80), "no site would change"),
    ] {
        let refusal = log.start(vec![change]).unwrap_err().to_string();
        assert!(refusal.contains(expected), "{refusal}");
    }
}
