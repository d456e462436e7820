//! Helpers for this crate's tests.

use http::{HeaderMap, HeaderName, HeaderValue};
use model::behavior::PathPattern;
use model::{CacheBehavior, Distribution, FieldName};

/// Fields from `name:value|name:value`.
pub(crate) fn fields(lines: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    for line in lines.split('|').filter(|line| !line.is_empty()) {
        let (name, value) = line.split_once(':').unwrap();
        let name = HeaderName::from_bytes(name.as_bytes()).unwrap();
        headers.append(name, HeaderValue::from_str(value).unwrap());
    }
    headers
}

/// The same for a request.
pub(crate) fn sent_fields(lines: &str) -> model::RequestHeaders {
    fields(lines).into()
}

/// A distribution whose default behavior goes to `main`.
pub(crate) fn distribution(cache_behaviors: Vec<CacheBehavior>) -> Distribution {
    Distribution {
        default_cache_behavior: CacheBehavior::to_origin("main"),
        cache_behaviors,
        ..Distribution::of_origin("shop".parse().unwrap(), "http://origin.example").unwrap()
    }
}

/// A behavior for `pattern` with an origin of its own.
pub(crate) fn covering(pattern: &str, origin: &str) -> CacheBehavior {
    let path_pattern = Some(PathPattern::parse(pattern).unwrap());
    CacheBehavior { path_pattern, ..CacheBehavior::to_origin(origin) }
}

/// Field names.
pub(crate) fn names(given: &[&str]) -> Vec<FieldName> {
    given.iter().map(|name| FieldName::parse(name).unwrap()).collect()
}

/// Names of query strings or cookies.
pub(crate) fn listed(given: &[&str]) -> Vec<String> {
    given.iter().map(|name| (*name).to_owned()).collect()
}
