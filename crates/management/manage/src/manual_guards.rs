//! Remembers which guards were set by hand, in the console or with `PUT`, so that `shoal apply` asks
//! before a file removes them. A tag of the resource lists their digests.

use std::collections::BTreeSet;

use control::State;
use model::behavior::ViewerProtocolPolicy;
use model::resource::{Document, ResourceTags};
use model::rule::{Conditions, Mode};
use model::{Distribution, Rule};
use serde::Serialize;

const TAG: &str = "shoal:manual-guards";
/// As many digests as fit into a tag.
const DIGESTS_MAX: usize = 36;

/// The tags for `document`, which is written by hand, in place of the `given` ones.
pub(crate) fn tags(
    state: &State,
    document: &Document,
    given: Option<ResourceTags>,
) -> Option<ResourceTags> {
    let mut whole = document.clone();
    // A secret that is missing is an error of the write.
    drop(state.complete(&mut whole));
    let stored = state.resource(&document.key());
    let before = stored.as_ref().map(|it| guards(&it.document)).unwrap_or_default();
    let present = stored.map(|it| it.tags).unwrap_or_default();
    let guards = guards(&whole);
    let manual = guards.iter().filter(|it| !before.contains(*it) || is_manual(&present, it));
    let digests = Vec::from_iter(manual.map(digest).take(DIGESTS_MAX));
    if digests.is_empty() {
        return given;
    }
    let mut tags = given.unwrap_or(present);
    tags.insert(TAG.to_owned(), digests.join(" "));
    Some(tags)
}

/// Whether `guard`, one of [`guards`], was set by hand in the resource with these `tags`.
pub fn is_manual(tags: &ResourceTags, guard: &str) -> bool {
    let digests = Vec::from_iter(tags.get(TAG).into_iter().flat_map(|it| it.split(' ')));
    digests.len() >= DIGESTS_MAX || digests.contains(&digest(&guard).as_str())
}

/// What keeps viewers from content, and HTTPS, each as a phrase that changes with whom it admits.
/// None has a secret.
pub fn guards(document: &Document) -> BTreeSet<String> {
    match document {
        Document::Distribution(site) => of_rules(site).into_iter().chain(of_site(site)).collect(),
        Document::AddressSet(set) => [format!("the addresses {}", json(&set.addresses))].into(),
        Document::KeyGroup(group) => [format!("only the keys {}", json(&group.keys))].into(),
        _ => BTreeSet::new(),
    }
}

fn of_rules(site: &Distribution) -> Vec<String> {
    let (mut guards, mut allowed) = (Vec::new(), Vec::new());
    for rule in site.rules.iter().filter(|rule| rule.mode == Mode::Enforce) {
        allowed.extend(rule.allow.then_some(&rule.when));
        let is_gone = rule.respond.as_ref().is_some_and(|it| it.status == 410);
        let is_guard = rule.is_guard() || rule.rate_limit.is_some() || is_gone;
        let action = rule.action().filter(|_| is_guard).map(|it| it.key());
        let Some(key) = action.or(rule.bypass_cache.then_some("bypass_cache")) else { continue };
        let Rule { basic_auth, jwt, forward_auth, client_certificate, .. } = rule;
        let admitted = match rule.auth() {
            Some(_) => {
                let settings = digest(&(basic_auth, jwt, forward_auth, client_certificate));
                format!(", with its present users and keys ({settings})")
            }
            None if is_guard && !allowed.is_empty() => format!(", except {}", json(&allowed)),
            None => String::new(),
        };
        // One for each path, so that a file may add more.
        let paths = rule.when.path.iter().map(|it| vec![it.clone()]);
        for path in paths.chain(rule.when.path.is_empty().then(Vec::new)) {
            let when = Conditions { path, ..rule.when.clone() };
            let is_all = when == Conditions::default();
            let requests = if is_all { "all requests".to_owned() } else { json(&when) };
            guards.push(format!("{key} for {requests}{admitted}"));
        }
    }
    guards
}

fn of_site(site: &Distribution) -> Vec<String> {
    let mut guards = Vec::new();
    for (_, it) in site.behaviors() {
        let paths = it.path_pattern.as_ref().map_or("*", |pattern| pattern.as_str());
        let signed = format!("trusted_key_groups {}", json(&it.trusted_key_groups));
        let refuses = it.fixed_response.as_ref().is_some_and(|it| it.response_code >= 400);
        let keys = [
            (signed.as_str(), !it.trusted_key_groups.is_empty()),
            ("required HTTPS", it.viewer_protocol_policy != ViewerProtocolPolicy::AllowAll),
            ("fixed_response", refuses),
            ("disabled caching", it.cache_policy.is_disabled()),
            ("functions.viewer_request", it.request_function().is_some()),
            ("field_level_encryption", it.field_level_encryption.is_some()),
        ];
        let set = keys.into_iter().filter(|(_, is_set)| *is_set);
        guards.extend(set.map(|(key, _)| format!("{key} for {paths}")));
    }
    guards.extend(site.geo_restriction.iter().map(|it| format!("geo_restriction {}", json(it))));
    guards.extend((!site.enabled).then(|| "enabled = false".to_owned()));
    guards.extend(site.orders_certificates().then(|| "ordered certificates".to_owned()));
    guards
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

fn digest(value: &impl Serialize) -> String {
    blake3::hash(json(value).as_bytes()).to_hex()[..6].to_owned()
}
