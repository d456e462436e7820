//! Puts one table of TOML under another: a preset under a site, or a default behavior under the
//! others. Tables are merged, lists add up, `[]` clears a list, and `false` removes a key.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The tables that are merged key by key. Any other one, such as `cors`, is one value.
const MERGED: [&str; 8] = [
    "purging",
    "default_cache_behavior",
    "cache_policy",
    "origin_request_policy",
    "response_headers_policy",
    "security_headers",
    "functions",
    "bypass",
];
/// The tables whose only key says what their list means, such as `whitelist`.
const SELECTIONS: [&str; 3] = ["query_strings", "cookies", "headers"];
/// The lists that would admit more by adding up.
const REPLACED: [&str; 3] = ["trusted_key_groups", "allowed_methods", "cached_methods"];

/// `own` with `under` below it.
pub(crate) fn over<'i>(mut own: DeTable<'i>, under: &DeTable<'i>) -> DeTable<'i> {
    fill(&mut own, under, "", &mut Vec::new());
    own
}

/// The same in place, for the table at `path`. `added` gets the paths of the keys from `under`.
pub(crate) fn fill<'i>(
    own: &mut DeTable<'i>,
    under: &DeTable<'i>,
    path: &str,
    added: &mut Vec<String>,
) {
    for (key, value) in under {
        let name = key.get_ref().as_ref();
        let Some(present) = own.get_mut(name) else {
            own.insert(key.clone(), value.clone());
            added.push(format!("{path}{name}"));
            continue;
        };
        match (present.get_mut(), value.get_ref()) {
            // Not every flag is false by default.
            (DeValue::Boolean(false), DeValue::Boolean(_)) => {}
            (DeValue::Boolean(false), _) => drop(own.remove(name)),
            (cleared, DeValue::Table(_))
                if SELECTIONS.contains(&name)
                    && let Some(word) = without_list(cleared) =>
            {
                *cleared = DeValue::String(word.into());
            }
            (DeValue::Table(own), DeValue::Table(under))
                if is_merged(name, own.keys().eq(under.keys())) =>
            {
                fill(own, under, &format!("{path}{name}."), added);
            }
            (DeValue::Array(own), DeValue::Array(under))
                if !own.is_empty() && !REPLACED.contains(&name) =>
            {
                let listed = BTreeSet::from_iter(own.iter().filter_map(identity));
                let is_new = |it: &&_| identity(it).is_none_or(|it| !listed.contains(&it));
                for item in under.iter().filter(is_new) {
                    added.push(format!("{path}{name}[{}]", own.len()));
                    own.push(item.clone());
                }
            }
            _ => {}
        }
    }
}

/// Whether two tables of this `name` are merged.
pub(crate) fn is_merged(name: &str, have_same_keys: bool) -> bool {
    MERGED.contains(&name) || SELECTIONS.contains(&name) && have_same_keys
}

/// What a selection with an empty list means.
fn without_list(selection: &DeValue<'_>) -> Option<&'static str> {
    let is_empty = |key| {
        selection.get(key).and_then(|it| it.get_ref().as_array()).is_some_and(|it| it.is_empty())
    };
    [("allExcept", "all"), ("whitelist", "none")]
        .into_iter()
        .find(|it| is_empty(it.0))
        .map(|it| it.1)
}

/// What makes an item the same as another: its text, its name, or the header that it sets.
fn identity(item: &Spanned<DeValue<'_>>) -> Option<String> {
    let item = item.get_ref();
    let name = item.get("header").or(item.get("name")).and_then(|it| it.get_ref().as_str());
    item.as_str().map(str::to_owned).or(name.map(str::to_ascii_lowercase))
}

/// The value of the key with this `path` in `table`, such as `cache_policy.max_ttl_seconds`.
pub(crate) fn get<'a, 'i>(table: &'a DeTable<'i>, path: &str) -> Option<&'a Spanned<DeValue<'i>>> {
    match path.split_once('.') {
        Some((outer, rest)) => get(table.get(outer)?.get_ref().as_table()?, rest),
        None => table.get(path),
    }
}

/// The table `name` in `parent`, if that is one.
pub(crate) fn table_mut<'a, 'i>(
    parent: &'a mut DeTable<'i>,
    name: &str,
) -> Option<&'a mut DeTable<'i>> {
    match parent.get_mut(name)?.get_mut() {
        DeValue::Table(table) => Some(table),
        _ => None,
    }
}

/// Removes the keys of `table` for which `is_kept` does not hold.
pub(crate) fn retain<'i>(table: &mut DeTable<'i>, is_kept: impl Fn(&str, &DeValue<'i>) -> bool) {
    let all = std::mem::take(table).into_iter();
    *table = all.filter(|(key, value)| is_kept(key.get_ref(), value.get_ref())).collect();
}

pub(crate) fn key(name: &'static str, span: &Range<usize>) -> Spanned<Cow<'static, str>> {
    Spanned::new(span.clone(), Cow::Borrowed(name))
}

/// `table` as if all of it stood at `span`.
pub(crate) fn at<'i>(table: DeTable<'i>, span: &Range<usize>) -> DeTable<'i> {
    let entries = table.into_iter();
    entries
        .map(|(key, value)| (Spanned::new(span.clone(), key.into_inner()), value_at(value, span)))
        .collect()
}

fn value_at<'i>(value: Spanned<DeValue<'i>>, span: &Range<usize>) -> Spanned<DeValue<'i>> {
    let value = match value.into_inner() {
        DeValue::Table(table) => DeValue::Table(at(table, span)),
        DeValue::Array(list) => {
            DeValue::Array(list.into_iter().map(|it| value_at(it, span)).collect())
        }
        other => other,
    };
    Spanned::new(span.clone(), value)
}
