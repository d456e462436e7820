//! JSON bodies: members are encrypted at any depth. Beside an encrypted member `cvv`, a member
//! `cvv_encrypted` says with which key and when.
//!
//! Other values are copied as they were written, since parsing could change large numbers.

use std::fmt;

use model::limits::access::ENCRYPTED_DEPTH_MAX;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use serde_json::value::RawValue;

use super::{Sealer, Unencryptable};

const MARK: &str = "_encrypted";

/// `body` with its members encrypted.
pub(super) fn sealed(sealer: &mut Sealer<'_>, body: &[u8]) -> Result<Vec<u8>, Unencryptable> {
    let whole: &RawValue = serde_json::from_slice(body).map_err(|_| Unencryptable::Malformed)?;
    let mut written = String::with_capacity(body.len());
    value(sealer, whole, ENCRYPTED_DEPTH_MAX, &mut written)?;
    Ok(written.into_bytes())
}

/// The names and values of all members of `value` that are text.
pub(super) fn texts(value: &Value) -> Vec<(String, String)> {
    match value {
        Value::Object(members) => {
            let member = |(name, value): (&String, &Value)| match value {
                Value::String(text) => vec![(name.clone(), text.clone())],
                other => texts(other),
            };
            members.iter().flat_map(member).collect()
        }
        Value::Array(elements) => elements.iter().flat_map(texts).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    }
}

fn value(
    sealer: &mut Sealer<'_>,
    given: &RawValue,
    depth: usize,
    written: &mut String,
) -> Result<(), Unencryptable> {
    let depth = depth.checked_sub(1).ok_or(Unencryptable::Malformed);
    match given.get().as_bytes().first() {
        Some(b'{') => {
            let Members(members) = read(given)?;
            list(('{', '}'), members, written, |(name, member), written| {
                self::member(sealer, &name, member, depth?, written)
            })
        }
        Some(b'[') => {
            let elements: Vec<&RawValue> = read(given)?;
            list(('[', ']'), elements, written, |element, written| {
                value(sealer, element, depth?, written)
            })
        }
        Some(_) | None => {
            written.push_str(given.get());
            Ok(())
        }
    }
}

fn member(
    sealer: &mut Sealer<'_>,
    name: &str,
    given: &RawValue,
    depth: usize,
    written: &mut String,
) -> Result<(), Unencryptable> {
    // A viewer's own statement about the encryption would contradict ours.
    if name.strip_suffix(MARK).is_some_and(|name| sealer.covers(name.as_bytes())) {
        return Err(Unencryptable::Malformed);
    }
    let quoted = |text: &str| Value::from(text).to_string();
    written.push_str(&quoted(name));
    written.push(':');
    if given.get() == "null" || !sealer.covers(name.as_bytes()) {
        return value(sealer, given, depth, written);
    }
    let text: Option<String> = serde_json::from_str(given.get()).ok();
    let text = text.as_deref().unwrap_or(given.get());
    let sealed = sealer.seal(text.as_bytes())?;
    let (mark, key) = (quoted(&format!("{name}{MARK}")), &sealer.encryption.public_key);
    let now = sealer.now;
    written.push_str(&format!(
        r#""{sealed}",{mark}:{{"algorithm":"RSA-OAEP","key_id":"{key}","timestamp":{now}}}"#
    ));
    Ok(())
}

fn list<T>(
    (begin, end): (char, char),
    items: Vec<T>,
    written: &mut String,
    mut write: impl FnMut(T, &mut String) -> Result<(), Unencryptable>,
) -> Result<(), Unencryptable> {
    written.push(begin);
    for (at, item) in items.into_iter().enumerate() {
        if at > 0 {
            written.push(',');
        }
        write(item, written)?;
    }
    written.push(end);
    Ok(())
}

fn read<'a, T: Deserialize<'a>>(given: &'a RawValue) -> Result<T, Unencryptable> {
    serde_json::from_str(given.get()).map_err(|_| Unencryptable::Malformed)
}

/// The members of an object in their order; names may repeat.
struct Members<'a>(Vec<(String, &'a RawValue)>);

impl<'de: 'a, 'a> Deserialize<'de> for Members<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Object;

        impl<'de> Visitor<'de> for Object {
            type Value = Members<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Members<'de>, A::Error> {
                let mut members = Vec::new();
                while let Some(member) = map.next_entry()? {
                    members.push(member);
                }
                Ok(Members(members))
            }
        }

        deserializer.deserialize_map(Object)
    }
}

#[cfg(test)]
mod tests {
    use model::FormType;
    use proptest::prelude::*;

    use super::super::tests::sealed;
    use super::*;

    #[test]
    fn members_are_encrypted_at_any_depth_and_others_copied() {
        let mark = |name| {
            let about = r#"{"algorithm":"RSA-OAEP","key_id":"payments-2026","timestamp":7}"#;
            format!(r#""{name}_encrypted":{about}"#)
        };
        for (body, expect) in [
            ("1.10", "1.10".to_owned()),
            (r#" {"a" : 1e999, "a":"\u00e4"} "#, r#"{"a":1e999,"a":"\u00e4"}"#.into()),
            (r#"{"cvv":"12"}"#, format!(r#"{{"cvv":"KDEyKQ==",{}}}"#, mark("cvv"))),
            (r#"{"c\u0076v":"1\u0032"}"#, format!(r#"{{"cvv":"KDEyKQ==",{}}}"#, mark("cvv"))),
            (
                r#"[{"b":[{"cvv":12}]}]"#,
                format!(r#"[{{"b":[{{"cvv":"KDEyKQ==",{}}}]}}]"#, mark("cvv")),
            ),
            (
                r#"{"card_a":{"b":1},"cvv":null}"#,
                format!(r#"{{"card_a":"KHsiYiI6MX0p",{},"cvv":null}}"#, mark("card_a")),
            ),
        ] {
            assert_eq!(sealed(FormType::Json, body), Ok(expect), "{body}");
        }
    }

    #[test]
    fn what_cannot_be_read_is_refused() {
        let nested = |depth: usize| format!("{}1{}", "[".repeat(depth), "]".repeat(depth));
        assert!(sealed(FormType::Json, &nested(ENCRYPTED_DEPTH_MAX)).is_ok());
        for bad in [
            "",
            "{",
            r#"{"cvv":1"#,
            r#"{"cvv":1} {}"#,
            r#"{"cvv_encrypted":1}"#,
            &nested(ENCRYPTED_DEPTH_MAX + 1),
            &nested(100_000),
        ] {
            assert_eq!(sealed(FormType::Json, bad), Err(Unencryptable::Malformed), "{bad:.60}");
        }
    }

    proptest! {
        #[test]
        fn no_body_keeps_a_member_in_clear_text(
            body in r#"(\{|\}|\[|\]|,|:|"cvv":"123"|"a"|1){0,12}"#,
        ) {
            if let Ok(found) = sealed(FormType::Json, &body) {
                prop_assert!(!found.contains("123"), "{found}");
            }
        }
    }
}
