//! The scenario: everything that a seed decides before the run starts.
//!
//! This is the nodes and the distances between them, the pages of the site, and how many faults
//! there are. It never changes during a run.

mod pace;
mod profile;
mod globe;
pub(crate) mod outages;

use std::time::Duration;

use consensus::Timings;
use control::Times;
use model::{Instance, Member, Region, Tier, Tiers};

use crate::content::Site;
use crate::dice::Dice;

pub(crate) use globe::Globe;

use outages::{Kind, Outage, Stumbles};
use pace::Pace;
pub use profile::Profile;

/// What is real in a run, and what is simulated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// The real `serve` and `follow` on a simulated Raft group and gossip: many nodes, a quarter of
    /// an hour.
    L0,
    /// The same on the real openraft and chitchat: few nodes, half a minute.
    L1,
}

impl Level {
    /// Both levels.
    pub const ALL: [Level; 2] = [Level::L0, Level::L1];

    /// The level's name on the command line.
    pub const fn as_str(self) -> &'static str {
        match self {
            Level::L0 => "l0",
            Level::L1 => "l1",
        }
    }
}

impl std::fmt::Display for Level {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.as_str())
    }
}

/// Everything that a seed decided.
pub(crate) struct Scenario {
    /// What is real and what is simulated.
    pub(crate) level: Level,
    /// How many faults there are.
    pub(crate) profile: Profile,
    /// How fast things happen.
    pub(crate) pace: Pace,
    /// The nodes, voters first.
    pub(crate) members: Vec<Member>,
    /// The rate of each node's clock.
    pub(crate) rates: Vec<f64>,
    /// The region of each node, by number.
    places: Vec<usize>,
    /// One-way latency from each region to each.
    delays: Vec<Vec<Duration>>,
    /// What remains of a cache when its process dies.
    pub(crate) caches: Caches,
    /// What remains of the log on the disk of a node outside the Raft group when its process dies.
    pub(crate) shelves: Shelves,
    /// The site behind the mesh.
    pub(crate) site: Site,
    /// How long viewers send requests.
    pub(crate) open_for: Duration,
    /// How long the run continues afterwards, without faults.
    pub(crate) rest: Duration,
    /// The number of entries that fit in one node's store.
    pub(crate) store_entries_max: usize,
    /// How often the origin fails.
    pub(crate) stumbles: Stumbles,
    /// When the preferred origin fails for longer.
    pub(crate) outages: Vec<Outage>,
    /// The Raft timings.
    pub(crate) timings: Timings,
    /// How long a sync of the real Raft log takes.
    pub(crate) sync_time: Duration,
    /// The lease and recheck times.
    pub(crate) times: Times,
    /// Whether purges that are sent ahead of the log arrive.
    pub(crate) early_purges: EarlyPurges,
}

/// Whether purges that are sent ahead of the log arrive. Correctness must not depend on them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EarlyPurges {
    /// They arrive.
    Heard,
    /// All are lost.
    Lost,
}

/// What remains of a cache when its process dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Caches {
    /// Nothing.
    Cold,
    /// The copies, but not when they were validated.
    Warm,
}

/// What remains of the log on the disk of a node outside the Raft group when its process dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shelves {
    /// All of it.
    Whole,
    /// Sometimes the last entries are lost.
    Torn,
}

/// The regions.
pub(crate) const REGIONS: [&str; 3] = ["eu", "us", "ap"];
/// The number of voters.
pub(crate) const VOTERS: usize = 3;
/// The variant header counts as a credential. One fetch is promised to such requests only if the
/// origin answers within this timeout.
pub(crate) const COLLAPSE_TIMEOUT: Duration = Duration::from_secs(30);

