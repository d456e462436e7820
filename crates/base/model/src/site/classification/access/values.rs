//! The values that are younger than their key. Enums are matched without a wildcard, and tables are
//! taken apart without `..`, so that a new value does not compile until it has a protocol.

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::{Origin, ShieldChoice};
use crate::protocol::Requirement;
use crate::purging::WhenFenced;
use crate::rule::{Conditions, Mode, Rule};

/// The most that nodes before protocol 6 accept.
const EARLIER_ALIASES_MAX: usize = 100;

pub(super) fn aliases(site: &Distribution) -> Vec<Requirement> {
    used([(site.aliases.len() > EARLIER_ALIASES_MAX, 6, "more than 100 domains")])
}

pub(super) fn purging(site: &Distribution) -> Vec<Requirement> {
    let protocol = match site.purging.when_fenced {
        WhenFenced::Revalidate | WhenFenced::Refuse | WhenFenced::StaleOk => 2,
        WhenFenced::StaleIfError => 5,
    };
    vec![Requirement::of_key(protocol, "when_fenced")]
}

pub(super) fn images(site: &Distribution) -> Vec<Requirement> {
    used([(site.images.settings().is_some_and(|it| !it.convert), 7, "the key images.convert")])
}

pub(super) fn origin_groups(site: &Distribution) -> Vec<Requirement> {
    used([(site.origin_groups.iter().any(|group| group.is_pool()), 5, "the key balance")])
}

pub(super) fn origin_responses(site: &Distribution) -> Vec<Requirement> {
    let rules = || site.origin_responses.iter();
    used([
        (rules().any(|rule| !rule.tags.is_empty()), 5, "the key tags"),
        (rules().any(|rule| rule.content_encoding.is_some()), 7, "the key content_encoding"),
        (rules().any(|rule| rule.redirect_target), 8, "the key redirect_target"),
    ])
}

pub(super) fn rules(site: &Distribution) -> Vec<Requirement> {
    used([(!site.rules.variables().is_empty(), 5, "the key ${…}")])
}

pub(super) fn cache_policy(behavior: &CacheBehavior) -> Vec<Requirement> {
    Vec::from_iter(behavior.cache_policy.requirement())
}

pub(super) fn domain_name(origin: &Origin) -> Vec<Requirement> {
    used([
        (origin.tunnel().is_some(), 5, "the key tunnel://"),
        (origin.local().is_some(), 6, "a folder or socket as an origin"),
    ])
}

pub(super) fn health_check(origin: &Origin) -> Vec<Requirement> {
    let has_timeout = origin.health_check.as_ref().is_some_and(|it| it.timeout_seconds.is_some());
    used([(has_timeout, 6, "the key health_check.timeout_seconds")])
}

pub(super) fn shield(origin: &Origin) -> Vec<Requirement> {
    match origin.shield {
        None | Some(ShieldChoice::Auto | ShieldChoice::Off | ShieldChoice::In(_)) => Vec::new(),
        Some(ShieldChoice::All) => vec![Requirement::new(6, "shield = \"*\"")],
    }
}

pub(super) fn mode(rule: &Rule) -> Vec<Requirement> {
    match rule.mode {
        Mode::Enforce | Mode::Count => Vec::new(),
        Mode::Off => vec![Requirement::new(6, "mode = \"off\"")],
    }
}

pub(super) fn when(rule: &Rule) -> Vec<Requirement> {
    let of = |conditions: &Conditions| {
        let Conditions {
            host: _,
            path: _,
            path_regex: _,
            method: _,
            query: _,
            header: _,
            cookie: _,
            address: _,
            address_set: _,
            country: _,
            verified_crawler: _,
            not: _,
            scheme,
            esi_fragment,
            status,
            response_header,
        } = conditions;
        used([
            (scheme.is_some(), 5, "the key scheme"),
            (esi_fragment.is_some(), 5, "the key esi_fragment"),
            (!status.is_empty(), 5, "the key status"),
            (!response_header.is_empty(), 5, "the key response_header"),
        ])
    };
    rule.when.and_negated().flat_map(of).collect()
}

pub(super) fn jwt(rule: &Rule) -> Vec<Requirement> {
    let Some(jwt) = &rule.jwt else { return Vec::new() };
    let has_issuer = jwt.jwks.iter().any(|key| key.0.contains_key("issuer"));
    let mut all = used([
        (jwt.needs_protocol_5(), 5, "the key jwt"),
        (has_issuer, 6, "a key in jwks with an issuer"),
    ]);
    all.extend(jwt.jwks_url.iter().flat_map(|url| domain_name(&url.origin)));
    all
}

pub(super) fn forward_auth(rule: &Rule) -> Vec<Requirement> {
    rule.forward_auth.iter().flat_map(|auth| domain_name(&auth.url.origin)).collect()
}

/// Those of the `settings` that are marked as used.
fn used<const N: usize>(settings: [(bool, u16, &str); N]) -> Vec<Requirement> {
    let used = settings.into_iter().filter(|(is_used, ..)| *is_used);
    used.map(|(_, protocol, setting)| Requirement::new(protocol, setting)).collect()
}
