//! The command line of the simulator: parses the arguments, and has the help text.
//!
//! For an unknown word, the error says what was expected. The environment has no influence.

use std::io::{self, Write};

use sim::{Keep, Level, Mutant, Profile, Setup, Size};

const HELP: &str = "\
Runs a whole mesh in one process and in virtual time. The code of the nodes is real; their clocks,
network and disks are simulated, and everything follows from one seed.

  sim SEED                  runs one seed and reports the result; fails if a guarantee was violated
  sim SEED --trace          also prints every event
  sim --seeds N             runs N seeds and prints a table
  sim --mutants             tests the checkers: breaks one rule at a time, and shows a seed with
                            which that is noticed; --level and --mutant select some
  sim --situations          runs a seed for each rare situation in which a guarantee once broke
                            Both begin with the seeds in seeds.txt, and --record updates those.

  sim --replay N            runs N seeds twice, in two processes, and compares their traces
  sim --tree                measures how long purges take in a tree of 450 nodes, as Markdown, and
                            fails if they take too long; --seeds changes the number of seeds (5)
  sim --bandwidth           measures the traffic between nodes, in meshes of 9 to 450 nodes, as
                            Markdown; with --nodes N, only in the mesh of N nodes
  sim --routing             leads viewers to edges for some hours, and checks that the load comes to
                            rest; then keeps records at a DNS provider while edges, leaders and the
                            provider fail; --seeds changes the number of seeds (5)

  --level L                 l1 (default): few nodes, half a minute, the real Raft and gossip;
                            l0: many nodes, a quarter of an hour, simple models of both
  --profile P               how many faults: calm, ordinary, heavy, correlated or all; or one of the
                            special cases comeback, recovery, restarts, orders, outages, keys,
                            moves, writes, sites, damage, addresses, management, limits, rollouts,
                            distance, hand-overs, stale-if-error, deploys, replacements,
                            hangs
                            (default: ordinary for one seed, all for many)
  --from A                  the first seed of many (default: 0)
  --length P                shortens the run of one seed to P percent
  --mutant M                breaks this rule; --mutants lists the names

A seed always has the same result: two runs with the same hash took the same steps. To examine a
failure, run its seed with --trace. To keep it from coming back, add its situation or a test.

Guarantees:
  fenced     I1: no node serves content that a fenced purge covers
  stops      I2: running responses with purged content are cut off
  monotonic  I3: a node never forgets a purge that it has applied or acknowledged
  earliest   I4: no copy claims to be younger than the request that fetched it
  staleness  I5: a purge takes effect everywhere within a lease of its commit
  waiting    I6: a purge is answered in time
  receipts   I7: an acknowledged command is never lost, and happens only once
  isolation  I8: the purges of one distribution cost others no cache hits
  one_fetch  without faults, the origin gets one request for each version of each page
  whole      a response that looks complete is one version from beginning to end
  alive      viewers at a living edge get an answer, whichever other nodes die
  heals      two leases after the last fault every node has a lease again, and purges are fenced
  claims     never do two edges work on the order for one certificate at the same time
  extra      an origin that fails gets at most a fifth more requests than viewers send
  limit      an origin never has more requests in progress than it takes
  identity   nobody answers Raft messages as an instance whose log is lost
  roster     after the last fault, every roster has each node's present instance and address
  quorum     an operator who stops only the nodes that can go never loses the quorum
  tokens     once a revocation is fenced, no node accepts the token, and no command with it succeeds
  conditions of the conditional writes for one version of a resource, at most one succeeds
  one_version during rollouts, no answer mixes two versions of a distribution
  stale_if_error a site that serves copies without a lease serves none that a fenced purge covers
  versioned      purges of pages spare only versioned files, and all others end their keeping

