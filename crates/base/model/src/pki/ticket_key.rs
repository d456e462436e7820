//! The keys with which edges encrypt TLS session tickets, so that a viewer can resume its session
//! at any of them.
//!
//! An edge keeps two keys in memory, and nowhere else. A new key is drawn every few hours. It first
//! only decrypts, until all edges have it; then it encrypts, while the older one still decrypts.

use std::fmt;

use crate::limits::{TICKET_KEY_EVERY, TICKET_KEY_SPREAD};

/// A key for session tickets.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TicketKey {
    /// When it was drawn, in seconds since 1970.
    pub drawn_at: u64,
    /// Its name, which every ticket has in the clear.
    pub name: [u8; 16],
    /// What no one but edges may know.
    pub secret: [u8; 32],
}

impl fmt::Debug for TicketKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TicketKey {:x?}", u128::from_be_bytes(self.name))
    }
}

/// The keys that an edge knows, the newest one first: two at most.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TicketKeys(Vec<TicketKey>);

impl TicketKeys {
    /// Adds `keys`, and forgets all but the two newest.
    #[must_use]
    pub fn with(mut self, keys: impl IntoIterator<Item = TicketKey>) -> TicketKeys {
        self.0.extend(keys);
        self.0.sort_by(|one, other| other.cmp(one));
        self.0.dedup();
        self.0.truncate(2);
        self
    }

    /// All of them.
    pub fn all(&self) -> &[TicketKey] {
        &self.0
    }

    /// Whether it is time for a new key at `now`, in seconds since 1970.
    pub fn are_due(&self, now: u64) -> bool {
        self.0.first().is_none_or(|newest| newest.drawn_at + TICKET_KEY_EVERY.as_secs() <= now)
    }

    /// The key that encrypts at `now`: the newest one that all edges should have by now, else the
    /// oldest.
    pub fn encrypting(&self, now: u64) -> Option<&TicketKey> {
        let is_spread = |key: &&TicketKey| key.drawn_at + TICKET_KEY_SPREAD.as_secs() <= now;
        self.0.iter().find(is_spread).or(self.0.last())
    }

    /// The key with this name.
    pub fn named(&self, name: &[u8]) -> Option<&TicketKey> {
        self.0.iter().find(|key| key.name == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(drawn_at: u64) -> TicketKey {
        TicketKey { drawn_at, name: [drawn_at as u8; 16], secret: [7; 32] }
    }

    #[test]
    fn a_new_key_encrypts_once_it_is_spread_and_the_one_before_still_decrypts() {
        let (every, spread) = (TICKET_KEY_EVERY.as_secs(), TICKET_KEY_SPREAD.as_secs());
        let mut keys = TicketKeys::default();
        assert!(keys.are_due(0) && keys.encrypting(0).is_none());
        keys = keys.with([key(1)]);
        assert_eq!(keys.encrypting(1), Some(&key(1)), "there is no other");
        assert!(!keys.are_due(every) && keys.are_due(every + 1));
        keys = keys.with([key(2)]);
        assert_eq!(keys.encrypting(1 + spread), Some(&key(1)));
        assert_eq!(keys.encrypting(2 + spread), Some(&key(2)));
        assert_eq!(keys.named(&[1; 16]), Some(&key(1)));
        keys = keys.with([key(3), key(2)]);
        assert_eq!(keys.all(), [key(3), key(2)]);
        assert_eq!(keys.named(&[1; 16]), None);
    }

    #[test]
    fn edges_agree_in_whatever_order_they_learn_keys() {
        let one = TicketKeys::default().with([key(1), key(4)]).with([key(3)]);
        let other = TicketKeys::default().with([key(3)]).with([key(4), key(1)]);
        assert_eq!(one, other);
    }

    #[test]
    fn a_secret_is_never_printed() {
        assert!(!format!("{:?}", key(1)).contains("7, 7"));
    }
}
