//! The requests that are in progress at the origin.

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

    /// The fewest requests that `node` had in progress at any moment of `period`.
    pub(crate) fn fewest_of(&self, node: usize, period: &Range<Duration>) -> usize {
        let times = || self.ended.iter().filter(|it| it.0 == node).map(|it| &it.1);
        let count_at = |moment| times().filter(|it| it.contains(&moment)).count();
        let ends = times().map(|it| it.end).filter(|end| period.contains(end));
        ends.map(count_at).fold(count_at(period.start), Ord::min)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_gap_between_requests_of_the_node_lowers_the_fewest() {
        let time = |from, to| Duration::from_secs(from)..Duration::from_secs(to);
        let mut crowd = Crowd::default();
        for (node, time) in [(0, time(0, 2)), (0, time(2, 5)), (1, time(0, 9)), (0, time(6, 9))] {
            crowd.enter(time.start);
            crowd.leave(node, time);
        }
        assert_eq!(crowd.fewest_of(0, &time(1, 5)), 1);
        assert_eq!(crowd.fewest_of(0, &time(1, 7)), 0);
        assert_eq!(crowd.fewest_of(1, &time(1, 7)), 1);
    }
}