Faults stop when the viewers stop, and each run continues until the mesh has recovered. The special
cases are for situations that are rare with random faults:
  comeback   an edge dies, purges are fenced without it, and it comes back with its cache,
             disconnected from the mesh, while viewers send requests to it
  recovery   a voter falls behind, the others are lost with their disks, and the mesh is recovered
             by force from that voter; with l0 repeatedly
  restarts   an edge dies right after it has acknowledged a purge, or stops, and starts again at
             once, disconnected and with an older log; or the edges of a region are cut off with
             one regional (only l0)
  orders     edges order certificates, and are cut off or paused for longer than their claims
             on the orders last (only l0)
  sites      forty sites without faults, of which one purges more than the mesh can record
  damage     logs are deleted or corrupted, also while only one other voter has the last purges
             (only l1)
  addresses  some nodes, or all voters, come back at new addresses (only l1)
  distance   RTTs of up to 400 ms, loss, slow disks, and a follower that stalls (only l1)
  hand-overs two such nodes stop and crash, and lose their unsynced writes (only l1)
  replacements an operator retires, stops, deletes and adds machines, while one is off (only l1)
  hangs      one node's log, cache disk and folder hang, or all logs are slow together (only l1)
  moves      nodes leave and others join, while an origin takes only so many requests (only l0)
  writes     viewers change pages with POST, and read them again through the same edge
  management tokens are revoked while they are in use, and conditional writes race each other
  limits     clients above and below rate limits send to nine edges, which are partitioned at first
             (only l0)
  rollouts   a site is changed by rollouts and purged all the time, among ordinary faults (only l0)

The full runs (tests/run --suite simulator runs a part of them):
  cargo sim --level l0 --seeds 2000     500 simulated hours
  cargo sim --level l0 --profile recovery --seeds 200
  cargo sim --seeds 200
  cargo sim --replay 50
  cargo sim --tree
  cargo sim --bandwidth
";

/// The number of seeds for the large tree, and for the way of viewers.
const TREE_SEEDS: u64 = 5;

/// What the simulator should do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Wish {
    /// Print the help.
    Help,
    /// Run one seed, for this percentage of the usual time.
    One(u64, u32, Keep),
    /// Run many seeds.
    Many {
        /// The first seed.
        from: u64,
        /// The number of seeds.
        count: u64,
    },
    /// Measure a large tree with this many seeds.
    Tree(u64),
    /// Measure the bandwidth that meshes of these sizes need.
    Bandwidth(Vec<Size>),
    /// Lead viewers to edges, with this many seeds.
    Routing(u64),
    /// Check that this many seeds give the same trace in two processes.
    Replay(u64),
    /// Run all mutants, or those of one level.
    Mutants { level: Option<Level>, record: bool },
    /// Run a seed for each situation.
    Situations { record: bool },
}

/// The command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Arguments {
    /// What the simulator should do.
    pub(crate) wish: Wish,
    /// The profiles to run.
    pub(crate) profiles: Vec<Profile>,
    /// The mutant to run, if any.
    pub(crate) mutant: Option<Mutant>,
    /// What is real and what is simulated.
    pub(crate) level: Level,
}

/// An invalid command line.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Misread {
    /// An unknown word.
    #[error("unknown argument \"{0}\"")]
    Unknown(String),
    /// A flag whose value is missing or invalid.
    #[error("{0}: expected {1}")]
    Value(&'static str, String),
    /// A profile that runs only at the other level, which is given here.
    #[error("--profile {0}: expected --level {1}")]
    WrongLevel(Profile, Level),
    /// No task was given.
    #[error("expected a seed, --seeds N or --mutants")]
    Nothing,
}

#[derive(Default)]
struct Said {
    seed: Option<u64>,
    seeds: Option<u64>,
    replay: Option<u64>,
    from: Option<u64>,
    nodes: Option<u64>,
    length: Option<u64>,
    profiles: Option<Vec<Profile>>,
    mutant: Option<Mutant>,
    level: Option<Level>,
    flags: Vec<String>,
}

