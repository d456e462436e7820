//! The origin of all cases: for each host it does what the present step says, whatever that is, and
//! remembers what it was asked.
//!
//! A case is recognised by its host, or by its host and target. Answers are ordinary messages made
//! from a status and field lines, or raw bytes; `Date` and `Content-Length` are added unless the
//! step has or forbids them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::Result;

use crate::conformance::answer::{self, Answer};
use crate::conformance::case::Step;
use crate::conformance::template::Template;
use crate::scripted_origin::{Received, Reply, ScriptedOrigin};

type Scenes = Arc<Mutex<BTreeMap<String, Scene>>>;

/// What one host does, and what it was asked since that was said.
#[derive(Default)]
struct Scene {
    step: Step,
    number: usize,
    fill: Option<Template>,
    asked: Vec<Received>,
}

/// The origin; clones are the same.
#[derive(Clone)]
pub(crate) struct Origin {
    pub(crate) address: SocketAddr,
    scenes: Scenes,
    _server: Arc<ScriptedOrigin>,
}

impl Origin {
    /// Starts it on a free port.
    pub(crate) async fn start() -> Result<Origin> {
        let scenes = Scenes::default();
        let shared = scenes.clone();
        let server = ScriptedOrigin::start(move |received| reply(&shared, received)).await?;
        Ok(Origin { address: server.address, scenes, _server: Arc::new(server) })
    }

    /// From now on the host does what `step`, the `number`th of its case, says.
    pub(crate) fn play(&self, fill: &Template, number: usize, step: &Step) {
        let (step, fill) = (step.clone(), Some(fill.clone()));
        let host = fill.as_ref().map(|fill| fill.host.clone()).unwrap_or_default();
        let scene = Scene { step, number, fill, asked: Vec::new() };
        self.scenes.lock().unwrap_or_else(PoisonError::into_inner).insert(host, scene);
    }

    /// The same for one target of the host.
    pub(crate) fn play_at(&self, fill: &Template, target: &str, step: &Step) {
        let place = format!("{}{target}", fill.host);
        let scene =
            Scene { step: step.clone(), number: 1, fill: Some(fill.clone()), ..Scene::default() };
        self.scenes.lock().unwrap_or_else(PoisonError::into_inner).insert(place, scene);
    }

    /// What the host was asked in the present step.
    pub(crate) fn asked(&self, host: &str) -> Vec<Received> {
        let scenes = self.scenes.lock().unwrap_or_else(PoisonError::into_inner);
        scenes.get(host).map(|scene| scene.asked.clone()).unwrap_or_default()
    }
}

/// Takes note of a request, and says what to do about it.
fn reply(scenes: &Scenes, received: Received) -> Reply {
    let host = received.head.field("host").unwrap_or_default();
    let host = host.split(':').next().unwrap_or_default().to_owned();
    let mut scenes = scenes.lock().unwrap_or_else(PoisonError::into_inner);
    let place = format!("{host}{}", received.head.target());
    let known = if scenes.contains_key(&place) { &place } else { &host };
    let Some(scene) = scenes.get_mut(known).filter(|it| !is_prefetch(&it.step, &received)) else {
        let Answer { bytes, then } = answer::unknown(&host);
        return Reply { delay: Duration::ZERO, bytes, then };
    };
    let fill = scene.fill.as_ref().expect("a scene is made with what fills its places");
    let Answer { bytes, then } =
        answer::make(&scene.step, scene.number, scene.asked.len(), fill, &received.head);
    scene.asked.push(received);
    Reply { delay: Duration::from_millis(scene.step.origin_delay_ms), bytes, then }
}

/// Edges fetch error pages at any time. Such a request is no part of a step that expects none.
fn is_prefetch(step: &Step, received: &Received) -> bool {
    let target = received.head.target();
    target.starts_with("/errors/")
        && step.origin_next.is_empty()
        && step.request.as_ref().is_none_or(|line| !line.contains(target))
}
