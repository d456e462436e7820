//! Records and invalidations of CloudFront's API, and aliases that share their cache.

use model::cloudfront::InvalidationBatch;
use model::definitions::OriginAccessControl;
use model::resource::{Key, Record};

use super::batches::site;
use super::*;

fn record(caller_reference: &str, uses: &[Key]) -> Option<Arc<Record>> {
    let (caller_reference, uses) = (caller_reference.to_owned(), uses.to_vec());
    Some(Arc::new(Record { caller_reference, uses, ..Record::default() }))
}

#[test]
fn caller_reference_creates_one_resource() {
    let mut log = Log::formed();
    let first = site("shop", "shop.example").with_record(record("deploy", &[]));
    log.apply(vec![first.clone()]).unwrap();
    let second = site("blog", "blog.example").with_record(record("deploy", &[]));
    assert_eq!(log.apply(vec![second]), Err(Refusal::RecordTaken(first.key())));
}

#[test]
fn record_is_outdated_by_another_document_only() {
    let (mut log, key) = (Log::formed(), site("shop", "a.example").key());
    log.apply(vec![site("shop", "a.example").with_record(record("deploy", &[]))]).unwrap();
    log.apply(vec![site("shop", "a.example")]).unwrap();
    assert!(!log.state.record_of(&key).unwrap().is_outdated);
    log.say(Command::put(distribution("shop", &["b.example"]))).unwrap();
    assert!(log.state.record_of(&key).unwrap().is_outdated);
}

#[test]
fn new_record_alone_is_a_new_version() {
    let (mut log, key) = (Log::formed(), site("shop", "a.example").key());
    let put = |reference| site("shop", "a.example").with_record(record(reference, &[]));
    log.apply(vec![put("one")]).unwrap();
    let known = Condition::Version(log.state.resource(&key).unwrap().version);
    log.apply(vec![put("two").only_if(known.clone())]).unwrap();
    assert_eq!(log.apply(vec![put("three").only_if(known)]), Err(Refusal::changed(key)));
}

#[test]
fn resource_that_a_record_uses_must_exist_and_stay() {
    let mut log = Log::formed();
    let control = Change::put(OriginAccessControl { name: "E1".parse().unwrap() });
    let user = site("shop", "shop.example").with_record(record("", &[control.key()]));
    assert_eq!(log.apply(vec![user.clone()]), Err(Refusal::missing(control.key())));
    log.apply(vec![control.clone(), user.clone()]).unwrap();
    let refusal = log.apply(vec![Change::delete(control.key())]).unwrap_err();
    assert!(matches!(refusal, Refusal::ResourceUsed { .. }), "{refusal}");
    log.apply(vec![Change::delete(control.key()), Change::delete(user.key())]).unwrap();
}

#[test]
fn caller_reference_purges_once() {
    let mut log = Log::formed();
    log.apply(vec![site("shop", "shop.example")]).unwrap();
    let create = |path: &str| {
        let batch = InvalidationBatch { caller_reference: "v1".into(), paths: vec![path.into()] };
        Command::CreateInvalidation { purge: purge(path).as_purge().unwrap().clone(), batch }
    };
    log.say(create("/a")).unwrap();
    log.say(create("/a")).unwrap();
    assert_eq!(log.say(create("/b")), Err(Refusal::CallerReferenceUsed));
    assert!(log.is_old("/a", at(2)) && !log.is_old("/a", at(3)) && !log.is_old("/b", at(2)));
    assert_eq!(log.state.invalidation_batches(&"shop".parse().unwrap()).len(), 1);
}

#[test]
fn purge_for_one_alias_covers_all_that_share_its_cache() {
    for shares in [false, true] {
        let (mut log, mut shop) =
            (Log::formed(), distribution("shop", &["shop.example", "b.example"]));
        shop.purging.unsafe_methods = model::UnsafeMethods::Ignore;
        shop.aliases_share_cache = shares;
        log.say(Command::put(shop)).unwrap();
        log.say(purge("https://b.example/a")).unwrap();
        assert_eq!(log.is_old("/a", at(2)), shares);
    }
}
