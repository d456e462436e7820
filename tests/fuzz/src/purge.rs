//! Purge dialects. The input is a method and a target on one line, then a header on each line.

use http::{HeaderMap, HeaderName, HeaderValue, Method};
use model::limits::SCOPES_MAX;
use model::{Distribution, Host, Path};
use policy::purge::{Request, dialect};

const SITE: &str = r#"{"name": "shop", "origin": "http://app", "purging": {
    "allow_from": ["::1"], "get_prefix": "/purge",
    "tag_headers": [{"name": "cache-tags"}, {"name": "x-magento-tags"}, {"name": "xkey"}]}}"#;

/// A purge that is understood names something, and only on hosts of its distribution.
pub fn check(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let mut lines = text.lines();
    let Some((method, target)) = lines.next().and_then(|line| line.split_once(' ')) else { return };
    let (Ok(method), Ok(path)) = (method.parse::<Method>(), Path::parse(target)) else { return };
    let header = |line: &str| {
        let (name, value) = line.split_once(": ")?;
        name.parse::<HeaderName>().ok().zip(value.parse::<HeaderValue>().ok())
    };
    let headers = &lines.filter_map(header).collect::<HeaderMap>();
    let distribution = &serde_json::from_str::<Distribution>(SITE).expect("a site");
    let Some(dialect) = dialect(distribution, (&method, &path), headers) else { return };
    let host = &Host::parse("shop.example").expect("a host");
    let is_alias = &|other: &Host| other == host;
    let request = Request { distribution, is_alias, host, target, headers, body: b"" };
    if let Ok(purge) = request.read(&dialect) {
        assert!((1..=SCOPES_MAX).contains(&purge.scopes.len()));
        assert!(purge.scopes.iter().all(|scope| scope.host().is_none_or(is_alias)));
    }
}
