//! A site with `when_fenced = "stale-if-error"`, in runs with that profile: its origin is mostly
//! down, it is purged, and it leaves the mode now and then, while edges are cut off or restart.
//!
//! Its one page has the time at which the origin made it as its version.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use http::header::CACHE_CONTROL;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use model::{Distribution, Effect, Host, Invalidation, Purging, Scope, Viewer, WhenFenced};
use ports::{Body, OriginAnswer, OriginError, Scheme};
use serve::Request;

use crate::dice::Dice;
use crate::history::{Sighting, StrictPurge};
use crate::operators::{self, Answered};
use crate::origin::X_VERSION;
use crate::stage::Stage;
use crate::viewers;

pub(crate) const HOST: &str = "news.example";
/// The origin works for the first of so many seconds.
const ORIGIN_PERIOD_SECONDS: u64 = 4;

/// The command that creates or changes the site.
pub(crate) fn put(when_fenced: WhenFenced) -> Command {
    let site = Distribution::of_origin(name(), "http://news.example");
    Command::put(Distribution {
        aliases: vec![Host::parse(HOST).expect("a host name")],
        purging: Purging { when_fenced, ..Purging::default() },
        ..site.expect("the URL of an origin")
    })
}

fn name() -> model::DistributionName {
    "news".parse().expect("a DNS label")
}

/// What its origin answers at `now`.
pub(crate) fn answer(now: Duration) -> Result<OriginAnswer, OriginError> {
    if !now.as_secs().is_multiple_of(ORIGIN_PERIOD_SECONDS) {
        return Err(OriginError::Unreachable("refused".into()));
    }
    let made = HeaderValue::from(u64::try_from(now.as_micros()).unwrap_or(u64::MAX));
    let lifetime = HeaderValue::from_static("max-age=3600");
    let headers = HeaderMap::from_iter([(X_VERSION, made), (CACHE_CONTROL, lifetime)]);
    Ok(OriginAnswer { status: StatusCode::OK, headers, body: Body::Empty })
}

/// Purges the page through `node`.
pub(crate) fn purge(stage: &Arc<Stage>, node: usize) -> Answered {
    let purge =
        Invalidation { distribution: name(), scopes: vec![Scope::All], effect: Effect::Hard };
    let called = stage.setting.now();
    let fenced = operators::purge(stage, node, stage.new_id(), purge);
    stage
        .setting
        .history
        .write()
        .strict_purges
        .push(StrictPurge { called, fenced: fenced.clone() });
    fenced
}

/// Sends requests to all edges until the time `until`.
pub(crate) async fn work(stage: Arc<Stage>, mut dice: Dice, until: Duration) {
    while stage.setting.now() < until {
        for node in stage.setting.scenario.edges() {
            let Some(process) = stage.process(node).filter(|it| it.is_open()) else { continue };
            let own = stage.clone();
            stage.setting.clock.spawn(process.owner, async move {
                let at = own.setting.now();
                let response = edge::handle(&process.edge, request(HOST, "/")).await;
                let made = viewers::version_of(&response.headers.into_map());
                let seen =
                    made.map(|made| Sighting { at, node, made: Duration::from_micros(made) });
                own.setting.history.write().sightings.extend(seen);
            });
        }
        let pause = dice.millis(400..=1_200);
        stage.setting.clock.sleep(pause).await;
    }
}

/// A plain `GET`.
pub(crate) fn request(host: &str, target: &str) -> Request {
    Request {
        version: Version::HTTP_11,
        method: Method::GET,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host: host.into(),
        target: target.into(),
        headers: HeaderMap::new().into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at([192, 0, 2, 1].into()),
        interim: None,
    }
}
