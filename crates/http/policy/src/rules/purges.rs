//! What a purge covers besides the scopes that it names.
//!
//! A rewritten request is cached under its new path, and checked against the purges of both. A
//! purge also names the paths that the rules lead to, so that the copies there are counted and deleted.

use std::collections::BTreeSet;

use model::rule::{Conditions, Target};
use model::{Distribution, Glob, Path, Scope, Tag};

use super::target;
use crate::readings::INDEX_FILE;
use crate::{access, image};

/// `scope` as it enters the log: the bare path of an image covers every query, and a signed link all
/// links to its file.
pub fn widened(distribution: Option<&Distribution>, mut scope: Scope) -> Scope {
    let settings = distribution.and_then(|site| site.images.settings());
    if let Some(site) = distribution {
        unsign(site, &mut scope);
    }
    match scope {
        Scope::Url { host, path }
            if path.query().is_none() && settings.is_some_and(|it| image::is_image(it, &path)) =>
        {
            Scope::Path { host, path }
        }
        scope => scope,
    }
}

/// The scopes that `scope` implies in `distribution`: its other spellings, what rules may rewrite it
/// to, whatever their other conditions, the directory of an index file, and the rounded size of an
/// image. Each is [`widened`].
pub fn implied(distribution: Option<&Distribution>, scope: &Scope) -> BTreeSet<Scope> {
    let mut scope = scope.clone();
    distribution.into_iter().for_each(|site| unsign(site, &mut scope));
    let scope = &scope;
    let mut all = scope.implied();
    let rules = distribution.iter().flat_map(|distribution| distribution.rules.iter());
    let rewrites = rules.filter_map(|rule| Some((&rule.when, rule.rewrite.as_ref()?)));
    let spellings = || [scope].into_iter().chain(&all);
    let targets =
        rewrites.flat_map(|(when, to)| spellings().filter_map(move |it| rewritten(it, when, to)));
    let targets: Vec<Scope> = targets.collect();
    all.extend(targets);
    if let Some(site) = distribution {
        let urls = [scope].into_iter().chain(&all).flat_map(|it| [directory(it), size(site, it)]);
        let urls: Vec<Scope> = urls.flatten().collect();
        all.extend(urls);
        all.extend(in_lower_case(site, scope));
    }
    let mut implied = BTreeSet::new();
    implied.extend(all.into_iter().map(|it| widened(distribution, it)));
    implied.remove(&widened(distribution, scope.clone()));
    implied
}

fn unsign(site: &Distribution, scope: &mut Scope) {
    match scope {
        Scope::Url { path, .. }
        | Scope::Path { path, .. }
        | Scope::Prefix { directory: path, .. } => {
            *path = access::without_signature(site, path.clone());
        }
        Scope::Glob { pattern, .. } => {
            let text = pattern.to_string();
            let rest = access::in_path(&text).filter(|_| site.signature_in_path);
            if let Some(unsigned) = rest.and_then(|(_, rest)| Glob::parse(rest).ok()) {
                *pattern = unsigned;
            }
        }
        Scope::Tag(_) | Scope::Host(_) | Scope::All | Scope::Pages => {}
    }
}

/// The scope of the original, with all its sizes, if `scope` is the URL of one size.
pub fn original(site: &Distribution, scope: &Scope) -> Option<Scope> {
    let Scope::Url { host, path } = scope else { return None };
    let (path, _) = image::original_of(site.images.settings()?, path)?;
    Some(Scope::Url { host: host.clone(), path })
}

/// The URL of the directory, if `scope` is the index file that most origins send for it.
fn directory(scope: &Scope) -> Option<Scope> {
    let (Scope::Url { host, path } | Scope::Path { host, path }) = scope else { return None };
    let directory = path.without_query().strip_suffix(INDEX_FILE).filter(|it| it.ends_with('/'))?;
    let path = Path::parse(directory).ok()?.with_query(path.query());
    Some(Scope::Url { host: host.clone(), path })
}

fn size(site: &Distribution, scope: &Scope) -> Option<Scope> {
    let Scope::Url { host, path } = scope else { return None };
    let (original, transform) = image::original_of(site.images.settings()?, path)?;
    Some(Scope::Url { host: host.clone(), path: image::size_url(&original, transform)? })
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
        Scope::Url { host, path } | Scope::Path { host, path } => {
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
