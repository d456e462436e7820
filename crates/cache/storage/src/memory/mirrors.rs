//! Mirrors: second copies of the most popular large bodies, in files that only exist in memory.
//!
//! The system sends a file without copying it (`sendfile`), which halves the cost of a large hit in
//! clear text. The cache's own file cannot be sent so: its bytes would be unchecked, could make a
//! thread wait for the disk, and could be overwritten on their way. A mirror never changes.
//!
//! A mirror is found by the addresses of the pieces that are about to be sent, and holds these
//! pieces itself. So it always has the very bytes that it stands for, and needs no rule for purges.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::OwnedFd;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use ports::Mirrored;
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::process::{Resource, getrlimit};

/// Bytes of the smallest body that is worth a file.
const BODY_BYTES_MIN: u64 = 512 * 1024;
/// Mirrors at once. Each is an open file, so they may also have no more than the process's limit
/// of files divided by the second number.
const MIRRORS_MAX: u64 = 256;
const FILES_SHARE: u64 = 32;
/// Seconds without a hit after which a mirror gives way to another.
const IDLE_SECONDS: u32 = 10;

/// The mirrors of one store.
#[derive(Default)]
pub(super) struct Mirrors {
    known: RwLock<Known>,
    bytes: AtomicU64,
    /// Whether a sender has looked for one in vain. With TLS nobody looks, and none is made.
    is_wanted: AtomicBool,
}

#[derive(Default)]
struct Known {
    /// By the address of their first piece.
    mirrors: BTreeMap<usize, Arc<Mirror>>,
    /// By the address of each piece: its mirror, its number, and the bytes before it.
    pieces: BTreeMap<usize, (Arc<Mirror>, usize, u64)>,
}

/// The mirror of one body.
pub(crate) struct Mirror {
    body: Box<[Bytes]>,
    file: OnceLock<Arc<OwnedFd>>,
    hit_at: AtomicU32,
}

impl Mirrors {
    /// Bytes of all files.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Where a file has the first of `pieces`, and as many of the next as follow it there.
    pub(super) fn find(&self, pieces: &[Bytes]) -> Option<Mirrored> {
        let found = self.read().find(pieces);
        if found.is_none() && !self.is_wanted.load(Relaxed) {
            self.is_wanted.store(true, Relaxed);
        }
        found
    }

    /// Notes a hit of the popular `body` in the second `now`. Returns a new mirror for it, if one
    /// is wanted and all fit into `bytes_max`.
    pub(super) fn offer(&self, body: &[Bytes], now: u32, bytes_max: u64) -> Option<Arc<Mirror>> {
        let first = address(body.first()?);
        if let Some(mirror) = self.read().mirrors.get(&first) {
            mirror.hit_at.store(now, Relaxed);
            return None;
        }
        let bytes = length(body);
        if !(BODY_BYTES_MIN..=bytes_max).contains(&bytes) || !self.is_wanted.swap(false, Relaxed) {
            return None;
        }
        let count_max = mirrors_max(getrlimit(Resource::Nofile).current);
        let has_room = |count| self.bytes() + bytes <= bytes_max && count < count_max;
        while !has_room(self.read().mirrors.len()) {
            let is_idle = |it: &&Arc<Mirror>| it.hit_at.load(Relaxed) + IDLE_SECONDS < now;
            let idle = self.read().mirrors.values().find(is_idle)?.clone();
            self.remove(&idle.body);
        }
        let mut known = self.write();
        // Another thread may have been faster.
        (has_room(known.mirrors.len()) && !known.mirrors.contains_key(&first)).then(|| {
            self.bytes.fetch_add(bytes, Relaxed);
            known.insert(Mirror { body: body.into(), file: OnceLock::new(), hit_at: now.into() })
        })
    }

