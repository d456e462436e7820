//! Functions and their key-value stores.

use model::limits::functions::{CODE_BYTES_MAX, KEY_BYTES_MAX, STORE_BYTES_MAX, VALUE_BYTES_MAX};
use model::{Definition, EdgeFunctions};

use super::*;
use crate::functions::Change;

fn name(name: &str) -> DefinitionName {
    name.parse().unwrap()
}

fn put(code: &str, store: Option<&str>) -> Command {
    let (code, store) = (code.to_owned(), store.map(name));
    Command::Functions(Change::Put { name: name("f"), code, store })
}

fn publish(index: u64) -> Command {
    Command::Functions(Change::Publish { name: name("f"), version: at(index) })
}

fn set(key: &str, value: Option<&str>) -> Command {
    let values = vec![(key.to_owned(), value.map(str::to_owned))];
    Command::Functions(Change::Store { store: name("s"), values, date: 7 })
}

/// A distribution that uses the function.
fn site() -> Command {
    let mut site = distribution("shop", &["shop.example"]);
    let functions = EdgeFunctions { viewer_request: Some(name("f")), viewer_response: None };
    site.default_cache_behavior.functions = Some(functions);
    Command::put(site)
}

#[test]
fn edges_run_what_was_published_last() {
    let mut log = Log::formed();
    let unpublished = log.say(site()).unwrap_err().to_string();
    assert!(unpublished.contains("default_cache_behavior.functions"), "{unpublished}");
    log.say(put("one", None)).unwrap();
    assert!(log.say(site()).is_err(), "it is not published yet");
    let written = log.next - 2;
    log.say(publish(written)).unwrap();
    log.say(site()).unwrap();
    log.say(put("two", None)).unwrap();
    let stages = log.state.function(&name("f")).unwrap();
    let live = stages.live.as_ref().unwrap();
    assert_eq!((live.code.as_str(), stages.development.code.as_str()), ("one", "two"));
    let changed = log.say(publish(written));
    assert_eq!(changed, Err(Refusal::DefinitionChanged(Definition::Function(name("f")))));
}

#[test]
fn what_is_in_use_cannot_be_deleted() {
    let mut log = Log::formed();
    let delete = |definition| Command::delete(&definition);
    let [function, store] = [Definition::Function(name("f")), Definition::Store(name("s"))];
    assert!(log.say(put("", Some("s"))).is_err(), "there is no such store");
    log.say(set("a", Some("b"))).unwrap();
    log.say(put("", Some("s"))).unwrap();
    log.say(publish(log.next - 1)).unwrap();
    log.say(site()).unwrap();
    assert!(log.say(delete(function.clone())).is_err() && log.say(delete(store.clone())).is_err());
    log.say(Command::delete(&"shop".parse::<model::DistributionName>().unwrap())).unwrap();
    log.say(delete(function.clone())).unwrap();
    log.say(delete(store)).unwrap();
    assert!(log.say(delete(function)).is_err(), "it is gone");
}

#[test]
fn stores_keep_to_their_limits() {
    let mut log = Log::formed();
    let long = "x".repeat(VALUE_BYTES_MAX + 1);
    log.say(set("a", Some("b"))).unwrap();
    for refused in [
        set("", Some("b")),
        set(&long[..=KEY_BYTES_MAX], Some("b")),
        set("a", Some(&long)),
        put(&"x".repeat(CODE_BYTES_MAX + 1), None),
    ] {
        assert!(log.say(refused).is_err());
    }
    let many = STORE_BYTES_MAX / VALUE_BYTES_MAX;
    let values = (0..many).map(|at| (at.to_string(), Some(long[1..].to_owned()))).collect();
    let full = Command::Functions(Change::Store { store: name("s"), values, date: 8 });
    assert!(log.say(full).is_err());
    assert_eq!(log.state.store(&name("s")).unwrap().bytes, 2);
    log.say(set("a", None)).unwrap();
    let values = log.state.store(&name("s")).unwrap();
    assert_eq!((values.bytes, values.len(), values.created), (0, 0, 7));
}
