//! The error of a document whose keys are each valid, but do not fit together or exceed a limit.

use std::fmt;

/// A key of a distribution whose value contradicts other keys or is out of range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misfit {
    /// The key, as a path: `origins[1].id`.
    pub key: String,
    /// What was found and what was expected.
    pub problem: String,
}

impl Misfit {
    /// The same for a document that stands at `path` in a larger one.
    pub fn within(self, path: &str) -> Misfit {
        Misfit { key: format!("{path}.{}", self.key), ..self }
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.problem)
    }
}

impl std::error::Error for Misfit {}
