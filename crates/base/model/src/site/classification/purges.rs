//! Which copies a change of a site's settings purges.
//!
//! `table` has one row for each key. This file compares the behaviors, origins and rules that a
//! path meets before and after the change. The leader logs the result as purges, and `apply` never
//! reads the table, so a row may change.

mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::invalidation::{Effect, Invalidation, Scope};
use crate::limits::SCOPES_MAX;
use crate::origin::{Origin, OriginGroup};
use crate::origin_response::OriginResponseRule;
use crate::rule::PathWildcard;
use crate::site::transitions::behavior_transitions;
use crate::tag::{DEFAULT_BEHAVIOR, Tag};

/// What a change means for the copies from before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Impact {
    /// They stay valid, or have other cache keys.
    Keep,
    /// They are from another origin or would live too long, but a strong `ETag` may confirm them.
    Soft,
    /// They would not have been shared, or have headers that no 304 corrects.
    Hard,
}

/// A struct whose keys all have a row.
trait Compared {
    /// The strongest impact among the keys that differ.
    fn impact(old: &Self, new: &Self) -> Impact;
}

impl Distribution {
    /// The purges that go with the change from `old` to these settings: at most a hard and a soft
    /// one. Both sites must have the values of their named policies.
    pub fn purges_after(&self, old: &Distribution) -> Vec<Invalidation> {
        let mut changes = of_behaviors(old, self);
        let newly_bypassed = table::newly_bypassed(old, self);
        changes.extend(newly_bypassed.into_iter().map(|path| (Impact::Hard, of_rule_path(path))));
        // A rollout that changes one of these gives all behaviors copies of their own.
        if old.version == self.version {
            changes.extend(of_chosen_origins(old, self));
            changes.extend(of_origin_responses(old, self));
        }
        let mut impacts = BTreeMap::new();
        for (impact, scopes) in changes {
            for scope in scopes {
                let strongest = impacts.entry(scope).or_insert(impact);
                *strongest = impact.max(*strongest);
            }
        }
        let of_all = impacts.get(&Scope::All).copied().unwrap_or(Impact::Keep);
        impacts.retain(|scope, impact| *impact > of_all || *scope == Scope::All);
        let purge = |(impact, effect)| {
            let scopes = impacts.iter().filter(|(_, it)| **it == impact);
            let scopes: Vec<_> = scopes.map(|(scope, _)| scope.clone()).collect();
            let scopes = if scopes.len() > SCOPES_MAX { vec![Scope::All] } else { scopes };
            let distribution = self.name.clone();
            (!scopes.is_empty()).then_some(Invalidation { distribution, scopes, effect })
        };
        let effects = [(Impact::Hard, Effect::Hard), (Impact::Soft, Effect::Soft)];
        effects.into_iter().filter_map(purge).collect()
    }
}

impl Invalidation {
    /// The same purge for nodes or copies that cannot tell the default behavior from the others.
    pub fn without_behaviors(self) -> Invalidation {
        let names_behavior = self.scopes.contains(&default_behavior());
        Invalidation { scopes: if names_behavior { vec![Scope::All] } else { self.scopes }, ..self }
    }
}

fn default_behavior() -> Scope {
    Scope::Tag(Tag::parse(DEFAULT_BEHAVIOR).expect("the constant is a tag"))
}

fn of_behaviors(old: &Distribution, new: &Distribution) -> Vec<(Impact, Vec<Scope>)> {
    let of_site = Distribution::impact(old, new);
    let mut changes = Vec::new();
    for (before, after) in behavior_transitions(old, new) {
        let impact = if before.cache_policy.is_disabled() {
            Impact::Keep
        } else if before.salt == after.salt {
            let mut ids = vec![(before.target_origin_id.as_str(), after.target_origin_id.as_str())];
            // A function may choose any origin or group by its id.
            let choices = after.request_function().into_iter().flat_map(|_| new.origin_ids());
            ids.extend(
                choices.filter(|id| old.origin_ids().any(|it| it == *id)).map(|id| (id, id)),
            );
            let of_origins = ids.into_iter().map(|(from, to)| of_origins((old, from), (new, to)));
            let impact = of_site.max(CacheBehavior::impact(before, after));
            // Until they are revalidated, no purge of the default behavior covers these copies.
            let joins_default = before.path_pattern.is_some() && after.path_pattern.is_none();
            let least = if joins_default { Impact::Soft } else { Impact::Keep };
            of_origins.fold(impact.max(least), Impact::max)
        } else if old.version == new.version {
            // These paths return to cache keys whose copies may be older than `old`.
            Impact::Hard
        } else {
            // Each version of a rollout has fetched its own copies.
            Impact::Keep
        };
        // Either pattern covers the paths that match both.
        let patterns = [before, after].into_iter().filter_map(|it| it.path_pattern.as_ref());
        let pattern = patterns.map(|it| it.as_str()).max_by_key(|it| it.len());
        changes.push((impact, pattern.map_or_else(|| vec![default_behavior()], scopes)));
    }
    let of_all = changes.iter().map(|(impact, _)| *impact).min();
    changes.extend(of_all.map(|impact| (impact, vec![Scope::All])));
    changes
}

