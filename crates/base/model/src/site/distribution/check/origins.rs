//! Checks of the origins and their groups.

use super::{count, misfit, within};
use crate::definition_name::DefinitionName;
use crate::distribution::Distribution;
use crate::field::FieldName;
use crate::limits::origins::{
    ORIGIN_GROUPS_MAX, ORIGIN_HEADERS_MAX, ORIGIN_REQUESTS_MAX, ORIGIN_ROOTS_BYTES_MAX,
    ORIGINS_MAX, POOL_MEMBERS_MAX, QUIET_SECONDS_MAX, REDIRECT_HOSTS_MAX, VIA_MAX, WEIGHT_MAX,
};
use crate::misfit::Misfit;
use crate::origin::{FAILOVER_CODES, HostHeader, Origin, OriginAccess, OriginGroup};
use crate::url::Host;

/// Fields that `custom_headers` cannot set: they are about the message or the connection, or are
/// the cache's own.
const NOT_FOR_AN_ORIGIN: [&str; 23] = [
    "cache-control",
    "cdn-loop",
    "connection",
    "content-length",
    "cookie",
    "expect",
    "host",
    "if-match",
    "if-modified-since",
    "if-none-match",
    "if-range",
    "if-unmodified-since",
    "keep-alive",
    "max-forwards",
    "pragma",
    "proxy-connection",
    "range",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "via",
    "x-real-ip",
];

pub(super) fn all(given: &Distribution) -> Result<(), Misfit> {
    let origins = &given.origins;
    if origins.is_empty() || origins.len() > ORIGINS_MAX {
        let problem = format!("{} given, expected 1 to {ORIGINS_MAX}", origins.len());
        return misfit("origins", problem);
    }
    for (at, one) in origins.iter().enumerate() {
        if origins[..at].iter().any(|earlier| earlier.id == one.id) {
            return misfit(format!("origins[{at}].id"), format!("\"{}\" is used twice", one.id));
        }
        origin(&format!("origins[{at}]"), one)?;
        membership(&format!("origins[{at}]"), one, &given.origin_groups)?;
    }
    if given.prefer.is_some() && !given.origin_groups.iter().any(OriginGroup::is_pool) {
        let problem = "only for a site with a pool: list several origins, or remove it";
        return misfit("prefer", problem);
    }
    count("origin_groups", given.origin_groups.len(), ORIGIN_GROUPS_MAX)?;
    for (at, one) in given.origin_groups.iter().enumerate() {
        let earlier = given.origin_groups[..at].iter().map(|group| &group.id);
        if earlier.chain(origins.iter().map(|origin| &origin.id)).any(|id| *id == one.id) {
            let problem = format!("\"{}\" is used twice", one.id);
            return misfit(format!("origin_groups[{at}].id"), problem);
        }
        group(&format!("origin_groups[{at}]"), origins, one)?;
    }
    Ok(())
}

fn origin(at: &str, origin: &Origin) -> Result<(), Misfit> {
    if origin.response_timeout_seconds > 120 {
        let problem = format!(
            "{} given, expected 1 to 120: for longer waits, set long_poll_timeout_seconds",
            origin.response_timeout_seconds
        );
        return misfit(format!("{at}.response_timeout_seconds"), problem);
    }
    let ranges = [
        ("connection_attempts", origin.connection_attempts, 1, 3),
        ("connection_timeout_seconds", origin.connection_timeout_seconds, 1, 10),
        ("response_timeout_seconds", origin.response_timeout_seconds, 1, 120),
        ("keepalive_timeout_seconds", origin.keepalive_timeout_seconds, 1, 120),
        ("connections_max", origin.connections_max, 1, 100_000),
        ("requests_max", origin.requests_max.unwrap_or(1), 1, ORIGIN_REQUESTS_MAX),
        ("https_port", origin.https_port.into(), 1, u16::MAX.into()),
    ];
    for (key, value, low, high) in ranges {
        within(&format!("{at}.{key}"), value, low, high)?;
    }
    count(&format!("{at}.via"), origin.via.len(), VIA_MAX)?;
    count(&format!("{at}.follow_redirects"), origin.follow_redirects.len(), REDIRECT_HOSTS_MAX)?;
    if let Some(name) = origin.tunnel() {
        tunnel(at, origin, name)?;
    } else if let Some(name) = origin.local() {
        if name.parse::<crate::DistributionName>().is_err() || origin.http_port != 80 {
            return misfit(format!("{at}.domain_name"), "expected local://SITE, without a port");
        }
    } else if Host::parse(&origin.domain_name).is_err() || origin.domain_name.contains('*') {
        let name = &origin.domain_name;
        let problem = format!("\"{name}\" is no host name or address; the port has its own key");
        return misfit(format!("{at}.domain_name"), problem);
    }
    let host = match &origin.host {
        Some(HostHeader::Named(named)) => Some(&named.host),
        Some(HostHeader::Viewer | HostHeader::Origin) | None => None,
    };
    for (key, name) in [("host", host), ("sni", origin.sni.as_ref())] {
        if let Some(name) = name.filter(|name| name.as_str().contains('*')) {
            let problem = format!("\"{name}\" given, expected one host, without a *");
            return misfit(format!("{at}.{key}"), problem);
        }
    }
    if let Some(problem) = origin.access.as_ref().and_then(OriginAccess::key_problem) {
        return misfit(format!("{at}.access.key"), problem);
    }
    timeouts(at, origin)?;
    let bytes = origin.roots.as_ref().map_or(0, String::len);
    if bytes > ORIGIN_ROOTS_BYTES_MAX {
        let problem = format!("{bytes} bytes, expected at most {ORIGIN_ROOTS_BYTES_MAX}");
        return misfit(format!("{at}.roots"), problem);
    }
    let key = format!("{at}.custom_headers");
    count(&key, origin.custom_headers.len(), ORIGIN_HEADERS_MAX)?;
    let is_ours = |name: &&FieldName| NOT_FOR_AN_ORIGIN.contains(&name.as_str());
    match origin.custom_headers.iter().map(|custom| &custom.name).find(is_ours) {
        Some(name) => misfit(key, format!("\"{name}\" cannot be set here")),
        None => Ok(()),
    }
}

