//! Keeps the parameters that a cache policy leaves out, such as those of campaigns, across the
//! origin's redirects. The origin does not get them, so its `Location` cannot have them.

use http::HeaderValue;
use model::policy::Names;
use model::{Attributes, CacheBehavior, Distribution, Url};

use crate::forward::{Behalf, forwarded_target};

/// `location` with those parameters of `asked`, if there are any and it leads to the same site.
pub fn with_ignored_parameters(
    site: &Distribution,
    behavior: &CacheBehavior,
    asked: &Attributes,
    location: &HeaderValue,
) -> Option<HeaderValue> {
    let lists_ignored = matches!(behavior.cache_policy.query_strings, Names::AllExcept(_));
    let query = asked.path.query().filter(|_| lists_ignored && !site.cloudfront_statuses)?;
    let location = location.to_str().ok().filter(|it| is_within(site, asked, it))?;
    let (url, fragment) = location.split_at(location.find('#').unwrap_or(location.len()));
    let forwarded = forwarded_target(behavior, Behalf::Everybody, &asked.path);
    let present = [forwarded.query(), url.split_once('?').map(|(_, query)| query)];
    let is_lost = |pair: &&str| {
        let mut others = present.iter().flatten().flat_map(|query| query.split('&'));
        !pair.is_empty() && !others.any(|other| name(other) == name(pair))
    };
    let lost = query.split('&').filter(is_lost).collect::<Vec<_>>().join("&");
    let separator = if url.contains('?') { "&" } else { "?" };
    HeaderValue::try_from([url, separator, &lost, fragment].concat().into_bytes())
        .ok()
        .filter(|_| !lost.is_empty())
}

/// Another site must not learn them, and its URL may be signed.
fn is_within(site: &Distribution, asked: &Attributes, location: &str) -> bool {
    let bare = |host: &str| host.trim_start_matches("www.").to_owned();
    match location.as_bytes() {
        [b'/', b'/' | b'\\', ..] => false,
        [b'/' | b'?', ..] => true,
        _ if !Url::is_absolute(location) => !location.contains(':'),
        _ => Url::parse(location).is_ok_and(|Url { authority, .. }| {
            bare(authority.host.as_str()) == bare(asked.host.as_str())
                || site.aliases.contains(&authority.host)
        }),
    }
}

fn name(pair: &str) -> &str {
    pair.split('=').next().unwrap_or(pair)
}
