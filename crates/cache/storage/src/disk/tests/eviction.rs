//! What a full disk gives up first.

use std::ops::Range;

use super::*;

/// Each record has 128 bytes, and the disk holds about 340.
fn write(log: &mut Log<Platter>, numbers: impl IntoIterator<Item = u64>, ownership: Ownership) {
    for number in numbers {
        assert!(log.append(&record(number, 0, 0), None, ownership).unwrap());
    }
    log.flush().unwrap();
}

fn count(log: &Log<Platter>, numbers: Range<u64>) -> usize {
    numbers.filter(|number| log.volume().places.get(print(&key(*number))).is_some()).count()
}

#[test]
fn duplicates_never_evict_owned_records() {
    let (mut log, volume) = open(&Platter::new(), 1);
    for number in 10..200 {
        write(&mut log, [number], Owned);
        write(&mut log, 100 * number..100 * number + 10, Duplicate);
    }
    assert!(volume.accepts(Duplicate));
    assert_eq!(count(&log, 10..200), 190);
    assert_eq!(volume.places.bytes_of(Owned), 190 * 128);
}

#[test]
fn owned_records_take_the_space_of_popular_duplicates_also_after_a_restart() {
    let platter = Platter::new();
    let (mut log, _) = open(&platter, 1);
    write(&mut log, 10..100, Owned);
    write(&mut log, 1_000..1_300, Duplicate);
    let (mut log, volume) = open(&platter, 1);
    for number in 100..300 {
        (1_000..1_300).for_each(|number| drop(volume.read(&key(number))));
        write(&mut log, [number], Owned);
    }
    assert_eq!(count(&log, 10..300), 290);
    assert!(!volume.accepts(Duplicate));
}

#[test]
fn segments_full_of_popular_records_lose_none() {
    let (mut log, volume) = open(&Platter::new(), 1);
    write(&mut log, 10..130, Owned);
    for round in 10..30 {
        assert!((10..130).all(|number| volume.read(&key(number)).unwrap().is_some()), "{round}");
        write(&mut log, 100 * round..100 * round + 100, Owned);
    }
}

#[test]
fn erasing_reaches_the_device_and_the_bytes_of_evicted_records() {
    for later in 330..400 {
        let platter = Platter::new();
        let (mut log, _) = open(&platter, 1);
        write(&mut log, 10..16, Owned);
        log.append(&record(5, 0, 500), None, Owned).unwrap();
        write(&mut log, 100..100 + later, Owned);
        platter.settle();
        log.erase(&[5].into(), None).unwrap();
        assert!(!platter.lock().safe.windows(16).any(|bytes| bytes == [5 * 31; 16]), "{later}");
    }
}

#[test]
fn erasing_reaches_a_segment_that_a_smaller_size_has_cut() {
    let directory = tempfile::tempdir().unwrap();
    let open = |bytes| {
        let file = CacheFile::open(directory.path(), bytes).unwrap();
        Log::open(file, 1, Arc::new(|_| false)).unwrap().0
    };
    let mut log = open(BYTES as u64);
    (0..25).for_each(|_| assert!(log.append(&record(5, 0, 1_500), None, Owned).unwrap()));
    drop(log);
    open(BYTES as u64 * 3 / 4 + 1_024).erase(&[5].into(), None).unwrap();
    let file = std::fs::read(directory.path().join("objects")).unwrap();
    assert!(!file.windows(16).any(|bytes| bytes == [5 * 31; 16]));
}
