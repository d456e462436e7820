//! Damages a disk in memory, for the simulator.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::log_store::clean_up_after_crash;
use crate::memory::{Content, Memory, MemoryDisk};
use crate::tree::Tree;

impl MemoryDisk {
    /// Flips a bit in the stored entry or snapshot that `choice` selects, or loses everything if
    /// there is none. Only data that the next process needs is chosen, so the log is always lost.
    /// A process that still uses the disk loses its access.
    pub fn corrupt(&self, choice: usize) {
        let memory = Memory::open(self);
        let [facts, log] = ["facts", "log"].map(|name| Tree::Memory(memory.clone(), name));
        if clean_up_after_crash(&facts, &log).is_err() {
            // The next process fails in the same way, so the log is lost already.
            return;
        }
        memory.access(|content| flip_bit(content, choice)).expect("the disk was just opened");
    }
}

fn flip_bit(Content { trees, files, .. }: &mut Content, choice: usize) {
    let entries = trees.get_mut("log").into_iter().flat_map(BTreeMap::values_mut);
    let mut values: Vec<&mut Bytes> = entries.chain(files.values_mut()).collect();
    let Some(at) = choice.checked_rem(values.len()) else { return trees.clear() };
    let mut bytes = values[at].to_vec();
    if let Some(last) = bytes.last_mut() {
        *last ^= 1;
    }
    *values[at] = bytes.into();
}