impl Arguments {
    /// Parses the words after the program's name.
    pub(crate) fn parse(mut words: impl Iterator<Item = String>) -> Result<Arguments, Misread> {
        let mut said = Said::default();
        while let Some(word) = words.next() {
            match word.as_str() {
                "--seeds" => said.seeds = Some(number("--seeds", words.next())?),
                "--replay" => said.replay = Some(number("--replay", words.next())?),
                "--from" => said.from = Some(number("--from", words.next())?),
                "--length" => said.length = Some(number("--length", words.next())?),
                "--nodes" => said.nodes = Some(number("--nodes", words.next())?),
                "--profile" => said.profiles = Some(profiles(words.next())?),
                "--level" => said.level = Some(level(words.next())?),
                "--mutant" => said.mutant = Some(mutant(words.next())?),
                "--trace" | "--tree" | "--bandwidth" | "--routing" | "--mutants"
                | "--situations" | "--record" | "--help" | "-h" => {
                    said.flags.push(word);
                }
                _ => said.seed = Some(word.parse().map_err(|_| Misread::Unknown(word))?),
            }
        }
        said.mean()
    }
}

impl Said {
    fn mean(self) -> Result<Arguments, Misread> {
        let has = |flag: &str| self.flags.iter().any(|said| said == flag);
        let keep = if has("--trace") { Keep::Lines } else { Keep::Hash };
        let record = has("--record");
        let length = match self.length {
            None => Setup::FULL_LENGTH,
            Some(percent @ 1..=100) if self.seed.is_some() => percent as u32,
            Some(_) => return Err(Misread::Value("--length", "1 to 100, and one seed".into())),
        };
        let (wish, usual) = match (self.seed, self.seeds.or(self.replay)) {
            _ if has("--help") || has("-h") => (Wish::Help, vec![]),
            _ if has("--tree") => (Wish::Tree(self.seeds.unwrap_or(TREE_SEEDS)), vec![]),
            _ if has("--routing") => (Wish::Routing(self.seeds.unwrap_or(TREE_SEEDS)), vec![]),
            _ if has("--bandwidth") => (Wish::Bandwidth(sizes(self.nodes)?), vec![]),
            _ if has("--mutants") => (Wish::Mutants { level: self.level, record }, vec![]),
            _ if has("--situations") => (Wish::Situations { record }, vec![]),
            _ if record => {
                return Err(Misread::Value("--record", "--mutants or --situations".into()));
            }
            (Some(seed), None) => (Wish::One(seed, length, keep), vec![Profile::Ordinary]),
            (None, Some(count)) if self.seeds.is_none() => {
                (Wish::Replay(count), vec![Profile::Ordinary, Profile::Heavy])
            }
            (None, Some(count)) => {
                let from = self.from.unwrap_or(0);
                (Wish::Many { from, count }, Profile::ALL.into())
            }
            (Some(_), Some(_)) | (None, None) => return Err(Misread::Nothing),
        };
        let profiles = self.profiles.unwrap_or(usual);
        let level = self.level.unwrap_or(Level::L1);
        for profile in &profiles {
            if let Some(required) = profile.required_level().filter(|it| *it != level) {
                return Err(Misread::WrongLevel(*profile, required));
            }
        }
        Ok(Arguments { wish, profiles, mutant: self.mutant, level })
    }
}

fn number(flag: &'static str, word: Option<String>) -> Result<u64, Misread> {
    let parsed = word.and_then(|word| word.parse().ok());
    parsed.ok_or_else(|| Misread::Value(flag, "a number".into()))
}

/// The meshes with this number of nodes, or all.
fn sizes(nodes: Option<u64>) -> Result<Vec<Size>, Misread> {
    let wanted = |size: &Size| nodes.is_none_or(|nodes| nodes == size.nodes() as u64);
    let sizes: Vec<Size> = Size::ALL.into_iter().filter(wanted).collect();
    let counts = || Size::ALL.map(|size| size.nodes().to_string()).join(", ");
    match sizes.is_empty() {
        true => Err(Misread::Value("--nodes", format!("one of {}", counts()))),
        false => Ok(sizes),
    }
}

