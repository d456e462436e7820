//! The entries of an address set: prefixes, each with an optional expiry.

use std::net::IpAddr;

use imbl::{OrdMap, OrdSet};
use model::Prefix;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Stands for no expiry.
const NEVER: u32 = u32::MAX;

/// A change of one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressChange {
    /// Adds a prefix, or replaces its expiry, which is in seconds since 1970.
    Add(Prefix, Option<u64>),
    /// Removes exactly this prefix, if the set has it.
    Remove(Prefix),
}

/// The entries of one set.
#[derive(Clone, Debug, PartialEq)]
pub struct Entries {
    /// With their expiries.
    prefixes: OrdMap<Prefix, u32>,
    by_expiry: OrdSet<(u32, Prefix)>,
    /// How many prefixes of each length there are, for IPv4 and IPv6.
    lengths: [[u32; 129]; 2],
}

impl Entries {
    /// The longest prefix that has `address` at the time `now`.
    ///
    /// Every prefix with the address sorts before it, and contains all that sorts between the two.
    /// So each step goes to the predecessor, and shortens the prefix to what they have in common.
    pub fn find(&self, address: IpAddr, now: u64) -> Option<Prefix> {
        let lengths = &self.lengths[usize::from(address.is_ipv6())];
        let mut longest = Prefix::around(address, u8::MAX).length();
        loop {
            let length = lengths[..=usize::from(longest)].iter().rposition(|count| *count > 0)?;
            let (before, expiry) =
                self.prefixes.get_prev(&Prefix::around(address, length as u8))?;
            longest = match before.holds(address) {
                true if is_valid(*expiry, now) => return Some(*before),
                true => before.length().checked_sub(1)?,
                false => common_bits(before.address(), address)?,
            };
        }
    }

    /// Whether exactly `prefix` is an entry at the time `now`.
    pub fn has(&self, prefix: Prefix, now: u64) -> bool {
        self.prefixes.get(&prefix).is_some_and(|expiry| is_valid(*expiry, now))
    }

    /// The entries at the time `now`, in order, with their expiries.
    pub fn iter(&self, now: u64) -> impl Iterator<Item = (Prefix, Option<u64>)> {
        let valid = self.prefixes.iter().filter(move |(_, expiry)| is_valid(**expiry, now));
        valid.map(|(prefix, expiry)| (*prefix, (*expiry != NEVER).then_some(u64::from(*expiry))))
    }

    /// The number of entries at the time `now`.
    pub fn count(&self, now: u64) -> usize {
        let expired = self.by_expiry.iter().take_while(|(expiry, _)| !is_valid(*expiry, now));
        self.stored() - expired.count()
    }

    /// The number of entries, also those that have expired since the last change.
    pub(crate) fn stored(&self) -> usize {
        self.prefixes.len()
    }

    /// Makes `changes` in their order, and drops what has expired at the time `now`.
    pub(crate) fn change(&mut self, changes: &[AddressChange], now: u64) {
        for change in changes {
            match *change {
                AddressChange::Add(prefix, expiry) => {
                    self.insert(prefix, expiry.and_then(|it| it.try_into().ok()).unwrap_or(NEVER));
                }
                AddressChange::Remove(prefix) => self.remove(prefix),
            }
        }
        while let Some(&(expiry, prefix)) = self.by_expiry.get_min()
            && !is_valid(expiry, now)
        {
            self.remove(prefix);
        }
    }

    fn insert(&mut self, prefix: Prefix, expiry: u32) {
        match self.prefixes.insert(prefix, expiry) {
            Some(old) => drop(self.by_expiry.remove(&(old, prefix))),
            None => *self.of_length(prefix) += 1,
        }
        if expiry != NEVER {
            self.by_expiry.insert((expiry, prefix));
        }
    }

    fn remove(&mut self, prefix: Prefix) {
        if let Some(expiry) = self.prefixes.remove(&prefix) {
            self.by_expiry.remove(&(expiry, prefix));
            *self.of_length(prefix) -= 1;
        }
    }

    fn of_length(&mut self, prefix: Prefix) -> &mut u32 {
        &mut self.lengths[usize::from(!prefix.is_ipv4())][usize::from(prefix.length())]
    }
}

impl Default for Entries {
    fn default() -> Entries {
        Entries { prefixes: OrdMap::new(), by_expiry: OrdSet::new(), lengths: [[0; 129]; 2] }
    }
}

impl Serialize for Entries {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.prefixes.iter().collect::<Vec<_>>().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Entries {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Entries, D::Error> {
        let mut entries = Entries::default();
        for (prefix, expiry) in Vec::<(Prefix, u32)>::deserialize(from)? {
            entries.insert(prefix, expiry);
        }
        Ok(entries)
    }
}

fn is_valid(expiry: u32, now: u64) -> bool {
    expiry == NEVER || now < u64::from(expiry)
}

fn common_bits(one: IpAddr, other: IpAddr) -> Option<u8> {
    match (one, other) {
        (IpAddr::V4(one), IpAddr::V4(other)) => {
            Some((one.to_bits() ^ other.to_bits()).leading_zeros())
        }
        (IpAddr::V6(one), IpAddr::V6(other)) => {
            Some((one.to_bits() ^ other.to_bits()).leading_zeros())
        }
        _ => None,
    }
    .map(|bits| bits as u8)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    /// Few bits differ, so that prefixes nest.
    fn address(random: u64) -> IpAddr {
        let bits = (random as u32) & 0xc0c0_0303;
        match random >> 32 & 3 {
            0 => IpAddr::V6((u128::from(bits) << 96).into()),
            _ => IpAddr::V4(bits.into()),
        }
    }

    #[test]
    fn find_agrees_with_a_search_of_all_entries() {
        let mut numbers = (0_u64..).map(|count| xxh3_64(&count.to_le_bytes()));
        let mut random = || numbers.next().unwrap();
        for _ in 0..100 {
            let (mut entries, mut plain) = (Entries::default(), BTreeMap::new());
            for _ in 0..random() % 40 {
                let prefix = Prefix::around(address(random()), (random() % 36) as u8);
                let (change, expiry) = match random() % 4 {
                    0 => (AddressChange::Remove(prefix), 0),
                    1 => (AddressChange::Add(prefix, Some(5)), 5),
                    _ => (AddressChange::Add(prefix, None), u64::MAX),
                };
                entries.change(&[change], 1);
                plain.insert(prefix, expiry);
            }
            for _ in 0..100 {
                let (address, now) = (address(random()), 4 + random() % 2);
                let valid = plain.iter().filter(|(it, expiry)| it.holds(address) && now < **expiry);
                let longest = valid.map(|(prefix, _)| *prefix).max_by_key(|it| it.length());
                assert_eq!(entries.find(address, now), longest, "{address} in {plain:?}");
            }
            assert_eq!(entries.count(5), entries.iter(5).count());
            entries.change(&[], 5);
            assert_eq!(entries.stored(), entries.count(0), "expired entries are dropped");
        }
    }
}
