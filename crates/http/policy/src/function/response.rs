//! Responses as functions see them.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use http::header::{CONTENT_LENGTH, SET_COOKIE};
use http::{HeaderMap, HeaderValue, StatusCode};
use serde::{Deserialize, Serialize};

use crate::function::table::{One, Table};
use crate::function::{Flaw, fields};

/// Fields that a function may not change.
const READ_ONLY: [&str; 3] = ["warning", "via", "transfer-encoding"];

/// A response, as a function gets and returns it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FunctionResponse {
    #[serde(default)]
    status_code: u16,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    status_description: Option<String>,
    #[serde(default)]
    headers: Table,
    #[serde(default)]
    cookies: Table,
    #[serde(default, skip_serializing)]
    body: Option<Content>,
}

/// A body that a function has written.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
enum Content {
    Text(String),
    Encoded {
        #[serde(default)]
        encoding: String,
        #[serde(default)]
        data: String,
    },
}

/// What a function has made of a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnsweredNow {
    /// The status.
    pub status: StatusCode,
    /// The header fields.
    pub headers: HeaderMap,
    /// Another body, if the function has written one.
    pub body: Option<Vec<u8>>,
}

impl FunctionResponse {
    /// The response as JSON.
    pub fn to_text(&self) -> String {
        serde_json::to_string(self).expect("texts in tables are JSON")
    }

    /// The response with these `headers`.
    pub fn of(status: StatusCode, headers: &HeaderMap) -> FunctionResponse {
        let mut response = FunctionResponse {
            status_code: status.as_u16(),
            status_description: status.canonical_reason().map(str::to_owned),
            ..FunctionResponse::default()
        };
        fields::show(headers, &|name| name != SET_COOKIE, &mut response.headers);
        for cookie in headers.get_all(SET_COOKIE) {
            let One { value, .. } = fields::text(cookie);
            let (pair, attributes) = value.split_once(';').unwrap_or((&value, ""));
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let attributes = Some(attributes.trim().to_owned()).filter(|some| !some.is_empty());
            response.cookies.add(name.trim(), One { value: value.to_owned(), attributes });
        }
        response
    }

    /// What a function has made of this response, which had these `headers`. A response that a
    /// function has written itself is a change of an empty one.
    pub fn changed(
        &self,
        now: &FunctionResponse,
        headers: &HeaderMap,
    ) -> Result<AnsweredNow, Flaw> {
        let status = StatusCode::from_u16(now.status_code).ok();
        let status = status.filter(|status| *status >= StatusCode::OK);
        let invalid = || Flaw::Invalid(format!("the status {}", now.status_code));
        let status = status.ok_or_else(invalid)?;
        let mut next = fields::changed(headers, (&self.headers, &now.headers), &READ_ONLY)?;
        if now.cookies != self.cookies {
            next.remove(SET_COOKIE);
            for (name, One { value, attributes }) in now.cookies.values(&self.cookies) {
                let attributes = attributes.map_or(String::new(), |some| format!("; {some}"));
                let cookie =
                    HeaderValue::try_from(format!("{name}={value}{attributes}").into_bytes());
                let invalid = |_| Flaw::Invalid(format!("the cookie {name}"));
                next.append(SET_COOKIE, cookie.map_err(invalid)?);
            }
        }
        // The length is that of the body, whatever the function says.
        next.remove(CONTENT_LENGTH);
        let body = now.body.as_ref().map(Content::bytes).transpose()?;
        if body.is_none()
            && let Some(length) = headers.get(CONTENT_LENGTH)
        {
            next.insert(CONTENT_LENGTH, length.clone());
        }
        Ok(AnsweredNow { status, headers: next, body })
    }
}

impl Content {
    fn bytes(&self) -> Result<Vec<u8>, Flaw> {
        match self {
            Content::Text(text) => Ok(text.clone().into_bytes()),
            Content::Encoded { encoding, data } if encoding == "base64" => {
                let invalid = |_| Flaw::Invalid("a body that is not base64".into());
                BASE64_STANDARD.decode(data).map_err(invalid)
            }
            Content::Encoded { data, .. } => Ok(data.clone().into_bytes()),
        }
    }
}