impl Scenario {
    /// Generates a random scenario for `profile`.
    pub(crate) fn draw(level: Level, profile: Profile, dice: &mut Dice) -> Scenario {
        let fewest = if profile.is_worldwide() { 2 } else { 1 };
        let regions = dice.within(fewest..=REGIONS.len());
        let stumbles = match profile {
            Profile::Calm
            | Profile::Sites
            | Profile::Limits
            | Profile::Outages
            | Profile::Distance
            | Profile::HandOvers
            | Profile::Hangs
            | Profile::Moves => Stumbles { refused: 0, cut: 0 },
            Profile::Ordinary
            | Profile::Correlated
            | Profile::Comeback
            | Profile::Recovery
            | Profile::Restarts
            | Profile::Orders
            | Profile::Writes
            | Profile::Damage
            | Profile::Replacements
            | Profile::Addresses
            | Profile::Management
            | Profile::Rollouts
            | Profile::StaleIfError
            | Profile::Deploys
            | Profile::Keys => Stumbles { refused: 1, cut: 3 },
            Profile::Heavy => Stumbles { refused: 3, cut: 8 },
        };
        let roomy = profile.is_calm() || dice.chance(50);
        let members = match level {
            Level::L0 => tree(regions, profile, dice),
            Level::L1 if profile == Profile::HandOvers => pair(dice),
            Level::L1 if profile == Profile::Replacements => {
                equals(dice.within(4..=7), regions, dice)
            }
            Level::L1 => members(regions, dice),
        };
        let lease_ms = match level {
            Level::L0 => *dice.pick(&[1_000, 2_000, 5_000, 10_000]),
            Level::L1 if profile.is_worldwide() => globe::TIMES.lease_ms,
            // A token may be five round trips old when a distant node uses it.
            Level::L1 if regions > 1 => *dice.pick(&[2_000, 3_000, 5_000]),
            Level::L1 => *dice.pick(&[1_000, 2_000, 3_000, 5_000]),
        };
        let (open_for, rest) = match (level, profile) {
            (_, Profile::Limits | Profile::Rollouts | Profile::StaleIfError | Profile::Deploys) => {
                (220, 40)
            }
            (Level::L0, _) => (860, 40),
            (Level::L1, Profile::Recovery) => (90, 20),
            (Level::L1, Profile::Damage | Profile::Addresses) => (135, 20),
            (Level::L1, Profile::Replacements) => (135, 25),
            (Level::L1, Profile::Distance) => (50, 25),
            (Level::L1, Profile::HandOvers | Profile::Hangs) => (100, 25),
            (Level::L1, Profile::Management) => (20, 20),
            (Level::L1, _) => (12, 20),
        };
        Scenario {
            level,
            profile,
            pace: Pace::of(level, profile, lease_ms),
            rates: members.iter().map(|_| rate(profile, dice)).collect(),
            places: members.iter().map(place).collect(),
            members,
            delays: delays(profile, dice),
            caches: match dice.chance(50)
                && !matches!(profile, Profile::Comeback | Profile::StaleIfError)
            {
                true => Caches::Cold,
                false => Caches::Warm,
            },
            shelves: if dice.chance(50) { Shelves::Whole } else { Shelves::Torn },
            site: match profile {
                Profile::Sites => Site::draw_many(level, dice),
                _ => Site::draw(level, dice),
            },
            open_for: Duration::from_secs(open_for),
            rest: Duration::from_secs(rest),
            store_entries_max: if roomy { 1_000 } else { dice.within(3..=12) },
            stumbles,
            timings: timings(dice),
            sync_time: if level == Level::L1 { dice.millis(0..=50) } else { Duration::ZERO },
            times: match profile.is_worldwide() {
                true => globe::TIMES,
                false => Times { lease_ms, recheck_ms: recheck_ms(lease_ms) },
            },
            early_purges: if dice.chance(50) { EarlyPurges::Heard } else { EarlyPurges::Lost },
            outages: match profile {
                Profile::Outages => outages::draw(Duration::from_secs(open_for), dice),
                _ => Vec::new(),
            },
        }
    }

