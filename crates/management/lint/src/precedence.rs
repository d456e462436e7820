//! Behaviors that never get the requests they are written for: an earlier pattern takes them, or
//! their own matches no path.

use model::{CacheBehavior, Distribution};

use crate::Warnings;
use crate::behavior_guards::{Guard, pattern};
use crate::pattern::{covers, overlap};
use crate::placeholders::named_segment;

pub(crate) fn check(site: &Distribution, warnings: &mut Warnings) {
    let listed = &site.cache_behaviors;
    for (at, behavior) in listed.iter().enumerate() {
        let (key, given) = (format!("cache_behaviors[{at}].path_pattern"), pattern(behavior));
        if let Some((reason, meant)) = misspelled(site, given) {
            let serving = first_covering(listed, &meant).map(|(_, other)| other);
            let lost = lost_protection(behavior, serving.unwrap_or(&site.default_cache_behavior));
            let cause = format!("\"{given}\" never matches, since {reason}");
            report(warnings, key, &cause, lost, &format!("write \"{meant}\""));
        } else if let Some((first, wide)) = first_covering(&listed[..at], given) {
            let cause = format!("\"{given}\" never applies, since {}", takes_all(first, wide));
            let advice = format!("list it before \"{}\"", pattern(wide));
            report(warnings, key, &cause, lost_protection(behavior, wide), &advice);
        } else if let Some(open) = listed[..at].iter().position(|it| bypasses(site, it, behavior)) {
            // A document cannot say whether that is on purpose. A file must.
            let key = format!("cache_behaviors[{open}].trusted_key_groups");
            let open = pattern(&listed[open]);
            let message = format!(
                "paths that match both \"{given}\" and the earlier \"{open}\" need no signature: \
                 list \"{given}\" first, unless that is intended"
            );
            warnings.add(key, message);
        }
    }
    default_behavior(site, warnings);
}

fn default_behavior(site: &Distribution, warnings: &mut Warnings) {
    let default = &site.default_cache_behavior;
    let Some((first, wide)) = first_covering(&site.cache_behaviors, "*") else { return };
    let unwritten = CacheBehavior::to_origin(&default.target_origin_id);
    let has_usual_methods = default.allowed_methods.names() == unwritten.allowed_methods.names();
    let unwritten = CacheBehavior { allowed_methods: default.allowed_methods, ..unwritten };
    if *default != unwritten || !has_usual_methods {
        let cause = format!("never applies, since {}", takes_all(first, wide));
        let advice = "remove that behavior, and write its settings here";
        let key = "default_cache_behavior".to_owned();
        report(warnings, key, &cause, lost_protection(default, wide), advice);
    }
}

fn report(warnings: &mut Warnings, key: String, cause: &str, lost: Option<&str>, advice: &str) {
    match lost {
        Some(lost) => {
            let message = format!("{cause}, so its paths are served without {lost}: {advice}");
            warnings.add_exposure(key, message);
        }
        None => warnings.add(key, format!("{cause}: {advice}")),
    }
}

fn takes_all(at: usize, wide: &CacheBehavior) -> String {
    format!("cache_behaviors[{at}] (\"{}\") matches first", pattern(wide))
}

fn first_covering<'a>(
    listed: &'a [CacheBehavior],
    narrow: &str,
) -> Option<(usize, &'a CacheBehavior)> {
    listed.iter().enumerate().find(|(_, wide)| covers(pattern(wide), narrow))
}

/// Why `given` matches none of the paths that it is meant for, and the pattern that does.
fn misspelled(site: &Distribution, given: &str) -> Option<(&'static str, String)> {
    let (first, path) = given.split_once('/').unwrap_or((given, ""));
    let after_host = |rest: &str| format!("/{}", rest.split_once('/').map_or("*", |(_, it)| it));
    let is_scheme = ["http:", "https:"].iter().any(|scheme| first.eq_ignore_ascii_case(scheme));
    let host = first.split(':').next().unwrap_or(first).to_ascii_lowercase();
    let is_alias = site.aliases.iter().any(|alias| {
        alias.as_str().contains('.') && !host.is_empty() && covers(alias.as_str(), &host)
    });
    let no_host = "patterns are compared with the path alone";
    if is_scheme && let Some(rest) = path.strip_prefix('/') {
        Some((no_host, after_host(rest)))
    } else if is_alias && given.contains('/') {
        Some((no_host, after_host(given)))
    } else if let Some(meant) = given.strip_suffix('$').filter(|meant| !meant.is_empty()) {
        let meant = meant.trim_start_matches('~').replace(".*", "*");
        let start = if meant.starts_with('.') { "*" } else { "" };
        Some(("patterns are not regular expressions", format!("{start}{meant}")))
    } else if let Some(name) = named_segment(given).filter(|it| !it.starts_with('[')) {
        Some(("patterns have no placeholders", given.replace(name, "*")))
    } else if given.split('/').any(|segment| segment == "." || segment == "..") {
        Some(("paths are compared without dot segments", without_dot_segments(given)))
    } else if let Some(root) = site.default_root_object.as_ref().filter(|_| given == "/") {
        Some(("default_root_object replaces that path first", root.path().to_string()))
    } else if let Some(index) = site.index_file.as_ref().filter(|_| given.ends_with('/')) {
        let file = &index.path().as_str()[1..];
        Some(("index_file is added to that path first", format!("{given}{file}")))
    } else if site.merge_slashes && given.contains("//") {
        let mut meant = given.to_owned();
        while meant.contains("//") {
            meant = meant.replace("//", "/");
        }
        Some(("merge_slashes leaves no double slashes", meant))
    } else {
        None
    }
}

fn without_dot_segments(given: &str) -> String {
    let path = format!("/{}", given.strip_prefix('/').unwrap_or(given));
    model::Path::parse(&path).map_or(path, String::from)
}

/// The protection that `meant` asks for, and that `serving` does not give.
fn lost_protection(meant: &CacheBehavior, serving: &CacheBehavior) -> Option<&'static str> {
    let shares_private = serving.fixed_response.is_none()
        && serving.cache_policy.dangerously_cache_private
        && !meant.cache_policy.dangerously_cache_private;
    let policy = "its cache_policy, which keeps private responses out of the cache";
    let mut lost = Guard::ALL.into_iter().filter(|guard| guard.is_lost(meant, serving));
    lost.find_map(Guard::description).or(shares_private.then_some(policy))
}

/// Whether `earlier` serves some paths of `signed` to anybody, as `*.jpg` does with `/private/*`.
/// A pattern within that of `signed` is a deliberate exception, as is one from the site's own groups.
fn bypasses(site: &Distribution, earlier: &CacheBehavior, signed: &CacheBehavior) -> bool {
    !signed.trusted_key_groups.is_empty()
        && signed.trusted_key_groups != site.default_cache_behavior.trusted_key_groups
        && earlier.trusted_key_groups.is_empty()
        && earlier.fixed_response.is_none()
        && overlap(pattern(earlier), pattern(signed))
        && !covers(pattern(signed), pattern(earlier))
}
