//! Functions that a site's owner has written: the event that one gets, in CloudFront's form, and
//! what its result means.
//!
//! What a function leaves as it was keeps its bytes. Some fields it does not see, and some it may
//! not change: connections, lengths, and what the CDN says itself.

mod table;
mod fields;
mod querystring;
mod request;
mod request_fields;
mod response;
mod origin;

use http::HeaderMap;
use model::Path;
use serde::{Deserialize, Serialize};

pub use origin::ChosenOrigin;
pub use request::{AskedNow, FunctionRequest};
pub use request_fields::{FieldSelection, RequestFields};
pub use response::{AnsweredNow, FunctionResponse};

/// Where and for whom a function runs.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Occasion {
    /// The host that the viewer asked for.
    pub distribution_domain_name: String,
    /// The name of the distribution.
    pub distribution_id: String,
    /// `viewer-request` or `viewer-response`.
    pub event_type: &'static str,
    /// A number that no other request has.
    pub request_id: String,
}

/// Why the result of a function is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Flaw {
    /// It is neither a request nor a response.
    #[error("it returned neither a request nor a response: {0}")]
    Shape(String),
    /// A field that functions may not set.
    #[error("it set the header {0}, which functions may not set")]
    Forbidden(String),
    /// A field that functions may not change.
    #[error("it changed {0}, which functions may only read")]
    ReadOnly(String),
    /// A value that HTTP does not allow.
    #[error("{0} is not valid in HTTP")]
    Invalid(String),
}

/// What a function has returned.
#[derive(Debug)]
pub enum Returned {
    /// The request, maybe changed.
    Request(FunctionRequest),
    /// A response.
    Response(FunctionResponse),
}

#[derive(Serialize)]
struct Event<'a> {
    version: &'static str,
    context: &'a Occasion,
    viewer: Viewer,
}

#[derive(Serialize)]
struct Viewer {
    ip: String,
}

/// One of the first two, and maybe an origin.
#[derive(Deserialize)]
struct Output {
    #[serde(default)]
    request: Option<FunctionRequest>,
    #[serde(default)]
    response: Option<FunctionResponse>,
    #[serde(default)]
    origin: Option<ChosenOrigin>,
    #[serde(default)]
    unread: request::Unread,
}

/// The event for a function, as JSON, without request and response. Functions seldom look at the
/// rest, and then it need not be read.
pub fn event(occasion: &Occasion, viewer: String) -> String {
    let event = Event { version: "1.0", context: occasion, viewer: Viewer { ip: viewer } };
    serde_json::to_string(&event).expect("texts in tables are JSON")
}

/// Reads the result of a function.
pub fn returned(result: &str) -> Result<(Returned, Option<ChosenOrigin>), Flaw> {
    let output: Output =
        serde_json::from_str(result).map_err(|error| Flaw::Shape(error.to_string()))?;
    let returned = match output {
        Output { response: Some(response), .. } => Returned::Response(response),
        Output { request: Some(mut request), unread, .. } => {
            request.unread = unread;
            Returned::Request(request)
        }
        Output { .. } => return Err(Flaw::Shape("something else".into())),
    };
    Ok((returned, output.origin))
}

/// Checks whether the `result` of a function that got `event` would be accepted.
pub fn verify(event: &str, result: &str) -> Result<(), Flaw> {
    #[derive(Deserialize)]
    struct Given {
        #[serde(default)]
        request: FunctionRequest,
        #[serde(default)]
        response: FunctionResponse,
    }
    let given = serde_json::from_str(event).map_err(|error| Flaw::Shape(error.to_string()))?;
    let Given { request, response } = given;
    let (none, root) = (HeaderMap::new(), Path::parse("/").expect("it is one"));
    match returned(result)?.0 {
        Returned::Request(now) => request.compare(&now, &root, &none).map(drop),
        Returned::Response(now) => response.changed(&now, &none).map(drop),
    }
}

#[cfg(test)]
mod tests;
