//! The table against the documents, and the answers that depend on more than one row.

use serde::de::value::Error;
use serde::de::{Deserialize, Deserializer, Error as _, Visitor};

use super::*;
use crate::logging::{LogFormat, Logging};
use crate::rule::Rule;

/// Notes the keys that a struct accepts.
struct KeysOf<'a>(&'a mut BTreeSet<&'static str>);

impl<'de> Deserializer<'de> for KeysOf<'_> {
    type Error = Error;

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        keys: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.extend(keys);
        self.deserialize_any(visitor)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("there are no values"))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

fn assert_rows_are_keys<T: Classified>(read: fn(KeysOf<'_>) -> Result<T, Error>, aliases: &[&str]) {
    let mut keys = BTreeSet::new();
    assert!(read(KeysOf(&mut keys)).is_err());
    keys.retain(|key| !aliases.contains(key));
    assert_eq!(T::ROWS.iter().map(|row| row.key).collect::<BTreeSet<_>>(), keys);
}

fn site(change: impl FnOnce(&mut Distribution)) -> Distribution {
    let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
    change(&mut site);
    site
}

#[test]
fn rows_are_the_keys_of_the_documents() {
    assert_rows_are_keys(|keys| Distribution::deserialize(keys), &["origin"]);
    assert_rows_are_keys(|keys| CacheBehavior::deserialize(keys), &[]);
    assert_rows_are_keys(|keys| Origin::deserialize(keys), &["host_header"]);
}

#[test]
fn answers_for_tokens_stand_where_they_are_read() {
    fn has_signed<T: Classified>() -> bool {
        let mut answers = T::ROWS.iter().map(|row| &row.token);
        answers.any(|it| matches!(it, ScopedToken::Signed | ScopedToken::SignedPart(_)))
    }
    fn has_hosts<T: Classified>() -> bool {
        T::ROWS.iter().any(|row| matches!(row.token, ScopedToken::OwnHosts(_)))
    }
    assert!(!has_signed::<Distribution>() && !has_signed::<CacheBehavior>());
    assert!(!has_hosts::<CacheBehavior>() && !has_hosts::<Origin>());
}

#[test]
fn log_prefix_needs_a_token_for_the_mesh_unless_it_stays() {
    let logged = |prefix: &str| {
        let prefix = prefix.to_owned().try_into().unwrap();
        let format = LogFormat::Json;
        let logging = Logging { enabled: true, include_cookies: false, prefix, format };
        site(|it| it.logging = Some(logging))
    };
    let known = logged("shop/");
    assert_eq!(logged("").changed_mesh_setting(None), None);
    assert_eq!(known.changed_mesh_setting(None), Some("logging.prefix"));
    assert_eq!(known.changed_mesh_setting(Some(&known)), None);
    assert_eq!(logged("").changed_mesh_setting(Some(&known)), Some("logging.prefix"));
    assert_eq!(site(|_| {}).changed_mesh_setting(Some(&known)), None);
}

#[test]
fn rehearsal_is_blind_to_esi_types_cloudfront_headers_and_prefetches() {
    let spots = |candidate| Vec::from_iter(site(|_| {}).blind_spots(&candidate));
    let html = "text/html".to_owned().try_into().unwrap();
    let with_types = site(|it| it.default_cache_behavior.esi_content_types.push(html));
    let with_prefetches = site(|it| it.default_cache_behavior.prefetch_segments = true);
    assert_eq!(spots(with_types), [BlindSpot::Responses]);
    assert_eq!(spots(site(|it| it.cloudfront_headers = true)), [BlindSpot::Responses]);
    assert_eq!(spots(with_prefetches), [BlindSpot::Origins]);
}

#[test]
fn versions_that_bypass_the_cache_differently_share_no_copies() {
    let plain = site(|_| {});
    let shares = |old: Distribution| {
        let old = (&old, &old.default_cache_behavior);
        let new = (&plain, &plain.default_cache_behavior);
        assert!(fetches_alike(old, new, false), "a log without owners keeps its result");
        fetches_alike(old, new, true)
    };
    let session = "session".to_owned().try_into().unwrap();
    let with_rule = |rule| site(|it| it.rules = vec![rule].into());
    assert!(!shares(site(|it| it.default_cache_behavior.bypass.cookies.push(session))));
    assert!(!shares(with_rule(Rule { bypass_cache: true, ..Rule::default() })));
    assert!(shares(with_rule(Rule { block: true, ..Rule::default() })));
}
