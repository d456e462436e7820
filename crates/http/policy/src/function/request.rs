//! Requests as functions see them.

use http::header::{COOKIE, HOST};
use http::{HeaderMap, HeaderValue, Method};
use model::Path;
use serde::{Deserialize, Serialize};

use crate::cookies;
use crate::function::querystring::QueryString;
use crate::function::table::{One, Table};
use crate::function::{Flaw, fields};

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
    #[serde(default)]
    headers: Table,
    #[serde(default)]
    cookies: Table,
    #[serde(skip)]
    pub(super) unread: Unread,
}

/// The parts of a returned request that its function has not looked at. They stay as they were.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub(super) struct Unread {
    headers: bool,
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
    /// The request for `path` at `host`.
    pub fn of(method: &Method, host: &str, path: &Path, headers: &HeaderMap) -> FunctionRequest {
        let mut request = FunctionRequest {
            method: method.as_str().to_owned(),
            uri: path.without_query().to_owned(),
            querystring: QueryString::parse(path.query().unwrap_or_default()),
            ..FunctionRequest::default()
        };
        request.headers.add(HOST.as_str(), One { value: host.to_owned(), attributes: None });
        fields::show(headers, &COOKIE, &mut request.headers);
        for cookie in cookies::all(headers) {
            let value = cookie.value.strip_prefix(b"=").unwrap_or_default();
            let value = String::from_utf8_lossy(value).into_owned();
            let name = String::from_utf8_lossy(cookie.name);
            request.cookies.add(&name, One { value, attributes: None });
        }
        request
    }

    /// As JSON: the request without its headers and cookies, and each of these.
    pub fn to_texts(&self) -> [String; 3] {
        #[derive(Serialize)]
        struct Line<'a> {
            method: &'a str,
            uri: &'a str,
            querystring: &'a QueryString,
        }
        let FunctionRequest { method, uri, querystring, headers, cookies, .. } = self;
        let line = serde_json::to_string(&Line { method, uri, querystring });
        [line, serde_json::to_string(headers), serde_json::to_string(cookies)]
            .map(|text| text.expect("texts in tables are JSON"))
    }

    /// What a function has made of this request, which was for `path` and had these `headers`.
    pub fn changed(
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
        let mut next = match now.unread.headers {
            true => headers.clone(),
            false => fields::changed(headers, (&self.headers, &now.headers), &READ_ONLY)?,
        };
        if !now.unread.cookies && now.cookies != self.cookies {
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