fn tunnel(at: &str, origin: &Origin, name: &str) -> Result<(), Misfit> {
    if name.parse::<DefinitionName>().is_err() {
        let problem = "expected tunnel://NAME, without a port or a path";
        return misfit(format!("{at}.domain_name"), problem);
    }
    let keys = [
        ("via", !origin.via.is_empty()),
        ("http_port", origin.http_port != 80),
        ("https_port", origin.https_port != 443),
    ];
    match keys.into_iter().find(|(_, is_set)| *is_set) {
        Some((key, _)) => {
            misfit(format!("{at}.{key}"), "a tunnel's connector chooses that: remove it")
        }
        None => Ok(()),
    }
}

fn membership(at: &str, origin: &Origin, groups: &[OriginGroup]) -> Result<(), Misfit> {
    if groups.iter().any(|group| group.is_pool() && group.members.contains(&origin.id)) {
        return within(&format!("{at}.weight"), origin.weight.unwrap_or(1), 1, WEIGHT_MAX);
    }
    let keys =
        [("weight", origin.weight.is_some()), ("backup", origin.backup), ("drain", origin.drain)];
    let problem =
        "only for a member of a pool: list several origins, or give its group a `balance`";
    match keys.into_iter().find(|(_, is_set)| *is_set) {
        Some((key, _)) => misfit(format!("{at}.{key}"), problem),
        None => Ok(()),
    }
}

fn timeouts(at: &str, origin: &Origin) -> Result<(), Misfit> {
    if let Some(check) = &origin.health_check {
        let key = format!("{at}.health_check.interval_seconds");
        within(&key, check.interval_seconds, 1, 300)?;
        let key = format!("{at}.health_check.timeout_seconds");
        within(&key, check.effective_timeout_seconds(), 1, 120)?;
    }
    for (key, seconds) in [
        ("stream_idle_timeout_seconds", origin.stream_idle_timeout_seconds),
        ("long_poll_timeout_seconds", origin.long_poll_timeout_seconds),
    ] {
        within(&format!("{at}.{key}"), seconds.unwrap_or(1), 1, QUIET_SECONDS_MAX)?;
    }
    let least = origin.response_timeout_seconds;
    match origin.response_completion_timeout_seconds {
        Some(seconds) => {
            within(&format!("{at}.response_completion_timeout_seconds"), seconds, least, u32::MAX)
        }
        None => Ok(()),
    }
}

fn group(at: &str, origins: &[Origin], group: &OriginGroup) -> Result<(), Misfit> {
    let key = format!("{at}.members");
    let members = &group.members;
    let given = members.len();
    if group.is_pool() && given > POOL_MEMBERS_MAX {
        return misfit(key, format!("{given} given, expected 1 to {POOL_MEMBERS_MAX}"));
    } else if !group.is_pool() && given != 2 {
        return misfit(key, format!("{given} given, expected two origins"));
    }
    if let Some((_, twice)) =
        members.iter().enumerate().find(|(at, id)| members[..*at].contains(id))
    {
        return misfit(key, format!("\"{twice}\" is used twice"));
    }
    let called = |id: &String| origins.iter().find(|origin| origin.id == *id);
    if let Some(unknown) = members.iter().find(|id| called(id).is_none()) {
        return misfit(key, format!("\"{unknown}\" is no origin's id"));
    }
    if group.is_pool() && members.iter().filter_map(called).all(|origin| origin.drain) {
        return misfit(key, "all are drained, expected at least one that takes requests");
    } else if group.is_pool() && group.always_try_primary {
        return misfit(format!("{at}.always_try_primary"), "a pool has no primary: remove it");
    }
    let key = format!("{at}.failover_status_codes");
    let codes = &group.failover_status_codes;
    match codes.iter().find(|code| !FAILOVER_CODES.contains(code)) {
        Some(code) => {
            let known = FAILOVER_CODES.map(|code| code.to_string()).join(", ");
            misfit(key, format!("{code} given, expected some of: {known}"))
        }
        None if codes.is_empty() => misfit(key, "none given, expected at least one"),
        None => Ok(()),
    }
}
