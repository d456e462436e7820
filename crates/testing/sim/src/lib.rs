//! A simulator for whole meshes: the real `serve` and `follow` of every node, with a simulated
//! network, log, gossip, disk and origin, in virtual time. A run can be replayed from its seed.
//!
//! A seed decides the [`scenario`]. On the [`stage`], operators form the mesh, viewers come, and
//! faults happen for a while. Then the [`checker`]s check the history. The same seed takes the same
//! steps in every process, which the hash of the trace proves. Nothing here opens a socket, reads a
//! real clock or starts a thread for a node.

mod dice;
mod random;
mod trace;
mod executor;
mod content;
mod scenario;
mod history;
mod setting;
mod network;
mod raft;
mod gossip;
mod fake_raft;
mod fake_gossip;
mod disk;
mod store;
mod origin;
mod host;
mod mutants;
mod stage;
mod viewers;
mod operators;
mod orders;
mod keys;
mod stale_if_error;
mod deploys;
mod folder;
mod sites;
mod writes;
mod management;
mod limits;
mod rollouts;
mod chaos;
mod checker;
mod situations;
mod tree;
mod bandwidth;
mod routing;
mod records;
mod replacement;

use std::sync::Arc;
use std::time::Duration;

pub use bandwidth::{ACK_BYTES, Direction, PACKET_OVERHEAD_BYTES, Size, Usage, Weighed, weigh};
pub use checker::{Promise, Violation};
pub use executor::Stuck;
pub use history::management::ManagementTally;
pub use history::staged::RolloutTally;
pub use mutants::Mutant;
pub use network::{Flow, Traffic, Volume};
pub use records::{RecordsMutant, keep_records};
pub use replacement::{Replaced, replace_a_tenth};
pub use routing::{Guidance, Misled, guide};
pub use scenario::{Level, Profile};
pub use situations::Situation;
pub use trace::Keep;
pub use tree::{CutOff, Figures, Measured, ScopeKind, Voters, measure, percentile};

use checker::Case;
use dice::Dice;
use executor::{Budget, Clock, Order, Owner};
use history::{Ending, FetchEnd, History, Records, Sample};
use scenario::Scenario;
use setting::Setting;
use stage::Stage;
use trace::Trace;

/// Limits that every correct run is far below.
const fn budget(level: Level) -> Budget {
    match level {
        Level::L0 => Budget { steps: 200_000_000, time: Duration::from_secs(1_800) },
        Level::L1 => Budget { steps: 20_000_000, time: Duration::from_secs(180) },
    }
}

/// The settings of one run.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    /// The seed, which decides everything else.
    pub seed: u64,
    /// What is real and what is simulated.
    pub level: Level,
    /// How much goes wrong.
    pub profile: Profile,
    /// The mutant, if any.
    pub mutant: Option<Mutant>,
    /// The percentage of the usual time for which viewers and faults go on.
    pub length: u32,
    /// Whether to keep events as text.
    pub keep: Keep,
}

impl Setup {
    /// The usual `length`.
    pub const FULL_LENGTH: u32 = 100;

    /// A full run without a mutant.
    pub fn new(seed: u64, level: Level, profile: Profile) -> Setup {
        Setup { seed, level, profile, mutant: None, length: Setup::FULL_LENGTH, keep: Keep::Hash }
    }
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The settings of the run.
    pub setup: Setup,
    /// The hash of the trace.
    pub hash: u64,
    /// The events as text, if they were kept.
    pub lines: Vec<String>,
    /// Why the run did not end, if so.
    pub stuck: Option<Stuck>,
    /// The broken promises, ordered by time.
    pub violations: Vec<Violation>,
    /// The names of the [`Situation`]s that have occurred.
    pub situations: Vec<&'static str>,
    /// How much happened.
    pub tally: Tally,
}

/// How much happened in a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Nodes in the mesh.
    pub nodes: usize,
    /// Viewers' requests.
    pub visits: usize,
    /// Those whose response broke off with an error.
    pub broken: usize,
    /// Requests that reached the origin.
    pub fetches: usize,
    /// Those answered with a complete body.
    pub whole: usize,
    /// Purges.
    pub purges: usize,
    /// Those reported to their callers as fenced.
    pub fenced: usize,
    /// Virtual time.
    pub lasted: Duration,
    /// Killed nodes.
    pub kills: usize,
    /// Cut links.
    pub cuts: usize,
    /// Paused nodes.
    pub halts: usize,
    /// How long after the last fault some node had no lease.
    pub recovered: Duration,
    /// Tokens and conditional writes.
    pub management: ManagementTally,
    /// The most requests that the whole mesh admitted in a minute, of 3,000 with a limit of 600.
    pub admitted_max: u32,
    /// Rollouts, by how they have ended.
    pub rollouts: RolloutTally,
}

