//! A fixed list of header names that is searched in constant time.

use std::sync::OnceLock;

use http::HeaderName;

use super::request;

/// Slots of the hash table. Each holds the place of a name in the list plus one, or zero.
const SLOTS: usize = 256;

/// Header names in a fixed order. Every header of a message is looked up in several such lists, and
/// comparing it with each name would take ten times as long.
#[derive(Debug)]
pub struct NameSet<const N: usize> {
    names: [HeaderName; N],
    table: OnceLock<[u8; SLOTS]>,
    bits: OnceLock<u32>,
}

impl<const N: usize> NameSet<N> {
    /// The set of `names`.
    pub const fn new(names: [HeaderName; N]) -> NameSet<N> {
        const { assert!(N <= SLOTS / 2, "a search ends at an empty slot") };
        NameSet { names, table: OnceLock::new(), bits: OnceLock::new() }
    }

    /// The names in their order.
    pub fn names(&self) -> &[HeaderName; N] {
        &self.names
    }

    /// Whether `name` is one of them.
    #[inline]
    pub fn contains(&self, name: &HeaderName) -> bool {
        self.position(name).is_some()
    }

    /// Their bits in the index of a request.
    #[inline]
    pub(super) fn bits(&self) -> u32 {
        *self.bits.get_or_init(|| self.names.iter().fold(0, |all, name| all | request::bit(name)))
    }

    /// The place of `name` in the list.
    #[inline]
    pub fn position(&self, name: &HeaderName) -> Option<u8> {
        let table = self.table.get_or_init(|| table(&self.names));
        let mut slot = hash(name);
        loop {
            let place = table[usize::from(slot)].checked_sub(1)?;
            if self.names[usize::from(place)] == *name {
                return Some(place);
            }
            slot = slot.wrapping_add(1);
        }
    }
}

fn table(names: &[HeaderName]) -> [u8; SLOTS] {
    let mut table = [0; SLOTS];
    for (name, number) in names.iter().zip(1..) {
        let mut slot = hash(name);
        while table[usize::from(slot)] != 0 {
            slot = slot.wrapping_add(1);
        }
        table[usize::from(slot)] = number;
    }
    table
}

/// Only the fixed names are in a table, so nobody can make its searches long.
#[inline]
fn hash(name: &HeaderName) -> u8 {
    match *name.as_str().as_bytes() {
        [first, ref middle @ .., last] => {
            (middle.len() * 37 + usize::from(first) * 5 + usize::from(last)) as u8
        }
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_each_name_at_its_place_and_no_other() {
        // These all have the same hash.
        let name = |n: usize| HeaderName::try_from(format!("x-{n:03}-id")).unwrap();
        let set = NameSet::<128>::new(std::array::from_fn(name));
        for n in 0..200 {
            assert_eq!(set.position(&name(n)), (n < 128).then_some(n as u8));
        }
        assert!(!set.contains(&HeaderName::from_static("x")));
    }
}
