//! Viewers who change pages, in runs with the profile `writes`: each sends a `POST`, and then asks
//! the same edge for the page at once. Others read a private page. Far edges relay both, and some are
//! cut off while they wait for the response.
//!
//! The origin changes the page when the request arrives. Its response names the page by its own
//! URL, or else as the `Location` of another.

use std::sync::Arc;
use std::time::Duration;

use http::header::{CACHE_CONTROL, LOCATION};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Version};
use model::Viewer;
use ports::{Body, OriginAnswer, OriginRequest, Scheme};
use serve::Request;

use crate::dice::Dice;
use crate::history::{Pass, Write};
use crate::origin::{self, Origin, X_VERSION};
use crate::setting::Setting;
use crate::stage::{Process, Stage};
use crate::{chaos, viewers};

/// What stands before the path of a page in the URL of the form that changes it.
const FORM: &str = "/form";
/// The private page.
pub(crate) const ACCOUNT: &str = "/account";
/// The number of a [`Pass`], in its request and in its response.
const X_PASS: HeaderName = HeaderName::from_static("x-pass");
/// How long an edge is cut off under a write: long enough for its connections to break.
const CUT: Duration = Duration::from_secs(2);
/// Writes come in bursts, between which the connections to the origin close. Others would go direct.
const BURST: Duration = Duration::from_millis(1_700);
const BURST_PAUSE: Duration = Duration::from_millis(1_150);

/// Changes pages through all edges until the time `until`.
pub(crate) async fn work(stage: Arc<Stage>, mut rng: Dice, until: Duration) {
    let pause_ms = 4 * stage.setting.scenario.pace.viewers_ms;
    let mut burst_end = stage.setting.now() + BURST;
    while stage.setting.now() < until {
        let edges = stage.ready(stage.setting.scenario.edges());
        let node = (!edges.is_empty()).then(|| *rng.pick(&edges));
        if let Some(node) = node
            && let Some(process) = stage.process(node).filter(Process::is_open)
        {
            let owner = process.owner;
            let read = read_account(stage.clone(), node, process.clone());
            stage.setting.clock.spawn(owner, read);
            stage.setting.clock.spawn(owner, write(stage.clone(), rng.fork(), node, process));
            if rng.chance(4) {
                stage.setting.clock.sleep(rng.millis(1..=150)).await;
                chaos::isolate(&stage, node, CUT.min(until.saturating_sub(stage.setting.now())));
            }
        }
        let pause = rng.millis(10..=pause_ms);
        stage.setting.clock.sleep(pause).await;
        if stage.setting.now() >= burst_end {
            stage.setting.clock.sleep(BURST_PAUSE).await;
            burst_end = stage.setting.now() + BURST;
        }
    }
}

async fn read_account(stage: Arc<Stage>, node: usize, process: Process) {
    let host = &stage.setting.scenario.site.pages[0].attributes.host;
    send(&stage, (node, &process), Method::GET, host.to_string(), ACCOUNT.to_owned()).await;
}

/// Sends and records a [`Pass`]. Returns the headers of its response.
async fn send(
    stage: &Stage,
    (node, process): (usize, &Process),
    method: Method,
    host: String,
    target: String,
) -> HeaderMap {
    let number = {
        let passes = &mut stage.setting.history.write().passes;
        let at = stage.setting.now();
        passes.push(Pass { node, at, written_by: Vec::new(), answered_for: None });
        passes.len() - 1
    };
    let request = Request {
        version: Version::HTTP_11,
        method,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host,
        target,
        headers: HeaderMap::from_iter([(X_PASS, HeaderValue::from(number))]).into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at([192, 0, 2, 1].into()),
        interim: None,
    };
    let headers = edge::handle(&process.edge, request).await.headers.into_map();
    if let Some(pass) = stage.setting.history.write().passes.get_mut(number) {
        pass.answered_for = number_in(&headers);
    }
    headers
}

fn number_in(headers: &HeaderMap) -> Option<usize> {
    headers.get(X_PASS)?.to_str().ok()?.parse().ok()
}

async fn write(stage: Arc<Stage>, mut rng: Dice, node: usize, process: Process) {
    let page = viewers::favourite(&stage, &mut rng);
    let attributes = &stage.setting.scenario.site.pages[page].attributes;
    let target = format!("{}{}", if rng.chance(30) { FORM } else { "" }, attributes.path);
    let host = attributes.host.to_string();
    let headers = send(&stage, (node, &process), Method::POST, host, target).await;
    let Some(version) = viewers::version_of(&headers) else { return };
    stage.setting.note(format_args!("{} has changed page {page}", process.world.name));
    {
        let mut records = stage.setting.history.write();
        let (process, visits_before) = (process.owner, records.visits.len());
        records.writes.push(Write { process, page, version, visits_before });
    }
    viewers::knock_for(&stage, &mut rng, node, page);
}

/// The origin's response to a `POST`, or to a request for the private page, that `node` sends.
pub(crate) async fn answer(
    setting: Arc<Setting>,
    origin: Arc<Origin>,
    node: usize,
    mut request: OriginRequest,
) -> OriginAnswer {
    let way = origin::distance(&setting, node);
    let number = number_in(request.headers.base());
    let mut headers = HeaderMap::from_iter(number.map(|it| (X_PASS, HeaderValue::from(it))));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("private"));
    if request.method == Method::GET {
        setting.clock.sleep(way * 2).await;
        return OriginAnswer { status: StatusCode::OK, headers, body: Body::Empty };
    }
    if let Some(pass) = setting.history.write().passes.get_mut(number.expect("it has one")) {
        pass.written_by.push(node);
    }
    if let Some(path) = request.target.strip_prefix(FORM) {
        headers.insert(LOCATION, HeaderValue::from_str(path).expect("printable ASCII"));
        request.target = path.to_owned();
    }
    let page = origin.page_of(&request).expect("viewers only change pages that exist");
    headers.insert(X_VERSION, HeaderValue::from(origin.write(page, way).await));
    OriginAnswer { status: StatusCode::CREATED, headers, body: Body::Empty }
}
