//! Reads a TOML file by its JSON Schema: one value may stand for a list, and durations, sizes and
//! addresses may be written as people type them.

mod hints;

use std::sync::LazyLock;

use model::{Invalid, duration, listen, size};
use serde_json::Value;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::contents::Unusable;

/// The JSON Schema of a site's file. A test keeps it current.
pub const SITE_SCHEMA: &str = include_str!("../../../../cluster/site.schema.json");

pub(crate) static SITE: LazyLock<Schema> = LazyLock::new(|| Schema::new(SITE_SCHEMA));

/// The keys of a file, and their types.
pub struct Schema(Value);

/// Is called for each value of a file, with its schema and the path of its key.
type Visitor<'v, 'i> = dyn FnMut(&Value, &str, &mut Spanned<DeValue<'i>>) + 'v;

impl Schema {
    /// Parses one of the schemas in `cluster`.
    pub fn new(json: &str) -> Schema {
        Schema(serde_json::from_str(json).expect("a test has written it"))
    }

    /// Replaces each single value that stands for a list by that list.
    pub fn wrap_lists(&self, root: &mut DeTable<'_>) {
        self.visit_table(&self.0, &mut String::new(), root, &mut |node, _, value| {
            // `false` removes a key of a preset.
            let is_single = !matches!(value.get_ref(), DeValue::Array(_) | DeValue::Boolean(_));
            if is_single && type_of(node) == "array" {
                let item = value.clone();
                *value.get_mut() = DeValue::Array([item].into_iter().collect());
            }
        });
    }

    /// Gives fixed words, durations, sizes and addresses the form of their key. The table borrows its
    /// new values from `literals`.
    pub fn convert_units<'i>(
        &self,
        root: &mut DeTable<'i>,
        literals: &'i mut Vec<Option<String>>,
    ) -> Result<(), Unusable> {
        let mut first_error = None;
        self.visit_table(&self.0, &mut String::new(), root, &mut |node, path, value| {
            let word = self.word(node, value.get_ref()).map(Ok);
            let converted = word.or_else(|| convert(node, path, value.get_ref())).transpose();
            literals.push(converted.unwrap_or_else(|invalid| {
                first_error
                    .get_or_insert(Unusable { key: path.to_owned(), problem: invalid.to_string() });
                None
            }));
        });
        let literals: &'i [Option<String>] = literals;
        let mut literals = literals.iter();
        self.visit_table(&self.0, &mut String::new(), root, &mut |_, _, value| {
            if let Some(Some(literal)) = literals.next()
                && let Ok(parsed) = DeValue::parse(literal)
            {
                *value.get_mut() = parsed.into_inner();
            }
        });
        first_error.map_or(Ok(()), Err)
    }

    /// The TOML of the word that `value` is in another case.
    fn word(&self, node: &Value, value: &DeValue<'_>) -> Option<String> {
        let given = value.as_str()?;
        let mut words =
            self.tables(node).into_iter().filter_map(|it| it["enum"].as_array()).flatten();
        let word =
            words.find(|word| word.as_str().is_some_and(|it| it.eq_ignore_ascii_case(given)))?;
        (word != given).then(|| word.to_string())
    }

    fn visit_table<'i>(
        &self,
        node: &Value,
        path: &mut String,
        table: &mut DeTable<'i>,
        visitor: &mut Visitor<'_, 'i>,
    ) {
        for (key, value) in table.iter_mut() {
            let Some(property) = self.property(node, key.get_ref()) else { continue };
            let length = path.len();
            path.extend([if length == 0 { "" } else { "." }, key.get_ref()]);
            self.visit(property, path, value, visitor);
            path.truncate(length);
        }
    }

    fn visit<'i>(
        &self,
        node: &Value,
        path: &mut String,
        value: &mut Spanned<DeValue<'i>>,
        visitor: &mut Visitor<'_, 'i>,
    ) {
        visitor(node, path, value);
        match value.get_mut() {
            DeValue::Table(table) => self.visit_table(node, path, table, visitor),
            DeValue::Array(list) => {
                let has_words = self.tables(&node["items"]).iter().any(|it| it["enum"].is_array());
                let items = list
                    .iter_mut()
                    .enumerate()
                    .filter(|(_, it)| has_words || it.get_ref().is_table());
                for (at, item) in items {
                    let length = path.len();
                    path.push_str(&format!("[{at}]"));
                    self.visit(&node["items"], path, item, visitor);
                    path.truncate(length);
                }
            }
            _ => {}
        }
    }

    /// The keys of the table that `node` describes, or of each table in its list.
    fn properties<'s>(&'s self, node: &'s Value) -> Vec<(&'s str, &'s Value)> {
        let tables = self.tables(node).into_iter().filter_map(|it| it["properties"].as_object());
        tables.flatten().map(|(key, property)| (key.as_str(), property)).collect()
    }

    fn property<'s>(&'s self, node: &'s Value, key: &str) -> Option<&'s Value> {
        self.tables(node).into_iter().find_map(|table| table["properties"].get(key))
    }

    /// `node` and the schemas that it refers to or offers as choices.
    fn tables<'s>(&'s self, node: &'s Value) -> Vec<&'s Value> {
        let target = node["$ref"].as_str().and_then(|it| self.0.pointer(it.strip_prefix('#')?));
        let choices = node["oneOf"].as_array().into_iter().flatten();
        let inner = target.into_iter().chain(node.get("items")).chain(choices);
        [node].into_iter().chain(inner.flat_map(|it| self.tables(it))).collect()
    }

    /// The schema of the key with this path, such as `distribution[0].rules[1].when`.
    fn at(&self, path: &str) -> Option<&Value> {
        let mut keys = path.split('.').filter_map(|part| part.split('[').next());
        keys.try_fold(&self.0, |node, key| match key {
            "" => Some(node),
            key => self.property(node, key),
        })
    }
}

