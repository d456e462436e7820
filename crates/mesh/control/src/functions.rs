//! Functions of sites, and the key-value stores that they read.
//!
//! A function is changed in its development stage. Edges run the copy that was published last.

use std::sync::Arc;

use imbl::OrdMap;
use model::limits::functions::{KEY_BYTES_MAX, STORE_BYTES_MAX, VALUE_BYTES_MAX};
use model::{DefinitionName, FunctionCode, FunctionStages, LogPosition};
use serde::{Deserialize, Serialize};

use crate::maps;
use crate::refusal::Refusal;

/// The code of a function at one time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Function {
    /// Its name.
    pub name: DefinitionName,
    /// Its code, JavaScript.
    pub code: String,
    /// The key-value store that it reads.
    pub store: Option<DefinitionName>,
    /// The position in the log at which this code was written.
    pub version: LogPosition,
}

/// The two stages of a function.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stages {
    /// What was written last.
    pub development: Arc<Function>,
    /// What edges run, once it was published.
    pub live: Option<Arc<Function>>,
}

impl Function {
    pub(crate) fn code(&self) -> FunctionCode {
        FunctionCode { code: self.code.clone(), store: self.store.clone() }
    }
}

impl Stages {
    /// The function as a resource.
    pub fn document(&self) -> FunctionStages {
        FunctionStages {
            name: self.development.name.clone(),
            development: self.development.code(),
            live: self.live.as_deref().map(Function::code),
        }
    }
}

/// A change of functions or of what they read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// New code for the development stage.
    Put {
        /// The function's name.
        name: DefinitionName,
        /// Its code.
        code: String,
        /// The key-value store that it reads.
        store: Option<DefinitionName>,
    },
    /// Edges run the code of the development stage.
    Publish {
        /// The function's name.
        name: DefinitionName,
        /// The version to publish. If there is another one by now, the command is refused.
        version: LogPosition,
    },
    /// Values of a store are set or removed. The store is created if it does not exist.
    Store {
        /// The store's name.
        store: DefinitionName,
        /// Keys and their new values; none removes a key.
        values: Vec<(String, Option<String>)>,
        /// The date, in seconds since 1970.
        date: u64,
    },
}

/// The content of a key-value store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Values {
    /// When it was created, in seconds since 1970.
    pub created: u64,
    /// When it was changed last, in seconds since 1970.
    pub updated: u64,
    /// The bytes of all keys and values.
    pub bytes: u64,
    #[serde(deserialize_with = "maps::read")]
    values: OrdMap<String, String>,
}

impl Values {
    pub(crate) fn empty(date: u64) -> Values {
        Values { created: date, updated: date, ..Values::default() }
    }

    /// The value of `key`.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    /// All keys with their values, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// The number of keys.
    pub fn len(&self) -> usize {
        self.values.len()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The same after some values were set or removed.
    pub(crate) fn with(
        &self,
        changes: &[(String, Option<String>)],
        date: u64,
    ) -> Result<Values, Refusal> {
        let mut next = Values { updated: date, ..self.clone() };
        if next.created == 0 {
            next.created = date;
        }
        for (key, value) in changes {
            if !(1..=KEY_BYTES_MAX).contains(&key.len()) {
                let given: String = key.chars().take(40).collect();
                return too_large(&given, "a key has 1 to 512 bytes".into());
            }
            let old = match value {
                Some(value) if value.len() > VALUE_BYTES_MAX => {
                    return too_large(
                        key,
                        format!("{} bytes, expected at most 1,024", value.len()),
                    );
                }
                Some(value) => next.values.insert(key.clone(), value.clone()),
                None => next.values.remove(key),
            };
            next.bytes += value.as_ref().map_or(0, |value| key.len() + value.len()) as u64;
            next.bytes -= old.map_or(0, |old| key.len() + old.len()) as u64;
        }
        match next.bytes > STORE_BYTES_MAX as u64 {
            true => too_large("store", "it would have more than 5 MB".into()),
            false => Ok(next),
        }
    }
}

fn too_large<T>(key: &str, problem: String) -> Result<T, Refusal> {
    Err(Refusal::Misfit { key: key.to_owned(), problem })
}
