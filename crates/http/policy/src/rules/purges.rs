//! A rewritten request is cached under its new path, and checked against the purges of both. A
//! purge also names the paths that the rules lead to, since nodes before protocol 5 check only
//! these, and so that the copies there are counted and deleted.

use std::collections::BTreeSet;

use model::rule::{Conditions, Target};
use model::{Distribution, Path, Scope, Tag};

use super::target;

/// The scopes that `scope` implies in `distribution`: its other spellings, and what rules may
/// rewrite it to, whatever their other conditions.
pub fn implied(distribution: Option<&Distribution>, scope: &Scope) -> BTreeSet<Scope> {
    let mut all = scope.implied();
    let rules = distribution.iter().flat_map(|distribution| distribution.rules.iter());
    let rewrites = rules.filter_map(|rule| Some((&rule.when, rule.rewrite.as_ref()?)));
    let spellings = || [scope].into_iter().chain(&all);
    let targets =
        rewrites.flat_map(|(when, to)| spellings().filter_map(move |it| rewritten(it, when, to)));
    let targets: Vec<Scope> = targets.collect();
    all.extend(targets);
    all.extend(distribution.and_then(|distribution| in_lower_case(distribution, scope)));
    all.remove(scope);
    all
}

/// Whether a rule may rewrite `path`, whatever its other conditions.
pub fn may_be_rewritten(distribution: &Distribution, path: &Path) -> bool {
    let mut rewrites = distribution.rules.iter().filter(|rule| rule.rewrite.is_some());
    rewrites.any(|rule| target::captures(&rule.when, path.without_query()).is_some())
}

fn in_lower_case(distribution: &Distribution, scope: &Scope) -> Option<Scope> {
    let Scope::Tag(tag) = scope else { return None };
    distribution.purging.tag_headers.iter().find(|header| header.ignore_case)?;
    Tag::parse(&tag.as_str().to_ascii_lowercase()).ok().map(Scope::Tag)
}

fn rewritten(scope: &Scope, when: &Conditions, to: &Target) -> Option<Scope> {
    let (host, pattern) = match scope {
        Scope::Url { host, path } => {
            return Some(Scope::Url { host: host.clone(), path: target::rewrite(path, when, to)? });
        }
        Scope::Prefix { host, directory } => (host, directory.to_string()),
        Scope::Glob { host, pattern } => (host, pattern.to_string()),
        Scope::Tag(_) | Scope::Host(_) | Scope::All | Scope::Pages => return None,
    };
    let start = pattern.split(['*', '?']).next()?;
    let overlaps = |own: &str| own.starts_with(start) || start.starts_with(own);
    if !when.path.is_empty() && !when.path.iter().any(|path| overlaps(path.start())) {
        return None;
    }
    let fixed = Path::parse(to.as_str().split(['$', '*']).next()?).ok()?;
    let host = host.as_ref().map(|host| format!("http://{host}")).unwrap_or_default();
    Scope::parse(&format!("{host}{fixed}*")).ok()
}
