//! Rollouts, in runs with the profile `rollouts`. An operator starts one after another: to another
//! origin, with only another header, and to an origin that fails. The leader's real review moves
//! them on or back, and the operator aborts some. Every other version rewrites the pages.
//! Meanwhile the content changes, and is purged as a whole or by the viewers' URLs.

mod review;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use control::rollouts::{Step, Target};
use control::{Change, Command, State};
use http::{HeaderMap, Method, StatusCode, Version};
use model::rollout::{Plan, Signal, Stage as Audience};
use model::{Effect, Invalidation, Scope, Viewer};
use parking_lot::Mutex;
use ports::{Body, Scheme};
use serve::Request;

use crate::dice::Dice;
use crate::executor::Owner;
use crate::history::staged::{Answer, RolloutTally};
use crate::mutants::Mutant;
use crate::mutants::rollouts::overwrite_url;
use crate::operators::{self, Answered};
use crate::origin::staged::{self, BROKEN, HOST, NAME, X_CONFIGURED, X_ORIGIN};
use crate::stage::{Process, Stage};
use crate::viewers;

const PAGES: usize = 12;
const ABORTED: &str = "aborted";

/// The purges so far, each with the content that it was made for.
type Purges = Arc<Mutex<Vec<(u64, Answered)>>>;

/// Starts the operator, the purges and the viewers, which stop at the time `until`.
pub(crate) fn spawn(stage: &Arc<Stage>, rng: &mut Dice, until: Duration) {
    let (clock, purges) = (&stage.setting.clock, Purges::default());
    clock.spawn(Owner::WORLD, review::keep_running(stage.clone()));
    clock.spawn(Owner::WORLD, operate(stage.clone(), rng.fork(), until));
    clock.spawn(Owner::WORLD, purge(stage.clone(), purges.clone(), rng.fork(), until));
    clock.spawn(Owner::WORLD, view(stage.clone(), purges, rng.fork(), until));
}

async fn operate(stage: Arc<Stage>, mut rng: Dice, until: Duration) {
    let (name, mut seen) = (NAME.parse().expect("a DNS label"), BTreeSet::new());
    while stage.setting.now() < until {
        stage.setting.clock.sleep(rng.millis(500..=3_000)).await;
        let node = rng.below(stage.setting.scenario.members.len());
        let Some(process) = stage.process(node) else { continue };
        let state = process.follow.replica.state().clone();
        let Some(current) = state.distribution(&name) else { continue };
        let origin = &current.origins[0].domain_name;
        count(&state, origin, &mut seen, &mut stage.setting.history.write().staged.tally);
        let step = match state.candidate(&name) {
            Some((rollout, _)) if rng.chance(8) => {
                let (id, to, reason) = (rollout.id, Target::Back, ABORTED.into());
                Step::Move { id, stage: None, to, reason, time: 0 }
            }
            Some(_) => continue,
            None => {
                let (number, other) = (seen.len() + 1, format!("origin-{}", seen.len() + 1));
                let origin = [other.as_str(), BROKEN, origin][seen.len() % 3];
                let changes = vec![Change::put(staged::distribution(origin, number))];
                Step::Start { changes, plan: plan(&stage, &mut rng) }
            }
        };
        operators::fence(&stage, node, stage.new_id(), Command::Rollout(step));
    }
}

/// Counts the ended rollouts that were not `seen` yet.
fn count(state: &State, origin: &str, seen: &mut BTreeSet<u64>, tally: &mut RolloutTally) {
    tally.broken_promoted += usize::from(origin == BROKEN);
    for (id, rollout) in state.rollouts() {
        match rollout.end.as_ref().filter(|_| seen.insert(id.0)) {
            Some(end) if end.is_promoted => tally.promoted += 1,
            Some(end) if end.reason == ABORTED => tally.aborted += 1,
            Some(_) => tally.rolled_back += 1,
            None => {}
        }
    }
}

fn plan(stage: &Stage, rng: &mut Dice) -> Plan {
    let edges: Vec<_> = stage.setting.scenario.edges().collect();
    let first = stage.setting.name(*rng.pick(&edges)).clone();
    Plan {
        stages: vec![Audience::Edges([first].into()), Audience::Viewers(50)],
        stage_seconds: 2,
        requests_min: 5,
        // Purges and faults decide these here.
        tolerated: [Signal::OriginLoad, Signal::Latency].into(),
        is_manual: false,
    }
}

async fn purge(stage: Arc<Stage>, purges: Purges, mut rng: Dice, until: Duration) {
    while stage.setting.now() < until {
        stage.setting.clock.sleep(rng.millis(500..=8_000)).await;
        let content = {
            let staged = &mut stage.setting.history.write().staged;
            staged.content += 1;
            staged.content
        };
        let distribution = NAME.parse().expect("a DNS label");
        let url = |number| Scope::parse(&page(number)).expect("a path");
        let scopes = if rng.chance(25) { vec![Scope::All] } else { (0..PAGES).map(url).collect() };
        let all = Invalidation { distribution, scopes, effect: Effect::Hard };
        let node = rng.below(stage.setting.scenario.members.len());
        let answered = operators::fence(&stage, node, stage.new_id(), Command::Invalidate(all));
        purges.lock().push((content, answered));
    }
}

async fn view(stage: Arc<Stage>, purges: Purges, mut rng: Dice, until: Duration) {
    while stage.setting.now() < until {
        stage.setting.clock.sleep(rng.millis(10..=80)).await;
        let edges = stage.ready(stage.setting.scenario.edges());
        let Some(node) = (!edges.is_empty()).then(|| *rng.pick(&edges)) else { continue };
        let Some(process) = stage.process(node).filter(Process::is_open) else { continue };
        let purges = purges.lock();
        let fenced = purges.iter().rfind(|(_, it)| it.at().is_some()).map_or(0, |(it, _)| *it);
        let owner = process.owner;
        let mut request = request(&mut rng);
        if stage.mutant == Some(Mutant::OverwrittenUrl) {
            overwrite_url(&process.follow.replica.state(), &mut request);
        }
        stage.setting.clock.spawn(owner, visit(stage.clone(), (node, process), request, fenced));
    }
}

async fn visit(
    stage: Arc<Stage>,
    (node, process): (usize, Process),
    request: Request,
    fenced: u64,
) {
    let mut response = edge::handle(&process.edge, request).await;
    let headers = response.headers.unpacked();
    let text = |name| headers.get(name).and_then(|it| it.to_str().ok()).unwrap_or("").to_owned();
    let Some(content) = viewers::version_of(headers).filter(|_| response.status == StatusCode::OK)
    else {
        return;
    };
    let (at, configured, origin) = (stage.setting.now(), text(X_CONFIGURED), text(X_ORIGIN));
    let answer = Answer { at, node, configured, origin, content, fenced };
    stage.setting.history.write().staged.answers.push(answer);
}

fn page(number: usize) -> String {
    format!("{}{number}", staged::PAGES)
}

fn request(rng: &mut Dice) -> Request {
    Request {
        version: Version::HTTP_11,
        method: Method::GET,
        scheme: Scheme::Http,
        channel: Default::default(),
        handshake: None,
        host: HOST.to_owned(),
        target: page(rng.below(PAGES)),
        headers: HeaderMap::new().into(),
        body: Body::Empty,
        websocket: None,
        viewer: Viewer::at([198, 51, 100, rng.below(256) as u8].into()),
        interim: None,
    }
}