/// The type that is stored. Others that are accepted follow it.
/// Parses a size such as `512M`, or a plain number of GiB, which may have a fraction.
pub fn parse_gib(given: &str) -> Result<f64, Invalid> {
    match given.trim().trim_end_matches(['G', 'g']).parse::<f64>() {
        Ok(gib) if gib.is_finite() => Ok(gib),
        _ => match size::parse(given, size::GIB) {
            Ok(gib) => Ok(gib as f64),
            Err(_) => Ok(size::parse(given, 1)? as f64 / size::GIB as f64),
        },
    }
}

fn type_of(node: &Value) -> &str {
    node["type"].as_str().or_else(|| node["type"][0].as_str()).unwrap_or_default()
}

/// The TOML that `value` stands for at the key `path`, if it needs another form there.
fn convert(node: &Value, path: &str, value: &DeValue<'_>) -> Option<Result<String, Invalid>> {
    let key = path.rsplit('.').next()?;
    let given = match value {
        DeValue::String(text) => text.as_ref(),
        DeValue::Integer(number) if type_of(node) == "string" => number.as_str(),
        _ => return None,
    };
    let quoted = |address| format!("\"{address}\"");
    let number = match (type_of(node), key.rsplit('_').next()?) {
        ("string", "listen") if path == "admin.listen" => {
            return Some(listen::parse_admin(given).map(quoted));
        }
        ("string", "listen") => return Some(listen::parse_public(given).map(quoted)),
        ("string", "per" | "origin") if value.is_integer() => {
            return Some(Ok(format!("\"{given}\"")));
        }
        ("integer", "seconds") => duration::seconds(given),
        ("integer", "ms") => given.parse().or_else(|_| {
            duration::parse(given).map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX))
        }),
        ("integer", "mib") => size::parse(given, size::MIB),
        ("number", "gib") => return Some(parse_gib(given).map(|gib| gib.to_string())),
        ("integer", _) if key.contains("bytes") => size::parse(given, 1),
        _ => return None,
    };
    Some(number.map(|number| number.to_string()))
}
