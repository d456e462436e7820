//! The difference between two versions of a document: one line for each key, with its old and
//! new value.

use model::Distribution;
use serde::Serialize;
use toml::Value;

/// Characters of the longest value that is shown whole.
const SHOWN_CHARS_MAX: usize = 100;

/// Keys by which the tables of a list are told apart.
const NAMES: [&str; 4] = ["id", "path_pattern", "error_code", "header"];

/// The same without secrets: if only these differ, that is all it says.
pub(super) fn shown(old: &Distribution, new: &Distribution) -> anyhow::Result<Vec<String>> {
    let mut lines = between(&old.without_secrets(), &new.without_secrets())?;
    if lines.is_empty() {
        lines.push("a value of custom_headers, which is not shown".to_owned());
    }
    Ok(lines)
}

/// What differs between `old` and `new`.
pub(super) fn between<T: Serialize>(old: &T, new: &T) -> anyhow::Result<Vec<String>> {
    let (old, new) = (Value::try_from(old)?, Value::try_from(new)?);
    let mut lines = Vec::new();
    compare("", Some(&old), Some(&new), &mut lines);
    Ok(lines)
}

fn compare(key: &str, old: Option<&Value>, new: Option<&Value>, lines: &mut Vec<String>) {
    match (old, new) {
        (old, new) if old == new => {}
        (Some(Value::Table(old)), Some(Value::Table(new))) => {
            let added = new.keys().filter(|name| !old.contains_key(*name));
            for name in old.keys().chain(added) {
                let key = if key.is_empty() { name.clone() } else { format!("{key}.{name}") };
                compare(&key, old.get(name), new.get(name), lines);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new))) => lists(key, old, new, lines),
        (None, Some(Value::Table(_))) => lines.push(format!("{key}: added")),
        (Some(Value::Table(_)), None) => lines.push(format!("{key}: removed")),
        (old, new) => {
            let [old, new] = [old, new].map(|value| value.map_or("not set".into(), printed));
            lines.push(format!("{key}: {old} -> {new}"));
        }
    }
}

/// Tables with names are compared one by one. Of other lists, the members are shown that differ.
fn lists(key: &str, old: &[Value], new: &[Value], lines: &mut Vec<String>) {
    let (Some(old_names), Some(new_names)) = (names(old), names(new)) else {
        let beyond = |list: &[Value], other: &[Value]| -> Vec<String> {
            list.iter().filter(|member| !other.contains(member)).map(printed).collect()
        };
        let parts = [("removed", beyond(old, new)), ("added", beyond(new, old))];
        let parts = parts.iter().filter(|(_, members)| !members.is_empty());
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
    let name = |value: &Value| NAMES.iter().find_map(|key| value.get(key)).map(printed);
    list.iter().map(name).collect()
}

fn printed(value: &Value) -> String {
    let whole = match value {
        // TOML would print some of them in several lines.
        Value::String(text) => format!("{text:?}"),
        other => other.to_string(),
    };
    match whole.char_indices().nth(SHOWN_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &whole[..end]),
        None => whole,
    }
}

#[cfg(test)]
mod tests {
    use crate::command::apply::site::Site;

    use super::*;

    /// Checks the difference between two sites with these keys besides their name.
    #[track_caller]
    fn check(old: &str, new: &str, expect: &[&str]) {
        let read = |keys: &str| {
            let text = format!("[[distribution]]\nname = \"shop\"\n{keys}");
            Site::parse(&text).unwrap().distribution.remove(0)
        };
        assert_eq!(between(&read(old), &read(new)).unwrap(), expect, "{old} {new}");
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
}
