//! An ordered map of small values: one of sled's trees, or one in memory.
//!
//! It has only the functions of sled that the records need, so that both kinds can be used alike.

use std::io;
use std::ops::{Bound, Deref, RangeBounds};

use bytes::Bytes;

use crate::memory::Memory;

/// A tree.
#[derive(Clone)]
pub(crate) enum Tree {
    /// On disk.
    Sled(sled::Tree),
    /// In memory, by its name there.
    Memory(Memory, &'static str),
}

/// Bytes of a tree.
pub(crate) enum Piece {
    /// Shared by sled.
    Sled(sled::IVec),
    /// Shared by the tree in memory.
    Memory(Bytes),
}

impl Deref for Piece {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Piece::Sled(bytes) => bytes,
            Piece::Memory(bytes) => bytes,
        }
    }
}

impl Tree {
    /// The value of `key`.
    pub(crate) fn get(&self, key: &[u8]) -> io::Result<Option<Piece>> {
        match self {
            Tree::Sled(tree) => Ok(tree.get(key)?.map(Piece::Sled)),
            Tree::Memory(memory, name) => memory.access(|content| {
                let value = content.trees.get(name).and_then(|tree| tree.get(key));
                value.cloned().map(Piece::Memory)
            }),
        }
    }

    /// Sets the value of `key`.
    pub(crate) fn insert(&self, key: &[u8], value: &[u8]) -> io::Result<()> {
        match self {
            Tree::Sled(tree) => drop(tree.insert(key, value)?),
            Tree::Memory(memory, name) => memory.access(|content| {
                content.write(name, key, Some(Bytes::copy_from_slice(value)));
            })?,
        }
        Ok(())
    }

    /// Removes `key`.
    pub(crate) fn remove(&self, key: &[u8]) -> io::Result<()> {
        match self {
            Tree::Sled(tree) => drop(tree.remove(key)?),
            Tree::Memory(memory, name) => memory.access(|content| {
                content.write(name, key, None);
            })?,
        }
        Ok(())
    }

    /// The keys in `range` with their values, in order.
    pub(crate) fn range<K: AsRef<[u8]>>(&self, range: impl RangeBounds<K>) -> Pairs {
        match self {
            Tree::Sled(tree) => Pairs::Sled(tree.range(range)),
            Tree::Memory(memory, name) => {
                let bound = |bound: Bound<&K>| bound.map(|key| key.as_ref().to_vec());
                let (from, to) = (bound(range.start_bound()), bound(range.end_bound()));
                Pairs::Memory { memory: memory.clone(), name, from, to }
            }
        }
    }
}

/// An iterator over keys and values.
pub(crate) enum Pairs {
    /// Sled's iterator.
    Sled(sled::Iter),
    /// The rest of a range in memory.
    Memory {
        /// The disk.
        memory: Memory,
        /// The tree.
        name: &'static str,
        /// The start of the rest.
        from: Bound<Vec<u8>>,
        /// The end of the range.
        to: Bound<Vec<u8>>,
    },
}

type Pair = io::Result<(Piece, Piece)>;

enum Side {
    Front,
    Back,
}

impl Pairs {
    fn step(&mut self, side: Side) -> Option<Pair> {
        let (memory, name, from, to) = match self {
            Pairs::Sled(pairs) => {
                let pair = match side {
                    Side::Front => pairs.next(),
                    Side::Back => pairs.next_back(),
                }?;
                let pieces = |(key, value)| (Piece::Sled(key), Piece::Sled(value));
                return Some(pair.map(pieces).map_err(io::Error::from));
            }
            Pairs::Memory { memory, name, from, to } => (memory, *name, from, to),
        };
        let pair = memory.access(|content| {
            let mut left = content.trees.get(name)?.range((from.clone(), to.clone()));
            let pair = match side {
                Side::Front => left.next(),
                Side::Back => left.next_back(),
            };
            pair.map(|(key, value)| (key.clone(), value.clone()))
        });
        match pair {
            Err(error) => Some(Err(error)),
            Ok(None) => None,
            Ok(Some((key, value))) => {
                let passed = match side {
                    Side::Front => from,
                    Side::Back => to,
                };
                *passed = Bound::Excluded(key.clone());
                Some(Ok((Piece::Memory(key.into()), Piece::Memory(value))))
            }
        }
    }
}

impl Iterator for Pairs {
    type Item = Pair;

    fn next(&mut self) -> Option<Pair> {
        self.step(Side::Front)
    }
}

impl DoubleEndedIterator for Pairs {
    fn next_back(&mut self) -> Option<Pair> {
        self.step(Side::Back)
    }
}
