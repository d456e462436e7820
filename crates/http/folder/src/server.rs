//! The HTTP server of a folder, with the headers that the caches in front of it need.

use std::io::{self, ErrorKind};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use caching::unfinished::{self, FORBIDDING};
use http::header::{
    ALLOW, CACHE_CONTROL, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, IF_NONE_MATCH, LOCATION,
};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use model::Path;
use model::fields::folder::{AUTHENTICATED, DEFAULT_CACHE_CONTROL, REFUSED, TARGET};
use model::fields::remove_where;
use model::fields::stored::{IMPERSONAL, OWN_CACHE_CONTROL};
use model::transit::{self, SMALL_BYTES};
use offload::Pool;
use tokio::io::{DuplexStream, duplex};
use tokio_util::sync::CancellationToken;

use crate::access::Access;
use crate::content::Content;
use crate::files::{Files, HEADERS_FILE, Refusal, SETTINGS_FILES};
use crate::lookup::{Lookup, Outcome, normalized};
use crate::release::{Release, Releases};
use crate::request::FileRequest;
use crate::root::Entry;
use crate::send::{Body, add_validators, content_type, send};
use crate::settings::has_directive;
use crate::target::{is_about_file, target};

const BUFFER_BYTES: usize = 64 * 1024;
/// The lines of a file's response without `_headers`, and those that a node adds to it.
const USUAL_HEADERS: usize = 12;
/// Concurrent calls of the file system for one folder. Further requests wait.
const THREADS_MAX: usize = 32;
/// How often a request begins again, since a deploy has replaced its release or its file.
const ATTEMPTS_MAX: usize = 6;
/// For how long the root may be missing between the two renames of a deploy.
const RENAME_PAUSE: Duration = Duration::from_millis(10);
/// The pause between two checks of the release, beside those of requests.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The time with which those of files are compared.
pub type Clock = Arc<dyn Fn() -> SystemTime + Send + Sync>;

/// What the connections to one folder share.
pub(crate) struct Server {
    pub(crate) releases: Releases,
    pub(crate) clock: Clock,
    pub(crate) closed: CancellationToken,
    pub(crate) threads: Arc<Pool>,
}

impl Server {
    pub(crate) fn new(files: Files, clock: Clock) -> Server {
        let threads = Arc::new(Pool::new("folder", THREADS_MAX));
        Server { releases: Releases::of(files), clock, closed: CancellationToken::new(), threads }
    }

    /// The connection's task ends when it is dropped.
    pub(crate) fn connect(
        self: Arc<Server>,
        is_allowed: Box<dyn Fn() -> bool + Send>,
    ) -> DuplexStream {
        let (client, stream) =
            duplex(if transit::is_used_up() { SMALL_BYTES } else { BUFFER_BYTES });
        let closed = self.closed.clone();
        // An error closes the connection, so that caches serve what they have.
        let service = service_fn(move |request: Request<Incoming>| {
            let server = self.clone();
            let is_allowed = is_allowed();
            async move {
                if !is_allowed {
                    return Err(ErrorKind::PermissionDenied.into());
                }
                let (head, _) = request.into_parts();
                if let Some(response) = server.revalidate(FileRequest::of(&head)) {
                    return Ok(response);
                }
                server.threads.clone().call(move || server.respond(FileRequest::of(&head))).await?
            }
        });
        let mut http = http1::Builder::new();
        // Without `writev`, hyper would copy chunks into a buffer of its own.
        let connection =
            http.writev(true).max_headers(256).serve_connection(TokioIo::new(stream), service);
        tokio::spawn(async move {
            let mut connection = pin!(connection);
            if closed.run_until_cancelled(connection.as_mut()).await.is_none() {
                connection.as_mut().graceful_shutdown();
                drop(connection.await);
            }
        });
        client
    }

