//! The progress of commands: which node had applied which log position when, as reported to the
//! root of the log tree.
//!
//! Nothing is stored per command. Positions only rise, so one timeline per node answers for all
//! commands.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use model::{LogPosition, Moment, NodeName};

use crate::lease::Holder;

/// When a rising position reached which value: a bounded number of samples, of which the oldest are
/// dropped.
#[derive(Clone, Debug)]
pub struct Timeline {
    samples: VecDeque<(LogPosition, Moment)>,
    grain: Duration,
    samples_max: usize,
}

impl Timeline {
    /// Keeps at most `samples_max` samples, and of those closer than `grain` only the later one.
    pub fn new(grain: Duration, samples_max: usize) -> Timeline {
        Timeline { samples: VecDeque::new(), grain, samples_max }
    }

    /// Records that `position` was reached at `now` or earlier.
    pub fn note(&mut self, position: LogPosition, now: Moment) {
        if position <= self.reached() {
            return;
        }
        let second = self.samples.len().checked_sub(2).and_then(|at| self.samples.get(at));
        let close = second.is_some_and(|(_, before)| now.since(*before) < self.grain);
        if close || self.samples.len() >= self.samples_max {
            match close {
                true => self.samples.pop_back(),
                false => self.samples.pop_front(),
            };
        }
        self.samples.push_back((position, now));
    }

    /// The highest position reached.
    pub fn reached(&self) -> LogPosition {
        self.samples.back().map_or(LogPosition::ZERO, |(position, _)| *position)
    }

    /// The latest moment at which `position` may have been reached; none if it was not reached, or
    /// so long ago that its sample was dropped.
    pub fn when(&self, position: LogPosition) -> Option<Moment> {
        let at = self.samples.partition_point(|(reached, _)| *reached < position);
        let forgotten = at == 0 && self.samples.len() >= self.samples_max;
        self.samples.get(at).filter(|_| !forgotten).map(|(_, moment)| *moment)
    }

    /// The highest position that was surely reached by `moment`.
    pub fn reached_by(&self, moment: Moment) -> LogPosition {
        let after = self.samples.partition_point(|(_, noted)| *noted <= moment);
        let last = after.checked_sub(1).and_then(|at| self.samples.get(at));
        last.map_or(LogPosition::ZERO, |(position, _)| *position)
    }
}

/// Samples kept of each node.
const SAMPLES_MAX: usize = 512;
/// The smallest time between two samples of a node.
const GRAIN: Duration = Duration::from_millis(1);
/// Processes remembered of a node: the running one, and earlier ones whose reports may come late.
const PROCESSES_MAX: usize = 4;

#[derive(Clone, Debug)]
struct Node {
    applied: Timeline,
    cut: u64,
    /// What each process reported as applied; the one with the latest progress is last.
    processes: Vec<(u64, LogPosition)>,
}

impl Default for Node {
    fn default() -> Self {
        let applied = Timeline::new(GRAIN, SAMPLES_MAX);
        Node { applied, cut: 0, processes: Vec::new() }
    }
}

impl Node {
    fn hear(&mut self, incarnation: u64, position: LogPosition) {
        let known = self.processes.iter().position(|(process, _)| *process == incarnation);
        if known.is_some_and(|at| self.processes[at].1 >= position) {
            return;
        }
        if let Some(at) = known {
            self.processes.remove(at);
        } else if self.processes.len() >= PROCESSES_MAX {
            self.processes.remove(0);
        }
        self.processes.push((incarnation, position));
    }
}

/// What the root of the log tree knows about the applied position of each node.
#[derive(Clone, Debug, Default)]
pub struct Progress {
    epoch: u16,
    nodes: BTreeMap<NodeName, Node>,
}

impl Progress {
    /// Starts a new mesh epoch. Reports about positions of earlier epochs are dropped, now and
    /// later, since they are about another log (R17).
    pub fn enter(&mut self, epoch: u16) {
        if self.epoch < epoch {
            self.epoch = epoch;
            let forget = |node: &mut Node| *node = Node { cut: node.cut, ..Node::default() };
            self.nodes.values_mut().for_each(forget);
        }
    }

    /// Records that `process` has applied `position`, and aborted `cut` responses since it started.
    /// Values only rise, so a late report through a former parent changes nothing.
    pub fn note(&mut self, process: Holder, position: LogPosition, cut: u64, now: Moment) {
        let Holder { node, incarnation } = process;
        let known = self.nodes.entry(node).or_default();
        if position.epoch() >= self.epoch {
            known.applied.note(position, now);
            known.hear(incarnation, position);
        }
        known.cut = known.cut.max(cut);
    }

    /// Drops the nodes that are no longer in the roster.
    pub fn retain(&mut self, belongs: impl Fn(&NodeName) -> bool) {
        self.nodes.retain(|node, _| belongs(node));
    }

    /// The last position reported by any process of `node`.
    pub fn of(&self, node: &NodeName) -> Option<LogPosition> {
        self.nodes.get(node).map(|known| known.applied.reached())
    }

    /// The last position that this process of `node` has reported. What an earlier process had
    /// applied may be lost (R25).
    pub fn of_process(&self, node: &NodeName, incarnation: u64) -> LogPosition {
        let processes = self.nodes.get(node).map_or(&[][..], |known| &known.processes);
        let known = processes.iter().find(|(process, _)| *process == incarnation);
        known.map_or(LogPosition::ZERO, |(_, position)| *position)
    }

