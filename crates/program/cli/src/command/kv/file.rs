//! The file of `shoal kv import`, checked as a whole before anything is sent.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, anyhow, bail, ensure};
use model::limits::functions::{KEY_BYTES_MAX, STORE_BYTES_MAX, VALUE_BYTES_MAX};
use model::redact::parse_error;
use serde::Deserialize;

/// A full store with JSON's quotes, escapes and indentation.
const FILE_BYTES_MAX: usize = 16 * STORE_BYTES_MAX;
const EXPECTED: &str =
    r#"expected {"data": [{"key": "a", "value": "b"}]} or {"values": {"a": "b"}}"#;

#[derive(Deserialize)]
struct File {
    /// As CloudFront imports it, and as its API lists keys.
    #[serde(alias = "Data", alias = "Items")]
    data: Option<Vec<Pair>>,
    /// As `shoal kv get --json` prints it.
    #[serde(alias = "Values")]
    values: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
struct Pair {
    #[serde(alias = "Key")]
    key: String,
    #[serde(alias = "Value")]
    value: String,
}

/// The keys and values in `file`.
pub(super) fn read(file: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    let json = text::read_or_stdin(file, FILE_BYTES_MAX)?;
    parse(&json).with_context(|| file.display().to_string())
}

fn parse(json: &str) -> anyhow::Result<BTreeMap<String, String>> {
    // serde would take an array for the fields of `File`.
    ensure!(json.trim_start().starts_with('{'), EXPECTED);
    let hide = |error: serde_json::Error| anyhow!(parse_error("values", &error.to_string()));
    let File { data, values } = serde_json::from_str(json).map_err(hide).context(EXPECTED)?;
    ensure!(data.is_some() || values.is_some(), EXPECTED);
    let mut values = values.unwrap_or_default();
    for (at, Pair { key, value }) in data.into_iter().flatten().enumerate() {
        if values.get(&key).is_some_and(|earlier| *earlier != value) {
            bail!("data[{at}]: the key {key:?} already has another value: remove one");
        }
        values.insert(key, value);
    }
    for (key, value) in &values {
        ensure!(
            (1..=KEY_BYTES_MAX).contains(&key.len()) && value.len() <= VALUE_BYTES_MAX,
            "\"{key:.60}\": expected a key of 1 to {KEY_BYTES_MAX} bytes and a value of at most \
             {VALUE_BYTES_MAX}, found {} and {}",
            key.len(),
            value.len()
        );
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use manage::view::StoreContent;

    use super::*;

    #[test]
    fn every_form_gives_the_same_values() {
        let values = BTreeMap::from([("/a b".to_owned(), "x y".to_owned())]);
        let printed = serde_json::to_string(&StoreContent { values: values.clone() }).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        for json in [
            &printed,
            r#"{"data": [{"key": "/a b", "value": "x y"}, {"key": "/a b", "value": "x y"}]}"#,
            r#"{"Items": [{"Key": "/a b", "Value": "x y"}]}"#,
        ] {
            std::fs::write(&file, format!("\u{feff}\r\n{json}\r\n")).unwrap();
            assert_eq!(read(file.path()).unwrap(), values, "{json}");
        }
    }

    #[test]
    fn errors_name_the_place_and_the_cause() {
        let twice = r#"{"data": [{"key": "a", "value": "1"}, {"key": "a", "value": "2"}]}"#;
        let long = format!(r#"{{"values": {{"a": "{}"}}}}"#, "x".repeat(VALUE_BYTES_MAX + 1));
        for (json, words) in [
            ("", EXPECTED),
            ("[[], {}]", EXPECTED),
            (r#"{"a": "b"}"#, EXPECTED),
            ("{\"values\":\n{\"a\": 1}}", "expected a string at line 2"),
            (twice, r#"data[1]: the key "a" already has another value"#),
            (r#"{"values": {"": "b"}}"#, "found 0 and 1"),
            (&long, "found 1 and 1025"),
        ] {
            let error = format!("{:#}", parse(json).unwrap_err());
            assert!(error.contains(words), "{json}: {error}");
        }
    }
}