impl Report {
    /// Whether the run ended and no promise was broken.
    pub fn is_good(&self) -> bool {
        self.stuck.is_none() && self.violations.is_empty()
    }
}

/// Runs one seed on a new thread, so that the random numbers of libraries start anew. The first run
/// of a process is the same in every process. Later ones differ in tokio's random choices.
pub fn perform(setup: Setup) -> Report {
    let run = std::thread::spawn(move || {
        random::seed(Dice::new(!setup.seed));
        perform_here(setup)
    });
    run.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn perform_here(setup: Setup) -> Report {
    let Setup { seed, level, profile, mutant, length, keep } = setup;
    let trace = Arc::new(Trace::new(keep));
    let mut dice = Dice::new(seed ^ (profile as u64) << 60 ^ (level as u64) << 58);
    let order = if dice.chance(50) { Order::Fifo } else { Order::Shuffled(dice.fork()) };
    let mut scenario = Scenario::draw(level, profile, &mut dice);
    scenario.open_for = scenario.open_for * length / Setup::FULL_LENGTH;
    let setting = Arc::new(Setting {
        clock: Clock::new(trace.clone()),
        trace: trace.clone(),
        scenario,
        history: History::default(),
    });
    let stage = Stage::set(setting.clone(), mutant, &mut dice);
    let stuck = setting.clock.run(play(stage, dice), order, budget(level)).err();
    let records = setting.history.close();
    let case = Case::of(&setting.scenario, &records);
    let situations = situations::find(&case);
    let violations = match stuck {
        Some(_) => Vec::new(),
        None => checker::judge(&case),
    };
    let (hash, lines) = trace.close();
    let tally = Tally::of(&records, setting.scenario.members.len(), setting.trace.last());
    Report { setup, hash, lines, stuck, violations, situations, tally }
}

/// The course of a run: forms the mesh, runs viewers, operators and faults, ends all faults, and
/// records the final state.
async fn play(stage: Arc<Stage>, mut dice: Dice) {
    let nodes = stage.setting.scenario.members.len();
    for page in &stage.setting.scenario.site.pages {
        stage.setting.note(format_args!("{page:?}"));
    }
    for node in 0..nodes {
        stage.start(node).await;
    }
    operators::form(&stage).await;
    while stage.ready(0..nodes).len() < nodes || !stage.has_voters() {
        stage.setting.clock.sleep(Duration::from_millis(100)).await;
    }
    // Time for all nodes to find each other.
    stage.setting.clock.sleep(Duration::from_millis(1_500)).await;
    stage.setting.history.write().opened = stage.setting.now();
    stage.setting.history.write().first_leader = stage.leader();
    let until = stage.setting.now() + stage.setting.scenario.open_for;
    stage.setting.clock.spawn(Owner::WORLD, look_around(stage.clone()));
    stage.setting.clock.spawn(Owner::WORLD, viewers::come(stage.clone(), dice.fork(), until));
    stage.setting.clock.spawn(Owner::WORLD, chaos::reign(stage.clone(), dice.fork(), until));
    let (work, last) = (dice.fork(), dice.fork());
    if stage.setting.scenario.profile == Profile::Keys {
        stage.setting.clock.spawn(Owner::WORLD, keys::work(stage.clone(), dice.fork(), until));
    }
    if stage.setting.scenario.profile == Profile::StaleIfError {
        let viewers = stale_if_error::work(stage.clone(), dice.fork(), until);
        stage.setting.clock.spawn(Owner::WORLD, viewers);
    }
    if stage.setting.scenario.profile == Profile::Deploys {
        stage.setting.clock.spawn(Owner::WORLD, deploys::work(stage.clone(), dice.fork(), until));
    }
    if stage.setting.scenario.profile == Profile::Sites {
        stage.setting.clock.spawn(Owner::WORLD, sites::work(stage.clone(), dice.fork(), until));
    }
    if stage.setting.scenario.profile == Profile::Writes {
        stage.setting.clock.spawn(Owner::WORLD, writes::work(stage.clone(), dice.fork(), until));
    }
    if stage.setting.scenario.profile == Profile::Management {
        management::spawn(&stage, dice.fork(), until);
    }
    if stage.setting.scenario.profile == Profile::Limits {
        limits::spawn(&stage, &mut dice, until);
    }
    if stage.setting.scenario.profile == Profile::Rollouts {
        rollouts::spawn(&stage, &mut dice, until);
    }
    stage.setting.clock.spawn(Owner::WORLD, heal(stage.clone(), last, until));
    operators::work(stage.clone(), work, until).await;
    stage.setting.clock.sleep(stage.setting.scenario.rest).await;
    let profile = stage.setting.scenario.profile;
    if profile.is_worldwide() || profile == Profile::Replacements {
        (0..nodes).for_each(|node| stage.check_secret(node));
    }
    let last = samples(&stage);
    let members = (0..nodes).map(|node| stage.network.member(node)).collect();
    let mut records = stage.setting.history.write();
    (records.last, records.members) = (last, members);
}

/// The pause between two checks for nodes without a lease.
const LEASE_LOOKS: Duration = Duration::from_millis(250);

/// At the time `until`, ends all faults and sends a last purge through every node. From then on,
/// nodes without a lease are recorded.
async fn heal(stage: Arc<Stage>, dice: Dice, until: Duration) {
    stage.setting.clock.sleep_until(until).await;
    stage.settle();
    stage.setting.history.write().healed = Some(stage.setting.now());
    operators::purge_last(&stage, dice);
    loop {
        stage.setting.clock.sleep(LEASE_LOOKS).await;
        let now = stage.setting.now();
        let fenced = stage.fenced().into_iter().map(|node| (now, node));
        stage.setting.history.write().without_lease.extend(fenced);
    }
}

async fn look_around(stage: Arc<Stage>) {
    loop {
        let samples = samples(&stage);
        stage.setting.history.write().samples.extend(samples);
        stage.setting.clock.sleep(stage.setting.scenario.pace.looks).await;
    }
}

fn samples(stage: &Stage) -> Vec<Sample> {
    let at = stage.setting.now();
    let sample = |node| {
        let state = stage.process(node)?.follow.replica.state().clone();
        Some(Sample { at, node, state })
    };
    (0..stage.setting.scenario.members.len()).filter_map(sample).collect()
}

impl Tally {
    fn of(records: &Records, nodes: usize, lasted: Duration) -> Tally {
        let answers = records.visits.iter().filter_map(|visit| visit.answer.as_ref());
        let whole = |end: FetchEnd| matches!(end, FetchEnd::Whole(_));
        let fenced = |purge: &&history::Purge| purge.fenced().is_some();
        Tally {
            nodes,
            visits: records.visits.len(),
            broken: answers.filter(|answer| answer.ending == Ending::Broken).count(),
            fetches: records.fetches.len(),
            whole: records.fetches.iter().filter(|fetch| whole(fetch.end)).count(),
            purges: records.purges.len(),
            fenced: records.purges.iter().filter(fenced).count(),
            lasted,
            kills: records.kills,
            cuts: records.cuts,
            halts: records.pauses.len(),
            admitted_max: checker::rate_limit::most_while_whole(records, 0).0,
            management: ManagementTally::of(records),
            rollouts: records.staged.tally,
            recovered: match (records.healed, records.without_lease.last()) {
                (Some(healed), Some((at, _))) => at.saturating_sub(healed),
                (Some(_) | None, _) => Duration::ZERO,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tally(profile: Profile) -> Tally {
        let report = perform(Setup::new(1, Level::L1, profile));
        assert!(report.is_good(), "{:?} {:?}", report.stuck, report.violations);
        report.tally
    }

    #[test]
    fn heavy_weather_is_heavy_and_calm_weather_is_calm_and_busy() {
        let heavy = tally(Profile::Heavy);
        assert!(heavy.kills > 3 && heavy.cuts > 3 && heavy.halts > 0, "{heavy:?}");
        let calm = tally(Profile::Calm);
        assert_eq!((calm.kills, calm.cuts), (0, 0));
        assert!(calm.visits > 100 && calm.whole > 10 && calm.purges > 3, "{calm:?}");
    }

    #[test]
    fn every_promise_has_a_mutant() {
        for promise in Promise::ALL {
            assert!(Mutant::ALL.iter().any(|mutant| mutant.breaks() == promise), "{promise}");
        }
    }

    #[test]
    fn every_rule_that_carries_the_promise_of_purges_has_a_mutant() {
        for rule in [1, 2, 4, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 17].map(|rule| format!("R{rule}"))
        {
            assert!(Mutant::ALL.iter().any(|mutant| mutant.rule() == rule), "{rule}");
        }
    }
}
