//! JSON Schemas from utoipa: simplifies them, and renders their keys as tables.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use super::markdown::{code, sentence, table};

/// Markdown links to the sections of objects, by the names of their schemas.
pub(super) type Links = BTreeMap<String, String>;

/// Longer defaults stand in the description, where they have room.
const DEFAULT_CHARS_MAX: usize = 40;

/// Simplifies each of `components`, and keeps those that have keys. References to the others are
/// inlined, and `null`, which TOML does not have, is removed.
pub(super) fn objects(components: &Value) -> Map<String, Value> {
    let all = entries(components).filter(|(_, schema)| has_keys(schema));
    all.map(|(name, schema)| (name.clone(), simplify(schema, components))).collect()
}

pub(super) fn simplify(schema: &Value, components: &Value) -> Value {
    let mut simple = Map::new();
    let mut inherited = Vec::new();
    for (keyword, value) in entries(schema) {
        let each = || items(value).filter(|one| one["type"] != "null" && **one != "null");
        let value = match (keyword.as_str(), value) {
            ("format", _) | ("default", Value::Null | Value::Object(_)) => continue,
            ("description", Value::String(text)) => text.replace('\n', " ").into(),
            ("type", Value::Array(_)) => each().next().cloned().unwrap_or_default(),
            ("items" | "additionalProperties", Value::Object(_)) => simplify(value, components),
            ("properties", _) => entries(value)
                .map(|(key, property)| (key.clone(), simplify(property, components)))
                .collect(),
            ("oneOf", _) if each().count() > 1 => {
                each().map(|one| simplify(one, components)).collect()
            }
            ("oneOf" | "allOf", _) => {
                let resolve =
                    |one| if keyword == "allOf" { resolved(one, components) } else { one };
                inherited.extend(each().map(|one| simplify(resolve(one), components)));
                continue;
            }
            ("$ref", _) if has_keys(resolved(schema, components)) => {
                format!("#/$defs/{}", referenced(schema).unwrap_or_default()).into()
            }
            ("$ref", _) => {
                inherited.push(simplify(resolved(schema, components), components));
                continue;
            }
            _ => value.clone(),
        };
        simple.insert(keyword.clone(), value);
    }
    inherited.iter().for_each(|base| inherit(&mut simple, base));
    simple.into()
}

/// Adds what `base` says and `schema` does not, and joins their keys.
fn inherit(schema: &mut Map<String, Value>, base: &Value) {
    for (keyword, value) in entries(base) {
        match (keyword.as_str(), schema.get_mut(keyword)) {
            ("properties", Some(Value::Object(own))) => inherit(own, value),
            ("required", Some(Value::Array(own))) => own.extend(items(value).cloned()),
            (_, Some(_)) => {}
            (_, None) => drop(schema.insert(keyword.clone(), value.clone())),
        }
    }
}

fn has_keys(schema: &Value) -> bool {
    schema.get("properties").or(schema.get("allOf")).is_some()
}

fn resolved<'a>(schema: &'a Value, components: &'a Value) -> &'a Value {
    referenced(schema).map_or(schema, |name| &components[name])
}

/// The name of the object that a value of `schema` is, may be, or is a list of.
pub(super) fn object_name(schema: &Value) -> Option<&str> {
    let alternative = || items(&schema["oneOf"]).find_map(referenced);
    referenced(schema).or(referenced(&schema["items"])).or_else(alternative)
}

fn referenced(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.rsplit('/').next()
}

/// The table of the keys of `object`, the required ones first.
pub(super) fn keys(object: &Value, links: &Links) -> String {
    let is_required = |key: &str| items(&object["required"]).any(|required| required == key);
    let mut properties: Vec<_> = entries(&object["properties"]).collect();
    properties.sort_by_key(|(key, _)| (!is_required(key), *key));
    let row = |(key, schema): (&String, &Value)| {
        let description = description(schema);
        let default = schema.get("default").map(|it| code(it.to_string().replace("\",", "\", ")));
        let (default, description) = match default {
            _ if is_required(key) => ("required".to_owned(), description),
            Some(long) if long.len() > DEFAULT_CHARS_MAX => {
                (String::new(), format!("{description} Default: {long}."))
            }
            default => (default.unwrap_or_default(), description),
        };
        [code(key), type_of(schema, links), default, description]
    };
    let rows: Vec<_> = properties.into_iter().map(row).collect();
    table(["key", "type", "default", "description"], &rows)
}

/// The description of a key, followed by those of its choices.
fn description(schema: &Value) -> String {
    let choices = items(&schema["oneOf"]).filter(|one| one["description"].is_string());
    let choices = choices.filter(|one| referenced(one).is_none()).map(|one| {
        let word = one["enum"].get(0).unwrap_or(&one["required"][0]);
        let name = word.as_str().map_or_else(|| format!("As {}", text(&one["type"])), code);
        format!(" {name}: {}", text(&one["description"]))
    });
    let names = items(&schema["oneOf"]).flat_map(|one| items(&one["examples"]));
    let names = names.map(|name| code(text(name))).collect::<Vec<_>>().join(", ");
    let names = if names.is_empty() { names } else { format!(" Built-in names: {names}.") };
    sentence(text(&schema["description"])) + &choices.collect::<String>() + &names
}

/// The type in words, with its bounds.
pub(super) fn type_of(schema: &Value, links: &Links) -> String {
    if let Some(name) = referenced(schema) {
        return links.get(name).cloned().unwrap_or_else(|| code(name));
    }
    let choices = items(&schema["enum"]).map(code);
    let choices = choices.chain(items(&schema["oneOf"]).map(|one| type_of(one, links)));
    let choices: Vec<_> = choices.collect();
    match text(&schema["type"]) {
        _ if !choices.is_empty() => choices.join(" or "),
        "array" => {
            let length = bounds(schema, "minItems", "maxItems", " items");
            format!("list of {}{length}", type_of(&schema["items"], links))
        }
        "object" if has_keys(schema) => {
            let keys = entries(&schema["properties"]).map(|(key, _)| format!("{key} = …"));
            code(format!("{{ {} }}", keys.collect::<Vec<_>>().join(", ")))
        }
        "object" if schema["additionalProperties"]["type"].is_string() => {
            format!("map of {}", type_of(&schema["additionalProperties"], links))
        }
        "string" => format!("string{}", bounds(schema, "minLength", "maxLength", " bytes")),
        "" => "any".to_owned(),
        other => format!("{other}{}", bounds(schema, "minimum", "maximum", "")),
    }
}

fn bounds(schema: &Value, min: &str, max: &str, unit: &str) -> String {
    match (schema.get(min), schema.get(max)) {
        (Some(min), Some(max)) if min == max => format!(" (exactly {min})"),
        (Some(min), Some(max)) => format!(" ({min} to {max}{unit})"),
        (None, Some(max)) => format!(" (up to {max}{unit})"),
        (Some(min), None) if *min != json!(0) => format!(" (at least {min})"),
        _ => String::new(),
    }
}

pub(super) fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

pub(super) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

pub(super) fn text(string: &Value) -> &str {
    string.as_str().unwrap_or_default()
}