    /// When `node` was first reported to have applied `position`.
    pub fn when(&self, node: &NodeName, position: LogPosition) -> Option<Moment> {
        self.nodes.get(node)?.applied.when(position)
    }

    /// Every node with a report.
    pub fn nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.nodes.keys()
    }

    /// Every process with a report: what it has applied, and how many responses its node has
    /// aborted.
    pub fn processes(&self) -> impl Iterator<Item = (Holder, LogPosition, u64)> {
        self.nodes.iter().flat_map(|(node, known)| {
            let of = |incarnation| Holder { node: node.clone(), incarnation };
            let said = known.processes.iter();
            said.map(move |(incarnation, position)| (of(*incarnation), *position, known.cut))
        })
    }

    /// Responses aborted by all nodes together.
    pub fn cut(&self) -> u64 {
        self.nodes.values().map(|known| known.cut).sum()
    }

    /// Those of `live` that are not known to have applied `position`.
    pub fn pending<'a>(
        &self,
        position: LogPosition,
        live: impl IntoIterator<Item = &'a NodeName>,
    ) -> Vec<NodeName> {
        let behind = |node: &&NodeName| self.of(node).is_none_or(|applied| applied < position);
        live.into_iter().filter(behind).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::slice;

    use super::*;

    fn at(index: u64) -> LogPosition {
        LogPosition::new(0, index)
    }

    fn process(node: &NodeName, incarnation: u64) -> Holder {
        Holder { node: node.clone(), incarnation }
    }

    fn ms(millis: u64) -> Moment {
        Moment::START.plus(Duration::from_millis(millis))
    }

    #[test]
    fn a_late_report_through_a_former_parent_lowers_nothing() {
        let node: NodeName = "a".parse().unwrap();
        let mut progress = Progress::default();
        progress.note(process(&node, 1), at(5), 2, ms(10));
        progress.note(process(&node, 1), at(3), 1, ms(20));
        assert_eq!(progress.of(&node), Some(at(5)));
        assert_eq!(progress.when(&node, at(4)), Some(ms(10)));
        assert_eq!(progress.cut(), 2);
    }

    #[test]
    fn a_position_of_an_earlier_epoch_does_not_count_in_the_next() {
        let node: NodeName = "a".parse().unwrap();
        let mut progress = Progress::default();
        progress.note(process(&node, 1), at(9), 0, ms(1));
        progress.enter(1);
        assert_eq!(progress.pending(at(5), [&node]), slice::from_ref(&node), "heard before");
        progress.note(process(&node, 1), at(9), 1, ms(2));
        assert_eq!(progress.pending(at(5), [&node]), slice::from_ref(&node), "heard late");
        progress.note(process(&node, 1), LogPosition::new(1, 6), 1, ms(3));
        assert_eq!(progress.pending(at(5), [&node]), []);
        assert_eq!((progress.when(&node, at(5)), progress.cut()), (Some(ms(3)), 1));
    }

    #[test]
    fn what_an_earlier_process_had_applied_does_not_count_for_the_next() {
        let node: NodeName = "a".parse().unwrap();
        let mut progress = Progress::default();
        progress.note(process(&node, 1), at(9), 0, ms(1));
        assert_eq!(progress.of_process(&node, 2), LogPosition::ZERO);
        progress.note(process(&node, 2), at(7), 0, ms(2));
        assert_eq!((progress.of_process(&node, 2), progress.of(&node)), (at(7), Some(at(9))));
        progress.note(process(&node, 1), at(9), 0, ms(3));
        (3..20).for_each(|late| progress.note(process(&node, late), at(1), 0, ms(late)));
        assert_eq!(progress.processes().count(), PROCESSES_MAX);
    }

    #[test]
    fn a_node_never_heard_of_is_pending() {
        let [a, b, c] = ["a", "b", "c"].map(|name| name.parse::<NodeName>().unwrap());
        let mut progress = Progress::default();
        progress.note(process(&a, 1), at(5), 0, ms(1));
        progress.note(process(&b, 1), at(4), 0, ms(1));
        let live = [a, b.clone(), c.clone()];
        assert_eq!(progress.pending(at(5), &live), [b, c]);
        assert_eq!(progress.pending(at(4), &live).len(), 1);
    }

    #[test]
    fn a_timeline_answers_late_rather_than_early() {
        let mut timeline = Timeline::new(Duration::from_millis(5), 3);
        for (index, millis) in [(1, 0), (2, 10), (3, 12), (4, 14), (5, 30)] {
            timeline.note(at(index), ms(millis));
        }
        assert_eq!(timeline.when(at(3)), Some(ms(14)), "merged with its neighbour");
        assert_eq!(timeline.when(at(6)), None);
        assert_eq!(timeline.reached_by(ms(29)), at(4));
        assert_eq!(timeline.reached_by(ms(30)), at(5));
        timeline.note(at(6), ms(50));
        assert_eq!(timeline.when(at(1)), None, "forgotten, not said to be later");
        assert_eq!(timeline.when(at(5)), Some(ms(30)));
    }
}
