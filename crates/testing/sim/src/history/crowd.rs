//! The requests that are in progress at the origin.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

/// The requests in progress at an origin.
#[derive(Clone, Debug, Default)]
pub(crate) struct Crowd {
    now: usize,
    /// The most at once, and when.
    pub(crate) most: (usize, Duration),
    /// The requests that have ended: the node that sent each, and when it was in progress.
    ended: Vec<(usize, Range<Duration>)>,
}

impl Crowd {
    /// Counts one more.
    pub(crate) fn enter(&mut self, at: Duration) {
        self.now += 1;
        if self.now > self.most.0 {
            self.most = (self.now, at);
        }
    }

    /// Counts one less: a request of `node` that was in progress during `time`.
    pub(crate) fn leave(&mut self, node: usize, time: Range<Duration>) {
        self.now -= 1;
        self.ended.push((node, time));
    }

    /// The periods throughout which `node` had at least `count` requests in progress.
    pub(crate) fn periods_with(&self, node: usize, count: usize) -> Vec<Range<Duration>> {
        let mut changes = BTreeMap::<Duration, isize>::new();
        for (_, time) in self.ended.iter().filter(|it| it.0 == node) {
            *changes.entry(time.start).or_default() += 1;
            *changes.entry(time.end).or_default() -= 1;
        }
        let mut periods = Vec::new();
        let mut in_progress = 0_usize;
        let mut since = None;
        for (at, change) in changes {
            in_progress = in_progress.saturating_add_signed(change);
            if in_progress >= count {
                since.get_or_insert(at);
            } else {
                periods.extend(since.take().map(|since| since..at));
            }
        }
        periods
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_gap_between_requests_of_the_node_ends_a_period() {
        let time = |from, to| Duration::from_secs(from)..Duration::from_secs(to);
        let mut crowd = Crowd::default();
        let requests = [(0, 0, 2), (0, 2, 5), (1, 0, 9), (0, 6, 9), (0, 7, 8)];
        for (node, from, to) in requests {
            crowd.enter(time(from, to).start);
            crowd.leave(node, time(from, to));
        }
        assert_eq!(crowd.periods_with(0, 1), [time(0, 5), time(6, 9)]);
        assert_eq!(crowd.periods_with(0, 2), [time(7, 8)]);
    }
}
