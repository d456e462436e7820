//! The difference between two versions of a document: one line for each key, with its old and
//! new value.

use std::collections::BTreeMap;

use model::redirect_list::{ListedRedirect, RedirectList};
use model::resource::Document;
use serde_json::Value;

/// Characters that are shown of a text with several lines, such as a certificate or code.
const SHOWN_CHARS_MAX: usize = 100;

const REDIRECTS_SHOWN_MAX: usize = 20;
/// Keys by which the tables of a list are told apart.
const NAMES: [&str; 4] = ["id", "path_pattern", "error_code", "header"];

/// What differs between `old` and `new`. Of secrets, it only says that they do.
pub fn between(old: &Document, new: &Document) -> Vec<String> {
    if let (Document::RedirectList(old), Document::RedirectList(new)) = (old, new) {
        return redirects(old, new);
    }
    let [before, after] =
        [old, new].map(|document| control::document_to_json(&document.without_secrets()));
    let mut lines = Vec::new();
    compare("", Some(&before), Some(&after), &mut lines);
    let mut with_old_secrets = new.without_secrets();
    let has_new_secrets = match with_old_secrets.complete_from(Some(old)) {
        Ok(()) => with_old_secrets.as_distribution() != new.as_distribution(),
        Err(_) => {
            let sites = new.as_distribution().zip(old.as_distribution());
            sites.is_some_and(|(new, old)| new.replaces_a_secret_of(old))
        }
    };
    if has_new_secrets {
        let origins = |it: &Document| it.as_distribution().map(|site| site.origins.clone());
        let sites = with_old_secrets.as_distribution().zip(new.as_distribution());
        let what = match origins(&with_old_secrets) == origins(new) {
            true => "a password or secret in rules",
            false if sites.is_some_and(|(old, new)| old.accesses().ne(new.accesses())) => {
                "the key of a bucket"
            }
            false => "a value of custom_headers",
        };
        lines.push(format!("{what}, which is not shown"));
    }
    lines
}

/// A list is long, so only its first changes are shown.
fn redirects(old: &RedirectList, new: &RedirectList) -> Vec<String> {
    let mut both = BTreeMap::<_, [Option<_>; 2]>::new();
    for (side, list) in [old, new].into_iter().enumerate() {
        list.redirects.iter().for_each(|it| both.entry(&it.from).or_default()[side] = Some(it));
    }
    both.retain(|_, [old, new]| old != new);
    let shown = |it: Option<&ListedRedirect>| {
        let Some(ListedRedirect { to, status, keep_query, force, .. }) = it else {
            return "none".to_owned();
        };
        let to = to.as_ref().map(|to| format!(" {to}")).unwrap_or_default();
        let query = if *keep_query { "" } else { " without the query" };
        format!("{status}{}{to}{query}", if *force { "!" } else { "" })
    };
    let line =
        |(from, [old, new]): (_, &[_; 2])| format!("{from}: {} -> {}", shown(*old), shown(*new));
    let more = both.len().checked_sub(REDIRECTS_SHOWN_MAX).filter(|more| *more > 0);
    let lines = both.iter().take(REDIRECTS_SHOWN_MAX).map(line);
    lines.chain(more.map(|more| format!("and {more} more"))).collect()
}