    /// Whether the preferred origin takes only so many requests at once.
    pub(crate) fn has_limit(&self) -> bool {
        [Profile::Outages, Profile::Moves].contains(&self.profile)
    }

    /// How the preferred origin fails at the time `at`, if it does.
    pub(crate) fn outage_at(&self, at: Duration) -> Option<Kind> {
        self.outages.iter().find(|outage| outage.time.contains(&at)).map(|outage| outage.kind)
    }

    /// The number of regions.
    pub(crate) fn regions(&self) -> usize {
        self.delays.len()
    }

    /// One-way latency between two regions, or within one.
    pub(crate) fn latency(&self, one: usize, other: usize) -> Duration {
        self.delays[one][other]
    }

    /// The region of `node`, by number.
    pub(crate) fn region_of(&self, node: usize) -> usize {
        self.places[node]
    }

    /// The nodes that serve viewers.
    pub(crate) fn edges(&self) -> impl Iterator<Item = usize> {
        let serves = |node: &usize| self.members[*node].tiers.contains(Tier::Edge);
        (0..self.members.len()).filter(serves)
    }

    /// How long nodes may serve copies without hearing of later purges.
    pub(crate) fn lease(&self) -> Duration {
        self.times.lease()
    }
}

/// The recheck time for a lease, both in milliseconds: between a quarter of the lease and all of
/// it.
fn recheck_ms(lease_ms: u32) -> u32 {
    match lease_ms {
        2_000 => 500,
        10_000 => 2_000,
        _ => 1_000,
    }
}

/// The region of a member, by number.
fn place(member: &Member) -> usize {
    REGIONS.iter().position(|name| *name == member.region.as_str()).unwrap_or(0)
}

/// Random latencies: one to five milliseconds within a region, 20 to 120 or 200 between two.
fn delays(profile: Profile, dice: &mut Dice) -> Vec<Vec<Duration>> {
    let farthest = if profile.is_worldwide() { 200 } else { 120 };
    let near: [Duration; REGIONS.len()] = std::array::from_fn(|_| dice.millis(1..=5));
    let far: [Duration; REGIONS.len()] = std::array::from_fn(|_| dice.millis(20..=farthest));
    let delay = |one: usize, other: usize| match one == other {
        true => near[one],
        false => far[one + other - 1],
    };
    let all = 0..REGIONS.len();
    all.clone().map(|one| all.clone().map(|other| delay(one, other)).collect()).collect()
}

/// Three voters, up to six regionals, and up to 24 edges; usually only a few.
fn tree(regions: usize, profile: Profile, dice: &mut Dice) -> Vec<Member> {
    let (regionals, edges) = match dice.below(20) {
        _ if profile == Profile::Limits => (0, 9),
        0 => (6, 24),
        1..=5 => (dice.within(2..=4), dice.within(5..=10)),
        _ => (dice.within(0..=2), dice.within(2..=5)),
    };
    let inner = Tiers::only(Tier::Regional).and(Tier::Shield);
    let voters = (0..VOTERS).map(|at| (at % regions, "voter", inner));
    let middle = (0..regionals).map(|at| (at % regions, "middle", Tiers::only(Tier::Regional)));
    let outer = (0..edges).map(|at| (at % regions, "edge", Tiers::only(Tier::Edge)));
    let kinds: Vec<(usize, &str, Tiers)> = voters.chain(middle).chain(outer).collect();
    let kinds = kinds.into_iter().enumerate();
    kinds
        .map(|(number, (region, kind, tiers))| member(number, REGIONS[region], kind, tiers, dice))
        .collect()
}

