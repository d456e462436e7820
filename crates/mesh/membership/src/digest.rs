//! Keeps chitchat's digest within one message.
//!
//! The digest lists every run of every node that chitchat has heard of in the last minutes, in the
//! roster or not. Chitchat 0.11.2 panics if the digest leaves no room in a message. It learns of
//! runs only from the digests of peers, so those that do not fit are removed from these. They are
//! accepted once former runs have expired.

use std::borrow::Cow;
use std::collections::HashMap;
use std::time::Duration;

use anyhow::Context;
use chitchat::{ChitchatId, Deserializable, Serializable};
use tokio::time::Instant;

/// Bytes of all entries of a digest: chitchat's messages have 65,507, and facts need the rest.
const DIGEST_BYTES_MAX: usize = 64_000;
/// How long a run counts after it was last in a digest: many rounds, since a run that was thought
/// dead returns to this node's digest only in a later round.
const RETENTION: Duration = Duration::from_secs(10);
/// Magic number, version and kind.
const HEADER_BYTES: usize = 4;
/// Heartbeat, last version collected, last version.
const VERSIONS_BYTES: usize = 24;
const SYN: u8 = 0;
const SYN_ACK: u8 = 1;

/// The runs that are in this node's digest, or may be about to enter it.
#[derive(Clone, Debug, Default)]
pub(crate) struct DigestLimiter {
    /// By their encoded ids: when each was last in a digest.
    runs: HashMap<Vec<u8>, Instant>,
    bytes: usize,
}

impl DigestLimiter {
    /// Notes the digest of a message from this node's chitchat, which makes one in every round.
    pub(crate) fn note_own(&mut self, message: &[u8], now: Instant) {
        let Ok(Some((entries, _))) = split(message) else { return };
        for entry in entries {
            self.insert(entry, now, usize::MAX);
        }
        self.runs.retain(|_, seen| now.duration_since(*seen) <= RETENTION);
        self.bytes = self.runs.keys().map(|id| id.len() + VERSIONS_BYTES).sum();
    }

    /// A peer's message without the runs that do not fit, and the number of these.
    pub(crate) fn filter<'a>(
        &mut self,
        message: &'a [u8],
        now: Instant,
    ) -> anyhow::Result<(Cow<'a, [u8]>, usize)> {
        let Some((mut entries, rest)) = split(message)? else { return Ok((message.into(), 0)) };
        let given = entries.len();
        entries.retain(|entry| self.insert(entry, now, DIGEST_BYTES_MAX));
        if entries.len() == given {
            return Ok((message.into(), 0));
        }
        let count = u16::try_from(entries.len())?.serialize_to_vec();
        let filtered = [&message[..HEADER_BYTES], &count, &entries.concat(), rest].concat();
        Ok((filtered.into(), given - entries.len()))
    }

    /// Counts the run of `entry`, unless it is new and exceeds `bytes_max`. Returns whether it did.
    fn insert(&mut self, entry: &[u8], now: Instant, bytes_max: usize) -> bool {
        let id = &entry[..entry.len() - VERSIONS_BYTES];
        if let Some(seen) = self.runs.get_mut(id) {
            *seen = now;
        } else if self.bytes + entry.len() <= bytes_max {
            self.runs.insert(id.to_vec(), now);
            self.bytes += entry.len();
        } else {
            return false;
        }
        true
    }
}

/// The entries of a digest, and what follows it in its message.
type Parts<'a> = (Vec<&'a [u8]>, &'a [u8]);

/// Splits a message, if it has a digest: only a SYN and a SYN-ACK do.
pub(crate) fn split(message: &[u8]) -> anyhow::Result<Option<Parts<'_>>> {
    let mut rest = message;
    let [_, _, _, SYN | SYN_ACK] = <[u8; HEADER_BYTES]>::deserialize(&mut rest)? else {
        return Ok(None);
    };
    let mut entries = Vec::new();
    for _ in 0..u16::deserialize(&mut rest)? {
        let id_bytes = ChitchatId::deserialize(&mut &rest[..])?.serialized_len();
        let split = rest.split_at_checked(id_bytes + VERSIONS_BYTES);
        let (entry, after) = split.context("a digest is cut short")?;
        entries.push(entry);
        rest = after;
    }
    Ok(Some((entries, rest)))
}

#[cfg(test)]
pub(crate) mod tests {
    use std::ops::Range;

    use super::*;

    /// A SYN whose digest has these runs of a node, at 100 bytes each.
    pub(crate) fn syn(generations: Range<u16>) -> Vec<u8> {
        let mut message = 45_139_u16.serialize_to_vec();
        message.extend([0, SYN]);
        (generations.end - generations.start).serialize(&mut message);
        for generation in generations {
            let address = ([127, 0, 0, 1], 9).into();
            ChitchatId::new("n".repeat(59), generation.into(), address).serialize(&mut message);
            [1_u64, 0, 0].iter().for_each(|version| version.serialize(&mut message));
        }
        "shoal".to_owned().serialize(&mut message);
        message
    }

    #[test]
    fn runs_beyond_the_limit_wait_until_others_have_expired() {
        let (mut limiter, start) = (DigestLimiter::default(), Instant::now());
        let (full, more) = (syn(0..640), syn(600..641));
        assert_eq!(limiter.filter(&full, start).unwrap(), (full.clone().into(), 0));
        assert_eq!(limiter.filter(&more, start).unwrap(), (syn(600..640).into(), 1));

        limiter.note_own(&full, start + RETENTION * 2);
        assert_eq!(limiter.filter(&more, start + RETENTION * 2).unwrap().1, 1, "all are listed");
        limiter.note_own(&syn(1..640), start + RETENTION * 4);
        assert_eq!(limiter.filter(&more, start + RETENTION * 4).unwrap().1, 0);
    }

    #[test]
    fn a_truncated_digest_is_an_error_at_every_length() {
        let message = syn(0..2);
        assert!((0..206).all(|cut| split(&message[..cut]).is_err()));
        assert_eq!(split(&message[..206]).unwrap().unwrap().0.len(), 2);
    }
}