fn compare(key: &str, old: Option<&Value>, new: Option<&Value>, lines: &mut Vec<String>) {
    match (old.filter(|it| !it.is_null()), new.filter(|it| !it.is_null())) {
        (old, new) if old == new => {}
        (Some(Value::Object(old)), Some(Value::Object(new))) => {
            let added = new.keys().filter(|name| !old.contains_key(*name));
            for name in old.keys().chain(added) {
                let key = if key.is_empty() { name.clone() } else { format!("{key}.{name}") };
                compare(&key, old.get(name), new.get(name), lines);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new)))
            if key == "rules" && old.len() == new.len() =>
        {
            for (at, (old, new)) in old.iter().zip(new).enumerate() {
                compare(&format!("rules[{at}]"), Some(old), Some(new), lines);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) => lists(key, old, new, lines),
        (Some(Value::String(old)), Some(Value::String(new))) if old.contains('\n') => {
            let same = old.lines().zip(new.lines()).take_while(|(old, new)| old == new).count();
            let [old, new] =
                [old, new].map(|it| printed(&it.lines().nth(same).unwrap_or("").into()));
            lines.push(format!("{key}, from line {}: {old} -> {new}", same + 1));
        }
        (Some(Value::Object(_)), Some(name @ Value::String(_))) => {
            lines.push(format!("{key}: its own table -> {}", printed(name)));
        }
        (None, Some(Value::Array(new))) if new.iter().any(Value::is_object) => {
            lists(key, &[], new, lines);
        }
        (Some(Value::Array(old)), None) if old.iter().any(Value::is_object) => {
            lists(key, old, &[], lines);
        }
        (None, Some(table @ Value::Object(_))) if is_shown_whole(key) => {
            lines.push(format!("{key}: added {}", printed(table)))
        }
        (Some(table @ Value::Object(_)), None) if is_shown_whole(key) => {
            lines.push(format!("{key}: removed {}", printed(table)))
        }
        (None, Some(Value::Object(_))) => lines.push(format!("{key}: added")),
        (Some(Value::Object(_)), None) => lines.push(format!("{key}: removed")),
        (old, new) => {
            let [old, new] = [old, new].map(|value| value.map_or("not set".into(), printed));
            lines.push(format!("{key}: {old} -> {new}"));
        }
    }
}

/// Behaviors and origins have dozens of keys with defaults, which would hide what was written.
fn is_shown_whole(key: &str) -> bool {
    !(key.ends_with(']') && (key.starts_with("cache_behaviors[") || key.starts_with("origins[")))
}

/// Tables with names are compared one by one. Of other lists, the members are shown that differ.
fn lists(key: &str, old: &[Value], new: &[Value], lines: &mut Vec<String>) {
    let (Some(old_names), Some(new_names)) = (names(old), names(new)) else {
        let beyond = |list: &[Value], other: &[Value]| -> Vec<String> {
            list.iter().filter(|member| !other.contains(member)).map(printed).collect()
        };
        let parts = [("removed", beyond(old, new)), ("added", beyond(new, old))];
        let parts = parts.iter().filter(|(_, members)| !members.is_empty());
        if old.iter().chain(new).any(Value::is_object) && parts.clone().count() > 0 {
            for (word, tables) in parts {
                lines.extend(tables.iter().map(|table| format!("{key}: {word} {table}")));
            }
            return;
        }
        let parts = parts.map(|(word, members)| format!("{word} {}", members.join(", ")));
        let what = parts.collect::<Vec<_>>().join("; ");
        let what = if what.is_empty() { "in another order" } else { &what };
        return lines.push(format!("{key}: {what}"));
    };
    let find = |names: &[String], list: &[Value], name: &String| -> Option<Value> {
        names.iter().position(|known| known == name).map(|at| list[at].clone())
    };
    let added = new_names.iter().filter(|name| !old_names.contains(name));
    for name in old_names.iter().chain(added) {
        let (old, new) = (find(&old_names, old, name), find(&new_names, new, name));
        compare(&format!("{key}[{name}]"), old.as_ref(), new.as_ref(), lines);
    }
    let in_both = |names: &[String], others: &[String]| -> Vec<String> {
        names.iter().filter(|name| others.contains(name)).cloned().collect()
    };
    if in_both(&old_names, &new_names) != in_both(&new_names, &old_names) {
        lines.push(format!("{key}: in the order {}", new_names.join(", ")));
    }
}

/// The names of the tables in `list`, if all have one.
fn names(list: &[Value]) -> Option<Vec<String>> {
    let name = |value: &Value| {
        NAMES.iter().find_map(|key| value.get(key).filter(|it| !it.is_null())).map(printed)
    };
    list.iter().map(name).collect()
}

/// `value` as TOML, on one line.
fn printed(value: &Value) -> String {
    match value {
        Value::Array(members) => {
            format!("[{}]", members.iter().map(printed).collect::<Vec<_>>().join(", "))
        }
        Value::Object(table) => {
            // A rule begins with its conditions, if it has any.
            let mut set = Vec::from_iter(table.iter().filter(|(_, value)| !value.is_null()));
            set.sort_by_key(|(key, _)| *key != "when");
            let pairs = set.iter().map(|(key, it)| format!("{} = {}", toml_key(key), printed(it)));
            let pairs = Vec::from_iter(pairs.filter(|pair| pair != "when = {}")).join(", ");
            if pairs.is_empty() { "{}".to_owned() } else { format!("{{ {pairs} }}") }
        }
        Value::String(text) if text.contains('\n') && text.chars().count() > SHOWN_CHARS_MAX => {
            format!("{}…", Value::from(text.chars().take(SHOWN_CHARS_MAX).collect::<String>()))
        }
        // TOML reads JSON's strings, numbers and booleans.
        _ => value.to_string(),
    }
}

