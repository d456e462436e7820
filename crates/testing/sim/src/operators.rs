//! Operators: they form the mesh, change pages at the origin, and purge them through any node.
//!
//! If the outcome of a command is unknown, an operator sends it again with the same id, through
//! another node, as the error message advises. All commands and answers are recorded with their
//! times.

mod distributions;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use control::{Command, CommandId, Envelope};
use follow::{Progressed, Receipt, Signal, SubmitError};
use futures_util::future::{Either, join_all, select};
use model::{
    Attributes, CertificateChoice, Distribution, DistributionName, Effect, Glob, Invalidation,
    Level, Member, Path, Scope, ViewerCertificate,
};
use parking_lot::Mutex;
use wire::codec;
use wire::log::Entry;

use crate::content::{DIRECTORIES, Page, SECRET};
use crate::dice::Dice;
use crate::executor::Owner;
use crate::history::{Acknowledged, Purge};
use crate::keys;
use crate::orders;
use crate::scenario::{Profile, Scenario};
use crate::stage::Stage;
use crate::viewers;
use distributions::distributions;

/// How often an operator checks whether the node is gone.
const LOOK: Duration = Duration::from_millis(50);
/// The timeout for the first entry of the log.
const FOUND: Duration = Duration::from_secs(5);
/// How often an operator sends the same command.
const TRIES: usize = 3;

type Heard = Result<Receipt, SubmitError>;

/// Forms the mesh with all nodes, and creates its distributions.
pub(crate) async fn form(stage: &Arc<Stage>) {
    let members = &stage.setting.scenario.members;
    let founder = members[0].clone();
    // A simulated group begins with a formed mesh.
    let Some(real) = stage.process(0).and_then(|process| process.real) else { return };
    real.raft.found().await.expect("its disk is empty");
    let times = stage.setting.scenario.times;
    let form = Command::Form { mesh: "sim".into(), founder, times, secret: SECRET };
    settle(stage, 0, form).await;
    let joins = members.iter().enumerate().skip(1).map(|(node, member)| {
        settle(stage, node, Command::Join { member: member.clone(), replaces: None })
    });
    join_all(joins).await;
    for distribution in distributions(&stage.setting.scenario) {
        settle(stage, members.len() - 1, Command::put(distribution)).await;
    }
    if let Some(command) = place_shields(&stage.setting.scenario) {
        settle(stage, 0, command).await;
    }
}

/// What the leader of a mesh with distant regions logs. Half of the meshes keep all shields.
fn place_shields(scenario: &Scenario) -> Option<Command> {
    let server = control::shields::DEFAULT_KEY.to_owned();
    let region = scenario.members[0].region.clone();
    scenario.members.len().is_multiple_of(2).then_some(Command::PlaceShields { server, region })
}

/// Removes a node from the mesh through `sponsor`.
pub(crate) async fn remove(stage: &Arc<Stage>, node: usize, sponsor: usize) {
    let Member { name, instance, .. } = stage.setting.scenario.members[node].clone();
    settle(stage, sponsor, Command::Leave { name, instance }).await;
}

/// Drains `node`, and gives it some seconds to hand its cache over.
pub(crate) async fn retire(stage: &Arc<Stage>, node: usize, sponsor: usize) {
    let clock = &stage.setting.clock;
    settle(stage, sponsor, Command::Drain(stage.setting.name(node).clone())).await;
    clock.sleep(Duration::from_secs(3)).await;
    let Some(process) = stage.process(node) else { return };
    clock.spawn(process.owner, async move {
        let mut next = Some(wire::transfer::Cursor::default());
        while let Some(cursor) = next {
            let step = wire::transfer::HandOver { cursor, bytes_max: u64::MAX };
            next = serve::hand_over(&process.world, step).await.next;
        }
    });
    clock.sleep(Duration::from_secs(5)).await;
}

/// Starts a node that lost its disks, and lets it join the mesh through `sponsor`.
pub(crate) async fn join_anew(stage: &Arc<Stage>, node: usize, sponsor: usize) {
    stage.start(node).await;
    join(stage, node, sponsor).await;
}

/// Lets a node that runs with empty disks join the mesh through `sponsor`.
pub(crate) async fn join(stage: &Arc<Stage>, node: usize, sponsor: usize) {
    if let Some(process) = stage.process(node) {
        process.follow.add_seed(stage.setting.name(sponsor).clone());
    }
    let member = stage.setting.scenario.members[node].clone();
    settle(stage, sponsor, Command::Join { member, replaces: None }).await;
}