    /// Checks the release until the server is closed, and logs why that fails.
    pub(crate) async fn watch(self: Arc<Server>) {
        let mut last_error = None;
        while !self.closed.is_cancelled() {
            let server = self.clone();
            let checked = self.threads.call(move || server.releases.check((server.clock)())).await;
            // The path may be that of a socket, or of a folder that is yet to be built.
            let error =
                checked.ok().and_then(Result::err).filter(|it| !crate::stamp::is_missing(it));
            if let Some(error) = error.as_ref().filter(|it| last_error != Some(it.kind())) {
                let folder = self.releases.files.root.display();
                tracing::error!("{folder} is not served until it can be read: {error}");
            }
            last_error = error.map(|it| it.kind());
            self.closed.run_until_cancelled(tokio::time::sleep(CHECK_INTERVAL)).await;
        }
    }

    /// The 304 for `request`, if the kernel's caches tell that its file is unchanged. Does not block.
    pub(crate) fn revalidate(&self, request: FileRequest<'_>) -> Option<Response<Body>> {
        request.headers.get(IF_NONE_MATCH)?;
        let response = self.respond_from_last_release(request, Access::Cached).ok();
        response.filter(|it| it.status() == StatusCode::NOT_MODIFIED)
    }

    #[expect(clippy::disallowed_methods, reason = "it runs on a thread that may block")]
    fn respond(&self, request: FileRequest<'_>) -> io::Result<Response<Body>> {
        for _ in 1..ATTEMPTS_MAX {
            match self.respond_from_last_release(request, Access::Blocking) {
                Ok(response) => return Ok(response),
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    std::thread::sleep(RENAME_PAUSE)
                }
                Err(_) => {}
            }
        }
        self.respond_from_last_release(request, Access::Blocking)
    }

    /// Fails if that is no longer the current one.
    fn respond_from_last_release(
        &self,
        request: FileRequest<'_>,
        access: Access,
    ) -> io::Result<Response<Body>> {
        let now = (self.clock)();
        let release = self.releases.last(now, access)?;
        let found = look_up(&release, request, now, access);
        if !self.releases.confirms(&release, now, access)? {
            return Err(io::Error::other("the release has changed"));
        }
        let mut response = Response::<Body>::default();
        let headers = response.headers_mut();
        headers.reserve(USUAL_HEADERS);
        headers.insert(CACHE_CONTROL, HeaderValue::from_static(DEFAULT_CACHE_CONTROL));
        headers.insert(CONTENT_LENGTH, 0.into());
        let is_read = request.method == Method::GET || request.method == Method::HEAD;
        match found? {
            Found::Outcome(lookup, url, outcome) if is_read || keeps_method(&outcome) => {
                answer((request, &self.threads), &lookup, &url, outcome, &mut response)?;
            }
            Found::NoSettings => {
                headers.insert(
                    REFUSED,
                    HeaderValue::from_static(Refusal::UnreadableSettings.as_str()),
                );
                *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
            }
            Found::NoPath if is_read => *response.status_mut() = StatusCode::NOT_FOUND,
            Found::NoPath | Found::Outcome(..) => {
                headers.insert(ALLOW, HeaderValue::from_static("GET,HEAD"));
                *response.status_mut() = StatusCode::METHOD_NOT_ALLOWED;
            }
        }
        if response.status() == StatusCode::SERVICE_UNAVAILABLE {
            response.headers_mut().remove(CACHE_CONTROL);
        }
        Ok(response)
    }
}

/// What a release has for a request.
enum Found<'a> {
    /// With the normalized URL.
    Outcome(Lookup<'a>, Path, Outcome),
    /// The URL can name no file.
    NoPath,
    NoSettings,
}

fn look_up<'a>(
    release: &'a Release,
    request: FileRequest<'a>,
    now: SystemTime,
    access: Access,
) -> io::Result<Found<'a>> {
    let Some(url) = normalized(request.target) else { return Ok(Found::NoPath) };
    let Some(settings) = release.settings()? else { return Ok(Found::NoSettings) };
    let mut lookup = Lookup {
        release,
        settings,
        now,
        access,
        host: request.host,
        is_authenticated: request.headers.contains_key(AUTHENTICATED),
        is_for_target: request.headers.contains_key(TARGET),
        refusal: None,
    };
    let outcome = lookup.run(&url, request.target)?;
    Ok(Found::Outcome(lookup, url, outcome))
}

