//! The log on a device that fails in every way a disk does when the power goes.

mod eviction;
mod shares;

use std::collections::BTreeMap;
use std::io::{self, IoSliceMut, Read};
use std::sync::Arc;

use bytes::Bytes;
use model::CacheKey;
use model::limits::{BLOCK_BYTES, SLICE_BYTES};
use parking_lot::Mutex;
use ports::Ownership::{self, Duplicate, Owned};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::device::{CacheFile, Device, Wait};
use super::format::{Layout, NoCache, print};
use super::log::Log;
use super::record::Record;
use super::volume::{STREAK_MIN, Volume};

/// What a disk writes as a whole.
const SECTOR: usize = 512;
const BYTES: usize = 64 * 1024;

/// A disk, and what the machine has not written to it yet.
#[derive(Clone, Default)]
struct Platter(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// What a reader sees.
    seen: Vec<u8>,
    /// What is there after a loss of power.
    safe: Vec<u8>,
    /// The sectors in which the two differ.
    late: Vec<usize>,
    /// Whether nothing can be read without waiting.
    is_cold: bool,
}

impl Platter {
    fn new() -> Platter {
        let platter = Platter::default();
        let mut state = platter.lock();
        (state.seen, state.safe) = (vec![0; BYTES], vec![0; BYTES]);
        drop(state);
        platter
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, State> {
        self.0.lock()
    }

    /// The power goes: of what was written last, each sector is on the disk, or as it was, or zero.
    fn lose_power(&self, dice: &mut SmallRng) {
        let State { seen, safe, late, .. } = &mut *self.lock();
        for sector in late.drain(..) {
            let place = sector * SECTOR..(sector + 1) * SECTOR;
            match dice.random_range(0..4) {
                0 | 1 => safe[place.clone()].copy_from_slice(&seen[place]),
                2 => safe[place].fill(0),
                _ => {}
            }
        }
        seen.copy_from_slice(safe);
    }

    /// What was written long ago is on the disk.
    fn settle(&self) {
        let State { seen, safe, late, .. } = &mut *self.lock();
        safe.copy_from_slice(seen);
        late.clear();
    }
}

impl Device for Platter {
    fn bytes(&self) -> u64 {
        BYTES as u64
    }

