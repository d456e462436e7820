//! Finds the parts of cache keys on which the content does not depend.
//!
//! Parts that always change together could not be judged one by one. So the search begins with no
//! part in the key, and adds the one that explains most differences, until hardly any are left. The
//! parts that were not needed are useless.

use std::collections::{BTreeMap, BTreeSet};

use model::evidence::{KeyPart, Sample};

use crate::sameness::{PAIRS_MIN, Pairs, pairs};
use crate::trace::{Request, Trace};

/// The share of pairs that may differ although a part is useless.
const DIFFERING_MAX: f64 = 0.02;
/// Parts on which content may depend, before the search gives up.
const NEEDED_MAX: usize = 8;

/// The useless parts in the keys of `fetches`, with what shows it.
pub(crate) fn useless(trace: &Trace, fetches: &[&Request]) -> Vec<(KeyPart, Pairs)> {
    let can_be_left_out = |number: &u32| {
        let part = trace.parts.get(number);
        part.is_some_and(|part| !matches!(part, KeyPart::Vary(_) | KeyPart::Rest))
    };
    let all = fetches.iter().flat_map(|fetch| fetch.seen.values.iter().map(|(part, _)| *part));
    let all: BTreeSet<u32> = all.collect();
    let mut needed: BTreeSet<u32> =
        all.iter().copied().filter(|one| !can_be_left_out(one)).collect();
    for _ in 0..NEEDED_MAX {
        let found = by_part(fetches, &needed);
        let worst = found.iter().max_by(|one, two| {
            one.1.differing().total_cmp(&two.1.differing()).then(one.1.all().cmp(&two.1.all()))
        });
        match worst {
            Some((part, pairs)) if pairs.differing() > DIFFERING_MAX => needed.insert(*part),
            Some(_) | None => return judged(trace, found),
        };
    }
    Vec::new()
}

/// Cookies and header fields may tell who the viewer is, so a single difference is one too many.
fn judged(trace: &Trace, found: BTreeMap<u32, Pairs>) -> Vec<(KeyPart, Pairs)> {
    let known = found.into_iter().filter_map(|(part, pairs)| {
        let part = trace.parts.get(&part)?.clone();
        let is_personal = matches!(part, KeyPart::Cookie(_) | KeyPart::Header(_));
        let is_useless = pairs.all() >= PAIRS_MIN && !(is_personal && pairs.different > 0);
        is_useless.then_some((part, pairs))
    });
    known.collect()
}

/// For each part: of the pairs in which only parts beyond `needed` differ, those in which this one
/// does.
fn by_part(fetches: &[&Request], needed: &BTreeSet<u32>) -> BTreeMap<u32, Pairs> {
    let mut found = BTreeMap::<u32, Pairs>::new();
    let group = |fetch: &Request| {
        let values = fetch.seen.values.iter().filter(|(part, _)| needed.contains(part));
        model::evidence::number(&(fetch.seen.stem, values.collect::<Vec<_>>())).into()
    };
    pairs(fetches, group, |one, two, is_same| {
        for part in differing(&one.seen, &two.seen) {
            found.entry(part).or_default().count(is_same);
        }
    });
    found
}

/// The parts that two requests have not in common.
fn differing(one: &Sample, two: &Sample) -> BTreeSet<u32> {
    let beyond = |one: &Sample, two: &Sample| -> Vec<u32> {
        let only = one.values.iter().filter(|value| !two.values.contains(value));
        only.map(|(part, _)| *part).collect()
    };
    beyond(one, two).into_iter().chain(beyond(two, one)).collect()
}
