//! Facts: what this node publishes about itself in gossip, and how it reads the facts of others.
//!
//! A node also publishes the identity of its data directory. Its facts only count if the roster has
//! a member with that name and identity; everything else is ignored. If one member has gossiped in
//! several runs, the latest live one counts. Facts may be outdated: they are what a node published
//! last.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chitchat::{Chitchat, ChitchatId, NodeState};
use control::State;
use model::test_switches::scaled;
use model::{Instance, Moment, NodeName};
use wire::gossip::Facts;

use crate::liveness::Sign;

/// The key under which a node publishes the identity of its data directory.
const INSTANCE: &str = "instance";
/// In a mesh of up to so many members, a heartbeat reaches all of them within a few rounds.
const SMALL_MESH_MEMBERS: usize = 16;
/// There, a longer silence means death. Chitchat would wait longer, because of the pauses between
/// exchanges.
const SILENT_ROUNDS_MAX: u32 = 9;

/// What gossip says about one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Heard {
    /// The facts that it published.
    pub facts: Facts,
    /// Whether it seems to be alive.
    pub sign: Sign,
    /// When it was started, or its gossip was, by its own wall clock in Unix milliseconds.
    pub generation: u64,
}

/// What gossip says about the other members, as far as this node has heard of them.
pub type Hearsay = BTreeMap<NodeName, Heard>;

/// The facts of a node as key-value pairs, each of at most 256 bytes.
pub(crate) fn say(instance: Instance, facts: &Facts) -> Vec<(String, String)> {
    let pairs = facts.pairs().into_iter().chain([(INSTANCE, instance.to_string())]);
    pairs.map(|(key, value)| (key.to_owned(), value)).collect()
}

/// Reads what one run of chitchat knows, and remembers the last heartbeat of every node.
pub(crate) struct Listener {
    us: NodeName,
    heard: Hearsay,
    round: Duration,
    /// The last heartbeat of each run, and since when it is known.
    beats: BTreeMap<ChitchatId, (u64, Moment)>,
}

/// Whether facts from an earlier run of chitchat still count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Memory {
    /// Yes: the present run has not had the time to hear from all nodes.
    Holds,
    /// No: it has had the time.
    Faded,
}

impl Listener {
    /// A listener at the node `us` that continues from what was `heard` before.
    pub(crate) fn new(us: NodeName, heard: Hearsay, round: Duration) -> Listener {
        Listener { us, heard, round, beats: BTreeMap::new() }
    }

    /// What gossip says now about the members in `roster`.
    pub(crate) fn listen(
        &mut self,
        chitchat: &Chitchat,
        roster: &State,
        memory: Memory,
        now: Moment,
    ) -> Hearsay {
        let live: BTreeSet<&ChitchatId> = chitchat.live_nodes().collect();
        let is_small = roster.roster().count() <= SMALL_MESH_MEMBERS;
        let mut beats = BTreeMap::new();
        let mut heard = match memory {
            Memory::Holds => self.heard.clone(),
            Memory::Faded => Hearsay::new(),
        };
        heard.retain(|name, _| roster.member(name).is_some());
        for (id, node) in chitchat.node_states() {
            let beat = u64::from(node.heartbeat());
            let last = self.beats.get(id);
            let rose = last.is_some_and(|(last, _)| *last < beat);
            let since = last.filter(|_| !rose).map_or(now, |(_, since)| *since);
            beats.insert(id.clone(), (beat, since));
            let is_silent = is_small && now.since(since) > scaled(self.round * SILENT_ROUNDS_MAX);
            let Some(name) = speaker(roster, id, node).filter(|name| *name != self.us) else {
                continue;
            };
            let beat = if rose { now } else { self.last_beat(&name) };
            let sign = Sign { live: live.contains(id) && !is_silent, beat };
            // Runs of one name come in order: the last one counts, unless only an earlier one is
            // alive.
            if sign.live || heard.get(&name).is_none_or(|other| !other.sign.live) {
                let facts = Facts::read(node.key_values());
                heard.insert(name, Heard { facts, sign, generation: id.generation_id });
            }
        }
        self.beats = beats;
        self.heard.clone_from(&heard);
        heard
    }

    fn last_beat(&self, name: &NodeName) -> Moment {
        self.heard.get(name).map_or(Moment::START, |heard| heard.sign.beat)
    }
}

/// The member that `node` is, if it is one.
fn speaker(roster: &State, id: &ChitchatId, node: &NodeState) -> Option<NodeName> {
    let name: NodeName = id.node_id.parse().ok()?;
    let member = roster.member(&name)?;
    let instance = node.get(INSTANCE)?;
    (instance == member.instance.to_string()).then_some(name)
}
