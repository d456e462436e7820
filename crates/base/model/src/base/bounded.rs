//! A whole number in a site's or a node's file. Its type has the bounds, from which the parser's
//! message, the JSON Schema and the error for a wrong value are made.
//!
//! The parser accepts numbers outside the bounds, since every node must read each site in the log,
//! even one that it then refuses.

use std::fmt;

use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

use crate::misfit::Misfit;

/// A number that should be from `MIN` to `MAX`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounded<const MIN: u64, const MAX: u64>(u64);

/// A number without an upper bound.
pub type AtLeast<const MIN: u64> = Bounded<MIN, { u64::MAX }>;

/// What the names of these types' schemas begin with.
pub const SCHEMA_PREFIX: &str = "Bounded";

impl<const MIN: u64, const MAX: u64> Bounded<MIN, MAX> {
    /// The value of `key`, if it is within the bounds.
    pub fn checked<T: TryFrom<u64>>(self, key: &str) -> Result<T, Misfit> {
        if let (true, Ok(value)) = ((MIN..=MAX).contains(&self.0), self.0.try_into()) {
            return Ok(value);
        }
        let problem = match MAX {
            u64::MAX => format!("{} given, expected {MIN} or more", self.0),
            _ => format!("{} given, expected {MIN} to {MAX}", self.0),
        };
        Err(Misfit { key: key.to_owned(), problem })
    }

    /// Reads a field of a plain integer type, as `deserialize_with`.
    pub fn read<'de, D: Deserializer<'de>, T: TryFrom<u64>>(reader: D) -> Result<T, D::Error> {
        Self::deserialize(reader)?.narrowed()
    }

    /// The same for an optional field.
    pub fn read_optional<'de, D, T>(reader: D) -> Result<Option<T>, D::Error>
    where
        D: Deserializer<'de>,
        T: TryFrom<u64>,
    {
        Option::<Self>::deserialize(reader)?.map(Self::narrowed).transpose()
    }

    fn narrowed<T: TryFrom<u64>, E: Error>(self) -> Result<T, E> {
        let bounds = Bounds { min: MIN, max: MAX };
        T::try_from(self.0).map_err(|_| E::invalid_value(Unexpected::Unsigned(self.0), &bounds))
    }
}

impl<const MIN: u64, const MAX: u64> From<u64> for Bounded<MIN, MAX> {
    fn from(value: u64) -> Self {
        Bounded(value)
    }
}

impl<'de, const MIN: u64, const MAX: u64> Deserialize<'de> for Bounded<MIN, MAX> {
    fn deserialize<D: Deserializer<'de>>(reader: D) -> Result<Self, D::Error> {
        reader.deserialize_u64(Bounds { min: MIN, max: MAX }).map(Bounded)
    }
}

/// The bounds as values, so that their code is compiled once.
struct Bounds {
    min: u64,
    max: u64,
}

impl Visitor<'_> for Bounds {
    type Value = u64;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.max {
            u64::MAX => write!(f, "a whole number from {}", self.min),
            max => write!(f, "a whole number from {} to {max}", self.min),
        }
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<u64, E> {
        Ok(value)
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<u64, E> {
        u64::try_from(value).map_err(|_| E::invalid_value(Unexpected::Signed(value), &self))
    }
}

#[cfg(feature = "schema")]
mod schema {
    use std::borrow::Cow;

    use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, SchemaFormat, Type};
    use utoipa::openapi::{RefOr, Schema};

    use super::{Bounded, SCHEMA_PREFIX};

    impl<const MIN: u64, const MAX: u64> utoipa::PartialSchema for Bounded<MIN, MAX> {
        fn schema() -> RefOr<Schema> {
            integer(MIN, MAX)
        }
    }

    impl<const MIN: u64, const MAX: u64> utoipa::ToSchema for Bounded<MIN, MAX> {
        fn name() -> Cow<'static, str> {
            format!("{SCHEMA_PREFIX}{MIN}To{MAX}").into()
        }
    }

    fn integer(min: u64, max: u64) -> RefOr<Schema> {
        let format = if max > u32::MAX.into() { KnownFormat::Int64 } else { KnownFormat::Int32 };
        ObjectBuilder::new()
            .schema_type(Type::Integer)
            .format(Some(SchemaFormat::KnownFormat(format)))
            .minimum(Some(min))
            .maximum((max < u64::MAX).then_some(max))
            .into()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    type Attempts = Bounded<1, 3>;

    #[test]
    fn parser_and_error_name_the_bounds() {
        let read = |value: Value| Attempts::read::<_, u8>(value).map_err(|it| it.to_string());
        assert_eq!(read(json!(9)), Ok(9));
        for value in [json!(-1), json!(256), json!(1.5), json!("2")] {
            assert!(read(value).unwrap_err().ends_with("expected a whole number from 1 to 3"));
        }
        assert_eq!([1, 3].map(|it| Attempts::from(it).checked::<u8>("a")), [Ok(1), Ok(3)]);
        let error = Attempts::from(4).checked::<u8>("attempts").unwrap_err();
        assert_eq!(error.to_string(), "attempts: 4 given, expected 1 to 3");
    }
}
