//! Puts a preset's settings below those of a site, in the tables of their TOML.

use std::borrow::Cow;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

const DEFAULT: &str = "default_cache_behavior";
const BEHAVIORS: &str = "cache_behaviors";

/// The tables that are merged key by key. Any other value of a site replaces the preset's.
const MERGED: [&str; 4] = ["purging", DEFAULT, "cache_policy", "bypass"];
/// The lists in which a site's items come before the preset's.
const JOINED: [&str; 3] = ["origin_responses", "rules", "tag_headers"];
/// What a preset's behavior with its own default TTL does not inherit.
const TTLS: [&str; 2] = ["default_ttl_seconds", "min_ttl_seconds"];

/// What a merge has done, by the paths of keys, each of which begins with a dot.
#[derive(Default)]
pub(super) struct Outcome {
    /// The keys that the preset has added.
    pub(super) added: Vec<String>,
    /// The `bypass` lists of the site, and which of the preset's names they lack.
    pub(super) dropped: Vec<(String, Vec<String>)>,
}

/// Adds the settings of `preset` to `site`. Errors in them will point to `span`.
pub(super) fn expand<'a>(
    site: &mut DeTable<'a>,
    preset: DeTable<'a>,
    span: Range<usize>,
) -> Outcome {
    let (mut preset, mut outcome) = (table_at(preset, &span), Outcome::default());
    let special = preset.remove(BEHAVIORS);
    let (own, common) = (table(site, DEFAULT), table(&preset, DEFAULT));
    let mut behaviors = match site.remove(BEHAVIORS).map(Spanned::into_inner) {
        Some(DeValue::Array(listed)) => listed,
        None => DeArray::new(),
        // Its error comes later.
        Some(other) => {
            site.insert(key(BEHAVIORS, &span), Spanned::new(span, other));
            return outcome;
        }
    };
    let special = special.iter().filter_map(|list| list.get_ref().as_array()).flatten();
    let mut special: Vec<_> = special.filter_map(|it| it.get_ref().as_table()).collect();
    for (at, behavior) in behaviors.iter_mut().enumerate() {
        let DeValue::Table(behavior) = behavior.get_mut() else { continue };
        let pattern = |it: &DeTable<'_>| {
            text(it, "path_pattern").map(|it| it.trim_start_matches('/').to_owned())
        };
        let same = special.iter().position(|it| pattern(it) == pattern(behavior));
        let same = same.map(|at| special.remove(at));
        let target = |it| text(it, "target_origin_id").unwrap_or(model::origin::ORIGIN_ID);
        if target(behavior) == target(&own) && !behavior.contains_key("fixed_response") {
            let mut inherited = same.cloned().unwrap_or_default();
            inherited
                .extend(own.get_key_value("bypass").map(|(key, it)| (key.clone(), it.clone())));
            fill(&mut inherited, &common, "", &mut Outcome::default());
            inherited.remove("fallback_page");
            fill(behavior, &inherited, &format!(".{BEHAVIORS}[{at}]"), &mut outcome);
        }
    }
    // The preset's behaviors get all that the site says about access, origin and headers.
    for special in special {
        let (mut behavior, mut inherited) = (own.clone(), special.clone());
        // A TTL for segments would freeze a live playlist.
        if table(special, "cache_policy").contains_key(TTLS[0])
            && let Some(DeValue::Table(policy)) =
                behavior.get_mut("cache_policy").map(Spanned::get_mut)
        {
            TTLS.iter().for_each(|key| drop(policy.remove(*key)));
        }
        // Static files are the same whatever the site's own login cookie is.
        if table(special, "bypass").contains_key("cookies")
            && let Some(DeValue::Table(bypass)) = behavior.get_mut("bypass").map(Spanned::get_mut)
        {
            bypass.remove("cookies");
        }
        fill(&mut inherited, &common, "", &mut Outcome::default());
        fill(&mut behavior, &inherited, "", &mut Outcome::default());
        outcome.added.push(format!(".{BEHAVIORS}[{}]", behaviors.len()));
        behaviors.push(Spanned::new(span.clone(), DeValue::Table(behavior)));
    }
    site.insert(key(BEHAVIORS, &span), Spanned::new(span, DeValue::Array(behaviors)));
    fill(site, &preset, "", &mut outcome);
    outcome
}

/// Adds to `own`, the table at `path`, what it lacks of `preset`. `false` removes a preset's key.
pub(super) fn fill<'a>(
    own: &mut DeTable<'a>,
    preset: &DeTable<'a>,
    path: &str,
    outcome: &mut Outcome,
) {
    for (key, value) in preset {
        let (name, path) = (key.get_ref().as_ref(), format!("{path}.{}", key.get_ref()));
        let Some(present) = own.get_mut(name) else {
            own.insert(key.clone(), value.clone());
            outcome.added.push(path);
            continue;
        };
        match (present.get_mut(), value.get_ref()) {
            // Not every flag is false by default.
            (DeValue::Boolean(false), DeValue::Boolean(_)) => {}
            (DeValue::Boolean(false), _) => drop(own.remove(name)),
            (DeValue::Table(own), DeValue::Table(preset)) if MERGED.contains(&name) => {
                fill(own, preset, &path, outcome);
            }
            (DeValue::Array(own), DeValue::Array(preset)) if JOINED.contains(&name) => {
                preset.iter().for_each(|item| own.push(item.clone()));
            }
            (DeValue::Array(own), DeValue::Array(preset)) if path.contains(".bypass.") => {
                let lacking = texts(preset).filter(|name| !texts(own).any(|it| it == *name));
                let lacking: Vec<_> = lacking.map(str::to_owned).collect();
                // An empty list is no oversight.
                if !lacking.is_empty() && !own.is_empty() {
                    outcome.dropped.push((path, lacking));
                }
            }
            _ => {}
        }
    }
}

fn table<'a>(parent: &DeTable<'a>, key: &str) -> DeTable<'a> {
    parent.get(key).and_then(|value| value.get_ref().as_table()).cloned().unwrap_or_default()
}

fn text<'a>(table: &'a DeTable<'_>, key: &str) -> Option<&'a str> {
    table.get(key)?.get_ref().as_str()
}

fn texts<'a>(list: &'a DeArray<'_>) -> impl Iterator<Item = &'a str> {
    list.iter().filter_map(|item| item.get_ref().as_str())
}

fn key(name: &'static str, span: &Range<usize>) -> Spanned<Cow<'static, str>> {
    Spanned::new(span.clone(), Cow::Borrowed(name))
}

/// `table` as if all of it stood at `span`.
fn table_at<'a>(table: DeTable<'a>, span: &Range<usize>) -> DeTable<'a> {
    let entries = table.into_iter();
    entries
        .map(|(key, value)| (Spanned::new(span.clone(), key.into_inner()), value_at(value, span)))
        .collect()
}

fn value_at<'a>(value: Spanned<DeValue<'a>>, span: &Range<usize>) -> Spanned<DeValue<'a>> {
    let value = match value.into_inner() {
        DeValue::Table(table) => DeValue::Table(table_at(table, span)),
        DeValue::Array(list) => {
            DeValue::Array(list.into_iter().map(|it| value_at(it, span)).collect())
        }
        other => other,
    };
    Spanned::new(span.clone(), value)
}
