//! Three more columns for each key of a site, a behavior, an origin and a rule: whether it refuses
//! viewers, whether it gives content other URLs, and the first protocol that knows it.
//!
//! A test in `edge` crosses all [`refusals`] with all [`other_urls`]. `follow` writes no site to the
//! log until all members meet its [requirements](Distribution::requirements).

mod fixtures;
mod table;
mod values;

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::Origin;
use crate::protocol::Requirement;
use crate::rule::Rule;

/// The struct that a key belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Table {
    Site,
    Behavior,
    Origin,
    Rule,
}

/// A key, with one of its fixtures.
#[derive(Debug)]
pub struct Keyed<F: 'static> {
    /// Its struct.
    pub table: Table,
    /// Its name.
    pub key: &'static str,
    /// The fixture.
    pub fixture: &'static F,
}

/// A setting that keeps content from some viewers.
#[derive(Debug)]
pub struct Refusal {
    /// Keys of the table, in JSON. The test adds the path to those of a behavior or a rule.
    pub keys: &'static str,
    /// What a viewer needs to get the content.
    pub credential: Credential,
}

/// How an admitted request differs from a refused one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential {
    /// No request is admitted.
    Nothing,
    /// It comes from 198.51.100.1, which is in Switzerland.
    Address,
    /// It has TLS.
    Https,
    /// It has `X-Staff`, which the function `own` and the server `sso.example` want.
    Header,
    /// It has the password of the user `ann`.
    Password,
    /// It has a JWT for the audience `shop`.
    Token,
    /// Its connection has a client certificate.
    Certificate,
    /// It has cookies that a key of the group `players` has signed.
    Signature,
    /// It has the cookie of a solved challenge.
    Pass,
    /// It is the first with its `X-Client`.
    Quota,
    /// It is a `GET`, and no `POST` with a body.
    ReadOnly,
}

/// A setting under which a file has further URLs.
#[derive(Debug)]
pub struct OtherUrls {
    /// Keys of the table, in JSON.
    pub keys: &'static str,
    /// The file's own path.
    pub file: &'static str,
    /// The further URLs. `$file` stands for the path, `$encoded` for it as the value of a
    /// parameter, and `$directory` for the directory that it is in.
    pub urls: &'static [&'static str],
    /// Which refusals of the file hold there.
    pub guards: Guards,
}

/// Which of a file's refusals hold at another URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guards {
    /// All of them.
    All,
    /// All that are about reading it. Other methods, and their bodies, are for the URL itself.
    Reading,
    /// The same without rate limits and challenges, which count only the page.
    Fragment,
    /// All that are about reading it, except the function of its own behavior.
    Rewritten,
    /// Authentication and signatures. The site names the page for viewers whom others refuse.
    Credentials,
}

/// A struct whose keys all have these columns.
trait Classified: Sized + 'static {
    const TABLE: Table;
    const ROWS: &'static [Row<Self>];
}

/// One key of `T`.
struct Row<T> {
    key: &'static str,
    differs: fn(&T, &T) -> bool,
    refuses: &'static [Refusal],
    other_urls: &'static [OtherUrls],
    protocol: Protocol<T>,
}

/// The first protocol whose nodes read a key.
enum Protocol<T> {
    /// They read all its values too.
    Since(u16),
    /// Some values came later: the function lists those that are used.
    ByValue(u16, fn(&T) -> Vec<Requirement>),
}

/// The fixtures of all keys that refuse viewers.
pub fn refusals() -> Vec<Keyed<Refusal>> {
    fn of<T: Classified>() -> Vec<Keyed<Refusal>> {
        fixtures::<T, _>(|row| row.refuses)
    }
    [of::<Distribution>, of::<CacheBehavior>, of::<Origin>, of::<Rule>]
        .into_iter()
        .flat_map(|of| of())
        .collect()
}

/// The fixtures of all keys that give content other URLs.
pub fn other_urls() -> Vec<Keyed<OtherUrls>> {
    fn of<T: Classified>() -> Vec<Keyed<OtherUrls>> {
        fixtures::<T, _>(|row| row.other_urls)
    }
    [of::<Distribution>, of::<CacheBehavior>, of::<Origin>, of::<Rule>]
        .into_iter()
        .flat_map(|of| of())
        .collect()
}

