//! The errors that the OpenAPI document lists for each route: those with their own status that
//! callers can act on, and the rest.
//!
//! There is one list for reading routes and one for commands, so that all routes document them in
//! the same way.

use std::collections::BTreeMap;

use utoipa::IntoResponses;
use utoipa::openapi::{Content, Ref, RefOr, Response, ResponseBuilder};

use crate::problem::PROBLEM_TYPE;

/// The errors of a route that only reads.
pub(crate) struct ReadProblems;

/// The errors of a route that reads from the leader.
pub(crate) struct ReachProblems;

/// The errors of a route that submits a command.
pub(crate) struct WriteProblems;

/// The errors of a route that reloads or restarts the node.
pub(crate) struct ProcessProblems;

const REST: (&str, &str) = ("default", "An error: `type` says which");

impl IntoResponses for ReadProblems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        [REST].map(problem).into()
    }
}

impl IntoResponses for ReachProblems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let listed = [
            ("404", "This node's log does not have the purge: not yet, or no longer"),
            ("503", "The purge is in the log, but the leader does not answer: ask again"),
            REST,
        ];
        listed.map(problem).into()
    }
}

impl IntoResponses for WriteProblems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let listed = [
            ("400", "Malformed: the detail names the key and what was expected"),
            ("404", "It does not exist"),
            ("409", "Refused: nothing changed"),
            (
                "503",
                "The outcome is unknown: repeat the request with the idempotency key in the answer",
            ),
            REST,
        ];
        listed.map(problem).into()
    }
}

impl IntoResponses for ProcessProblems {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        [("409", "The settings have a mistake: nothing changed"), REST].map(problem).into()
    }
}

fn problem((status, described): (&str, &str)) -> (String, RefOr<Response>) {
    let schema = Ref::from_schema_name("Problem");
    let content = Content::new(Some(schema));
    let response = ResponseBuilder::new().description(described).content(PROBLEM_TYPE, content);
    (status.to_owned(), response.build().into())
}
