//! Binds a node's Raft id to its log (R29).
//!
//! Raft is only safe if a voter never forgets a vote or an entry. So the id is stored in the
//! database that holds them, and a group refuses to open under an id whose log is missing, belongs
//! to another id, or may be an older copy. The caller must then start with a new id and no log.
//!
//! A copy is recognised by the creation time of the database file, which no copying or restoring
//! of files preserves. A snapshot of the block device does preserve it: see `rollback`.

use std::io;
use std::time::Duration;

use model::Instance;
use serde::{Deserialize, Serialize};
use wire::codec;

use crate::disk::Disk;
use crate::error::Distrust;

/// Where the stamp is among the facts.
pub(crate) const KEY: &[u8] = b"identity";
/// The encoded stamp has 23 bytes at most.
const STAMP_BYTES_MAX: usize = 64;

/// What the caller knows about the id with which it opens a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Claim {
    /// The id was just drawn, so the log must be empty.
    New,
    /// The id was used before, so this must be the very log that it was used with.
    Used,
    /// The id was used before, and a copy of its log will do: no other node can depend on it.
    UsedOrCopied,
}

/// The record in the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stamp {
    instance: Instance,
    /// When the database file was created, since 1970; none if the file system does not say.
    created: Option<Duration>,
    is_rolled_back: bool,
}

impl Stamp {
    /// The stamp for `instance` on the files of `disk` as they are now.
    pub(crate) fn of(instance: Instance, disk: &Disk) -> Stamp {
        Stamp { instance, created: disk.created(), is_rolled_back: false }
    }

    /// The same, for a log that must never be opened again under this id.
    pub(crate) fn rolled_back(self) -> Stamp {
        Stamp { is_rolled_back: true, ..self }
    }

    /// The stamp in `disk`. Earlier releases wrote none.
    pub(crate) fn read(disk: &Disk) -> io::Result<Option<Stamp>> {
        let Some(bytes) = disk.facts.get(KEY)? else { return Ok(None) };
        let decoded = codec::decode(&bytes, STAMP_BYTES_MAX);
        decoded.map(Some).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Stores the stamp; it is durable on return.
    pub(crate) async fn write(self, disk: &Disk) -> io::Result<()> {
        disk.facts.insert(KEY, &codec::encode(&self))?;
        disk.durable().await
    }

    /// Whether a node with this stamp may use a log that has the stamp `found`.
    pub(crate) fn check(
        self,
        claim: Claim,
        found: Option<Stamp>,
        is_empty: bool,
    ) -> Result<(), Distrust> {
        let Some(found) = found else {
            return match (claim, is_empty) {
                (Claim::New, true) | (Claim::Used | Claim::UsedOrCopied, false) => Ok(()),
                (Claim::New, false) => Err(Distrust::OtherInstance),
                (Claim::Used | Claim::UsedOrCopied, true) => Err(Distrust::Missing),
            };
        };
        let is_copy = found.created.zip(self.created).is_some_and(|(then, now)| then != now);
        if found.instance != self.instance {
            Err(Distrust::OtherInstance)
        } else if found.is_rolled_back {
            Err(Distrust::RolledBack)
        } else if is_copy && claim != Claim::UsedOrCopied {
            Err(Distrust::Copied)
        } else {
            Ok(())
        }
    }
}

/// Moves the stamp in `db`, which was rewritten from a file created at `before`, to its own file.
/// The stamp of a copy stays as it is, and so still shows that.
pub(crate) fn carry_over(
    db: &sled::Db,
    before: Option<Duration>,
    created: Option<Duration>,
) -> io::Result<()> {
    let stamp = db.get(KEY)?.and_then(|bytes| codec::decode::<Stamp>(&bytes, STAMP_BYTES_MAX).ok());
    if let Some(stamp) = stamp.filter(|stamp| stamp.created == before) {
        db.insert(KEY, &*codec::encode(&Stamp { created, ..stamp }))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stamp(instance: u64, created: Option<u64>) -> Stamp {
        let created = created.map(Duration::from_secs);
        Stamp { instance: Instance(instance), created, is_rolled_back: false }
    }

    #[test]
    fn an_id_is_only_used_with_the_log_that_it_wrote() {
        let own = stamp(1, Some(7));
        let cases = [
            (Claim::New, None, true, Ok(())),
            (Claim::New, None, false, Err(Distrust::OtherInstance)),
            (Claim::Used, None, true, Err(Distrust::Missing)),
            (Claim::UsedOrCopied, None, true, Err(Distrust::Missing)),
            (Claim::Used, Some(own), true, Ok(())),
            (Claim::Used, Some(own), false, Ok(())),
            (Claim::Used, Some(stamp(2, Some(7))), false, Err(Distrust::OtherInstance)),
            (Claim::Used, Some(stamp(1, Some(6))), false, Err(Distrust::Copied)),
            (Claim::UsedOrCopied, Some(stamp(1, Some(6))), false, Ok(())),
            (Claim::UsedOrCopied, Some(own.rolled_back()), false, Err(Distrust::RolledBack)),
        ];
        for (claim, found, is_empty, expected) in cases {
            assert_eq!(own.check(claim, found, is_empty), expected, "{claim:?} {found:?}");
        }
    }

    #[test]
    fn a_log_of_an_earlier_release_keeps_its_id() {
        assert_eq!(stamp(1, Some(7)).check(Claim::Used, None, false), Ok(()));
    }

    #[test]
    fn a_file_system_without_creation_times_shows_no_copy() {
        assert_eq!(stamp(1, None).check(Claim::Used, Some(stamp(1, Some(6))), false), Ok(()));
        assert_eq!(stamp(1, Some(7)).check(Claim::Used, Some(stamp(1, None)), false), Ok(()));
    }

    #[test]
    fn the_stored_bytes_do_not_change() {
        let bytes = [&[1, 1][..], &[0; 7], &[1, 7], &[0; 11], &[1]].concat();
        assert_eq!(codec::encode(&stamp(1, Some(7)).rolled_back()), bytes);
    }
}