fn profiles(word: Option<String>) -> Result<Vec<Profile>, Misread> {
    let word = word.unwrap_or_default();
    if word == "all" {
        return Ok(Profile::ALL.into());
    }
    let named = Profile::iter().find(|profile| profile.as_str() == word);
    let expected = || {
        let names: Vec<&str> = Profile::iter().map(Profile::as_str).collect();
        Misread::Value("--profile", format!("{} or all", names.join(", ")))
    };
    named.map(|profile| vec![profile]).ok_or_else(expected)
}

fn level(word: Option<String>) -> Result<Level, Misread> {
    let word = word.unwrap_or_default();
    let named = Level::ALL.into_iter().find(|level| level.as_str() == word);
    named.ok_or_else(|| Misread::Value("--level", "l0 or l1".into()))
}

fn mutant(word: Option<String>) -> Result<Mutant, Misread> {
    let word = word.unwrap_or_default();
    let named = Mutant::ALL.into_iter().find(|mutant| mutant.as_str() == word);
    let names = || Mutant::ALL.map(Mutant::as_str).join(", ");
    named.ok_or_else(|| Misread::Value("--mutant", format!("one of {}", names())))
}

/// Prints the help.
pub(crate) fn help(out: &mut impl Write) -> io::Result<()> {
    out.write_all(HELP.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Arguments, Misread> {
        Arguments::parse(line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn a_command_line_means_what_the_help_says() {
        let ordinary = vec![Profile::Ordinary];
        let all = Profile::ALL.to_vec();
        for (line, wish, profiles, mutant) in [
            ("7", Wish::One(7, 100, Keep::Hash), ordinary.clone(), None),
            ("--trace 7", Wish::One(7, 100, Keep::Lines), ordinary, None),
            ("7 --profile all", Wish::One(7, 100, Keep::Hash), all.clone(), None),
            ("--seeds 9 --from 4 --level l0", Wish::Many { from: 4, count: 9 }, all, None),
            (
                "1 --mutant deaf --profile calm",
                Wish::One(1, 100, Keep::Hash),
                vec![Profile::Calm],
                Some(Mutant::Deaf),
            ),
            ("--tree", Wish::Tree(TREE_SEEDS), vec![], None),
            ("--tree --seeds 2", Wish::Tree(2), vec![], None),
            ("--bandwidth --nodes 50", Wish::Bandwidth(vec![Size::ALL[2]]), vec![], None),
            ("--mutants", Wish::Mutants { level: None, record: false }, vec![], None),
            ("7 --help", Wish::Help, vec![], None),
        ] {
            let level = if line.contains("l0") { Level::L0 } else { Level::L1 };
            assert_eq!(parse(line), Ok(Arguments { wish, profiles, mutant, level }), "{line}");
        }
    }

    #[test]
    fn help_lists_exactly_the_profiles_that_are_accepted() {
        let (_, option) = HELP.split_once("--profile P").unwrap();
        let (option, _) = option.split_once("(default").unwrap();
        let (general, special) = option.split_once("special cases").unwrap();
        for profile in Profile::ALL {
            assert!(general.contains(profile.as_str()), "{profile}");
        }
        let mut listed: Vec<&str> = special.split(',').map(str::trim).collect();
        let mut accepted = Profile::DIRECTED.map(Profile::as_str);
        listed.sort_unstable();
        accepted.sort_unstable();
        assert_eq!(listed, accepted);
    }

    #[test]
    fn a_word_that_is_not_ours_is_refused() {
        for line in [
            "",
            "x",
            "--sead 4",
            "--seeds",
            "--seeds x",
            "7 --profile mild",
            "7 --profile restarts",
            "7 --profile limits",
            "7 --profile damage --level l0",
            "7 --seeds 3",
            "7 --length 0",
            "7 --record",
            "--seeds 3 --length 50",
            "--bandwidth --nodes 7",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
