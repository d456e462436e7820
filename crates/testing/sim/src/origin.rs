//! The simulated origin: it has the present version of every page, answers late or in pieces,
//! sometimes fails, and records all requests.
//!
//! It chooses the version when a request arrives, but may answer seconds later. This causes races
//! between purges and fetches. Its responses are always correct.

mod presence;
pub(crate) mod staged;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use follow::Replica;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, stream};
use http::header::{
    AGE, CACHE_CONTROL, CONTENT_LENGTH, ETAG, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED,
    TRANSFER_ENCODING, VARY,
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use model::Origin as Address;
use model::limits::origins::WHOLE_BODY_BYTES_MAX;
use parking_lot::{Mutex, MutexGuard};
use ports::{Body, BodyError, BodyStream, Chunk, OriginAnswer, OriginError, OriginRequest};

use crate::content::{Edition, Framing, Front, Keeping, VARIANTS, Validator, Variance};
use crate::dice::Dice;
use crate::history::{Fetch, FetchEnd};
use crate::host::WALL_START;
use crate::mutants::Mutant;
use crate::scenario::Scenario;
use crate::scenario::outages::{BACKUP, Kind};
use crate::setting::Setting;
use crate::writes;

use presence::Presence;

/// The header field with the version of the response.
pub(crate) const X_VERSION: HeaderName = HeaderName::from_static("x-version");
/// The header field with the tags of the response.
const SURROGATE_KEY: HeaderName = HeaderName::from_static("surrogate-key");
/// The request header field that selects a variant.
pub(crate) const X_VARIANT: HeaderName = HeaderName::from_static("x-variant");

/// The origin of one run.
pub(crate) struct Origin {
    setting: Arc<Setting>,
    mutant: Option<Mutant>,
    state: Mutex<State>,
}

struct State {
    dice: Dice,
    versions: Vec<Version>,
    /// The content of the cache in front of each page, with the time since when it has been there.
    fronts: Vec<Option<(Version, Duration)>>,
    /// The version that the last request of a node for a page found, and the time of its response.
    running: BTreeMap<(usize, usize), (Version, Duration)>,
}

/// A version of a page.
#[derive(Clone, Copy, Debug)]
struct Version {
    number: u64,
    made: Duration,
}

/// How much earlier the mutant's request was.
const EARLY: Duration = Duration::from_secs(1);

impl Version {
    /// The version from shortly before.
    fn before(self, now: Duration) -> Version {
        match now < self.made + EARLY {
            true => Version { number: self.number.saturating_sub(1).max(1), ..self },
            false => self,
        }
    }

    /// The `Last-Modified` date, rounded down to the minute.
    fn last_modified(self) -> String {
        let minutes = (WALL_START + self.made).as_secs() / 60;
        httpdate::fmt_http_date(SystemTime::UNIX_EPOCH + Duration::from_secs(60 * minutes))
    }
}

/// How long the cache in front of the origin uses its content.
const FRONT_LIFE: Duration = Duration::from_secs(6);

impl Origin {
    /// An origin where every page is at its first version.
    pub(crate) fn new(setting: Arc<Setting>, mutant: Option<Mutant>, dice: Dice) -> Arc<Origin> {
        let pages = setting.scenario.site.pages.len();
        let versions = vec![Version { number: 1, made: Duration::ZERO }; pages];
        let state = State { dice, versions, fronts: vec![None; pages], running: BTreeMap::new() };
        Arc::new(Origin { setting, mutant, state: Mutex::new(state) })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// The present version of `page`.
    pub(crate) fn version(&self, page: usize) -> u64 {
        self.lock().versions[page].number
    }

    /// `page` changes.
    pub(crate) fn change(&self, page: usize) {
        let made = self.setting.now();
        let version = &mut self.lock().versions[page];
        *version = Version { number: version.number + 1, made };
    }

    /// A viewer changes `page` by a request that takes the time `way` in each direction, and that
    /// the cache in front of the origin sees too. Returns the new version.
    pub(crate) async fn write(&self, page: usize, way: Duration) -> u64 {
        self.setting.clock.sleep(way).await;
        self.change(page);
        self.lock().fronts[page] = None;
        let version = self.version(page);
        self.setting.clock.sleep(way).await;
        version
    }

    /// The version for a response, and its age in whole seconds if it comes from the cache in front
    /// of the origin.
    fn read(&self, node: usize, page: usize, headers: &HeaderMap) -> (Version, Option<u64>) {
        let now = self.setting.now();
        let mut state = self.lock();
        let present = match (self.mutant, state.running.get(&(node, page))) {
            (Some(Mutant::JoinAny), Some((version, until))) if now < *until => *version,
            (Some(Mutant::EarlyAnswer), _) => state.versions[page].before(now),
            (Some(_) | None, _) => state.versions[page],
        };
        let until = now + self.setting.scenario.site.pages[page].thinking;
        state.running.insert((node, page), (present, until));
        let about = &self.setting.scenario.site.pages[page];
        // The cache in front of the origin obeys `no-store` too.
        if about.front == Front::None || matches!(about.keeping, Keeping::Never) {
            return (present, None);
        }
        let passes_by = headers.get(CACHE_CONTROL).is_some_and(|value| value == "no-cache");
        match state.fronts[page] {
            Some((version, since)) if !passes_by && now < since + FRONT_LIFE => {
                (version, Some((now - since).as_secs()))
            }
            Some(_) | None => {
                state.fronts[page] = Some((present, now));
                (present, Some(0))
            }
        }
    }

    /// The page that `request` is for.
    pub(crate) fn page_of(&self, request: &OriginRequest) -> Option<usize> {
        self.setting.scenario.site.pages.iter().position(|page| {
            let attributes = &page.attributes;
            attributes.host == request.host.host && attributes.path.as_str() == request.target
        })
    }

    fn distance(&self, node: usize) -> Duration {
        distance(&self.setting, node)
    }

    fn brings(&self, fetch: usize, version: u64) {
        if let Some(fetch) = self.setting.history.write().fetches.get_mut(fetch) {
            fetch.brings = Some(version);
        }
    }

    fn end(&self, fetch: usize, end: FetchEnd) {
        let mut records = self.setting.history.write();
        let Some(fetch) = records.fetches.get_mut(fetch) else { return };
        fetch.end = end;
        let Fetch { page, variant, node, .. } = *fetch;
        let name = self.setting.name(node);
        self.setting.note(format_args!("origin: {name} has page {page}.{variant}: {end:?}"));
    }

    fn begin(&self, fetch: Fetch) -> usize {
        let Fetch { page, variant, node, epoch, applied, .. } = fetch;
        let name = self.setting.name(node);
        self.setting.note(format_args!(
            "origin: {name} wants page {page}.{variant}, at {applied}, purged at {epoch}"
        ));
        let mut records = self.setting.history.write();
        records.fetches.push(fetch);
        records.fetches.len() - 1
    }
}

/// The time from `node` to the origin.
pub(crate) fn distance(Setting { scenario, .. }: &Setting, node: usize) -> Duration {
    scenario.latency(scenario.region_of(node), 0) + Duration::from_millis(4)
}

/// The entity tag of an edition.
pub(crate) fn tag(edition: Edition) -> String {
    let Edition { page, version, variant } = edition;
    format!("\"{page}-{version}-{variant}\"")
}

/// The variant that these header fields select.
pub(crate) fn variant_of(headers: &HeaderMap) -> usize {
    let asked = headers.get(X_VARIANT).map(HeaderValue::as_bytes);
    VARIANTS.iter().position(|variant| Some(variant.as_bytes()) == asked).unwrap_or(0)
}

/// The connection of one node to the origin.
pub(crate) struct Road {
    /// The origin.
    pub(crate) origin: Arc<Origin>,
    /// The node.
    pub(crate) node: usize,
    /// What the node has applied.
    pub(crate) replica: Arc<Replica>,
}

impl ports::Origins for Road {
    fn fetch(
        &self,
        to: &Address,
        request: OriginRequest,
    ) -> BoxFuture<'static, Result<OriginAnswer, OriginError>> {
        let (origin, node) = (self.origin.clone(), self.node);
        if request.host.host.as_str() == staged::HOST {
            return staged::answer(origin, node, to.domain_name.clone()).boxed();
        } else if request.host.host.as_str() == crate::stale_if_error::HOST {
            return async move {
                origin.setting.clock.sleep(origin.distance(node)).await;
                crate::stale_if_error::answer(origin.setting.now())
            }
            .boxed();
        } else if request.host.host.as_str() == crate::deploys::HOST {
            return async move {
                origin.setting.clock.sleep(origin.distance(node)).await;
                Ok(crate::deploys::answer(&request.target, origin.setting.now()))
            }
            .boxed();
        } else if request.host.host.as_str() == crate::folder::HOST {
            return crate::folder::answer(origin.setting.clone()).map(Ok).boxed();
        } else if request.method == Method::POST || request.target == writes::ACCOUNT {
            return writes::answer(origin.setting.clone(), origin, node, request).map(Ok).boxed();
        }
        let Some(page) = origin.page_of(&request) else {
            return async { Ok(not_found()) }.boxed();
        };
        let site = &origin.setting.scenario.site;
        let attributes = &site.pages[page].attributes;
        let headers = request.headers.into_map();
        let variant = site.variant_served(page, variant_of(&headers));
        let state = self.replica.state();
        let epoch = state.last_hard_purge(attributes, &site.pages[page].tags());
        let at = origin.setting.now();
        let (applied, end) = (state.applied(), FetchEnd::Open);
        let (is_preferred, brings) = (to.id != BACKUP, None);
        let fetch = Fetch { at, node, is_preferred, page, variant, epoch, applied, brings, end };
        let fetch = origin.begin(fetch);
        let outage = origin.setting.scenario.outage_at(at).filter(|_| is_preferred);
        let (patience, timeout) = (to.connection_timeout(), to.response_timeout());
        let presence = is_preferred.then(|| Presence::begin(&origin.setting, node));
        async move {
            let (error, wait) = match outage {
                None | Some(Kind::Cuts) => {
                    let (cut, asked) = (outage.is_some(), (page, variant, node));
                    let answer = answer(origin, fetch, asked, cut, headers).await?;
                    return Ok(match presence {
                        Some(presence) => presence.during(answer),
                        None => answer,
                    });
                }
                Some(Kind::Refuses) => {
                    (Some(OriginError::Unreachable("refused".into())), origin.distance(node) * 2)
                }
                Some(Kind::Lost) => (Some(OriginError::Unconnected("lost".into())), patience),
                Some(Kind::Silent) => (Some(OriginError::TimedOut("silent".into())), timeout),
                Some(Kind::Errs) => (None, origin.distance(node) * 2),
            };
            origin.setting.clock.sleep(wait).await;
            origin.end(fetch, FetchEnd::Stumbled(origin.setting.now()));
            match error {
                Some(error) => Err(error),
                None => Ok(OriginAnswer { status: StatusCode::SERVICE_UNAVAILABLE, ..not_found() }),
            }
        }
        .boxed()
    }
}

async fn answer(
    origin: Arc<Origin>,
    fetch: usize,
    (page, variant, node): (usize, usize, usize),
    always_cut: bool,
    headers: HeaderMap,
) -> Result<OriginAnswer, OriginError> {
    let way = origin.distance(node);
    origin.setting.clock.sleep(way).await;
    let (refused, cut) = origin.lock().stumbles(&origin.setting.scenario);
    if refused {
        origin.setting.clock.sleep(way).await;
        origin.end(fetch, FetchEnd::Stumbled(origin.setting.now()));
        return Err(OriginError::Unreachable("connection reset".into()));
    }
    let (version, age) = origin.read(node, page, &headers);
    let edition = Edition { page, version: version.number, variant };
    let validator = match origin.setting.scenario.site.pages[page].validator {
        Validator::Tag => Some((ETAG, IF_NONE_MATCH, tag(edition))),
        Validator::Date => Some((LAST_MODIFIED, IF_MODIFIED_SINCE, version.last_modified())),
        Validator::None => None,
    };
    let asks = |(_, asked, value): &(HeaderName, HeaderName, String)| {
        headers.get(asked).is_some_and(|said| said.as_bytes() == value.as_bytes())
    };
    let unchanged = validator.as_ref().is_some_and(asks);
    origin.brings(fetch, edition.version);
    let mut head = head(&origin.setting.scenario, edition);
    if let Some((name, _, value)) = &validator {
        head.insert(name, HeaderValue::from_str(value).expect("printable ASCII"));
    }
    if let Some(age) = age {
        head.insert(AGE, HeaderValue::from(age));
    }
    origin.setting.clock.sleep(origin.setting.scenario.site.pages[page].thinking + way).await;
    if unchanged {
        head.remove(X_VERSION);
        head.remove(CONTENT_LENGTH);
        head.remove(TRANSFER_ENCODING);
        origin.end(fetch, FetchEnd::NotModified(edition.version));
        let status = StatusCode::NOT_MODIFIED;
        return Ok(OriginAnswer { status, headers: head, body: Body::Empty });
    }
    let bytes = origin.setting.scenario.site.body(edition);
    let body_bytes = head.contains_key(CONTENT_LENGTH).then_some(bytes.len() as u64);
    let cut = cut || always_cut;
    // Every other small body arrives with its head.
    let is_small = body_bytes.is_some_and(|bytes| bytes <= WHOLE_BODY_BYTES_MAX);
    let body = if is_small && !cut && fetch.is_multiple_of(2) {
        origin.end(fetch, FetchEnd::Whole(edition.version));
        Body::from_bytes(bytes)
    } else {
        let sending = Sending { origin, fetch, edition, bytes, sent: 0, cut };
        Body::Stream { stream: sending.stream(), bytes: body_bytes }
    };
    Ok(OriginAnswer { status: StatusCode::OK, headers: head, body })
}

fn not_found() -> OriginAnswer {
    OriginAnswer { status: StatusCode::NOT_FOUND, headers: HeaderMap::new(), body: Body::Empty }
}

fn head(scenario: &Scenario, edition: Edition) -> HeaderMap {
    let page = &scenario.site.pages[edition.page];
    let text = |text: &str| HeaderValue::from_str(text).expect("printable ASCII");
    let mut headers = HeaderMap::new();
    headers.insert(X_VERSION, HeaderValue::from(edition.version));
    headers.insert(SURROGATE_KEY, text(page.tag.as_str()));
    let keeping = match page.keeping {
        Keeping::MaxAge(seconds) => format!("max-age={seconds}"),
        Keeping::Never => "no-store".to_owned(),
    };
    headers.insert(CACHE_CONTROL, text(&keeping));
    match page.variance {
        Variance::One => {}
        Variance::ByField => drop(headers.insert(VARY, HeaderValue::from(X_VARIANT))),
    }
    match page.framing {
        Framing::Length => {
            let bytes = scenario.site.body(edition).len();
            headers.insert(CONTENT_LENGTH, HeaderValue::from(bytes));
        }
        Framing::Chunked => {
            headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        }
    }
    headers
}

impl State {
    /// Decides at random whether this request fails, and whether its body breaks off.
    fn stumbles(&mut self, scenario: &Scenario) -> (bool, bool) {
        let stumbles = scenario.stumbles;
        (self.dice.chance(stumbles.refused), self.dice.chance(stumbles.cut))
    }
}

/// A body that is being sent.
struct Sending {
    origin: Arc<Origin>,
    fetch: usize,
    edition: Edition,
    bytes: Bytes,
    sent: usize,
    cut: bool,
}

impl Sending {
    fn stream(self) -> BodyStream {
        stream::unfold(Some(self), |sending| async move { sending?.next().await }).boxed()
    }

    /// Returns the next piece, and the sender for the rest.
    async fn next(mut self) -> Option<(Result<Chunk, BodyError>, Option<Sending>)> {
        let piece_bytes = self.origin.setting.scenario.site.pages[self.edition.page].piece_bytes;
        let pause = self.origin.lock().dice.millis(0..=6);
        self.origin.setting.clock.sleep(pause).await;
        if self.cut && self.sent >= self.bytes.len() / 2 {
            self.origin.end(self.fetch, FetchEnd::Stumbled(self.origin.setting.now()));
            return Some((Err(BodyError::Broken("the origin closed the connection".into())), None));
        }
        if self.sent == self.bytes.len() {
            self.origin.end(self.fetch, FetchEnd::Whole(self.edition.version));
            return None;
        }
        let piece = self.bytes.slice(self.sent..self.bytes.len().min(self.sent + piece_bytes));
        self.sent += piece.len();
        Some((Ok(Chunk::Data(piece)), Some(self)))
    }
}
