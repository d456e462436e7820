//! Reads a shape from JSON as clients send it: numbers and flags may be text, what is empty is not
//! set, and a `Quantity` must count its `Items`.

use std::cell::RefCell;
use std::fmt::Display;
use std::sync::LazyLock;

use model::redact;
use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Deserializer, IntoDeserializer, Visitor};
use serde::forward_to_deserialize_any;
use serde_json::{Map, Value};

use crate::error::Error;

/// The shape in `value`, and the paths of the members that are set, but that it does not have.
pub(crate) fn read<T: DeserializeOwned>(value: &Value) -> Result<(T, Vec<String>), Error> {
    let unknown = RefCell::default();
    let reader = Reader { value, path: String::new(), unknown: &unknown, is_record: false };
    let shape = T::deserialize(reader).map_err(|ReadError { error, path }| match path {
        Some(path) if !path.is_empty() => {
            let message = redact::parse_error(&path, &error.message);
            Error::new(error.code, format!("{path}: {message}"))
        }
        _ => error,
    })?;
    Ok((shape, unknown.into_inner()))
}

/// The shape in the JSON of a record. It has the reader of requests, so that each shape is compiled
/// for one deserializer only.
pub(crate) fn read_record<T: DeserializeOwned>(json: &str) -> Option<T> {
    let value = &serde_json::from_str(json).ok()?;
    let unknown = &RefCell::default();
    T::deserialize(Reader { value, path: String::new(), unknown, is_record: true }).ok()
}

#[derive(Debug, thiserror::Error)]
#[error("{error}")]
struct ReadError {
    error: Error,
    path: Option<String>,
}

impl serde::de::Error for ReadError {
    fn custom<T: Display>(message: T) -> ReadError {
        ReadError { error: Error::invalid(message), path: None }
    }
}

struct Reader<'a> {
    value: &'a Value,
    path: String,
    unknown: &'a RefCell<Vec<String>>,
    /// Whether Shoal has written the JSON. Then an empty text is a value.
    is_record: bool,
}

impl<'a> Reader<'a> {
    fn child(&self, value: &'a Value, step: impl Display) -> Reader<'a> {
        let path = format!("{}{step}", self.path).trim_start_matches('.').to_owned();
        Reader { value, path, unknown: self.unknown, is_record: self.is_record }
    }

    /// Gives an error the path of the innermost value.
    fn locate<T>(&self, result: Result<T, ReadError>) -> Result<T, ReadError> {
        result.map_err(|it| ReadError { path: it.path.or_else(|| Some(self.path.clone())), ..it })
    }

    fn members<'de, V: Visitor<'de>>(
        &self,
        members: &'a Map<String, Value>,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        let count = members.get("Items").and_then(Value::as_array).map_or(0, Vec::len);
        if members.get("Quantity").is_some_and(|given| scalar(given) != count) {
            let message = format!("Quantity must be {count}, the number of Items");
            let error = Error::new("InconsistentQuantities", message);
            return Err(ReadError { error, path: None });
        }
        let has_value = |it: &Value| !it.is_null() && (self.is_record || it != "");
        let set = members.iter().filter(|(key, it)| *key != "Quantity" && has_value(it));
        let set = set.map(|(key, value)| (key.as_str(), self.child(value, format_args!(".{key}"))));
        visitor.visit_map(MapDeserializer::new(set))
    }
}

macro_rules! scalars {
    ($($method:ident)+) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
            self.locate(scalar(self.value).$method(visitor).map_err(serde::de::Error::custom))
        })+
    };
}

impl<'de> Deserializer<'de> for Reader<'_> {
    type Error = ReadError;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        // `Value`'s own deserializer would compile the readers of all nested shapes again.
        let plain = |read: serde_json::Result<V::Value>| -> Result<V::Value, ReadError> {
            read.map_err(serde::de::Error::custom)
        };
        self.locate(match self.value {
            Value::Object(members) => self.members(members, visitor),
            Value::Array(items) => {
                let items = items.iter().enumerate();
                let items = items.map(|(at, item)| self.child(item, format_args!("[{at}]")));
                visitor.visit_seq(SeqDeserializer::new(items))
            }
            Value::Null => plain(visitor.visit_unit()),
            Value::Bool(flag) => plain(visitor.visit_bool(*flag)),
            Value::Number(number) => plain(number.deserialize_any(visitor)),
            Value::String(text) => plain(visitor.visit_str(text)),
        })
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_some(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        static EMPTY: LazyLock<Map<String, Value>> = LazyLock::new(Map::new);
        self.locate(match self.value {
            Value::Object(members) => self.members(members, visitor),
            Value::String(text) if text.trim().is_empty() => self.members(&EMPTY, visitor),
            _ => Err(serde::de::Error::custom("expected a structure")),
        })
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.locate(visitor.visit_enum(self.value.as_str().unwrap_or_default().into_deserializer()))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if is_set(self.value) {
            self.unknown.borrow_mut().push(self.path);
        }
        visitor.visit_unit()
    }

    scalars!(deserialize_bool deserialize_u16 deserialize_u32 deserialize_u64 deserialize_f64);

    forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 f32 char str string bytes byte_buf unit unit_struct newtype_struct seq
        tuple tuple_struct map identifier
    }
}

impl<'de> IntoDeserializer<'de, ReadError> for Reader<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

/// The number or flag that `value` spells, or else itself.
fn scalar(value: &Value) -> Value {
    let spelled = value.as_str().and_then(|text| serde_json::from_str::<Value>(text).ok());
    spelled.filter(|it| it.is_number() || it.is_boolean()).unwrap_or_else(|| value.clone())
}

fn is_set(value: &Value) -> bool {
    match scalar(value) {
        Value::Object(members) => members.values().any(is_set),
        Value::Array(items) => !items.is_empty(),
        Value::String(text) => !text.trim().is_empty(),
        plain => !plain.is_null() && plain != false && plain != 0,
    }
}
