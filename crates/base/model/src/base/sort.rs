//! Sorting that is compiled once, for code that requests do not run through.
//!
//! The standard library compiles its sort again for each type and closure, and for each `collect`
//! into a `BTreeMap` or `BTreeSet`: about 5 kB in a release, and 17 kB without optimization. The
//! sorts here share one copy, at the price of an allocation and an indirect call per comparison.
//! All are stable.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

/// Like [`slice::sort`].
pub fn ascending<T: Ord>(items: &mut [T]) {
    by(items, T::cmp);
}

/// Like [`slice::sort_by_key`].
pub fn by_key<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    by(items, |one, other| key(one).cmp(&key(other)));
}

/// Like [`slice::sort_by_cached_key`]: calls `key` at most once for each item.
pub fn by_cached_key<T, K: Ord>(items: &mut [T], key: impl FnMut(&T) -> K) {
    let keys: Vec<K> = items.iter().map(key).collect();
    let swaps = sorting_swaps(keys.len(), &|one, other| keys[one].cmp(&keys[other]));
    swap_all(items, &swaps);
}

/// Like [`slice::sort_by`].
pub fn by<T>(items: &mut [T], compare: impl Fn(&T, &T) -> Ordering) {
    let swaps = sorting_swaps(items.len(), &|one, other| compare(&items[one], &items[other]));
    swap_all(items, &swaps);
}

/// The items in ascending order, each once.
pub fn distinct<T: Ord>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut items = Vec::from_iter(items);
    ascending(&mut items);
    items.dedup();
    items
}

/// Collects into a `BTreeMap` or `BTreeSet` without a sort.
pub trait CollectTree: Iterator + Sized {
    /// Like [`Iterator::collect`], but inserts the items one by one. A key keeps its last value.
    fn collect_tree<C: Tree<Self::Item>>(self) -> C {
        let mut tree = C::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> CollectTree for I {}

/// A `BTreeSet` of `T`, or a `BTreeMap` whose entries are `T`.
pub trait Tree<T>: Default + Extend<T> {}

impl<T: Ord> Tree<T> for BTreeSet<T> {}

impl<K: Ord, V> Tree<(K, V)> for BTreeMap<K, V> {}

fn swap_all<T>(items: &mut [T], swaps: &[usize]) {
    for (position, &other) in swaps.iter().enumerate() {
        items.swap(position, other);
    }
}

/// For each position in turn, the one to swap it with so that `count` items end up sorted.
fn sorting_swaps(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut sources = Vec::from_iter(0..count);
    sources.sort_by(|one, other| compare(*one, *other));
    for position in 0..count {
        let mut source = sources[position];
        // An earlier swap has moved the item away from there.
        while source < position {
            source = sources[source];
        }
        sources[position] = source;
    }
    sources
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_short_list_is_sorted_as_by_the_stable_sort() {
        for length in 0..=5 {
            for digits in 0..5_u32.pow(length) {
                let item = |position| (digits / 5_u32.pow(position) % 5, position);
                let given = Vec::from_iter((0..length).map(item));
                let mut expected = given.clone();
                expected.sort_by_key(|(key, _)| *key);

                let mut sorted = given.clone();
                by_key(&mut sorted, |(key, _)| *key);
                assert_eq!(sorted, expected);

                let mut sorted = given;
                by_cached_key(&mut sorted, |(key, _)| *key);
                assert_eq!(sorted, expected);
            }
        }
    }

    #[test]
    fn cached_keys_are_computed_once() {
        let mut calls = 0;
        by_cached_key(&mut [3, 1, 2, 0], |item| {
            calls += 1;
            *item
        });
        assert_eq!(calls, 4);
    }

    #[test]
    fn distinct_items_ascend() {
        assert_eq!(distinct(["b", "c", "a", "b"]), ["a", "b", "c"]);
    }

    #[test]
    fn a_tree_equals_that_of_collect() {
        let entries = [(2, 'a'), (1, 'b'), (2, 'c')];
        let map: BTreeMap<_, _> = entries.into_iter().collect_tree();
        assert_eq!(map, BTreeMap::from(entries));
        let set: BTreeSet<_> = entries.iter().map(|(key, _)| key).collect_tree();
        assert_eq!(set, BTreeSet::from([&1, &2]));
    }
}
