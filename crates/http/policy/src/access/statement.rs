//! A signed policy: which URLs somebody may have, from when until when, and from which addresses.
//!
//! It is read strictly: a condition that we do not know, or one with a misspelled name, must not
//! count as met.

use std::net::{IpAddr, Ipv4Addr};

use serde::Deserialize;

use super::NoAccess;
use super::resource::Url;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Policy<S> {
    statement: S,
}

/// The only statement of a policy.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(super) struct Statement {
    resource: Option<String>,
    condition: Condition,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct Condition {
    date_less_than: Time,
    date_greater_than: Option<Time>,
    ip_address: Option<Source>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Time {
    #[serde(rename = "AWS:EpochTime")]
    seconds: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Source {
    #[serde(rename = "AWS:SourceIp")]
    range: String,
}

impl Statement {
    /// Reads a policy with one statement, in a list or not.
    pub(super) fn read(policy: &[u8]) -> Option<Statement> {
        let listed = serde_json::from_slice::<Policy<[Statement; 1]>>(policy);
        let listed = listed.map(|policy| policy.statement.into_iter().next()).ok().flatten();
        let alone = || serde_json::from_slice(policy).map(|policy: Policy<_>| policy.statement);
        listed.or_else(|| alone().ok())
    }

    /// Checks whether it allows `viewer` to have `url` at `now`, in seconds since 1970.
    pub(super) fn check(&self, url: &Url<'_>, viewer: IpAddr, now: u64) -> Result<(), NoAccess> {
        let Condition { date_less_than, date_greater_than, ip_address } = &self.condition;
        let is_in_range = match ip_address {
            Some(source) => is_within(viewer, &source.range).ok_or(NoAccess::MalformedPolicy)?,
            None => true,
        };
        let is_started = date_greater_than.as_ref().is_none_or(|start| now > start.seconds);
        let is_covered = self.resource.as_ref().is_none_or(|resource| url.is_covered_by(resource));
        match now < date_less_than.seconds && is_started && is_in_range && is_covered {
            true => Ok(()),
            false => Err(NoAccess::AccessDenied),
        }
    }
}

/// Whether `viewer` is in `range`, as in `192.0.2.0/24`; `None` if that is no range. Ranges are
/// IPv4, so no viewer with an IPv6 address is in one.
fn is_within(viewer: IpAddr, range: &str) -> Option<bool> {
    let (address, length) = range.split_once('/').unwrap_or((range, "32"));
    let address: Ipv4Addr = address.parse().ok()?;
    let beyond = 32u32.checked_sub(length.parse().ok()?)?;
    let prefix = |address: Ipv4Addr| u64::from(address.to_bits()) >> beyond;
    Some(match viewer.to_canonical() {
        IpAddr::V4(viewer) => prefix(viewer) == prefix(address),
        IpAddr::V6(_) => false,
    })
}

/// A policy as signers write it: for `resource` until `expires`, from `starts` on, and for viewers
/// in `range` only, if these are given. Without them it is the canned policy, which URLs do not
/// contain, so that its bytes must be exactly these.
pub fn written(resource: &str, expires: u64, starts: Option<u64>, range: Option<&str>) -> Vec<u8> {
    let mut conditions = format!(r#""DateLessThan":{{"AWS:EpochTime":{expires}}}"#);
    if let Some(starts) = starts {
        conditions += &format!(r#","DateGreaterThan":{{"AWS:EpochTime":{starts}}}"#);
    }
    if let Some(range) = range {
        conditions += &format!(r#","IpAddress":{{"AWS:SourceIp":"{range}"}}"#);
    }
    let statement = format!(r#"{{"Resource":"{resource}","Condition":{{{conditions}}}}}"#);
    format!(r#"{{"Statement":[{statement}]}}"#).into_bytes()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const URL: Url<'_> = Url { scheme: "https", host: "x.example", path: "/a", query: None };
    const VIEWER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 7));

    fn check(policy: &str, viewer: IpAddr, now: u64) -> Result<(), NoAccess> {
        let statement = Statement::read(policy.as_bytes()).ok_or(NoAccess::MalformedPolicy)?;
        statement.check(&URL, viewer, now)
    }

    #[test]
    fn a_policy_holds_strictly_between_its_dates() {
        let policy = String::from_utf8(written("https://x.example/*", 20, Some(10), None)).unwrap();
        for (now, expect) in [(10, false), (11, true), (19, true), (20, false)] {
            assert_eq!(check(&policy, VIEWER, now).is_ok(), expect, "{now}");
        }
    }

    #[test]
    fn an_address_must_be_in_the_range() {
        for (range, viewer, expect) in [
            ("192.0.2.0/24", "192.0.2.7", Ok(())),
            ("192.0.2.9/24", "192.0.2.7", Ok(())),
            ("192.0.2.7", "192.0.2.7", Ok(())),
            ("0.0.0.0/0", "203.0.113.1", Ok(())),
            ("192.0.2.7/32", "::ffff:192.0.2.7", Ok(())),
            ("192.0.2.8/32", "192.0.2.7", Err(NoAccess::AccessDenied)),
            ("0.0.0.0/0", "2001:db8::1", Err(NoAccess::AccessDenied)),
            ("192.0.2.0/33", "192.0.2.7", Err(NoAccess::MalformedPolicy)),
            ("2001:db8::/32", "2001:db8::1", Err(NoAccess::MalformedPolicy)),
        ] {
            let policy = String::from_utf8(written("*", 20, None, Some(range))).unwrap();
            assert_eq!(check(&policy, viewer.parse().unwrap(), 1), expect, "{range} {viewer}");
        }
    }

    #[test]
    fn what_is_not_understood_is_refused() {
        let condition = r#""Condition":{"DateLessThan":{"AWS:EpochTime":20}}"#;
        for (policy, expect) in [
            (format!(r#"{{"Statement":[{{{condition}}}]}}"#), true),
            (format!(r#"{{ "Statement": {{{condition}}} }}"#), true),
            (format!(r#"{{"Statement":[{{{condition}}},{{{condition}}}]}}"#), false),
            (r#"{"Statement":[]}"#.into(), false),
            (r#"{"Statement":[{"Resource":"*"}]}"#.into(), false),
            (format!(r#"{{"Statement":[{{{condition},"Effect":"Deny"}}]}}"#), false),
            (format!(r#"{{"Statement":[{{{condition},{condition}}}]}}"#), false),
            (condition.replace("20", "\"20\""), false),
            (String::new(), false),
        ] {
            let found = check(&policy, VIEWER, 1);
            let expect = if expect { Ok(()) } else { Err(NoAccess::MalformedPolicy) };
            assert_eq!(found, expect, "{policy}");
        }
    }

    proptest! {
        #[test]
        fn any_policy_is_read_without_a_panic(
            policy in r#"[\{\}\[\]":,0-9.*?/a-zA-Z ]{0,80}"#,
            resource in r"[a:/*?\\.]{0,40}",
            range in "[0-9./:]{0,20}",
        ) {
            let _ = check(&policy, VIEWER, 1);
            let _ = URL.is_covered_by(&resource);
            let _ = is_within(VIEWER, &range);
        }
    }
}
