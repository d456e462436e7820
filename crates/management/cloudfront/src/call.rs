//! One call of the API by a caller who is known: its parameters, and the forms of its answer.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use control::State;
use http::header::{CONTENT_TYPE, ETAG, HOST, IF_MATCH, LOCATION};
use http::{HeaderName, HeaderValue, StatusCode};
use manage::Session;
use model::{Level, LogPosition, percent};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::error::{Error, Result};
use crate::{json, xml};

/// A request with its whole body.
pub type Request = http::Request<Bytes>;
/// A response with its whole body.
pub type Response = http::Response<Bytes>;

/// Items of a page: the default, and the most.
const ITEMS_MAX: usize = 100;
/// How long a status waits for its change to take effect. Waiters would sleep for 20 s or more.
const STATUS_WAIT: Duration = Duration::from_secs(1);

pub(crate) struct Call<'a> {
    pub(crate) session: &'a Session,
    /// As far as the caller may see it.
    pub(crate) state: Arc<State>,
    pub(crate) request: &'a Request,
}

/// Which part of a list is wanted.
pub(crate) struct Page {
    /// The id of the last item of the page before.
    pub(crate) marker: String,
    max_items: usize,
}

impl Call<'_> {
    /// A parameter of the query; empty if it has no value.
    pub(crate) fn query(&self, name: &str) -> Option<String> {
        let pairs = self.request.uri().query()?.split('&');
        let mut pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        pairs.find(|(own, _)| *own == name).map(|(_, value)| decode(&value.replace('+', " ")))
    }

    pub(crate) fn required(&self, name: &str) -> Result<String> {
        self.query(name).ok_or_else(|| Error::invalid(format!("the parameter {name} is missing")))
    }

    pub(crate) fn page(&self) -> Result<Page> {
        Page::new(self.query("Marker"), self.query("MaxItems"))
    }

    /// The body, which may set nothing that `T` does not have.
    pub(crate) fn body<T: DeserializeOwned>(&self) -> Result<T> {
        shape(&xml::parse(self.request.body())?)
    }

    /// Checks that the client knows the current `etag`. The log checks that it stays current.
    pub(crate) fn check_etag(&self, etag: &str) -> Result<()> {
        match self.request.headers().get(IF_MATCH).filter(|given| !given.is_empty()) {
            Some(given) if given == etag => Ok(()),
            Some(_) => Err(stale()),
            None => Err(Error::new("InvalidIfMatchVersion", "If-Match is missing: send the ETag")),
        }
    }

    /// In seconds since 1970.
    pub(crate) fn now(&self) -> u64 {
        self.session.process.date().as_secs()
    }

    /// Whether the change at `position` has reached `level`.
    pub(crate) async fn has_reached(&self, position: LogPosition, level: Level) -> bool {
        let progress = self.session.log.reach(position, level, STATUS_WAIT);
        position == LogPosition::ZERO || progress.await.is_some_and(|it| it.level >= level)
    }

    /// How many of the changes at the ascending `positions` have. Once one has, all before it have,
    /// so the search begins with the last.
    pub(crate) async fn count_reached(&self, positions: &[LogPosition], level: Level) -> usize {
        let (mut low, mut high, mut next) = (0, positions.len(), positions.len().saturating_sub(1));
        while low < high {
            match self.has_reached(positions[next], level).await {
                true => low = next + 1,
                false => high = next,
            }
            next = low.midpoint(high);
        }
        low
    }

    /// `response` as the answer to a request that has created `id` below its own path.
    pub(crate) fn created(&self, id: &str, mut response: Response) -> Response {
        let host = self.request.headers().get(HOST).and_then(|host| host.to_str().ok());
        let url =
            format!("https://{}{}/{id}", host.unwrap_or("localhost"), self.request.uri().path());
        *response.status_mut() = StatusCode::CREATED;
        with_header(response, LOCATION, &url)
    }
}

impl Page {
    pub(crate) fn new(marker: Option<String>, max_items: Option<String>) -> Result<Page> {
        let max_items = max_items.map_or(Some(ITEMS_MAX), |given| given.parse().ok());
        let invalid = || Error::invalid("MaxItems: expected a number of 1 or more");
        let max_items = max_items.filter(|count| *count > 0).ok_or_else(invalid)?.min(ITEMS_MAX);
        Ok(Page { marker: marker.unwrap_or_default(), max_items })
    }

    /// Those of `ids` that are on this page, in their sorted order, and the marker of the next.
    pub(crate) fn of_sorted(&self, mut ids: Vec<String>) -> (Vec<String>, Option<String>) {
        ids.retain(|id| *id > self.marker);
        ids.sort();
        self.cut(ids, String::clone)
    }

    /// The same for `rest`, which follows the marker.
    pub(crate) fn cut<T>(
        &self,
        mut rest: Vec<T>,
        id: fn(&T) -> String,
    ) -> (Vec<T>, Option<String>) {
        let has_more = rest.len() > self.max_items;
        rest.truncate(self.max_items);
        let next = rest.last().filter(|_| has_more).map(id);
        (rest, next)
    }

    /// The answer with a page of the list `name`.
    pub(crate) fn answer(&self, name: &str, items: Vec<Value>, next: Option<String>) -> Response {
        ok(name, &self.content(name, items, next))
    }

    pub(crate) fn content(&self, name: &str, items: Vec<Value>, next: Option<String>) -> Value {
        let older = [
            "CloudFrontOrigin",
            "Distribution",
            "Invalidation",
            "OriginAccessControl",
            "RealtimeLog",
        ];
        let is_older = older.iter().any(|start| name.starts_with(start));
        json!({
            "Marker": is_older.then_some(&self.marker),
            "IsTruncated": is_older.then_some(next.is_some()),
            "NextMarker": next,
            "MaxItems": self.max_items,
            "Items": items,
        })
    }
}

/// The shape in `value`, which may set nothing that `T` does not have.
pub(crate) fn shape<T: DeserializeOwned>(value: &Value) -> Result<T> {
    match json::read(value)? {
        (shape, unknown) if unknown.is_empty() => Ok(shape),
        (_, unknown) => Err(Error::invalid(format!("{}: Shoal does not have this", unknown[0]))),
    }
}

/// A part of a URL as text.
pub(crate) fn decode(part: &str) -> String {
    String::from_utf8_lossy(&percent::decode(part.as_bytes())).into_owned()
}

pub(crate) fn stale() -> Error {
    Error::new("PreconditionFailed", "the resource has changed: read it again, and send its ETag")
}

/// A 200 with the element `root`.
pub(crate) fn ok(root: &str, content: &Value) -> Response {
    with_header(Response::new(xml::write(root, content).into()), CONTENT_TYPE, "text/xml")
}

pub(crate) fn no_content() -> Response {
    let mut response = Response::default();
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}

pub(crate) fn with_etag(response: Response, etag: &str) -> Response {
    with_header(response, ETAG, etag)
}

pub(crate) fn with_header(mut response: Response, name: HeaderName, value: &str) -> Response {
    response.headers_mut().extend(HeaderValue::try_from(value).ok().map(|value| (name, value)));
    response
}
