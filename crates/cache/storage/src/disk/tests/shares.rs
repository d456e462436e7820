//! Minimum and maximum shares of a disk.

use std::ops::Range;

use model::DistributionName;
use model::cache_share::Percentages;

use super::*;

/// Records with lower numbers are of the site `quiet`, the others of `busy`.
const BUSY: u64 = 1_000;
/// The records of the quiet site. Each has 128 bytes, so they take a fifth of the disk.
const QUIET: Range<u64> = 10..106;

fn name(number: u64) -> DistributionName {
    if number < BUSY { "quiet" } else { "busy" }.parse().unwrap()
}

fn share(log: &mut Log<Platter>, site: &str, min: u8, max: u8) {
    let shares = [(site.parse().unwrap(), Percentages { min, max })].into();
    log.set_shares(&shares, Box::new(|record| Some(name(record.url)))).unwrap();
}

fn write(log: &mut Log<Platter>, numbers: impl IntoIterator<Item = u64>) {
    for number in numbers {
        assert!(log.append(&record(number, 0, 0), log.site(&name(number)), Owned).unwrap());
    }
    log.flush().unwrap();
}

/// How many of these records are there and intact. It does not make them popular.
fn count(log: &Log<Platter>, numbers: Range<u64>) -> usize {
    let volume = log.volume();
    let is_there = |number: &u64| {
        let place = volume.places.get(print(&key(*number)));
        place.and_then(|place| volume.record_at(place).unwrap()) == Some(record(*number, 0, 0))
    };
    numbers.filter(is_there).count()
}

#[test]
fn a_minimum_outlasts_a_busy_neighbour_and_restarts() {
    // With nothing between its records their segments are skipped; otherwise they are copied.
    for between in [0, 2] {
        let platter = Platter::new();
        let (mut log, _) = open(&platter, 1);
        for number in QUIET {
            write(&mut log, [number]);
            write(&mut log, (0..between).map(|at| 50 * BUSY + 2 * number + at));
        }
        for round in 1..40 {
            (log, _) = open(&platter, 1);
            share(&mut log, "quiet", 20, 100);
            write(&mut log, round * BUSY..round * BUSY + 131);
            assert_eq!(count(&log, QUIET), 96, "round {round}, {between} between");
            assert_eq!(count(&log, round * BUSY..round * BUSY + 131), 131);
        }
        share(&mut log, "busy", 0, 99);
        write(&mut log, BUSY..2 * BUSY);
        assert_eq!(count(&log, QUIET), 0, "without a minimum, it is evicted");
    }
}

#[test]
fn a_site_is_evicted_down_to_its_minimum_and_keeps_its_newest_records() {
    let (mut log, _) = open(&Platter::new(), 1);
    share(&mut log, "quiet", 10, 100);
    write(&mut log, QUIET);
    write(&mut log, BUSY..3 * BUSY);
    assert_eq!((count(&log, QUIET), count(&log, 58..106)), (48, 48));
    write(&mut log, 200..248);
    write(&mut log, 3 * BUSY..5 * BUSY);
    assert_eq!((count(&log, QUIET), count(&log, 200..248)), (0, 48));
}

#[test]
fn a_site_at_its_maximum_evicts_only_its_own_unpopular_records() {
    let (mut log, volume) = open(&Platter::new(), 1);
    share(&mut log, "busy", 0, 20);
    write(&mut log, 10..210);
    let site = log.site(&name(BUSY)).unwrap();
    for number in BUSY..4 * BUSY {
        write(&mut log, [number]);
        assert!(site.bytes() <= site.max(), "{number}");
        assert!(volume.read(&key(BUSY)).unwrap().is_some(), "{number}");
    }
    assert_eq!(site.bytes(), 128 * count(&log, BUSY..4 * BUSY) as u64);
    assert_eq!((count(&log, 10..210), count(&log, 4 * BUSY - 50..4 * BUSY)), (200, 50));
}

#[test]
fn a_new_maximum_applies_to_what_is_there() {
    let (mut log, _) = open(&Platter::new(), 1);
    write(&mut log, QUIET.chain(BUSY..BUSY + 200));
    share(&mut log, "busy", 0, 10);
    while log.assign_next().unwrap() {}
    assert_eq!((count(&log, QUIET), count(&log, BUSY..BUSY + 200)), (96, 45));
    share(&mut log, "busy", 0, 0);
    assert!(!log.append(&record(BUSY, 0, 0), log.site(&name(BUSY)), Owned).unwrap());
    assert_eq!((count(&log, QUIET), count(&log, BUSY..BUSY + 200)), (96, 0));
}

#[test]
fn records_as_large_as_a_segment_are_written_beside_the_largest_minimum() {
    let (mut log, _) = open(&Platter::new(), 1);
    share(&mut log, "quiet", 50, 100);
    write(&mut log, 10..250);
    for number in BUSY..BUSY + 100 {
        assert!(log.append(&record(number, 0, 1_750), None, Owned).unwrap());
    }
    log.flush().unwrap();
    assert_eq!(count(&log, 10..250), 240);
}
