//! `Command::Apply`: metadata, conditions, all or nothing, and its released forms.

use model::resource::{Document, Key, Kind, Resource};
use model::{FunctionCode, FunctionStages, KeyGroup};
use serde_json::json;

use super::definitions::KEY;
use super::*;
use crate::command::{Actor, Batch};

pub(super) fn document(kind: Kind, json: serde_json::Value) -> Document {
    Document::deserialize_as(kind, json).unwrap()
}

pub(super) fn actor(name: &str) -> Actor {
    let (name, node) = (name.parse().unwrap(), "a".parse().unwrap());
    Actor { name, token: None, address: None, node, time: 7 }
}

pub(super) fn site(name: &str, alias: &str) -> Change {
    Change::put(distribution(name, &[alias]))
}

pub(super) fn public_key(name: &str) -> Change {
    Change::put(document(Kind::PublicKey, json!({ "name": name, "pem": KEY })))
}

pub(super) fn group(name: &str, key: &str) -> Change {
    Change::put(KeyGroup { name: name.parse().unwrap(), keys: vec![key.parse().unwrap()] })
}

pub(super) fn function(code: &str, store: Option<&str>) -> FunctionStages {
    let development =
        FunctionCode { code: code.into(), store: store.map(|it| it.parse().unwrap()) };
    FunctionStages { name: "f".parse().unwrap(), development, live: None }
}

pub(super) fn publish(function: FunctionStages) -> Change {
    Change::put(function.clone().published()).only_if(Condition::Equals(function.into()))
}

impl Log {
    /// Applies `batch`, and checks that a snapshot has the result.
    pub(super) fn apply(&mut self, batch: impl Into<Batch>) -> Result<(), Refusal> {
        let (id, command) = (CommandId(self.next.into()), Command::Apply(batch.into()));
        let verdict = self.send(Envelope { id, actor: Some(actor("ops")), command });
        let loaded: State = codec::decode(&codec::encode(&self.state), SNAPSHOT_BYTES_MAX).unwrap();
        assert_eq!(loaded, self.state);
        verdict
    }

    fn shop(&self) -> Resource {
        self.state.resource(&Key::new(Kind::Distribution, "shop").unwrap()).unwrap()
    }
}

#[test]
fn row_keeps_its_id_and_tags_until_it_is_deleted() {
    let mut log = Log::formed();
    let tags = BTreeMap::from([("team".to_owned(), "web".to_owned())]);
    log.apply(vec![site("shop", "a.example").with_tags(Some(tags.clone()))]).unwrap();
    let first = log.shop();
    assert_eq!((first.author.as_deref(), first.time), (Some("ops"), Some(7)));
    log.apply(vec![site("shop", "b.example")]).unwrap();
    let second = log.shop();
    assert_eq!((&second.id, &second.tags), (&first.id, &tags));
    assert_ne!(second.version, first.version);
    log.apply(vec![Change::delete(first.document.key())]).unwrap();
    log.apply(vec![site("shop", "a.example")]).unwrap();
    assert!(log.shop().id != first.id && log.shop().tags.is_empty());
}

#[test]
fn one_failed_condition_refuses_the_whole_batch() {
    let mut log = Log::formed();
    log.apply(vec![site("shop", "a.example")]).unwrap();
    let stale = Condition::Version(log.shop().version);
    log.apply(vec![site("shop", "b.example").only_if(stale.clone())]).unwrap();
    let before = log.state.table.clone();
    for change in [site("shop", "c.example"), Change::delete(log.shop().document.key())] {
        let refused = log.apply(vec![public_key("k"), change.only_if(stale.clone())]);
        assert_eq!(refused, Err(Refusal::DistributionChanged("shop".parse().unwrap())));
        assert_eq!(log.state.table, before);
    }
}

#[test]
fn references_are_checked_after_all_changes() {
    let mut log = Log::formed();
    let mut shop = distribution("shop", &["a.example"]);
    shop.default_cache_behavior.trusted_key_groups = vec!["g".parse().unwrap()];
    let all = vec![Change::put(shop), group("g", "k"), public_key("k")];
    assert!(log.apply(all[..2].to_vec()).is_err());
    log.apply(all.clone()).unwrap();
    let delete: Vec<_> = all.iter().rev().map(|change| Change::delete(change.key())).collect();
    let refusal = log.apply(delete[..2].to_vec()).unwrap_err().to_string();
    assert_eq!(refusal, "the site shop uses the key group g: change that first");
    log.apply(delete).unwrap();
    assert!(Kind::ALL.iter().all(|kind| log.state.count(*kind) == 0));
}

#[test]
fn two_changes_of_one_resource_are_refused() {
    let mut log = Log::formed();
    for change in [site("shop", "a.example"), public_key("k")] {
        log.apply(vec![change.clone()]).unwrap();
        for second in [change.clone(), Change::delete(change.key())] {
            let refusal = log.apply(vec![change.clone(), second]).unwrap_err().to_string();
            assert!(refusal.contains("is used twice"), "{refusal}");
        }
    }
}

#[test]
fn tags_are_limited() {
    let tagged = |count: usize| {
        let tags = (0..count).map(|number| (number.to_string(), String::new()));
        vec![public_key("k").with_tags(Some(tags.collect()))]
    };
    let mut log = Log::formed();
    log.apply(tagged(model::resource::TAGS_MAX)).unwrap();
    assert!(log.apply(tagged(model::resource::TAGS_MAX + 1)).is_err());
    let escape = [("team".to_owned(), "\x1b[2J".to_owned())];
    assert!(log.apply(vec![public_key("k").with_tags(Some(escape.into()))]).is_err());
}

#[test]
fn publishing_needs_the_code_that_was_checked() {
    let mut log = Log::formed();
    let live = |log: &Log| log.state.functions().next().unwrap().live.clone().unwrap().code.clone();
    log.apply(vec![Change::put(function("one", None))]).unwrap();
    log.apply(vec![publish(function("one", None))]).unwrap();
    log.apply(vec![Change::put(function("two", None))]).unwrap();
    assert!(log.apply(vec![publish(function("one", None))]).is_err());
    assert_eq!(live(&log), "one");
    log.apply(vec![publish(function("two", None))]).unwrap();
    assert_eq!(live(&log), "two");
}