/// The first log entries of a formed mesh.
pub(crate) fn founding(scenario: &Scenario) -> Vec<Bytes> {
    let founder = scenario.members[0].clone();
    let times = scenario.times;
    let form = Command::Form { mesh: "sim".into(), founder, times, secret: SECRET };
    let others = scenario.members.iter().skip(1);
    let join = |member: &Member| Command::Join { member: member.clone(), replaces: None };
    let commands = [form].into_iter().chain(others.map(join));
    let orders = scenario.profile == Profile::Orders;
    let certificate = orders.then_some(ViewerCertificate {
        certificate: Some(CertificateChoice::Auto),
        ..ViewerCertificate::default()
    });
    let sites = distributions(scenario)
        .map(|site| Distribution { viewer_certificate: certificate, ..site });
    let edges = scenario.edges().map(|node| scenario.members[node].clone()).collect::<Vec<_>>();
    let ordering = if orders { orders::founding(&edges) } else { Vec::new() };
    let keys = (scenario.profile == Profile::Keys).then(keys::founding);
    let news = (scenario.profile == Profile::StaleIfError)
        .then(|| crate::stale_if_error::put(model::WhenFenced::StaleIfError));
    let app = (scenario.profile == Profile::Deploys).then(crate::deploys::founding);
    let files = (scenario.profile == Profile::Hangs).then(crate::folder::founding);
    let commands = commands.chain(sites.map(Command::put));
    let commands = commands.chain(ordering).chain(keys).chain(news).chain(app).chain(files);
    let commands = commands.chain(place_shields(scenario));
    let envelopes = (1..)
        .zip(commands)
        .map(|(id, command)| codec::encode(&Envelope::new(CommandId(id), command)));
    vec![Entry(envelopes.collect()).encode()]
}

/// Forms the mesh with all nodes in a single log entry, for meshes too large for [`form`].
pub(crate) async fn found(stage: &Stage) {
    let Some(real) = stage.process(0).and_then(|process| process.real) else { return };
    real.raft.found().await.expect("its disk is empty");
    for entry in founding(&stage.setting.scenario) {
        while real.raft.group.propose(entry.clone(), FOUND).await.is_err() {
            stage.setting.clock.sleep(LOOK).await;
        }
    }
}

/// Sends a command through `node` until it is in the log.
async fn settle(stage: &Arc<Stage>, node: usize, command: Command) {
    let id = stage.new_id();
    let order = Order { id, command, level: Level::Committed };
    while !matches!(send(stage, node, order.clone()).await, Some(Ok(_))) {
        stage.setting.clock.sleep(Duration::from_millis(100)).await;
    }
}

/// Sends a command through `node`, and returns whether it is in the log by the time `until`.
pub(crate) async fn commit(
    stage: &Arc<Stage>,
    node: usize,
    command: Command,
    until: Duration,
) -> bool {
    let committed = std::pin::pin!(settle(stage, node, command));
    matches!(select(committed, stage.setting.clock.sleep_until(until)).await, Either::Left(_))
}

/// The answer to a purge.
#[derive(Clone)]
pub(crate) struct Answered(Arc<Mutex<Option<Duration>>>);

impl Answered {
    /// The time at which it was reported as fenced, if it was.
    pub(crate) fn at(&self) -> Option<Duration> {
        *self.0.lock()
    }
}

/// A hard purge of `scope` in the distribution of `page`.
pub(crate) fn hard(page: &Page, scope: Scope) -> Invalidation {
    let distribution = page.attributes.distribution.clone();
    Invalidation { distribution, scopes: vec![scope], effect: Effect::Hard }
}

/// Sends a purge through `node`, and waits in the background until it is fenced.
pub(crate) fn purge(
    stage: &Arc<Stage>,
    node: usize,
    id: CommandId,
    purge: Invalidation,
) -> Answered {
    fence(stage, node, id, Command::Invalidate(purge))
}

/// The same for any command.
pub(crate) fn fence(stage: &Arc<Stage>, node: usize, id: CommandId, command: Command) -> Answered {
    let answered = Arc::new(Mutex::new(None));
    let (stage, written) = (stage.clone(), answered.clone());
    let order = Order { id, command, level: Level::Fenced };
    stage.setting.clone().clock.spawn(Owner::WORLD, async move {
        let heard = send(&stage, node, order).await;
        let level = heard.and_then(Result::ok).map(|receipt| receipt.progressed.level);
        if level == Some(Level::Fenced) {
            let now = stage.setting.now();
            *written.lock() = Some(now);
        }
    });
    Answered(answered)
}