/// The rate of a clock: wrong by up to a tenth, which all promises allow for.
fn rate(profile: Profile, dice: &mut Dice) -> f64 {
    match profile {
        Profile::Calm | Profile::Sites | Profile::Limits => 1.0,
        Profile::Ordinary
        | Profile::Heavy
        | Profile::Rollouts
        | Profile::Correlated
        | Profile::Comeback
        | Profile::Recovery
        | Profile::Restarts
        | Profile::Orders
        | Profile::Outages
        | Profile::Moves
        | Profile::Writes
        | Profile::Damage
        | Profile::Replacements
        | Profile::Addresses
        | Profile::Management
        | Profile::StaleIfError
        | Profile::Deploys
        | Profile::Distance
        | Profile::HandOvers
        | Profile::Hangs
        | Profile::Keys => dice.within(900..=1_100) as f64 / 1_000.0,
    }
}

/// The default timings. Half of all groups take a snapshot every few entries, so that nodes that
/// were away get one.
fn timings(dice: &mut Dice) -> Timings {
    let default = Timings::wan();
    Timings { snapshot_every_entries: *dice.pick(&[20, default.snapshot_every_entries]), ..default }
}

/// Two nodes that may vote, and an edge, each in a region of its own.
fn pair(dice: &mut Dice) -> Vec<Member> {
    let kinds = [("node", Tiers::ALL), ("node", Tiers::ALL), ("edge", Tiers::only(Tier::Edge))];
    let kinds = kinds.into_iter().enumerate();
    kinds.map(|(at, (kind, tiers))| member(at, REGIONS[at], kind, tiers, dice)).collect()
}

/// So many nodes, each with all tiers.
fn equals(nodes: usize, regions: usize, dice: &mut Dice) -> Vec<Member> {
    (0..nodes).map(|at| member(at, REGIONS[at % regions], "node", Tiers::ALL, dice)).collect()
}

/// In half of all meshes, all nodes have every tier; in the others, each tier has its own nodes.
fn members(regions: usize, dice: &mut Dice) -> Vec<Member> {
    let layered = Tiers::only(Tier::Edge);
    let mut kinds: Vec<(usize, &str, Tiers)> = Vec::new();
    if dice.chance(50) {
        return equals(dice.within(VOTERS..=6), regions, dice);
    }
    for region in 0..regions {
        let inner = match dice.chance(50) {
            true => [Tiers::only(Tier::Regional), Tiers::only(Tier::Shield)],
            false => [Tiers::only(Tier::Regional).and(Tier::Shield); 2],
        };
        kinds.extend(inner.map(|tiers| (region, "inner", tiers)));
    }
    if regions == 1 {
        kinds.push((0, "inner", Tiers::only(Tier::Regional).and(Tier::Shield)));
    }
    for region in 0..regions {
        kinds.extend((0..dice.within(1..=3)).map(|_| (region, "edge", layered)));
    }
    let mut members = Vec::new();
    for (number, (region, kind, tiers)) in kinds.into_iter().enumerate() {
        members.push(member(number, REGIONS[region], kind, tiers, dice));
    }
    members
}

fn member(number: usize, region: &str, kind: &str, tiers: Tiers, dice: &mut Dice) -> Member {
    let port = 7_000 + u16::try_from(number).expect("a mesh of the simulator has few nodes");
    Member {
        name: format!("{region}-{kind}-{number}").parse().expect("a DNS label"),
        instance: Instance(dice.roll()),
        region: region.parse::<Region>().expect("a DNS label"),
        tiers,
        // A tenth of the default, so that rings are built faster.
        capacity: 10,
        address: ([127, 0, 0, 1], port).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_mesh_has_voters_edges_and_somebody_for_every_tier() {
        for (seed, level) in (0..300).flat_map(|seed| Level::ALL.map(|level| (seed, level))) {
            let scenario = Scenario::draw(level, Profile::Calm, &mut Dice::new(seed));
            let voters = &scenario.members[..VOTERS];
            assert!(voters.iter().all(|member| member.tiers.may_vote()), "seed {seed}");
            assert!(scenario.edges().count() > 0, "seed {seed}");
            for tier in Tier::ALL {
                let serves = |member: &Member| member.tiers.contains(tier);
                assert!(scenario.members.iter().any(serves), "seed {seed} has no {tier}");
            }
        }
    }
}
