//! Public keys, key groups and field-level encryption, and the distributions that refer to them.

use model::{
    Definition, DefinitionName, Definitions, FieldLevelEncryption, KeyGroup, NamePattern, NamedKey,
};

use super::*;
use crate::command::Site;

pub(super) const KEY: &str = "-----BEGIN PUBLIC KEY-----\n\
    MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEet/4nRJnf0vZA6SLr8PsM1N14yrs\n\
    nI4H6KpBdmggk9KIUHxzz+TFsU9M8hESEIoRtFtxp9b3E37h0bnnNttBdg==\n\
    -----END PUBLIC KEY-----\n";

fn named(name: &str) -> DefinitionName {
    name.parse().unwrap()
}

fn keys(names: &[&str]) -> Definitions {
    let key = |name: &&str| NamedKey { name: named(name), pem: KEY.to_owned().try_into().unwrap() };
    Definitions { public_keys: names.iter().map(key).collect(), ..Definitions::default() }
}

fn group(name: &str, keys: &[&str]) -> Definitions {
    let keys = keys.iter().map(|key| named(key)).collect();
    Definitions { key_groups: vec![KeyGroup { name: named(name), keys }], ..Definitions::default() }
}

fn shop(groups: &[&str]) -> Distribution {
    let mut shop = distribution("shop", &["shop.example"]);
    shop.default_cache_behavior.trusted_key_groups = groups.iter().map(|one| named(one)).collect();
    shop
}

fn put(known: Definitions, definitions: Definitions, distributions: Vec<Distribution>) -> Command {
    let known = Site { definitions: known, ..Site::default() };
    Command::PutSite { given: Site { definitions, distributions }, known }
}

#[test]
fn a_distribution_and_what_it_refers_to_are_written_together() {
    let mut log = Log::formed();
    for (command, expect) in [
        (Command::put(shop(&["players"])), "[[key_group]]"),
        (put(Definitions::default(), group("players", &["a"]), vec![]), "[[public_key]]"),
        (put(Definitions::default(), keys(&["a"]), vec![shop(&["players"])]), "[[key_group]]"),
    ] {
        let refusal = log.say(command).unwrap_err().to_string();
        assert!(refusal.contains(expect), "{refusal}");
        assert_eq!(
            (log.state.definitions(), log.state.distributions().count()),
            Default::default()
        );
    }
    let both =
        Definitions { public_keys: keys(&["a", "b"]).public_keys, ..group("players", &["a"]) };
    log.say(put(Definitions::default(), both.clone(), vec![shop(&["players"])])).unwrap();
    assert_eq!(log.state.definitions(), both);
    for (key, expect) in [("a", true), ("b", false), ("c", false)] {
        let found = log.state.trusted_key(&[named("players")], key);
        assert_eq!(found.is_some(), expect, "{key}");
    }
}

#[test]
fn a_deleted_key_is_trusted_by_no_group() {
    let mut log = Log::formed();
    let both =
        Definitions { public_keys: keys(&["a", "b"]).public_keys, ..group("g", &["a", "b"]) };
    log.say(put(Definitions::default(), both, vec![shop(&["g"])])).unwrap();
    let delete = |name: &str| Command::delete(&Definition::PublicKey(named(name)));
    log.say(delete("a")).unwrap();
    let trusted = |log: &Log, key| log.state.trusted_key(&[named("g")], key).is_some();
    assert!(!trusted(&log, "a") && trusted(&log, "b"));
    assert!(matches!(log.say(delete("a")), Err(Refusal::NoSuchDefinition(_))));
    // Whoever adds a key of this name again must also add it to a group.
    log.say(put(Definitions::default(), keys(&["a"]), vec![])).unwrap();
    assert!(!trusted(&log, "a"));
}

#[test]
fn what_something_refers_to_stays() {
    let mut log = Log::formed();
    let encryption = FieldLevelEncryption {
        name: named("payment"),
        public_key: named("a"),
        key_name: None,
        provider: "shop".into(),
        fields: vec![NamePattern::parse("cvv").unwrap()],
        content_types: vec![model::FormType::Json],
    };
    let definitions = Definitions { field_level_encryption: vec![encryption], ..keys(&["a"]) };
    let refusal = log.say(put(Definitions::default(), definitions, vec![])).unwrap_err();
    assert!(refusal.to_string().contains("ECDSA only signs"), "{refusal}");
    let both = Definitions { public_keys: keys(&["a"]).public_keys, ..group("g", &["a"]) };
    log.say(put(Definitions::default(), both, vec![shop(&["g"])])).unwrap();
    let delete = Command::delete(&Definition::KeyGroup(named("g")));
    let refusal = log.say(delete.clone()).unwrap_err().to_string();
    assert_eq!(refusal, "the site shop uses the key group g: change that first");
    log.say(Command::put(shop(&[]))).unwrap();
    log.say(delete).unwrap();
}

#[test]
fn a_writer_who_did_not_see_the_last_definition_is_refused() {
    let mut log = Log::formed();
    let write = |known, next| put(known, next, vec![]);
    log.say(write(Definitions::default(), keys(&["a", "b"]))).unwrap();
    log.say(write(Definitions::default(), group("g", &["a"]))).unwrap();
    let late = Err(Refusal::DefinitionChanged(Definition::KeyGroup(named("g"))));
    assert_eq!(log.say(write(Definitions::default(), group("g", &["b"]))), late);
    log.say(write(group("g", &["a"]), group("g", &["b"]))).unwrap();
}