    /// Drops the mirror of `body`, if it has one.
    pub(super) fn remove(&self, body: &[Bytes]) {
        let first = body.first().map(address);
        let first = first.filter(|first| self.read().mirrors.contains_key(first));
        if let Some(mirror) = first.and_then(|first| self.write().remove(first)) {
            self.bytes.fetch_sub(length(&mirror.body), Relaxed);
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, Known> {
        self.known.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Known> {
        self.known.write()
    }
}

impl Known {
    fn find(&self, pieces: &[Bytes]) -> Option<Mirrored> {
        let first = address(pieces.first()?);
        let (start, (mirror, number, before)) = self.pieces.range(..=first).next_back()?;
        let (block, later) = mirror.body[*number..].split_first()?;
        let rest = [block.get(first - start..)?].into_iter().chain(later.iter().map(|it| &it[..]));
        let same = rest.zip(pieces).take_while(|(ours, theirs)| std::ptr::eq(*ours, &theirs[..]));
        let bytes = Some(same.map(|(ours, _)| ours.len()).sum()).filter(|bytes| *bytes > 0)?;
        Some(Mirrored {
            file: mirror.file.get()?.clone(),
            at: before + (first - start) as u64,
            bytes,
        })
    }

    fn insert(&mut self, mirror: Mirror) -> Arc<Mirror> {
        let (mirror, mut before) = (Arc::new(mirror), 0);
        self.mirrors.insert(address(&mirror.body[0]), mirror.clone());
        for (number, piece) in mirror.body.iter().enumerate() {
            self.pieces.insert(address(piece), (mirror.clone(), number, before));
            before += piece.len() as u64;
        }
        mirror
    }

    fn remove(&mut self, first: usize) -> Option<Arc<Mirror>> {
        let mirror = self.mirrors.remove(&first)?;
        mirror.body.iter().for_each(|piece| drop(self.pieces.remove(&address(piece))));
        Some(mirror)
    }
}

impl Mirror {
    /// Writes the file, without which the mirror is not found. This blocks.
    pub(crate) fn fill(&self) -> io::Result<()> {
        // Beyond this limit, the system would end the process.
        if getrlimit(Resource::Fsize).current.is_some_and(|max| max < length(&self.body)) {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let mut file = File::from(memfd_create("mirror", MemfdFlags::CLOEXEC)?);
        self.body.iter().try_for_each(|piece| file.write_all(piece))?;
        self.file.get_or_init(|| Arc::new(file.into()));
        Ok(())
    }
}

fn mirrors_max(files_max: Option<u64>) -> usize {
    files_max.map_or(MIRRORS_MAX, |files| MIRRORS_MAX.min(files / FILES_SHARE)) as usize
}

fn address(piece: &Bytes) -> usize {
    piece.as_ptr().addr()
}

fn length(body: &[Bytes]) -> u64 {
    body.iter().map(|piece| piece.len() as u64).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PIECE: usize = BODY_BYTES_MIN as usize / 4;

    fn body() -> [Bytes; 4] {
        [1, 2, 3, 4].map(|byte| vec![byte; PIECE].into())
    }

    /// Offers `body` after a sender has missed it.
    fn offer(mirrors: &Mirrors, body: &[Bytes], now: u32, bytes_max: u64) -> Option<Arc<Mirror>> {
        mirrors.find(body);
        mirrors.offer(body, now, bytes_max)
    }

    #[test]
    fn a_mirror_stands_only_for_the_very_bytes_of_its_body() {
        let (mirrors, ours, [equal, ..]) = (Mirrors::default(), body(), body());
        assert!(mirrors.offer(&ours, 0, u64::MAX).is_none(), "nobody has looked for one");
        let mirror = offer(&mirrors, &ours, 0, u64::MAX).unwrap();
        assert!(mirrors.find(&ours).is_none());
        mirror.fill().unwrap();
        let [a, b, c, d] = &ours;
        for (pieces, expect) in [
            (&[a, b, c, d, a][..], 4 * PIECE),
            (&[&b.slice(7..), c], 2 * PIECE - 7),
            (&[a, c], PIECE),
            (&[a, &b.slice(..9), c], PIECE),
            (&[a, &b.slice(1..)], PIECE),
            (&[&equal, b], 0),
        ] {
            let pieces: Vec<Bytes> = pieces.iter().copied().cloned().collect();
            let read = mirrors.find(&pieces).map(|Mirrored { file, at, bytes }| {
                let mut read = vec![0; bytes];
                rustix::io::pread(file, &mut read[..], at).unwrap();
                read
            });
            assert!(read.unwrap_or_default() == pieces.concat()[..expect], "{expect}");
        }
        mirrors.remove(&ours);
        assert!(mirrors.find(&ours).is_none() && mirrors.bytes() == 0);
    }

    #[test]
    fn at_the_limits_only_an_idle_mirror_gives_way() {
        assert_eq!([Some(1_024), Some(1 << 20), None].map(mirrors_max), [32, 256, 256]);
        let count_max = mirrors_max(getrlimit(Resource::Nofile).current);
        for (count, bytes_max) in [(2, 2 * BODY_BYTES_MIN), (count_max, u64::MAX)] {
            let mirrors = Mirrors::default();
            let gets_one = |now| offer(&mirrors, &body(), now, bytes_max).is_some();
            assert!((0..count).all(|_| gets_one(0)));
            assert!(!gets_one(IDLE_SECONDS) && gets_one(IDLE_SECONDS + 1));
            assert_eq!(mirrors.bytes(), count as u64 * BODY_BYTES_MIN);
        }
    }
}
