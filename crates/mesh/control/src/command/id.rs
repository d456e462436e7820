//! The ids of commands, by which a repeated one is recognised, and their fingerprints, which tell
//! it from another one with the same id.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Identifies a command; drawn at random when it is made. A command that is sent twice is applied
/// once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CommandId(pub u128);

/// The upper half of the ids of commands that viewers' changes cause: `changes:` in ASCII.
const OF_CHANGE: u128 = 0x6368_616e_6765_733a;

impl CommandId {
    /// The id of a command that viewers' changes cause, or of the leader's flush, with 64 bits of
    /// `random`.
    pub fn of_change(random: u128) -> CommandId {
        CommandId(OF_CHANGE << 64 | u128::from(random as u64))
    }

    /// The id of the part `number` of the command with this id.
    pub fn of_part(self, number: usize) -> CommandId {
        CommandId(Fingerprint::of(format!("{self} part {number}").as_bytes()).0)
    }

    /// Whether viewers' changes caused the command, and no operator.
    pub fn is_of_change(self) -> bool {
        self.0 >> 64 == OF_CHANGE
    }

    /// An id that says when it was drawn, in time since 1970: 48 random bits, 48 bits with the
    /// milliseconds, and 32 bits of a hash of both, which tells such ids from others.
    pub fn drawn(dice: u128, at: Duration) -> CommandId {
        let mut id = [0; 16];
        id[..6].copy_from_slice(&dice.to_be_bytes()[..6]);
        id[6..12].copy_from_slice(&at.as_millis().to_be_bytes()[10..]);
        let check = CommandId::check(&id);
        id[12..].copy_from_slice(&check);
        CommandId(u128::from_be_bytes(id))
    }

    /// When it was drawn, if it says so: by the clock of the machine that drew it.
    pub fn drawn_at(self) -> Option<Duration> {
        let id = self.0.to_be_bytes();
        let mut millis = [0; 8];
        millis[2..].copy_from_slice(&id[6..12]);
        let says = CommandId::check(&id) == id[12..];
        says.then(|| Duration::from_millis(u64::from_be_bytes(millis)))
    }

    fn check(id: &[u8; 16]) -> [u8; 4] {
        let mut check = [0; 4];
        blake3::Hasher::new().update(&id[..12]).finalize_xof().fill(&mut check);
        check
    }
}

impl fmt::Display for CommandId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for CommandId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A 128-bit hash of a command. It tells a repeated command from another one with the same id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Fingerprint(u128);

impl Fingerprint {
    /// The fingerprint of an encoded entry.
    pub fn of(entry: &[u8]) -> Fingerprint {
        let mut short = [0; 16];
        blake3::Hasher::new().update(entry).finalize_xof().fill(&mut short);
        Fingerprint(u128::from_le_bytes(short))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drawn_id_says_when_and_no_other_does() {
        let at = Duration::from_millis(1_798_028_650_123);
        for dice in [0, u128::MAX, 0x0123_4567_89ab_cdef << 64] {
            let id = CommandId::drawn(dice, at);
            assert_eq!((id.drawn_at(), id.0 >> 80), (Some(at), dice >> 80));
            assert_eq!(CommandId(id.0 ^ 1).drawn_at(), None);
            assert_eq!(CommandId(dice).drawn_at(), None);
        }
    }
}
