//! The queue before an origin that gets as many requests as it may: fair between viewer addresses.
//!
//! Each address has a line of its own, and the lines take turns. When the queue is full, the last
//! one of the longest line has to leave it. So an address that asks for a thousand things waits for
//! itself, and one that asks for a single thing is next.

use std::collections::{BTreeMap, VecDeque};

use model::Party;

/// The requests that wait, as tickets of the caller.
#[derive(Debug)]
pub struct Queue<T> {
    lines: BTreeMap<Party, VecDeque<T>>,
    /// Whose turn it is: each address with a line once.
    turns: VecDeque<Party>,
    waiting: usize,
    max: usize,
}

impl<T> Queue<T> {
    /// A queue for at most `max` requests.
    pub fn at_most(max: usize) -> Queue<T> {
        Queue { lines: BTreeMap::new(), turns: VecDeque::new(), waiting: 0, max }
    }

    /// How many requests wait.
    pub fn len(&self) -> usize {
        self.waiting
    }

    /// Whether none waits.
    pub fn is_empty(&self) -> bool {
        self.waiting == 0
    }

    /// Adds a request of `party`. Returns the one that has to leave the queue, if it is full: maybe
    /// the new one.
    pub fn push(&mut self, party: Party, ticket: T) -> Option<T> {
        let line = self.lines.entry(party).or_default();
        if line.is_empty() {
            self.turns.push_back(party);
        }
        line.push_back(ticket);
        self.waiting += 1;
        if self.waiting <= self.max {
            return None;
        }
        let longest = self.lines.iter().max_by_key(|(_, line)| line.len());
        let longest = longest.map(|(party, _)| *party)?;
        self.waiting -= 1;
        let line = self.lines.get_mut(&longest)?;
        let last = line.pop_back();
        if line.is_empty() {
            self.lines.remove(&longest);
            self.turns.retain(|turn| *turn != longest);
        }
        last
    }

    /// Removes all requests that `keep` does not want.
    pub fn retain(&mut self, keep: impl Fn(&T) -> bool) {
        self.lines.values_mut().for_each(|line| line.retain(&keep));
        self.lines.retain(|_, line| !line.is_empty());
        self.turns.retain(|party| self.lines.contains_key(party));
        self.waiting = self.lines.values().map(VecDeque::len).sum();
    }

    /// The next request.
    pub fn pop(&mut self) -> Option<T> {
        let party = self.turns.pop_front()?;
        let line = self.lines.get_mut(&party)?;
        let ticket = line.pop_front();
        self.waiting -= 1;
        if line.is_empty() {
            self.lines.remove(&party);
        } else {
            self.turns.push_back(party);
        }
        ticket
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
        let mut queue = Queue::at_most(99);
        for (number, ticket) in [(1, 'a'), (1, 'b'), (1, 'c'), (2, 'x'), (3, 'y'), (2, 'z')] {
            assert_eq!(queue.push(party(number), ticket), None);
        }
        let order: String = std::iter::from_fn(|| queue.pop()).collect();
        assert_eq!(order, "axybzc");
        assert!(queue.is_empty());
    }

    #[test]
    fn who_waits_for_most_makes_room_for_the_others() {
        let mut queue = Queue::at_most(3);
        let mut push = |number, ticket| queue.push(party(number), ticket);
        assert_eq!([push(1, 'a'), push(1, 'b'), push(1, 'c')], [None; 3]);
        assert_eq!(push(1, 'd'), Some('d'));
        assert_eq!(push(2, 'x'), Some('c'));
        assert_eq!(push(3, 'y'), Some('b'));
        let left = push(4, 'z');
        assert_eq!(left.into_iter().chain(std::iter::from_fn(|| queue.pop())).count(), 4);
    }

    proptest! {
        #[test]
        fn nothing_is_lost_or_remembered(
            steps in proptest::collection::vec((0..6_u8, 0..8_u8), 0..400),
            max in 0..20_usize,
        ) {
            let (mut queue, mut inside) = (Queue::at_most(max), 0);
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
                prop_assert_eq!(queue.lines.values().map(VecDeque::len).sum::<usize>(), inside);
                prop_assert_eq!(queue.lines.len(), queue.turns.len());
            }
        }
    }
}
