//! What the schema knows about a mistake: where a key belongs, and how a value is written.

use std::collections::VecDeque;

use serde_json::Value;

use super::{Schema, type_of};

/// How many places of a key are named.
const PLACES_MAX: usize = 3;

/// Values for the keys whose schema would give a poor example.
const EXAMPLES: [(&str, &str); 16] = [
    ("basic_auth", r#"{ htpasswd_file = "users.htpasswd" }"#),
    ("bypass", r#"{ paths = ["/admin/*"] }"#),
    ("cache_behaviors", r#"[{ path_pattern = "/static/*", compress = true }]"#),
    ("cookies", r#"{ whitelist = ["language"] }"#),
    ("custom_headers", r#"[{ name = "X-Name", value = "text" }]"#),
    ("geo_restriction", r#"{ type = "whitelist", locations = ["DE"] }"#),
    ("headers", r#"{ whitelist = ["Accept-Language"] }"#),
    ("origin", r#""localhost:3000""#),
    ("origins", r#"[{ domain_name = "app.internal", http_port = 3000 }]"#),
    ("query_strings", r#"{ whitelist = ["page"] }"#),
    ("rate_limit", r#"{ requests = 10, per = "1s" }"#),
    ("redirect", r#"{ to = "/new" }"#),
    ("request_headers", r#"{ set = { X-Name = "text" } }"#),
    ("response_headers", r#"{ set = { X-Name = "text" } }"#),
    ("rules", r#"[{ when = { path = "/old" }, redirect = { to = "/new" } }]"#),
    ("when", r#"{ path = "/admin/*" }"#),
];

impl Schema {
    /// The keys that the table at `path` may have.
    pub(crate) fn keys_at(&self, path: &str) -> Vec<&str> {
        let properties = self.at(path).map(|node| self.properties(node));
        properties.into_iter().flatten().map(|(key, _)| key).collect()
    }

    /// The headings of the tables that may have `key`: those below the table at `path` if there are
    /// any, and else those of the nearest table above it.
    pub(crate) fn places_of(&self, key: &str, path: &str) -> Vec<String> {
        let parts: Vec<_> = path.split('.').filter_map(|part| part.split('[').next()).collect();
        let above = (0..=parts.len()).rev().map(|length| parts[..length].join("."));
        let mut found = above.map(|start| self.places_below(key, start));
        found.find(|places| !places.is_empty()).unwrap_or_default()
    }

    /// Only the nearest level counts.
    fn places_below(&self, key: &str, start: String) -> Vec<String> {
        let mut level: VecDeque<_> = self.at(&start).map(|it| (start, it)).into_iter().collect();
        while !level.is_empty() {
            let has_key = |(_, node): &&(String, &Value)| self.property(node, key).is_some();
            let mut found: Vec<_> = level.iter().filter(has_key).take(PLACES_MAX).collect();
            if found.first().is_some_and(|(path, _)| path == "site") {
                found.truncate(1);
            }
            if !found.is_empty() {
                return found.into_iter().map(|(path, node)| heading(path, node)).collect();
            }
            for (path, node) in std::mem::take(&mut level) {
                for (inner, property) in self.properties(node) {
                    let entry = (format!("{path}.{inner}").trim_matches('.').to_owned(), property);
                    match entry.0.as_str() {
                        "distribution" => {}
                        "site" | "site.default_cache_behavior" => level.push_front(entry),
                        "distribution.default_cache_behavior" => level.push_front(entry),
                        _ => level.push_back(entry),
                    }
                }
            }
        }
        Vec::new()
    }

    /// The key at `path` with a right value, if its type alone does not say how to write one.
    pub(crate) fn example(&self, path: &str) -> Option<String> {
        let key = path.rsplit('.').next()?.split('[').next()?;
        let node = self.at(path)?;
        let is_plain_list = type_of(node) == "array" && self.properties(node).is_empty();
        let is_response_header =
            key == "custom_headers" && path.contains("response_headers_policy");
        let written = EXAMPLES.iter().find(|(known, _)| *known == key);
        let value = match written.filter(|_| !is_plain_list && !is_response_header) {
            Some((_, example)) => (*example).to_owned(),
            None if type_of(node) == "string" && node.get("enum").is_none() => return None,
            None => self.sample(key, node),
        };
        Some(format!("{key} = {value}"))
    }

    fn sample(&self, key: &str, node: &Value) -> String {
        if type_of(node) == "array" {
            return format!("[{}]", self.sample(key, &node["items"]));
        }
        let properties = self.properties(node);
        if properties.is_empty() {
            let known = [&node["enum"][0], &node["default"], &node["minimum"]];
            return match (known.into_iter().find(|it| !it.is_null()), type_of(node)) {
                (_, "boolean") => "true".to_owned(),
                (_, "integer") if key.ends_with("_seconds") => "\"10m\"".to_owned(),
                (Some(value), _) => value.to_string(),
                (None, "integer" | "number") => "1".to_owned(),
                (None, "object") => "{ name = \"text\" }".to_owned(),
                (None, _) => "\"text\"".to_owned(),
            };
        }
        let tables = self.tables(node);
        let required = tables.iter().find_map(|it| it["required"].as_array());
        let is_required = |key: &str| required.is_some_and(|all| all.iter().any(|it| it == key));
        let mut shown: Vec<_> = properties.iter().filter(|(key, _)| is_required(key)).collect();
        if shown.is_empty() {
            shown.extend(properties.iter().min_by_key(|(_, it)| type_of(it) != "boolean"));
        }
        let pairs = shown.iter().map(|(key, it)| format!("{key} = {}", self.sample(key, it)));
        format!("{{ {} }}", pairs.collect::<Vec<_>>().join(", "))
    }
}

fn heading(path: &str, node: &Value) -> String {
    match (path, type_of(node)) {
        ("", _) => "the top level".to_owned(),
        (_, "array") => format!("[[{path}]]"),
        _ => format!("[{path}]"),
    }
}
