//! Viewers who change pages, in runs with the profile `writes`: each sends a `POST`, and then asks
//! the same edge for the page at once.
//!
//! The origin changes the page when the request arrives. Its response names the page by its own
//! URL, or else as the `Location` of another.

use std::sync::Arc;
use std::time::Duration;

use http::header::LOCATION;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use model::Viewer;
use ports::{Body, OriginAnswer, OriginRequest, Scheme};
use serve::Request;

use crate::dice::Dice;
use crate::history::Write;
use crate::origin::{Origin, X_VERSION};
use crate::stage::{Process, Stage};
use crate::viewers;

/// What stands before the path of a page in the URL of the form that changes it.
const FORM: &str = "/form";

/// Changes pages through all edges until the time `until`.
pub(crate) async fn work(stage: Arc<Stage>, mut dice: Dice, until: Duration) {
    let pause_ms = 4 * stage.setting.scenario.pace.viewers_ms;
    while stage.setting.now() < until {
        let edges = stage.ready(stage.setting.scenario.edges());
        let node = (!edges.is_empty()).then(|| *dice.pick(&edges));
        if let Some(node) = node
            && let Some(process) = stage.process(node).filter(Process::is_open)
        {
            let owner = process.owner;
            stage.setting.clock.spawn(owner, write(stage.clone(), dice.fork(), node, process));
        }
        let pause = dice.millis(10..=pause_ms);
        stage.setting.clock.sleep(pause).await;
    }
}

async fn write(stage: Arc<Stage>, mut dice: Dice, node: usize, process: Process) {
    let page = viewers::favourite(&stage, &mut dice);
    let attributes = &stage.setting.scenario.site.pages[page].attributes;
    let request = Request {
        version: Version::HTTP_11,
        method: Method::POST,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host: attributes.host.to_string(),
        target: format!("{}{}", if dice.chance(30) { FORM } else { "" }, attributes.path),
        headers: HeaderMap::new().into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at([192, 0, 2, 1].into()),
        interim: None,
    };
    let mut response = edge::handle(&process.edge, request).await;
    let Some(version) = viewers::version_of(response.headers.unpacked()) else { return };
    stage.setting.note(format_args!("{} has changed page {page}", process.world.name));
    {
        let mut records = stage.setting.history.write();
        let (process, visits_before) = (process.owner, records.visits.len());
        records.writes.push(Write { process, page, version, visits_before });
    }
    viewers::knock_for(&stage, &mut dice, node, page);
}

/// The origin's response to a `POST` that takes the time `way` in each direction.
pub(crate) async fn answer(
    origin: Arc<Origin>,
    mut request: OriginRequest,
    way: Duration,
) -> OriginAnswer {
    let mut headers = HeaderMap::new();
    if let Some(path) = request.target.strip_prefix(FORM) {
        headers.insert(LOCATION, HeaderValue::from_str(path).expect("printable ASCII"));
        request.target = path.to_owned();
    }
    let page = origin.page_of(&request).expect("viewers only change pages that exist");
    headers.insert(X_VERSION, HeaderValue::from(origin.write(page, way).await));
    OriginAnswer { status: StatusCode::CREATED, headers, body: Body::Empty }
}
