//! Error pages and fallback pages that some viewers do not get, since these need credentials.

use model::rule::{Conditions, Mode};
use model::{CacheBehavior, Distribution, Path, Rule};

use crate::{Warnings, pattern};

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    for (at, custom) in site.custom_error_responses.iter().enumerate() {
        let Some(page) = &custom.response_page_path else { continue };
        // Blocks, countries and signatures end in a 403 for viewers who have shown nothing.
        let is_for_strangers = custom.error_code == 403;
        let guard = signature(site, page).or_else(|| authentication(site, page, is_for_strangers));
        warn(format!("custom_error_responses[{at}].response_page_path"), page, guard, warnings);
    }
    for (at, page) in site.pages.iter().enumerate() {
        let fallbacks = site.behaviors().filter_map(|(_, it)| it.fallback_page.as_ref());
        if site.page_paths().chain(fallbacks).all(|path| *path != page.path) {
            let message = "has no effect: name it as a response_page_path, or as a rule's page";
            warnings.add(format!("pages[{at}].path"), message);
        }
    }
    for (at, behavior) in site.behaviors() {
        let Some(page) = &behavior.fallback_page else { continue };
        let is_open = behavior.trusted_key_groups.is_empty();
        let guard = signature(site, page).filter(|_| is_open);
        let guard = guard.or_else(|| authentication(site, page, false));
        warn(format!("{at}.fallback_page"), page, guard, warnings);
    }
}

fn warn(key: String, page: &Path, guard: Option<String>, warnings: &mut Warnings) {
    if let Some(guard) = guard {
        let message = format!(
            "{page} needs {guard}, so viewers without that get the plain error: use a page that \
             is open to all"
        );
        warnings.add(key, message);
    }
}

fn signature(site: &Distribution, page: &Path) -> Option<String> {
    let covers = |behavior: &&CacheBehavior| {
        let own = behavior.path_pattern.as_ref();
        own.is_some_and(|own| pattern::covers(own.as_str(), page.without_query()))
    };
    let behavior = site.cache_behaviors.iter().find(covers).unwrap_or(&site.default_cache_behavior);
    (!behavior.trusted_key_groups.is_empty()).then(|| "a signature".to_owned())
}

/// Behind a rule for all requests, only `is_for_strangers` lets anybody else get so far.
fn authentication(site: &Distribution, page: &Path, is_for_strangers: bool) -> Option<String> {
    let path = page.without_query();
    let names = |when: &Conditions| {
        when.path.iter().any(|it| it.matches_loosely(path.as_bytes()))
            || when.path_regex.iter().any(|it| it.matches_loosely(path.as_bytes()))
    };
    let guards = |rule: &Rule| {
        let when = &rule.when;
        rule.mode == Mode::Enforce
            && rule.auth().is_some()
            && (is_for_strangers || *when != Conditions::default())
            && (when.path.is_empty() && when.path_regex.is_empty() || names(when))
            && !when.not.as_deref().is_some_and(names)
    };
    site.rules.iter().position(guards).map(|at| format!("the authentication of rules[{at}]"))
}
