//! The lists of query strings, cookies and headers in a behavior: names that nothing has, and
//! exclusions that the cache key overrides.

use model::policy::Names;
use model::policy::origin_request::{ForwardedHeaders, ForwardedQueries};
use model::{CacheBehavior, FieldName};

use crate::Warnings;

/// Headers that an origin gets whatever a policy excludes, and what to do instead.
const ALWAYS_SENT: [(&str, &str); 7] = [
    ("host", "write host = \"origin\" in the origin"),
    ("cookie", "write cookies = \"none\""),
    ("cache-control", "remove it"),
    ("content-type", "remove it"),
    ("range", "remove it"),
    ("via", "remove it"),
    ("x-forwarded-for", "remove it"),
];

/// Warns of listed names that no request has.
pub(crate) fn check_lists(at: &str, behavior: &CacheBehavior, warnings: &mut Warnings) {
    let (cache, request) = (&behavior.cache_policy, &behavior.origin_request_policy);
    let forwarded_queries = request.query_strings.listed().unwrap_or_default();
    let lists = [
        ("cache_policy.query_strings", texts(cache.query_strings.listed()), "=&?#, "),
        ("cache_policy.cookies", texts(cache.cookies.listed()), "=;, "),
        ("cache_policy.headers", headers(cache.headers.listed()), ""),
        ("cache_policy.cache_control_targets", headers(&cache.cache_control_targets), ""),
        ("origin_request_policy.query_strings", texts(forwarded_queries), "=&?#, "),
        ("origin_request_policy.cookies", texts(request.cookies.listed()), "=;, "),
        ("origin_request_policy.headers", headers(request.headers.listed()), ""),
        (
            "response_headers_policy.remove_headers",
            headers(&behavior.response_headers_policy.remove_headers),
            "",
        ),
    ];
    for (key, names, separators) in lists {
        // Requests that differ in what was meant would get the same copy.
        let is_keyed = match key {
            "cache_policy.query_strings" => matches!(cache.query_strings, Names::Whitelist(_)),
            "cache_policy.cookies" => matches!(cache.cookies, Names::Whitelist(_)),
            key => key == "cache_policy.headers",
        };
        for message in names.into_iter().filter_map(|name| unmatched(name, separators)) {
            warnings.add_as(is_keyed && !cache.is_disabled(), format!("{at}.{key}"), message);
        }
    }
}

pub(crate) fn check(at: &str, behavior: &CacheBehavior, warnings: &mut Warnings) {
    check_lists(at, behavior, warnings);
    let (cache, request) = (&behavior.cache_policy, &behavior.origin_request_policy);
    let at = format!("{at}.origin_request_policy");
    excluded_headers(&at, behavior, warnings);
    // Managed policies list headers, and say "none" for the rest without meaning to exclude it.
    // So do the policies from CloudFront's API, which all have `vary_by_headers`.
    let is_managed = request.vary_by_headers
        || matches!(request.headers, ForwardedHeaders::Whitelist(_))
            && (&request.query_strings, &request.cookies)
                == (&ForwardedQueries::None, &Names::None);
    let queries = match &request.query_strings {
        ForwardedQueries::Safe | ForwardedQueries::All => Names::All,
        ForwardedQueries::None => Names::None,
        ForwardedQueries::Whitelist(listed) => Names::Whitelist(listed.clone()),
        ForwardedQueries::AllExcept(listed) => Names::AllExcept(listed.clone()),
    };
    let selections = [
        ("query_strings", &cache.query_strings, &queries),
        ("cookies", &cache.cookies, &request.cookies),
    ];
    for (key, keyed, forwarded) in selections {
        if let Some(what) = sent_anyway(keyed, forwarded).filter(|_| !is_managed) {
            let message = format!(
                "the origin still gets {what}, since it gets what is in the cache key: narrow \
                 cache_policy.{key} too"
            );
            warnings.add(format!("{at}.{key}"), message);
        }
    }
}

fn texts(names: &[String]) -> Vec<&str> {
    names.iter().map(String::as_str).collect()
}

fn headers(names: &[FieldName]) -> Vec<&str> {
    names.iter().map(FieldName::as_str).collect()
}

/// Why nothing in a request is called `name`.
fn unmatched(name: &str, separators: &str) -> Option<String> {
    // Only lists of headers have no separators.
    let advice = if name.contains('*') && separators.is_empty() {
        "* is no wildcard here: list each name".to_owned()
    } else if name.is_empty() || name.contains(|letter| separators.contains(letter)) {
        "it is not a single name: list each name by itself, without a value".to_owned()
    } else if !name.is_ascii() && separators.contains('&') {
        let sent = model::url::escape(name.as_bytes(), b"");
        format!("names are compared as they are sent: write \"{sent}\"")
    } else {
        return None;
    };
    Some(format!("\"{name}\" never matches, since {advice}"))
}

/// What `forwarded` keeps from the origin in vain.
fn sent_anyway(keyed: &Names, forwarded: &Names) -> Option<String> {
    match forwarded {
        Names::All => None,
        Names::AllExcept(excluded) => {
            excluded.iter().find(|name| keyed.has(name)).map(|name| format!("\"{name}\""))
        }
        Names::None | Names::Whitelist(_) => (*keyed == Names::All).then(|| "all".to_owned()),
    }
}

fn excluded_headers(at: &str, behavior: &CacheBehavior, warnings: &mut Warnings) {
    let (key, request) = (format!("{at}.headers"), &behavior.origin_request_policy);
    let listed = request.headers.listed();
    let ForwardedHeaders::AllExcept(excluded) = &request.headers else {
        if request.cookies == Names::None && headers(listed).contains(&"cookie") {
            let message = "\"cookie\" has no effect, since cookies is \"none\": list them there";
            warnings.add(key, message);
        }
        return;
    };
    for name in excluded {
        let always = ALWAYS_SENT.iter().find(|(sent, _)| *sent == name.as_str());
        let is_keyed = behavior.cache_policy.headers.listed().contains(name);
        let keyed = is_keyed.then_some("remove it from cache_policy.headers");
        if let Some(advice) = always.map(|(_, advice)| *advice).or(keyed) {
            warnings.add(&key, format!("the origin still gets \"{name}\": {advice}"));
        }
    }
}