impl Distribution {
    /// The protocols that nodes need for its keys and values, as far as they differ from the
    /// defaults.
    pub fn requirements(&self) -> Vec<Requirement> {
        let plain = Distribution::of_origin(self.name.clone(), "http://localhost")
            .expect("the URL is valid");
        let mut all = requirements(&plain, self);
        for (_, behavior) in self.behaviors() {
            all.extend(requirements(&plain.default_cache_behavior, behavior));
        }
        all.extend(self.origins.iter().flat_map(|it| requirements(&plain.origins[0], it)));
        all.extend(self.rules.iter().flat_map(|it| requirements(&Rule::default(), it)));
        all.retain(Requirement::is_enforced);
        all
    }
}

fn fixtures<T: Classified, F>(column: fn(&Row<T>) -> &'static [F]) -> Vec<Keyed<F>> {
    let of_row = |row: &'static Row<T>| {
        column(row).iter().map(|fixture| Keyed { table: T::TABLE, key: row.key, fixture })
    };
    T::ROWS.iter().flat_map(of_row).collect()
}

fn requirements<T: Classified>(default: &T, given: &T) -> Vec<Requirement> {
    let mut all = Vec::new();
    for row in T::ROWS.iter().filter(|row| (row.differs)(default, given)) {
        let (Protocol::Since(protocol) | Protocol::ByValue(protocol, _)) = row.protocol;
        all.push(Requirement::of_key(protocol, row.key));
        if let Protocol::ByValue(_, values) = row.protocol {
            all.extend(values(given));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn settings(mut keys: Value) -> Vec<(u16, String)> {
        keys["name"] = "shop".into();
        keys.as_object_mut().unwrap().entry("origin").or_insert("app".into());
        let site: Distribution = serde_json::from_value(keys).unwrap();
        site.requirements().into_iter().map(|it| (it.protocol, it.setting)).collect()
    }

    #[test]
    fn keys_and_values_name_their_protocol() {
        let rule = |rule: Value| json!({ "rules": [rule] });
        let origin =
            |key: &str, value: Value| json!({ "origin": [{ "domain_name": "app", key: value }] });
        let domains: Vec<_> = (0..101).map(|at| format!("{at}.example")).collect();
        let check = json!({ "path": "/", "timeout_seconds": 2 });
        let header = json!({ "set": { "a": "${host}" } });
        for (keys, protocol, setting) in [
            (json!({ "versioned_files": true }), 5, "the key versioned_files"),
            (json!({ "origin": "tunnel://home" }), 5, "the key tunnel://"),
            (json!({ "purging": { "when_fenced": "stale-if-error" } }), 5, "the key when_fenced"),
            (json!({ "origin_responses": [{ "tags": ["a"] }] }), 5, "the key tags"),
            (rule(json!({ "when": { "not": { "scheme": "http" } } })), 5, "the key scheme"),
            (rule(json!({ "when": { "status": 404 } })), 5, "the key status"),
            (rule(json!({ "request_headers": header })), 5, "the key ${…}"),
            (rule(json!({ "mode": "off" })), 6, "mode = \"off\""),
            (json!({ "origin": "local://shop" }), 6, "a folder or socket as an origin"),
            (json!({ "aliases": domains }), 6, "more than 100 domains"),
            (origin("shield", json!("*")), 6, "shield = \"*\""),
            (origin("adaptive_concurrency", json!(false)), 6, "the key adaptive_concurrency"),
            (origin("health_check", check), 6, "the key health_check.timeout_seconds"),
            (json!({ "nextjs_images": false }), 7, "the key nextjs_images"),
            (origin("direct", json!(true)), 7, "the key direct"),
            (
                json!({ "origin_responses": [{ "content_encoding": "br" }] }),
                7,
                "the key content_encoding",
            ),
            (
                json!({ "origin_responses": [{ "redirect_target": true }] }),
                8,
                "the key redirect_target",
            ),
            (
                json!({ "default_cache_behavior": { "cache_policy": { "share_if_public": true } } }),
                8,
                "the key share_if_public",
            ),
        ] {
            assert_eq!(settings(keys), [(protocol, setting.to_owned())]);
        }
        let images = settings(json!({ "images": { "convert": false } }));
        assert_eq!(images, [(6, "the key images".into()), (7, "the key images.convert".into())]);
        assert_eq!(settings(rule(json!({ "mode": "count", "block": true }))), []);
    }
}