/// A command that an operator sends once or repeatedly.
#[derive(Clone)]
struct Order {
    id: CommandId,
    command: Command,
    level: Level,
}

/// Sends `order` through `node`. Returns `None` if the node dies.
async fn send(stage: &Arc<Stage>, node: usize, order: Order) -> Option<Heard> {
    let process = stage.process(node)?;
    let answered = Arc::new((Signal::default(), Mutex::new(None)));
    let (answer, follow) = (answered.clone(), process.follow.clone());
    let patience = stage.setting.scenario.pace.patience;
    stage.setting.clock.spawn(process.owner, async move {
        let Order { id, command, level } = order;
        let heard = follow::submit(&follow, id, command, level, patience).await;
        *answer.1.lock() = Some(heard);
        answer.0.notify();
    });
    let (signal, heard) = &*answered;
    let heard = signal.until(|| heard.lock().take());
    let gone = std::pin::pin!(gone(stage, node, process.owner));
    let heard = match select(heard, gone).await {
        Either::Left((heard, _)) => heard,
        Either::Right(_) => return None,
    };
    if let Ok(Receipt { id, progressed: Progressed { position, .. } }) = &heard {
        let (id, position) = (*id, *position);
        stage.setting.history.write().acknowledged.push(Acknowledged { id, position });
    }
    Some(heard)
}

/// Waits until that process of `node` has ended, which closes the operator's connection.
async fn gone(stage: &Stage, node: usize, owner: Owner) {
    while stage.process(node).is_some_and(|process| process.owner == owner) {
        stage.setting.clock.sleep(LOOK).await;
    }
}

/// Changes and purges pages until the time `until`, and then waits until all purges are complete.
pub(crate) async fn work(stage: Arc<Stage>, mut dice: Dice, until: Duration) {
    let mut purges = Vec::new();
    while stage.setting.now() < until {
        let page = viewers::favourite(&stage, &mut dice);
        let about = &stage.setting.scenario.site.pages[page];
        let (owner, scope) = (about.attributes.distribution.clone(), scope(about, &mut dice));
        let effect = if dice.chance(85) { Effect::Hard } else { Effect::Soft };
        let purge = Invalidation { distribution: owner, scopes: vec![scope], effect };
        if dice.chance(50) {
            // Starts fetches just before the page changes, which is the most difficult case.
            viewers::crowd(&stage, &mut dice, page);
            let head_start = dice.millis(0..=400);
            stage.setting.clock.sleep(head_start).await;
        }
        stage.origin.change(page);
        let others = 0..stage.setting.scenario.site.pages.len();
        others.filter(|_| dice.chance(20)).for_each(|page| stage.origin.change(page));
        if dice.chance(90) {
            let levels = [Level::Committed, Level::Applied, Level::Fenced, Level::Fenced];
            let level = *dice.pick(&levels);
            purges.push(call(&stage, purge, level, (None, dice.fork())));
        }
        let pause = dice.millis(200..=stage.setting.scenario.pace.changes_ms);
        stage.setting.clock.sleep(pause).await;
    }
    for purge in purges {
        purge.0.until(|| purge.1.load(Ordering::Acquire).then_some(())).await;
    }
}

/// Sends one more purge through every node at the same time, each repeated until it reaches its
/// level.
pub(crate) fn purge_last(stage: &Arc<Stage>, mut dice: Dice) {
    for node in 0..stage.setting.scenario.members.len() {
        let page = viewers::favourite(stage, &mut dice);
        stage.origin.change(page);
        let page = &stage.setting.scenario.site.pages[page];
        let purge = hard(page, scope(page, &mut dice));
        let first = (Some(node), dice.fork());
        call(stage, purge, Level::Fenced, first);
    }
}

/// A scope that covers `page`.
fn scope(page: &Page, dice: &mut Dice) -> Scope {
    let Attributes { host, path, .. } = &page.attributes;
    let only = dice.chance(50).then(|| host.clone());
    let above = |directory: &&str| path.as_str().starts_with(directory);
    let directories: Vec<&str> = DIRECTORIES.into_iter().filter(above).collect();
    let directory = *dice.pick(&directories);
    match dice.below(14) {
        0 => Scope::All,
        1 => Scope::Host(host.clone()),
        2 | 3 => Scope::Prefix { host: only, directory: Path::parse(directory).expect("a path") },
        4 => {
            let pattern = Glob::parse(&format!("{directory}*.html")).expect("a pattern");
            Scope::Glob { host: only, pattern }
        }
        5 | 6 => Scope::Tag(page.tag.clone()),
        7 => Scope::Path { host: only, path: path.with_query(None) },
        _ => Scope::Url { host: only, path: path.clone() },
    }
}

