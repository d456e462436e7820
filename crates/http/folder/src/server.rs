//! The HTTP server of a folder, with the headers that the caches in front of it need.

use std::collections::BTreeSet;
use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::FutureExt;
use http::header::{
    ALLOW, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, EXPIRES, HOST, LOCATION,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use model::Path;
use model::fields::folder::{AUTHENTICATED, DEFAULT_CACHE_CONTROL, REFUSED, TARGET, Target};
use tokio::io::{DuplexStream, duplex};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use crate::content::Content;
use crate::files::{Entry, Files, HEADERS_FILE, REDIRECTS_FILE, Refusal};
use crate::lookup::{Lookup, Outcome, normalized};
use crate::send::{Body, add_validators, content_type, send};
use crate::settings::cached::CachedSettings;
use crate::settings::{Action, Settings};

const BUFFER_BYTES: usize = 64 * 1024;
/// Refused paths that are logged, each once.
const LOGGED_MAX: usize = 100;

/// What the connections to one folder share.
#[derive(Default)]
pub(crate) struct Server {
    pub(crate) files: Files,
    /// None if `_redirects` and `_headers` are not obeyed.
    pub(crate) settings: Option<CachedSettings>,
    pub(crate) logged: Mutex<BTreeSet<String>>,
    pub(crate) closed: CancellationToken,
}

impl Server {
    /// The connection's task ends when it is dropped.
    pub(crate) fn connect(self: Arc<Server>) -> DuplexStream {
        let (client, stream) = duplex(BUFFER_BYTES);
        let closed = self.closed.clone();
        // An error closes the connection, so that caches serve what they have.
        let service = service_fn(move |request: Request<Incoming>| {
            let server = self.clone();
            let response = spawn_blocking(move || server.respond(&request.into_parts().0));
            response.map(|joined| joined?)
        });
        let mut http = http1::Builder::new();
        let connection = http.max_headers(256).serve_connection(TokioIo::new(stream), service);
        tokio::spawn(async move {
            let mut connection = pin!(connection);
            if closed.run_until_cancelled(connection.as_mut()).await.is_none() {
                connection.as_mut().graceful_shutdown();
                drop(connection.await);
            }
        });
        client
    }

    /// Blocks.
    pub(crate) fn read_settings(&self) -> io::Result<Option<Arc<Settings>>> {
        self.settings.as_ref().map_or_else(|| Ok(Some(Arc::default())), |it| it.get(&self.files))
    }

    fn respond(&self, request: &Parts) -> io::Result<Response<Body>> {
        let mut response = Response::<Body>::default();
        let headers = response.headers_mut();
        headers.insert(CACHE_CONTROL, HeaderValue::from_static(DEFAULT_CACHE_CONTROL));
        headers.insert(CONTENT_LENGTH, 0.into());
        let sent = request.uri.path_and_query().map_or("/", |it| it.as_str());
        if request.method != Method::GET && request.method != Method::HEAD {
            headers.insert(ALLOW, HeaderValue::from_static("GET,HEAD"));
            *response.status_mut() = StatusCode::METHOD_NOT_ALLOWED;
        } else if let Some(url) = normalized(sent) {
            self.look_up(request, &url, sent, &mut response)?;
        } else {
            *response.status_mut() = StatusCode::NOT_FOUND;
        }
        Ok(response)
    }

    fn look_up(
        &self,
        request: &Parts,
        url: &Path,
        sent: &str,
        response: &mut Response<Body>,
    ) -> io::Result<()> {
        let headers = response.headers_mut();
        let Some(settings) = self.read_settings()? else {
            headers.insert(REFUSED, HeaderValue::from_static(Refusal::UnreadableSettings.as_str()));
            headers.remove(CACHE_CONTROL);
            *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
            return Ok(());
        };
        let mut lookup = Lookup {
            files: &self.files,
            settings: &settings,
            host: request.headers.get(HOST).and_then(|it| it.to_str().ok()).unwrap_or_default(),
            is_authenticated: request.headers.contains_key(AUTHENTICATED),
            is_for_target: request.headers.contains_key(TARGET),
            refusal: None,
        };
        let outcome = lookup.run(url, sent)?;
        let mut own = settings.headers(url);
        if !matches!(outcome, Outcome::File(..) | Outcome::Target(..)) {
            remove_where(&mut own, is_about_file);
        }
        if let Some(refusal) = lookup.refusal.filter(|_| !matches!(outcome, Outcome::File(..))) {
            // Any path can be restricted, for which the line in its file has been named.
            if refusal != Refusal::Unauthenticated {
                self.log_once(
                    url.without_query(),
                    &format!("is not served, since {}", refusal.as_str()),
                );
            }
            if !matches!(outcome, Outcome::Redirect(..)) {
                headers.insert(REFUSED, HeaderValue::from_static(refusal.as_str()));
            }
        }
        *response.status_mut() = match outcome {
            Outcome::File(file, path) => {
                self.warn_of_nested_settings(&path)?;
                headers.insert(CONTENT_TYPE, content_type(&path));
                let content = Content::of(file)?;
                add_validators(&content, &own, headers)?;
                headers.extend(own);
                return send(request, content, response);
            }
            Outcome::Target(status, path) => {
                target(&lookup, status, path, own).put(headers);
                StatusCode::NOT_FOUND
            }
            Outcome::Redirect(status, location) => {
                headers.extend(own);
                headers
                    .insert(LOCATION, location.into_bytes().try_into().map_err(io::Error::other)?);
                status
            }
            Outcome::Empty(status) => {
                headers.extend(own);
                status
            }
        };
        Ok(())
    }

    /// A site with an `origin_path` has them beside its index file.
    fn warn_of_nested_settings(&self, file: &Path) -> io::Result<()> {
        let directory = file.as_str().strip_suffix("/index.html").filter(|it| !it.is_empty());
        for name in [REDIRECTS_FILE, HEADERS_FILE] {
            if let Some(Ok(path)) = directory.map(|it| Path::parse(&format!("{it}/{name}")))
                && let Entry::Refused(Refusal::Settings) = self.files.open(&path)?
            {
                let problem = "is not obeyed, since it is not at the top: serve its directory with \
                    `shoal folder`, or import it with `shoal apply`";
                self.log_once(path.as_str(), problem);
            }
        }
        Ok(())
    }

    fn log_once(&self, path: &str, problem: &str) {
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.len() < LOGGED_MAX && logged.insert(format!("{path} {problem}")) {
            tracing::warn!("{path} of {} {problem}", self.files.root.display());
        }
    }
}

/// The target at `path`, for a URL to which `_headers` gives the headers `wanted`.
fn target(lookup: &Lookup<'_>, status: StatusCode, path: Path, wanted: HeaderMap) -> Target {
    let Lookup { settings, host, .. } = *lookup;
    let of_file = settings.headers(&path);
    let mut headers = HeaderMap::new();
    for name in wanted.keys().chain(of_file.keys().filter(|it| !wanted.contains_key(*it))) {
        if !wanted.contains_key(name) {
            headers.insert(name, HeaderValue::from_static(""));
        } else if wanted.get_all(name) != of_file.get_all(name) {
            headers.extend(wanted.get_all(name).iter().map(|it| (name.clone(), it.clone())));
        }
    }
    // No purge of the requested URL's tags would cover the copy.
    let has_own_tags = headers.keys().any(caching::is_tag_field);
    let forbids_keeping = |value: &HeaderValue| {
        let value = value.to_str().unwrap_or_default().to_ascii_lowercase();
        ["no-store", "no-cache", "private"].iter().any(|it| value.contains(it))
    };
    let is_kept = |name: &HeaderName| {
        status.is_success()
            && [CONTENT_ENCODING, CONTENT_TYPE].contains(name)
            && wanted.contains_key(name)
            || name == CACHE_CONTROL && wanted.get_all(name).iter().any(forbids_keeping)
    };
    remove_where(&mut headers, |name| is_about_file(name) && !is_kept(name));
    let has_row = match settings.action(host, &path, Some(&path)) {
        Some(Action::Serve { status, path: to, .. }) => !status.is_success() || to != path,
        action => action.is_some(),
    };
    Target { status, path, is_passed: has_own_tags || has_row, headers }
}

/// Whether a header of `_headers` is only right for the URL's own file. With its lifetime, a 404 or
/// a fallback page would outlast the deploy that brings the file.
fn is_about_file(name: &HeaderName) -> bool {
    [CONTENT_ENCODING, CONTENT_TYPE, EXPIRES].contains(name)
        || name.as_str().ends_with("cache-control")
        || name == "surrogate-control"
        || caching::is_tag_field(name)
}

fn remove_where(headers: &mut HeaderMap, is_removed: impl Fn(&HeaderName) -> bool) {
    let names = Vec::from_iter(headers.keys().filter(|it| is_removed(it)).cloned());
    names.iter().for_each(|name| drop(headers.remove(name)));
}