    fn fill(&self, at: u64, buffers: &mut [IoSliceMut<'_>], wait: Wait) -> io::Result<()> {
        let state = self.lock();
        if let (true, Wait::Never) = (state.is_cold, wait) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let mut rest = state.seen.get(at as usize..).unwrap_or_default();
        buffers.iter_mut().try_for_each(|buffer| rest.read_exact(buffer))
    }

    fn write(&self, at: u64, content: &[u8]) -> io::Result<()> {
        let at = at as usize;
        let mut state = self.lock();
        state.seen[at..at + content.len()].copy_from_slice(content);
        state.late.extend(at / SECTOR..=(at + content.len() - 1) / SECTOR);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.settle();
        Ok(())
    }
}

fn key(number: u64) -> CacheKey {
    CacheKey::of(&[&number.to_le_bytes()])
}

/// A record that shows whose it is, in every byte.
fn record(number: u64, version: u64, bytes: usize) -> Record {
    let fill = (number * 31 + version) as u8;
    let about = Bytes::from([number.to_le_bytes(), version.to_le_bytes()].concat());
    let body = if bytes > 0 { vec![Bytes::from(vec![fill; bytes])] } else { Vec::new() };
    Record { key: key(number), url: number, about, body }
}

fn open(platter: &Platter, id: u64) -> (Log<Platter>, Arc<Volume<Platter>>) {
    let in_memory = [0, 1].map(|number| print(&key(number)));
    let in_memory = Arc::new(move |print: u64| in_memory.contains(&print));
    let (log, mut recall) = Log::open(platter.clone(), id, in_memory).unwrap();
    while log.recall(&mut recall).unwrap() {}
    let volume = log.volume().clone();
    (log, volume)
}

/// Writes, reads and crashes at random. Returns the number of crashes.
fn live_through(seed: u64, crashes: u64) {
    let mut dice = SmallRng::seed_from_u64(seed);
    let platter = Platter::new();
    let (mut log, mut volume) = open(&platter, seed);
    let mut written: BTreeMap<u64, Vec<Record>> = BTreeMap::new();
    let mut version = 0;
    for _ in 0..crashes {
        for _ in 0..dice.random_range(0..40) {
            let number = dice.random_range(0..50);
            version += 1;
            let record = record(number, version, dice.random_range(0..1_500));
            let fits = log.append(&record, None, [Owned, Duplicate][number as usize % 2]).unwrap();
            assert_eq!(fits, record.bytes() <= volume.layout.record_bytes_max());
            written.entry(number).or_default().push(record);
            if dice.random_ratio(1, 4) {
                log.flush().unwrap();
            }
            if dice.random_ratio(1, 8) {
                platter.settle();
            }
            let asked = dice.random_range(0..50);
            check(&volume, &written, asked, seed);
        }
        if dice.random() {
            platter.lose_power(&mut dice);
        }
        (log, volume) = open(&platter, seed);
        (0..50).for_each(|number| check(&volume, &written, number, seed));
    }
}

/// Whatever is found under a key was once written under it.
fn check(volume: &Volume<Platter>, written: &BTreeMap<u64, Vec<Record>>, number: u64, seed: u64) {
    let Some(found) = volume.read(&key(number)).unwrap() else { return };
    let is_known = written.get(&number).is_some_and(|versions| versions.contains(&found));
    assert!(is_known, "seed {seed}: wrong bytes under key {number}");
}

/// As many crashes as `SHOAL_CRASHES` says.
#[test]
fn no_crash_makes_wrong_bytes() {
    let crashes = std::env::var("SHOAL_CRASHES").ok().and_then(|count| count.parse().ok());
    let crashes: u64 = crashes.unwrap_or(4_000);
    for seed in 0..crashes / 100 {
        live_through(seed, 100);
    }
}

#[test]
fn a_killed_process_loses_nothing_that_it_wrote() {
    let platter = Platter::new();
    let (mut log, _) = open(&platter, 1);
    for round in 0..10 {
        for number in 0..10 {
            assert!(log.append(&record(number, round, 300), None, Owned).unwrap());
        }
        log.flush().unwrap();
        let volume;
        (log, volume) = open(&platter, 2);
        for number in 0..10 {
            assert_eq!(volume.read(&key(number)).unwrap(), Some(record(number, round, 300)));
        }
    }
}

#[test]
fn what_is_read_or_in_memory_stays_when_the_disk_is_full() {
    let platter = Platter::new();
    let (mut log, volume) = open(&platter, 1);
    let has = |number: u64| volume.read(&key(number)).unwrap().is_some();
    for number in 0..2_000 {
        log.append(&record(number, 0, 0), None, Owned).unwrap();
        log.flush().unwrap();
        assert!(number < 10 || (2..5).all(has), "{number}");
    }
    assert!(!volume.has_room(Owned));
    assert!((0..5).all(has) && !(5..10).any(has));
    assert!(volume.places.len() * 128 < BYTES);
}

#[test]
fn the_writer_knows_of_a_record_before_readers_do() {
    let (mut log, volume) = open(&Platter::new(), 1);
    log.append(&record(5, 1, 100), None, Owned).unwrap();
    assert!(log.has(&key(5)) && volume.read(&key(5)).unwrap().is_none());
    log.flush().unwrap();
    assert!(log.has(&key(5)) && !log.has(&key(6)));
}

#[test]
fn what_is_swept_makes_room_again() {
    let platter = Platter::new();
    let (mut log, volume) = open(&platter, 1);
    for number in 0..1_000 {
        log.append(&record(number, 0, 0), None, Owned).unwrap();
    }
    log.flush().unwrap();
    assert!(!volume.has_room(Owned));
    let found = volume.places.len();
    let is_gone = |record: Record| record.url.is_multiple_of(2);
    let swept = (0..volume.segments()).map(|place| volume.sweep(place, is_gone).unwrap());
    assert!(swept.sum::<usize>().abs_diff(found / 2) <= 2);
    assert!(volume.has_room(Owned));
    assert!(volume.read(&key(999)).unwrap().is_some() && volume.read(&key(998)).unwrap().is_none());
}

#[test]
fn erased_bytes_are_gone_and_later_records_are_not() {
    let platter = Platter::new();
    let (mut log, volume) = open(&platter, 1);
    for number in [1, 2, 1, 3] {
        log.append(&record(number, 8, 200), None, Owned).unwrap();
    }
    let mark = (31 + 8_u8).to_le_bytes().repeat(50);
    let is_there = || platter.lock().seen.windows(mark.len()).any(|bytes| bytes == mark);
    log.flush().unwrap();
    assert!(is_there());
    assert_eq!(log.erase(&[1].into(), None).unwrap(), 2);
    assert!(!is_there() && volume.read(&key(1)).unwrap().is_none());
    let (_, volume) = open(&platter, 1);
    for number in [2, 3] {
        assert_eq!(volume.read(&key(number)).unwrap(), Some(record(number, 8, 200)));
    }
}

#[test]
fn a_cache_of_another_version_is_not_read() {
    let platter = Platter::new();
    let (mut log, _) = open(&platter, 1);
    log.append(&record(1, 0, 300), None, Owned).unwrap();
    log.flush().unwrap();
    platter.write(8, &99_u64.to_le_bytes()).unwrap();
    let (_, volume) = open(&platter, 3);
    assert_eq!(volume.read(&key(1)).unwrap(), None);
}

#[test]
fn an_unusable_disk_is_reported_with_its_cause() {
    let bytes = BYTES as u64;
    let layout = Layout::new(1, bytes);
    let mut head = layout.head();
    assert_eq!(Layout::read(&head, bytes), Ok(layout));
    assert_eq!(Layout::read(&head, bytes / 4), Err(NoCache::Shrunk));
    assert_eq!(Layout::read(&[0; 64], bytes), Err(NoCache::Empty));
    for segment_bytes in [0, 64, 2049, 1 << 40] {
        let head = Layout { segment_bytes, ..layout }.head();
        assert_eq!(Layout::read(&head, 1 << 50), Err(NoCache::Damaged), "{segment_bytes}");
    }
    head[8] += 1;
    assert_eq!(Layout::read(&head, bytes), Err(NoCache::Damaged));
    let sum = xxhash_rust::xxh3::xxh3_64(&head[..56]);
    head[56..].copy_from_slice(&sum.to_le_bytes());
    assert_eq!(Layout::read(&head, bytes), Err(NoCache::OtherVersion));
}

#[test]
fn a_large_record_is_read_in_blocks_that_are_freed_one_by_one() {
    let directory = tempfile::tempdir().unwrap();
    let file = CacheFile::open(directory.path(), 40 << 20).unwrap();
    // More blocks than one system call takes, and fields that do not end in the first.
    let body: Vec<u8> = (0..251).collect::<Vec<u8>>().repeat(140_000);
    let about = Bytes::from(vec![7; BLOCK_BYTES]);
    let record = Record { key: key(1), url: 1, about, body: vec![body.clone().into()] };
    let written = record.write(&record.body_sums(1), 1).collect::<Vec<_>>().concat();
    file.write(64, &written).unwrap();
    let mut blocks = file.read_blocks(64, written.len(), Wait::ForDisk).unwrap();
    assert!(Record::read(1, blocks[..blocks.len() - 1].to_vec()).is_none());
    let read = Record::read(1, std::mem::take(&mut blocks)).unwrap();
    assert!(read.about == record.about && read.body.concat() == body);
    assert!(read.body.iter().all(|block| block.len() <= BLOCK_BYTES));
    let mut body = read.body;
    // The first block had only fields.
    assert_eq!(file.pool().spare(), 1);
    drop(body.drain(2..12));
    assert_eq!(file.pool().spare(), 11);
    let again = file.read_blocks(64, 10 * BLOCK_BYTES, Wait::ForDisk).unwrap();
    assert!(again.concat() == written[..10 * BLOCK_BYTES]);
    assert_eq!(file.pool().spare(), 1);
    for bytes in [20_000, 17_000, 14_000] {
        assert!(file.read_blocks(128, bytes, Wait::ForDisk).unwrap() == [&written[64..64 + bytes]]);
    }
}

#[test]
fn a_slice_is_read_alone_wherever_its_record_is_and_never_from_another_version() {
    let directory = tempfile::tempdir().unwrap();
    let file = CacheFile::open(directory.path(), 100 << 20).unwrap();
    let (mut log, _) = Log::open(file, 1, Arc::new(|_| false)).unwrap();
    let volume = log.volume().clone();
    let mut write = |version| {
        assert!(log.append(&record(0, version, SLICE_BYTES as usize + 3), None, Owned).unwrap());
        log.flush().unwrap();
        volume.read_start(&key(0)).unwrap().unwrap()
    };
    let (start, place) = write(1);
    let read = |number| volume.read_slice(&start, place, number).unwrap().map(|it| it.concat());
    assert_eq!((read(1), read(2)), (Some(vec![1; 3]), None));
    volume.device.write(place.at() + start.slice(1).unwrap().0, &[0]).unwrap();
    assert!(read(0).is_some() && read(1).is_none() && volume.places.len() == 0);
    assert_eq!(write(1).0.generation(), start.generation());
    assert_eq!(read(1), Some(vec![1; 3]));
    assert_ne!(write(2).0.generation(), start.generation());
    assert!(read(1).is_none() && volume.places.len() == 1);
}

#[test]
fn threads_with_other_work_only_copy_while_no_read_needs_the_disk() {
    let platter = Platter::new();
    let (mut log, volume) = open(&platter, 1);
    log.append(&record(1, 0, 300), None, Owned).unwrap();
    log.flush().unwrap();
    for _ in 0..2 {
        platter.lock().is_cold = false;
        for _ in 0..STREAK_MIN {
            assert!(volume.read_now(&key(1)).is_none() && volume.read(&key(1)).unwrap().is_some());
        }
        assert!(volume.read_now(&key(1)).is_some());
        platter.lock().is_cold = true;
        assert!(volume.read_now(&key(1)).is_none() && volume.read(&key(1)).unwrap().is_some());
    }
}

/// Caches outlive versions of the program and of its libraries.
#[test]
fn the_checksums_of_a_record_are_xxh3() {
    let sums = record(1, 1, 6_000).body_sums(9);
    let written: Vec<u8> = record(1, 1, 6_000).write(&sums, 1).flatten().collect();
    let sum = |bytes: &[u8]| xxhash_rust::xxh3::xxh3_64_with_seed(bytes, 9).to_le_bytes();
    assert_eq!(written[56..64], sum(&[&written[..56], &written[64..88]].concat()));
    assert_eq!(written[80..88], sum(&written[88..6_088]));
}
