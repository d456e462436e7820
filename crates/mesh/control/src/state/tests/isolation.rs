//! The tokens of two sites send random commands, about the same few names. None may change anything
//! that the other site's viewers or token can see.

use std::collections::BTreeSet;

use model::resource::{Key, Kind};
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::batches::{document, group, public_key};
use super::owners::{MESH, entries, go, policy, set, site_with, start, token, two_sites, write};
use super::*;
use crate::rollouts::Target;

const SEEDS: u64 = 24;
const STEPS: usize = 300;
const SITES: [&str; 2] = ["a", "b"];
const NAMES: [&str; 3] = ["x", "y", "z"];
const ALIASES: [&str; 4] = ["a.test", "b.test", "www.test", "*.test"];

struct Rng {
    seed: u64,
    drawn: u64,
}

impl Rng {
    fn below(&mut self, limit: usize) -> usize {
        self.drawn += 1;
        xxh3_64_with_seed(&self.drawn.to_le_bytes(), self.seed) as usize % limit
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    /// Mostly `own`.
    fn site(&mut self, own: &'static str) -> &'static str {
        if self.below(8) == 0 { self.pick(&SITES) } else { own }
    }

    fn definition(&mut self, kind: Kind, name: &str) -> Change {
        match kind {
            Kind::AddressSet => set(name),
            Kind::CachePolicy => policy(name, self.below(100)),
            Kind::KeyGroup => group(name, self.pick(&NAMES)),
            Kind::PublicKey => public_key(name),
            _ => {
                let redirects = json!([{ "from": "/a", "to": format!("/{}", self.below(100)) }]);
                Change::put(document(kind, json!({ "name": name, "redirects": redirects })))
            }
        }
    }

    fn any_definition(&mut self) -> Change {
        use Kind::{AddressSet, CachePolicy, KeyGroup, PublicKey, RedirectList};
        let kind = self.pick(&[AddressSet, CachePolicy, KeyGroup, PublicKey, RedirectList]);
        let name = self.pick(&NAMES);
        self.definition(kind, name)
    }

    /// A distribution that refers to a few resources, and most of these.
    fn site_file(&mut self, site: &str) -> Vec<Change> {
        let mut keys = json!({ "rules": [], "default_cache_behavior": {} });
        let mut changes = Vec::new();
        for kind in [Kind::AddressSet, Kind::CachePolicy, Kind::KeyGroup, Kind::RedirectList] {
            if self.below(3) > 0 {
                continue;
            }
            let name = self.pick(&NAMES);
            let mut add_rule = |rule| keys["rules"].as_array_mut().unwrap().push(rule);
            match kind {
                Kind::AddressSet => {
                    add_rule(json!({ "when": { "address_set": name }, "block": true }));
                }
                Kind::RedirectList => add_rule(json!({ "redirect_list": name })),
                Kind::KeyGroup => {
                    keys["default_cache_behavior"]["trusted_key_groups"] = json!([name]);
                }
                _ => keys["default_cache_behavior"]["cache_policy"] = name.into(),
            }
            if self.below(4) > 0 {
                let definition = self.definition(kind, name);
                let references = definition.document().unwrap().references();
                changes.extend(references.iter().map(|it| public_key(it.target.name())));
                changes.push(definition);
            }
        }
        if self.below(6) == 0 {
            keys["aliases"] = json!([self.pick(&ALIASES)]);
        }
        changes.push(site_with(site, keys));
        changes
    }

    fn command(&mut self, own: &'static str, state: &State) -> Command {
        let site = self.site(own);
        let name = self.pick(&NAMES);
        match self.below(16) {
            0..=3 => write(self.site_file(site)),
            4 | 5 => write([self.any_definition()]),
            6 | 7 => write([Change::delete(self.any_definition().key())]),
            8 => {
                let number = self.below(100) as u32;
                entries(name, number..number + 1)
            }
            9 => start(self.site_file(site)),
            10 => start([policy(name, self.below(100))]),
            11 | 12 => {
                let id = state.rollouts.last.0.saturating_sub(self.below(2) as u64);
                go(id, self.pick(&[Target::Next, Target::All, Target::Back]))
            }
            13 => {
                let distribution = site.parse().unwrap();
                let scopes = vec![Scope::All];
                Command::Invalidate(Invalidation { distribution, scopes, effect: Effect::Hard })
            }
            14 if self.below(2) == 0 => write([Change::put(token(name, &[site]))]),
            14 => write([Change::delete(Change::put(token(name, &[site])).key())]),
            _ => write([Change::delete(site_with(site, json!({})).key())]),
        }
    }
}

/// All that the viewers of `site` depend on, and all that its token can read.
fn seen_by(state: &State, site: &str) -> impl PartialEq + std::fmt::Debug + use<> {
    let token = token(site, &[site]);
    let name = site.parse().unwrap();
    let view = state.restricted_to(&token);
    let candidate = state.candidate(&name).map(|(_, candidate)| candidate.clone());
    let mut keys = state.visible_to(&token);
    keys.extend(state.named_by_candidate(&name));
    let content = |key: &Key| {
        let entries = state.address_entries(key.name());
        let entries = entries.filter(|_| key.kind() == Kind::AddressSet).cloned();
        (state.resource(key), state.owner(key).cloned(), entries, state.revisions_for(&token, key))
    };
    let resources: Vec<_> = keys.iter().map(content).collect();
    let rollouts = state.rollouts().into_values().filter(|it| it.distributions.contains(&name));
    let rollouts: Vec<_> = rollouts.cloned().collect();
    let filter = state.audit_filter(&token);
    let mut events = Vec::new();
    for entry in state.audit(LogPosition::ZERO) {
        events.extend(entry.events.iter().filter(|it| filter.shows(entry, it)).cloned());
    }
    let purges = (state.epochs.get(&name).cloned(), view.invalidations);
    (state.distribution(&name).cloned(), candidate, resources, rollouts, events, purges)
}

fn hosts_of(state: &State, site: &str) -> BTreeSet<&'static str> {
    let is_served = |alias: &&str| {
        let host = Host::parse(&alias.replace('*', "any")).unwrap();
        state.distribution_for(&host).is_some_and(|found| found.name.as_str() == site)
    };
    ALIASES.into_iter().filter(is_served).collect()
}

/// Nor does a site's own command, or the operator's, hand it what the other has made.
fn check_nothing_passed(state: &State, site: &str, other: &str, context: &str) {
    let token = token(site, &[site]);
    for key in state.visible_to(&token) {
        let Some(owner) = state.owner(&key) else { continue };
        assert!(owner.iter().all(|name| name.as_str() == site), "{context}: {site} has the {key}");
        let revisions = state.revisions_for(&token, &key);
        let is_foreign = revisions.iter().any(|it| it.author.as_deref() == Some(other));
        assert!(!is_foreign, "{context}: {site} reads the history of {other}'s {key}");
    }
}

#[test]
fn random_commands_of_one_site_change_nothing_that_the_other_can_see() {
    let mut accepted = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut rng = Rng { seed, drawn: 0 };
        let mut log = two_sites(true);
        for step in 0..STEPS {
            let [site, other] = rng.pick(&[["a", "b"], ["b", "a"]]);
            // The operator's resources are the ones that both sites may come to use.
            let is_operator = rng.below(6) == 0;
            let command = match is_operator {
                true => write(rng.site_file(site)),
                false => rng.command(site, &log.state),
            };
            let context = format!("seed {seed}, step {step}");
            let before = log.state.clone();
            if log.submit(if is_operator { MESH } else { site }, command.clone()).is_err() {
                continue;
            }
            if !is_operator {
                // A host that is given up may fall to the other site's wildcard.
                let kept = hosts_of(&log.state, other);
                assert!(hosts_of(&before, other).is_subset(&kept), "{context}: {command:?}");
                let [before, after] = [&before, &log.state].map(|state| seen_by(state, other));
                assert_eq!(before, after, "{context}: {site} sent {command:?}");
                let entry = log.state.audit(LogPosition::ZERO).pop().unwrap();
                accepted.extend(entry.events.iter().map(|event| event.action.clone()));
            }
            check_nothing_passed(&log.state, site, other, &context);
        }
        let loaded: State = codec::decode(&codec::encode(&log.state), SNAPSHOT_BYTES_MAX).unwrap();
        assert!(loaded == log.state, "seed {seed}: the snapshot differs");
    }
    let all = ["abort", "delete", "promote", "purge", "put", "revoke", "rollout"];
    assert_eq!(Vec::from_iter(accepted), all, "each kind of command took effect");
}
