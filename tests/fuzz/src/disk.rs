//! A cache on a damaged disk, and the entries in its records.
//!
//! No mutation gets past a checksum, so the input is a list of changes to a valid disk, and can ask
//! for the checksums to be corrected afterwards.

use std::io::{self, IoSliceMut, Read};
use std::ops::Range;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::{Duration, SystemTime};

use bytes::{Buf, Bytes};
use futures_util::future::BoxFuture;
use model::limits::SLICE_BYTES;
use model::{CacheKey, Moment, Secret};
use ports::Entry;
use storage::fuzzing::{Context, Device, Record, Wait, append_and_read};
use twox_hash::XxHash3_64;

/// The layout of the disk, as in `storage/src/disk/format.rs`.
const DISK_BYTES: usize = 64 * 1024;
const FIRST_SEGMENT: usize = 4096;
const SEGMENT_BYTES: usize = 2048;
const BLOCK_BYTES: usize = 64;
const ROW_BYTES: usize = 24;
/// The random number of the cache.
const ID: u64 = 1;

/// Records on the valid disk: so many that a few more overwrite the oldest segment.
const RECORDS: u64 = 115;
const SECRET: Secret = Secret::new(1);

static KEYS: LazyLock<Vec<CacheKey>> =
    LazyLock::new(|| (0..RECORDS).map(|number| CacheKey::of(&[&number.to_le_bytes()])).collect());

static VALID: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let disk = MemoryDisk::new(vec![0; DISK_BYTES]);
    let records: Vec<Record> = (0..RECORDS).map(|number| record(number, 0)).collect();
    append_and_read(disk.clone(), ID, u64::MAX, &records, &[]).expect("memory does not fail");
    disk.0.lock().expect("nothing has panicked").clone()
});

/// Reads `input` as damage to a disk, and as the description of an entry.
pub fn check(input: &[u8]) {
    check_damage(input);
    check_entry(input);
}

/// `input` has a byte that is odd to correct the checksums, a byte with the record to erase, one
/// with the first of eight to replace, and then changes: the index of a word, and its new value.
fn check_damage(input: &[u8]) {
    let Some((&[mode, erased, first], changes)) = input.split_first_chunk() else { return };
    let (mut image, is_forged) = (VALID.clone(), mode % 2 == 1);
    for mut change in changes.as_chunks::<10>().0.iter().map(|it| &it[..]) {
        let at = usize::from(change.get_u16_le()) * 8 % DISK_BYTES;
        image[at..at + 8].copy_from_slice(change);
        if is_forged {
            correct_checksums(&mut image, at);
        }
    }
    let new: Vec<Record> = (0..8).map(|n| record((u64::from(first) + n) % RECORDS, 1)).collect();
    let found = append_and_read(MemoryDisk::new(image), ID, erased.into(), &new, &KEYS);
    let found = found.expect("nothing is read or written beyond the disk");
    assert!(found.iter().any(|record| record.key == new[7].key), "the last record is missing");
    for found in found.iter().filter(|_| !is_forged) {
        let is_replaced = new.iter().any(|new| new.key == found.key);
        assert!(is_replaced || found.url != u64::from(erased), "an erased record is read");
        assert_eq!(*found, record(found.url, is_replaced.into()));
    }
}

/// An entry that was read can be used, and is read the same after it was written.
fn check_entry(input: &[u8]) {
    let context = Context { host: Arc::new(StoppedClock), secret: Arc::new(|| SECRET), boot: 1 };
    let mesh = wire::codec::encode(&SECRET.mark("cache"));
    let about = [&mesh, input].concat().into();
    let Some(entry) = context.read(Record { about, ..record(0, 0) }) else { return };
    if let Entry::Object(copy) | Entry::Manifest(copy) | Entry::Slice(copy) = &entry {
        drop((copy.object.head.unpacked(), copy.object.body()));
    }
    let written = context.write(KEYS[0], &entry).expect("it came from a disk");
    let again = context.read(written.clone()).expect("what was written is read");
    assert_eq!(context.write(KEYS[0], &again), Some(written));
}

fn record(number: u64, version: u8) -> Record {
    let body = vec![Bytes::from(vec![number as u8 ^ version; 300 + number as usize % 60])];
    Record { key: KEYS[number as usize], url: number, about: vec![version; 16].into(), body }
}

/// Corrects the checksums over the word at `at`, except those of bodies.
fn correct_checksums(image: &mut [u8], at: usize) {
    let block = at - at % BLOCK_BYTES;
    if image[block..].starts_with(b"shoal\0") {
        put_checksum(image, block + 56, block..block + 56);
    } else if KEYS.iter().any(|key| image[block..].starts_with(key.as_bytes())) {
        let lengths = word(image, block + 48);
        let bytes = (lengths >> 32) + u64::from(lengths as u32).div_ceil(SLICE_BYTES) * 8;
        if let Some(about) = image[block + BLOCK_BYTES..].get(..bytes as usize) {
            let summed = [&image[block..block + 56], about].concat();
            let sum = XxHash3_64::oneshot_with_seed(ID, &summed);
            image[block + 56..block + 64].copy_from_slice(&sum.to_le_bytes());
        }
    }
    let tail = (at + 1).next_multiple_of(SEGMENT_BYTES) - BLOCK_BYTES;
    if at >= FIRST_SEGMENT && image[tail..].starts_with(b"shoal\0tl") {
        let bytes = (word(image, tail + 24) as usize).saturating_mul(ROW_BYTES);
        put_checksum(image, tail + 32, tail.saturating_sub(bytes)..tail);
        put_checksum(image, tail + 56, tail..tail + 56);
    }
}

fn put_checksum(image: &mut [u8], at: usize, summed: Range<usize>) {
    let sum = XxHash3_64::oneshot(&image[summed]);
    image[at..at + 8].copy_from_slice(&sum.to_le_bytes());
}

fn word(image: &[u8], at: usize) -> u64 {
    (&image[at..]).get_u64_le()
}

#[derive(Clone)]
struct MemoryDisk(Arc<Mutex<Vec<u8>>>);

impl MemoryDisk {
    fn new(image: Vec<u8>) -> MemoryDisk {
        MemoryDisk(Arc::new(Mutex::new(image)))
    }
}

impl Device for MemoryDisk {
    fn bytes(&self) -> u64 {
        DISK_BYTES as u64
    }

    fn fill(&self, at: u64, buffers: &mut [IoSliceMut<'_>], _: Wait) -> io::Result<()> {
        let image = self.0.lock().expect("nothing has panicked");
        let mut rest = &image[at as usize..];
        buffers.iter_mut().try_for_each(|buffer| rest.read_exact(buffer))
    }

    fn write(&self, at: u64, content: &[u8]) -> io::Result<()> {
        let mut image = self.0.lock().expect("nothing has panicked");
        image[at as usize..][..content.len()].copy_from_slice(content);
        Ok(())
    }
}

struct StoppedClock;

impl ports::Host for StoppedClock {
    fn now(&self) -> Moment {
        Moment::at(Duration::from_secs(1_000))
    }

    fn wall(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(1_800_000_000)
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        unreachable!("reading an entry does not wait")
    }

    fn dice(&self) -> u128 {
        unreachable!("reading an entry needs no random number")
    }

    fn spawn(&self, _: BoxFuture<'static, ()>) {
        unreachable!("reading an entry starts no task")
    }
}
