//! What became of a call.

use std::fmt;
use std::time::Duration;

use policy::function::FieldSelection;

/// A finished call.
#[derive(Debug)]
pub struct Done {
    /// What the function returned, as JSON.
    pub result: Result<String, Failure>,
    /// What the result depends on.
    pub(crate) needs: Needs,
    /// What it wrote with `console.log`.
    pub lines: Vec<String>,
    /// The processor time that it needed.
    pub time: Duration,
}

/// What the result of a call depends on, besides the function and what the event is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    /// Nothing.
    Nothing,
    /// The request, with these of its headers and cookies.
    Request(Vec<FieldSelection>),
    /// The call: its time, its viewer, chance, or a store. Or it has failed.
    Call,
}

impl Needs {
    /// Those that the environment has put before the result of a call that has read `fields`.
    pub(crate) fn of(said: &str, fields: Vec<FieldSelection>) -> Needs {
        match said.as_bytes().first() {
            Some(b'0') => Needs::Nothing,
            Some(b'1') => Needs::Request(fields),
            Some(_) | None => Needs::Call,
        }
    }
}

impl Done {
    /// A function that could not be called.
    pub(crate) fn refused(failure: Failure) -> Done {
        let (lines, time) = (Vec::new(), Duration::ZERO);
        Done { result: Err(failure), needs: Needs::Call, lines, time }
    }
}

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The function threw an error, or cannot be compiled.
    Thrown {
        /// The error.
        message: String,
        /// The line on which it happened, if that is known.
        line: Option<u32>,
    },
    /// It needed more processor time than it may.
    Slow,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::Thrown { message, line: Some(line) } => write!(f, "line {line}: {message}"),
            Failure::Thrown { message, line: None } => f.write_str(message),
            Failure::Slow => f.write_str("it needs more than 2 ms of CPU time"),
        }
    }
}