/// Whether `scope` of `distribution` covers `page`, by code that is independent of the nodes'.
fn covers(distribution: &DistributionName, scope: &Scope, page: &Page) -> bool {
    let path = page.attributes.path.as_str();
    let of_host = scope.host().is_none_or(|host| *host == page.attributes.host);
    page.attributes.distribution == *distribution
        && of_host
        && match scope {
            Scope::Url { path: only, .. } => path == only.as_str(),
            Scope::Path { path: only, .. } => path.split('?').next() == Some(only.as_str()),
            Scope::Prefix { directory, .. } => path.starts_with(directory.as_str()),
            // Every pattern here has the form "directory*.html", and every page ends in ".html".
            Scope::Glob { pattern, .. } => {
                let directory = pattern.to_string();
                directory.split_once('*').is_some_and(|(before, _)| path.starts_with(before))
            }
            Scope::Tag(tag) => page.tag == *tag,
            Scope::Host(_) | Scope::All | Scope::Pages => true,
        }
}

/// Whether a purge is complete.
type Done = Arc<(Signal, AtomicBool)>;

/// Records a purge and sends it until it is complete, first through the given node, if any.
fn call(
    stage: &Arc<Stage>,
    purge: Invalidation,
    level: Level,
    (first, dice): (Option<usize>, Dice),
) -> Done {
    let Invalidation { distribution, effect, .. } = purge.clone();
    let scope = purge.scopes.first().cloned().unwrap_or(Scope::All);
    let pages = stage.setting.scenario.site.pages.iter().enumerate();
    let pages = pages.filter(|(_, page)| covers(&distribution, &scope, page));
    let covered: BTreeMap<usize, u64> =
        pages.map(|(page, _)| (page, stage.origin.version(page))).collect();
    let (id, called) = (stage.new_id(), stage.setting.now());
    let command = Command::Invalidate(purge);
    stage
        .setting
        .note(format_args!("{effect} purge of {scope} of {distribution} called, until {level}"));
    let mut records = stage.setting.history.write();
    let number = records.purges.len();
    let heard = Vec::new();
    records.purges.push(Purge { id, distribution, scope, effect, level, called, covered, heard });
    drop(records);
    let order = Order { id, command, level };
    let done = Done::default();
    let (told, seen) = (done.clone(), see_through(stage.clone(), number, order, (first, dice)));
    stage.setting.clock.spawn(Owner::WORLD, async move {
        seen.await;
        told.1.store(true, Ordering::Release);
        told.0.notify();
    });
    done
}

async fn see_through(
    stage: Arc<Stage>,
    number: usize,
    order: Order,
    (mut first, mut dice): (Option<usize>, Dice),
) {
    let insists = first.is_some();
    for _ in 0..TRIES {
        // Nodes start at the very moment at which faults end, and that must not use up the tries.
        while insists && !can_send(&stage, first) {
            stage.setting.clock.sleep(LOOK).await;
        }
        let nodes = stage.ready(0..stage.setting.scenario.members.len());
        if nodes.is_empty() {
            stage.setting.clock.sleep(Duration::from_millis(500)).await;
            continue;
        }
        let node = first.take().unwrap_or_else(|| *dice.pick(&nodes));
        let heard = send(&stage, node, order.clone()).await;
        let scope = &stage.setting.history.write().purges[number].scope.clone();
        stage.setting.note(format_args!("purge of {scope} through node {node}: {heard:?}"));
        let Some(heard) = heard else { continue };
        let short = |receipt: &Receipt| receipt.progressed.level < order.level;
        let asks_on = insists && heard.as_ref().is_ok_and(short);
        let done = !matches!(heard, Err(SubmitError::Unknown { .. })) && !asks_on;
        let at = stage.setting.now();
        stage.setting.history.write().purges[number].heard.push((at, heard));
        // Sometimes a successful command is repeated, which must change nothing.
        if done && !dice.chance(10) {
            return;
        }
    }
}

/// Whether any node is ready, and the node `through`, if one is given, runs.
fn can_send(stage: &Stage, through: Option<usize>) -> bool {
    let is_any_ready = !stage.ready(0..stage.setting.scenario.members.len()).is_empty();
    is_any_ready && through.is_none_or(|node| stage.process(node).is_some())
}
