//! Requests as functions see them.

use http::header::COOKIE;
use http::{HeaderMap, HeaderValue, Method};
use model::Path;
use serde::{Deserialize, Serialize};

use crate::function::querystring::QueryString;
use crate::function::table::Table;
use crate::function::{Flaw, RequestFields, fields};

/// Fields that a function may not change.
const READ_ONLY: [&str; 4] = ["host", "content-length", "transfer-encoding", "via"];

/// A request, as a function gets and returns it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FunctionRequest {
    #[serde(default)]
    method: String,
    #[serde(default)]
    uri: String,
    #[serde(default)]
    querystring: QueryString,
    #[serde(default, skip_serializing)]
    headers: Table,
    #[serde(default, skip_serializing)]
    cookies: Table,
    #[serde(skip)]
    pub(super) unread: Unread,
}

/// The parts of a returned request that its function has not looked at. They stay as they were.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Unread {
    /// All headers but these. Without it, the request has all its headers.
    headers_except: Option<Vec<String>>,
    cookies: bool,
}

/// What a function has made of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AskedNow {
    /// Path and query.
    pub path: Path,
    /// The header fields.
    pub headers: HeaderMap,
}

impl FunctionRequest {
    /// The request for `path`. Its headers and cookies are apart, in [`RequestFields`].
    pub fn of(method: &Method, path: &Path) -> FunctionRequest {
        FunctionRequest {
            method: method.as_str().to_owned(),
            uri: path.without_query().to_owned(),
            querystring: QueryString::parse(path.query().unwrap_or_default()),
            ..FunctionRequest::default()
        }
    }

    /// As JSON, without headers and cookies.
    pub fn to_text(&self) -> String {
        serde_json::to_string(self).expect("texts in tables are JSON")
    }

    /// What a function has made of this request, which was for `path` and had these `fields`.
    pub fn changed(
        mut self,
        now: &FunctionRequest,
        path: &Path,
        fields: &RequestFields,
    ) -> Result<AskedNow, Flaw> {
        let Unread { headers_except, cookies } = &now.unread;
        let was_seen =
            |name: &str| headers_except.as_ref().is_none_or(|all| all.iter().any(|it| it == name));
        self.headers = fields.header_table(&was_seen);
        if !cookies {
            self.cookies = fields.cookie_table();
        }
        self.compare(now, path, &fields.headers)
    }

    /// The same for a request that has the tables which the function has seen.
    pub(super) fn compare(
        &self,
        now: &FunctionRequest,
        path: &Path,
        headers: &HeaderMap,
    ) -> Result<AskedNow, Flaw> {
        if !now.method.is_empty() && now.method != self.method {
            return Err(Flaw::ReadOnly("the method".into()));
        }
        Ok(AskedNow { path: self.path(now, path)?, headers: self.headers(now, headers)? })
    }

    fn path(&self, now: &FunctionRequest, path: &Path) -> Result<Path, Flaw> {
        if now.uri == self.uri && now.querystring == self.querystring {
            return Ok(path.clone());
        }
        let query = now.querystring.to_text(&self.querystring, path.query().unwrap_or_default());
        let joint = if query.is_empty() { "" } else { "?" };
        let is_path = !now.uri.contains('?');
        match Path::parse(&[&now.uri, joint, &query].concat()) {
            Ok(path) if is_path => Ok(path),
            Err(_) if is_path && Path::parse(&now.uri).is_ok() => {
                Err(Flaw::Invalid(format!("the querystring {query:?}")))
            }
            _ => Err(Flaw::Invalid(format!("the uri {:?}", now.uri))),
        }
    }

    fn headers(&self, now: &FunctionRequest, headers: &HeaderMap) -> Result<HeaderMap, Flaw> {
        let mut next = fields::changed(headers, (&self.headers, &now.headers), &READ_ONLY)?;
        if now.cookies != self.cookies {
            next.remove(COOKIE);
            let pairs = now.cookies.values(&self.cookies);
            let pairs: Vec<_> = pairs.map(|(name, one)| format!("{name}={}", one.value)).collect();
            if !pairs.is_empty() {
                let invalid = |_| Flaw::Invalid("a cookie".into());
                next.insert(
                    COOKIE,
                    HeaderValue::try_from(pairs.join("; ").into_bytes()).map_err(invalid)?,
                );
            }
        }
        Ok(next)
    }
}