/// The id of an origin that a rule chooses is in the cache key, but its address is not.
fn of_chosen_origins(old: &Distribution, new: &Distribution) -> Vec<(Impact, Vec<Scope>)> {
    let mut changes = Vec::new();
    for rule in old.rules.iter() {
        let Some(id) = rule.origin.as_deref() else { continue };
        let paths = &rule.when.path;
        let scopes = match paths.is_empty() {
            true => vec![Scope::All],
            false => paths.iter().flat_map(|path| scopes(path.canonical())).collect(),
        };
        if new.origin_ids().any(|it| it == id) {
            changes.push((of_origins((old, id), (new, id)), scopes));
        }
    }
    changes
}

/// The scopes of a rule with this path, or without one.
fn of_rule_path(path: Option<&PathWildcard>) -> Vec<Scope> {
    path.map_or_else(|| vec![Scope::All], |path| scopes(path.canonical()))
}

/// Compares two origins or groups, each given by its site and id.
fn of_origins(old: (&Distribution, &str), new: (&Distribution, &str)) -> Impact {
    let old = Members::of(old);
    let new = Members::of(new);
    let is_among = |others: &[&Origin], origin: &Origin| {
        others.iter().any(|other| Origin::impact(origin, other) == Impact::Keep)
    };
    // The members of a pool have the same content, so one that stays speaks for all.
    let is_same_content = old.primary.iter().any(|it| is_among(&new.primary, it))
        && (old.is_pool || new.is_pool || old.all.iter().all(|it| is_among(&new.all, it)));
    if is_same_content { Impact::Keep } else { Impact::Soft }
}

/// The origins that an id stands for.
struct Members<'a> {
    all: Vec<&'a Origin>,
    /// Those that are no backup.
    primary: Vec<&'a Origin>,
    is_pool: bool,
}

impl<'a> Members<'a> {
    fn of((site, id): (&'a Distribution, &str)) -> Members<'a> {
        let group = site.origin_groups.iter().find(|group| group.id == id);
        let all: Vec<_> = match group {
            Some(OriginGroup {
                members,
                id: _,
                balance: _,
                failover_status_codes: _,
                always_try_primary: _,
            }) => members.iter().filter_map(|id| site.origin_called(id)).collect(),
            None => site.origin_called(id).into_iter().collect(),
        };
        let is_pool = group.is_some_and(OriginGroup::is_pool);
        let candidates = all.iter().take(if is_pool { all.len() } else { 1 });
        let primary = candidates.filter(|origin| !origin.backup).copied().collect();
        Members { all, primary, is_pool }
    }
}

fn of_origin_responses(old: &Distribution, new: &Distribution) -> Vec<(Impact, Vec<Scope>)> {
    let before: Vec<_> = old.origin_responses.iter().map(conditions).collect();
    let after: Vec<_> = new.origin_responses.iter().map(conditions).collect();
    let remaining = before.iter().filter(|it| after.contains(it));
    let is_reordered = remaining.ne(after.iter().filter(|it| before.contains(it)));
    let change = |rule: &OriginResponseRule| {
        let effects = merged(new, rule);
        let mut impact = OriginResponseRule::impact(&merged(old, rule), &effects);
        // The first rule wins, so each counts as new.
        if is_reordered {
            impact = impact.max(OriginResponseRule::impact(rule, &effects));
        }
        let is_html = matches!(&rule.content_types[..], [only] if only.as_str() == "text/html");
        match &rule.path_pattern {
            Some(pattern) => (impact, scopes(pattern.as_str())),
            None if is_html && new.versioned_files.is_on() => (impact, vec![Scope::Pages]),
            None => (impact, vec![Scope::All]),
        }
    };
    before.iter().chain(&after).map(change).collect()
}

/// `rule` without its effects.
fn conditions(rule: &OriginResponseRule) -> OriginResponseRule {
    OriginResponseRule {
        path_pattern: rule.path_pattern.clone(),
        status_codes: rule.status_codes.clone(),
        content_types: rule.content_types.clone(),
        sets_cookie: rule.sets_cookie.clone(),
        redirect_target: rule.redirect_target,
        ..OriginResponseRule::default()
    }
}

/// What all rules of `site` with these conditions do to a copy.
fn merged(site: &Distribution, wanted: &OriginResponseRule) -> OriginResponseRule {
    let mut all = wanted.clone();
    for rule in site.origin_responses.iter().filter(|rule| conditions(rule) == *wanted) {
        all.set_headers.extend_from_slice(&rule.set_headers);
        all.remove_headers.extend_from_slice(&rule.remove_headers);
        all.tags.extend_from_slice(&rule.tags);
        all.content_encoding = all.content_encoding.or(rule.content_encoding);
        all.default_ttl_seconds = all.default_ttl_seconds.or(rule.default_ttl_seconds);
        all.max_ttl_seconds = all.max_ttl_seconds.or(rule.max_ttl_seconds);
    }
    all
}

/// Scopes that cover the paths of `pattern` with any query. A purge has no wildcard for one
/// character, and does not read `+` as a space, as some stores do.
fn scopes(pattern: &str) -> Vec<Scope> {
    let path =
        format!("/{}", pattern.strip_prefix('/').unwrap_or(pattern).replace(['?', '+'], "*"));
    let with_query = (!path.ends_with('*')).then(|| format!("{path}?*"));
    let all = [path].into_iter().chain(with_query);
    all.map(|it| Scope::parse(&it).unwrap_or(Scope::All)).collect()
}
