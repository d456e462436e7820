//! The error behind exit code 2: a command has changed the mesh, or may have, and did not finish.

use std::fmt;
use std::process::ExitCode;

use serde_json::{Map, Value};
use terminal::output::{self, BAD, paint};

/// A command that can neither report success nor that nothing changed.
#[derive(Debug)]
pub(crate) struct Unfinished {
    pub(crate) stage: Stage,
    /// What happened.
    pub(crate) reason: String,
    /// The idempotency key for a retry. `None` if the node is too old to take one.
    pub(crate) key: Option<String>,
}

/// How far an unfinished command has come.
#[derive(Debug)]
pub(crate) enum Stage {
    /// It may or may not be in the log.
    Unknown,
    /// It is in the log, but has not reached all nodes in time. Has the node's answer.
    Committed(Value),
    /// One step took effect, and a later one failed. Has the node's answer, or null.
    Partial(Value),
}

impl Unfinished {
    /// Prints the error, and returns the exit code.
    pub(crate) fn report(&self, as_json: bool) -> ExitCode {
        let (code, label) = match self.stage {
            Stage::Unknown => ("outcome-unknown", "unknown"),
            Stage::Committed(_) => ("wait-timeout", "not finished"),
            Stage::Partial(_) => ("partly-applied", "partly applied"),
        };
        if as_json {
            let mut json = match &self.stage {
                Stage::Committed(Value::Object(answer)) | Stage::Partial(Value::Object(answer)) => {
                    answer.clone()
                }
                _ => Map::new(),
            };
            json.insert("error".into(), self.reason.as_str().into());
            json.insert("code".into(), code.into());
            json.insert("idempotency_key".into(), self.key.as_deref().into());
            output::json(Value::Object(json));
        } else {
            output::note(format!("{}: {}\n  {self}", paint(BAD, label), self.next_step()));
        }
        ExitCode::from(2)
    }

    fn next_step(&self) -> String {
        match &self.key {
            Some(key) => format!("retry with the same key: --idempotency-key {key}"),
            None => "the node is too old for idempotency keys: check before you retry".into(),
        }
    }
}

impl fmt::Display for Unfinished {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Unfinished {}