fn toml_key(key: &str) -> String {
    let is_bare = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    if !key.is_empty() && key.bytes().all(is_bare) { key.to_owned() } else { printed(&key.into()) }
}

#[cfg(test)]
mod tests {
    use model::Distribution;

    use super::*;

    /// Checks the difference between two sites with these keys besides their name.
    #[track_caller]
    fn check(old: &str, new: &str, expect: &[&str]) {
        let read = |keys: &str| {
            Document::from(
                toml::from_str::<Distribution>(&format!("name = \"shop\"\n{keys}")).unwrap(),
            )
        };
        assert_eq!(between(&read(old), &read(new)), expect, "{old} {new}");
    }

    #[test]
    fn changed_keys_have_their_old_and_new_values() {
        let with = |more: &str| format!("origin = \"http://a\"\n{more}");
        check(&with(""), "origin = \"http://a:80\"", &[]);
        check(&with(""), "origin = \"http://a:81\"", &["origins[\"origin\"].http_port: 80 -> 81"]);
        for (old, new, expect) in [
            ("", "merge_slashes = true", "merge_slashes: false -> true"),
            ("", "default_root_object = \"a\"", "default_root_object: not set -> \"a\""),
            ("", "aliases = [\"x\", \"y\"]", "aliases: removed \"*\"; added \"x\", \"y\""),
            ("aliases = [\"y\", \"x\"]", "aliases = [\"x\", \"y\"]", "aliases: in another order"),
        ] {
            check(&with(old), &with(new), &[expect]);
        }
    }

    #[test]
    fn changed_secret_is_named_but_not_shown() {
        let site = |port: u16, value: &str| {
            format!(
                "origins = [{{ domain_name = 'a', http_port = {port}, \
                 custom_headers = [{{ name = 'X-Key', value = '{value}' }}] }}]"
            )
        };
        let port = "origins[\"origin\"].http_port: 80 -> 81";
        check(&site(80, "one"), &site(81, "one"), &[port]);
        let secret = "a value of custom_headers, which is not shown";
        check(&site(80, "one"), &site(81, "two"), &[port, secret]);
    }

    #[test]
    fn behaviors_are_told_apart_by_their_patterns() {
        let behaviors = |patterns: &[&str]| {
            let pattern = |one: &&str| format!("{{ path_pattern = \"{one}\" }}");
            let all = patterns.iter().map(pattern).collect::<Vec<_>>().join(", ");
            format!("origin = \"http://a\"\ncache_behaviors = [{all}]")
        };
        let [one, both] = [behaviors(&["/b"]), behaviors(&["/a", "/b"])];
        check(&both, &one, &["cache_behaviors[\"/a\"]: removed"]);
        check(&one, &both, &["cache_behaviors[\"/a\"]: added"]);
        let order = "cache_behaviors: in the order \"/b\", \"/a\"";
        check(&both, &behaviors(&["/b", "/a"]), &[order]);
        let compressed = one.replace(" }", ", compress = true }");
        check(&one, &compressed, &["cache_behaviors[\"/b\"].compress: false -> true"]);
    }

    #[test]
    fn rules_are_shown_whole_as_they_are_written() {
        let long = format!("{{ when = {{ path = [\"/{}\"] }}, block = true }}", "a".repeat(200));
        let bypass = "{ bypass_cache = true }";
        let with = |rules: &str| format!("origin = \"http://a\"\nrules = [{rules}]");
        let added = [&long, bypass].map(|rule| format!("rules: added {rule}"));
        check(&with(""), &with(&format!("{long}, {bypass}")), &[&added[0], &added[1]]);
        check(
            &with(&format!("{long}, {bypass}")),
            &with(bypass),
            &[&format!("rules: removed {long}")],
        );
    }
}