/// Whether it is a redirect for any method (RFC 9110 §15.4.8 and §15.4.9).
fn keeps_method(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Redirect(status, _) if matches!(status.as_u16(), 307 | 308))
}

fn answer(
    (request, threads): (FileRequest<'_>, &Arc<Pool>),
    lookup: &Lookup<'_>,
    url: &Path,
    outcome: Outcome,
    response: &mut Response<Body>,
) -> io::Result<()> {
    let Lookup { release, settings, now, access, refusal, .. } = *lookup;
    let headers = response.headers_mut();
    let mut own = settings.headers(url, &mut |line, problem| {
        release.log_once(HEADERS_FILE, &format!("line {line}: {problem}"));
    });
    if !matches!(outcome, Outcome::File(..) | Outcome::Target(..)) {
        remove_where(&mut own, is_about_file);
    }
    if let Some(refusal) = refusal.filter(|_| !matches!(outcome, Outcome::File(..))) {
        // Any path can be restricted, for which the line in its file has been named.
        if refusal != Refusal::Unauthenticated {
            let problem = format!("is not served, since {}", refusal.as_str());
            release.log_once(url.without_query(), &problem);
        }
        if !matches!(outcome, Outcome::Redirect(..) | Outcome::OtherSlash(_)) {
            headers.insert(REFUSED, HeaderValue::from_static(refusal.as_str()));
        }
    }
    let (status, location) = match outcome {
        Outcome::File(file, stamp, path) => {
            let content = Content::of(file, stamp, now, access)?;
            headers.insert(CONTENT_TYPE, content_type(&path));
            add_validators(&content, &own, headers)?;
            headers.extend(own_cache_control(&own).map(|it| (OWN_CACHE_CONTROL.clone(), it)));
            headers.extend(own);
            if !lookup.is_authenticated {
                headers.append(CONNECTION, HeaderValue::from_static(IMPERSONAL.as_str()));
            }
            if !content.is_complete || release.may_lack_headers(now) {
                unfinished::mark(headers);
            }
            send(request, content, threads, response)?;
            if response.status() != StatusCode::NOT_MODIFIED {
                warn_of_nested_settings(lookup, &path);
            }
            return Ok(());
        }
        Outcome::Target(status, path) => {
            target(lookup, url, status, path, std::mem::take(&mut own)).put(headers);
            (StatusCode::NOT_FOUND, None)
        }
        Outcome::Redirect(status, location) => (status, Some(location)),
        Outcome::OtherSlash(location) => (StatusCode::TEMPORARY_REDIRECT, Some(location)),
        Outcome::Empty(status) => (status, None),
    };
    headers.extend(own);
    if let Some(location) = location {
        headers.insert(LOCATION, location.into_bytes().try_into().map_err(io::Error::other)?);
    }
    *response.status_mut() = status;
    Ok(())
}

/// What Shoal goes by if `_headers` gives a file lifetimes. It must see the next deploy.
fn own_cache_control(own: &HeaderMap) -> Option<HeaderValue> {
    let names = || own.keys().filter(|name| unfinished::states_lifetime(name));
    let is_given = |directive: &&str| names().any(|name| has_directive(own, name, directive));
    let value = FORBIDDING.into_iter().find(is_given).unwrap_or(DEFAULT_CACHE_CONTROL);
    names().next().map(|_| HeaderValue::from_static(value))
}

/// A site with an `origin_path` has them beside its index file.
fn warn_of_nested_settings(Lookup { release, now, access, .. }: &Lookup<'_>, file: &Path) {
    let directory = file.as_str().strip_suffix("/index.html").filter(|it| !it.is_empty());
    for name in SETTINGS_FILES {
        if let Some(Ok(path)) = directory.map(|it| Path::parse(&format!("{it}/{name}")))
            && let Ok(Entry::Refused(Refusal::Settings)) = release.root.entry(&path, *now, *access)
        {
            let problem = "is not obeyed, since it is not at the top: serve its directory with \
                `shoal folder`, or import it with `shoal apply`";
            release.log_once(path.as_str(), problem);
        }
    }
}
