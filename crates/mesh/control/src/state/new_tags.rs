//! A copy gets the tags of `origin_responses` when it is fetched. So the leader purges the copies
//! from before a new tag, which no purge of that tag would cover. It does the same for a changed
//! `content_encoding`, which no revalidation would give them.

use model::{Distribution, Effect, Invalidation, OriginResponseRule, Path, Scope};

/// The purge that goes with the change from `old` to `new`.
pub(super) fn purge(old: &Distribution, new: &Distribution) -> Option<Invalidation> {
    let has_new_tag = |rule: &&OriginResponseRule| {
        let alike = || old.origin_responses.iter().filter(|it| has_same_conditions(it, rule));
        rule.tags.iter().any(|tag| !alike().any(|it| it.tags.contains(tag)))
    };
    let rules = new.origin_responses.iter().filter(has_new_tag);
    let rules = rules.chain(own_encodings(new, old)).chain(own_encodings(old, new));
    let scopes: Vec<_> = rules.map(|rule| scope(new, rule)).collect();
    let distribution = new.name.clone();
    (!scopes.is_empty()).then_some(Invalidation { distribution, scopes, effect: Effect::Hard })
}

/// Whether a change to or from `site` may need a purge.
pub(super) fn may_purge(site: &Distribution) -> bool {
    site.origin_responses.iter().any(|it| !it.tags.is_empty() || it.content_encoding.is_some())
}

/// The rules of `site` with a `content_encoding` that `other` does not give to the same responses.
fn own_encodings<'a>(
    site: &'a Distribution,
    other: &'a Distribution,
) -> impl Iterator<Item = &'a OriginResponseRule> {
    site.origin_responses.iter().filter(|rule| {
        let mut alike = other.origin_responses.iter().filter(|it| has_same_conditions(it, rule));
        rule.content_encoding.is_some()
            && !alike.any(|it| it.content_encoding == rule.content_encoding)
    })
}

fn has_same_conditions(one: &OriginResponseRule, other: &OriginResponseRule) -> bool {
    one.path_pattern == other.path_pattern
        && one.status_codes == other.status_codes
        && one.content_types == other.content_types
        && one.sets_cookie == other.sets_cookie
        && one.redirect_target == other.redirect_target
}

fn scope(site: &Distribution, rule: &OriginResponseRule) -> Scope {
    let pattern = rule.path_pattern.as_ref().map_or("", |it| it.as_str().trim_start_matches('/'));
    let literal = pattern.split(['*', '?']).next().unwrap_or_default();
    let directory =
        literal.rsplit_once('/').and_then(|it| Path::parse(&format!("/{}/", it.0)).ok());
    let is_html = matches!(&rule.content_types[..], [only] if only.as_str() == "text/html");
    match directory {
        Some(directory) => Scope::Prefix { host: None, directory },
        None if is_html && site.versioned_files.is_on() => Scope::Pages,
        None => Scope::All,
    }
}
