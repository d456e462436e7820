//! A name for a rule that does not depend on its place in the list.

use serde_json::Value;

use super::Rule;
use crate::key::CacheKey;

const SUMMARY_BYTES_MAX: usize = 80;

impl Rule {
    /// Its name, or else its action and conditions: `block if path /admin/*`. Addresses and values
    /// that may be secret are left out, and a hash then tells it from similar rules.
    pub fn stable_label(&self) -> String {
        if let Some(name) = &self.name {
            return name.to_string();
        }
        let rule = serde_json::to_value(self).unwrap_or_default();
        let actions = entries(&rule)
            .map(|(key, _)| key.as_str())
            .filter(|key| !["when", "mode"].contains(key));
        let mut text = Vec::from_iter(actions).join(" ");
        let mut is_partial = false;
        for (at, (key, value)) in entries(&rule["when"]).enumerate() {
            is_partial |= value.is_object() || key == "address";
            let values: Vec<String> = match value {
                _ if key == "address" => Vec::new(),
                Value::Object(named) => named.keys().cloned().collect(),
                Value::Array(all) => all.iter().map(unquoted).collect(),
                one => vec![unquoted(one)],
            };
            text +=
                format!(" {} {key} {}", if at == 0 { "if" } else { "and" }, values.join(" or "))
                    .trim_end();
        }
        if is_partial || text.len() > SUMMARY_BYTES_MAX {
            text.truncate(text.floor_char_boundary(SUMMARY_BYTES_MAX));
            let hash = CacheKey::of(&[rule["when"].to_string().as_bytes()]).ring_point() as u16;
            text += &format!(" #{hash:04x}");
        }
        text
    }
}

fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

fn unquoted(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn label_has_action_and_conditions_but_no_secret() {
        let label = |when| {
            serde_json::from_value::<Rule>(json!({ "block": true, "when": when }))
                .unwrap()
                .stable_label()
        };
        assert_eq!(label(json!({ "path": ["/a/*", "/b"] })), "block if path /a/* or /b");
        let [one, other] = ["one", "other"].map(|key| label(json!({ "header": { "x-key": key } })));
        assert!(one.starts_with("block if header x-key #") && one != other, "{one}");
    }
}
