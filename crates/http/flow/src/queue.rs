//! The queue before an origin that gets as many requests as it may.
//!
//! The priorities take turns in a fixed proportion, so none starves. Within one, viewer addresses
//! take turns: one that asks for a thousand things waits for itself, and one that asks for a single
//! thing is next.

use std::cmp::Reverse;

use model::Party;

/// What a request is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// A write, a pass, or the rest of a response that has begun.
    Pass,
    /// A cache miss for which so many requests wait.
    Fill(usize),
    /// A refresh, a prefetch, a comparison or warming.
    Background,
}

#[derive(Clone, Copy)]
enum Turn {
    Pass,
    /// The fill with the most waiters.
    Popular,
    /// The next fill, so that no address gets all turns by asking for everything twice.
    Fill,
    Background,
}

const TURNS: [Turn; 11] = {
    use Turn::{Background, Fill, Pass, Popular};
    [Pass, Popular, Pass, Popular, Pass, Popular, Pass, Popular, Pass, Fill, Background]
};

/// The requests that wait, as tickets of the caller. It is searched, since their priorities change.
#[derive(Debug)]
pub struct Queue<T> {
    /// In the order of their rounds, and then of their arrival.
    waiting: Vec<Waiting<T>>,
    /// The round that is being served.
    round: u64,
    turn: usize,
    max: usize,
    priority: fn(&T) -> Priority,
}

#[derive(Debug)]
struct Waiting<T> {
    ticket: T,
    party: Party,
    /// An address has one request in each round.
    round: u64,
}

impl<T> Queue<T> {
    /// A queue for at most `max` requests.
    pub fn new(max: usize, priority: fn(&T) -> Priority) -> Queue<T> {
        Queue { waiting: Vec::new(), round: 0, turn: 0, max, priority }
    }

    /// How many requests wait.
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Whether none waits.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Adds a request of `party`. If the queue is full, the last one of the priority that has the
    /// most leaves it, and is returned: maybe the new one.
    pub fn push(&mut self, party: Party, ticket: T) -> Option<T> {
        let previous = self.waiting.iter().rfind(|it| it.party == party);
        let round = 1 + previous.map_or(self.round, |it| it.round.max(self.round));
        let at = self.waiting.partition_point(|it| it.round <= round);
        self.waiting.insert(at, Waiting { ticket, party, round });
        if self.waiting.len() <= self.max {
            return None;
        }
        let mut classes = [(0, 0); 3];
        for (at, priority) in self.priorities() {
            let (count, last) = &mut classes[match priority {
                Priority::Pass => 0,
                Priority::Fill(_) => 1,
                Priority::Background => 2,
            }];
            *count += 1;
            *last = at;
        }
        classes.into_iter().max().map(|(_, last)| self.waiting.remove(last).ticket)
    }

    /// Removes all requests that `keep` does not want.
    pub fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        self.waiting.retain(|it| keep(&it.ticket));
    }

    /// The next request.
    pub fn pop(&mut self) -> Option<T> {
        let priorities = Vec::from_iter(self.priorities());
        let mut turns = (self.turn..).take(TURNS.len());
        let (turn, at) =
            turns.find_map(|turn| Some((turn, TURNS[turn % TURNS.len()].choose(&priorities)?)))?;
        let next = self.waiting.remove(at);
        self.turn = if self.is_empty() { 0 } else { turn + 1 };
        if at == 0 {
            self.round = self.round.max(next.round);
        }
        Some(next.ticket)
    }

    fn priorities(&self) -> impl Iterator<Item = (usize, Priority)> {
        self.waiting.iter().map(|it| (self.priority)(&it.ticket)).enumerate()
    }
}

impl Turn {
    fn choose(self, priorities: &[(usize, Priority)]) -> Option<usize> {
        let ranks = priorities.iter().filter_map(|&(at, priority)| match (self, priority) {
            (Turn::Popular, Priority::Fill(waiters)) => Some((Reverse(waiters), at)),
            (Turn::Pass, Priority::Pass)
            | (Turn::Fill, Priority::Fill(_))
            | (Turn::Background, Priority::Background) => Some((Reverse(0), at)),
            _ => None,
        });
        ranks.min().map(|(_, at)| at)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn party(number: u8) -> Party {
        Party::of([192, 0, 2, number].into())
    }

    #[test]
    fn addresses_take_turns() {
        let mut queue = Queue::new(99, |_| Priority::Pass);
        for (number, ticket) in [(1, 'a'), (1, 'b'), (1, 'c'), (2, 'x'), (3, 'y'), (2, 'z')] {
            assert_eq!(queue.push(party(number), ticket), None);
        }
        let order: String = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, "axybzc");
        assert!(queue.is_empty());
    }

    #[test]
    fn who_waits_for_most_makes_room_for_the_others() {
        let mut queue = Queue::new(3, |_| Priority::Pass);
        let mut push = |number, ticket| queue.push(party(number), ticket);
        assert_eq!([push(1, 'a'), push(1, 'b'), push(1, 'c')], [None; 3]);
        assert_eq!(push(1, 'd'), Some('d'));
        assert_eq!(push(2, 'x'), Some('c'));
        assert_eq!(push(3, 'y'), Some('b'));
        let left = push(4, 'z');
        assert_eq!(left.into_iter().chain(std::iter::from_fn(|| queue.pop())).count(), 4);
    }

    fn order(max: usize, priorities: impl IntoIterator<Item = Priority>) -> Vec<Priority> {
        let mut queue = Queue::new(max, |it| *it);
        priorities.into_iter().for_each(|it| _ = queue.push(party(1), it));
        std::iter::from_fn(|| queue.pop()).collect()
    }

    #[test]
    fn passes_go_first_then_fills_by_their_waiters() {
        let expected = [Priority::Pass, Priority::Fill(9), Priority::Fill(1), Priority::Background];
        assert_eq!(order(9, expected.into_iter().rev()), expected);
    }

    #[test]
    fn flood_of_one_priority_leaves_turns_and_room_for_the_others() {
        let all = [Priority::Pass, Priority::Fill(1), Priority::Background];
        for flood in all {
            let order = order(50, [flood; 100].into_iter().chain(all));
            assert!(all.iter().all(|it| order[..TURNS.len()].contains(it)), "{flood:?}");
        }
    }

    proptest! {
        #[test]
        fn nothing_is_lost_or_remembered(
            steps in proptest::collection::vec((0..6_u8, 0..8_u8), 0..400),
            max in 0..20_usize,
        ) {
            let mut queue = Queue::new(max, |_| Priority::Pass);
            let mut inside = 0;
            for (number, (address, step)) in steps.into_iter().enumerate() {
                match step {
                    0 => {
                        queue.retain(|ticket| ticket % 3 > 0);
                        inside = queue.len();
                    }
                    1..4 => inside -= usize::from(queue.pop().is_some()),
                    _ => inside += usize::from(queue.push(party(address), number).is_none()),
                }
                prop_assert!(inside <= max && queue.len() == inside);
                prop_assert!(queue.waiting.is_sorted_by_key(|it| it.round));
            }
        }
    }
}
