//! The addresses behind the name of an origin: in which order a new connection tries them, and
//! which ones are left for last.
//!
//! Every connection begins with another address, so that all get their share, and the families take
//! turns (RFC 8305 §4). An address that failed is tried last for a while, but always tried: if all
//! have failed, one of them may work again.

use std::net::IpAddr;
use std::time::Duration;

use model::Moment;
use model::limits::origins::ADDRESSES_MAX;

/// How long an address is tried last after its first failure; doubled after each further one.
const LAST_FIRST: Duration = Duration::from_secs(1);
/// The longest time for which an address is tried last.
const LAST_MAX: Duration = Duration::from_secs(60);

/// The addresses of one name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Addresses(Vec<Known>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Known {
    address: IpAddr,
    /// Failures since it last worked.
    failures: u32,
    /// Until when it is tried last.
    last_until: Moment,
}

impl Addresses {
    /// Takes over what a lookup `found`. Addresses that were known before keep their failures.
    /// Returns whether they have changed.
    pub fn renew(&mut self, found: impl IntoIterator<Item = IpAddr>) -> bool {
        let mut renewed: Vec<Known> = Vec::new();
        for address in found {
            if renewed.len() < ADDRESSES_MAX && renewed.iter().all(|one| one.address != address) {
                let known = self.0.iter().find(|one| one.address == address);
                let new = Known { address, failures: 0, last_until: Moment::START };
                renewed.push(known.copied().unwrap_or(new));
            }
        }
        let is_same =
            renewed.len() == self.0.len() && renewed.iter().all(|one| self.contains(one.address));
        self.0 = renewed;
        !is_same
    }

    /// Whether `address` is one of them.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|one| one.address == address)
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All addresses, in the order in which a new connection tries them.
    pub fn order(&self, now: Moment, dice: u64) -> Vec<IpAddr> {
        let (good, mut last): (Vec<Known>, Vec<Known>) =
            self.0.iter().partition(|one| one.last_until <= now);
        last.sort_by_key(|one| one.last_until);
        let (six, four): (Vec<IpAddr>, Vec<IpAddr>) =
            good.iter().map(|one| one.address).partition(IpAddr::is_ipv6);
        let [six, four] = [six, four].map(|family| turned(family, dice));
        let mut order = Vec::with_capacity(self.0.len());
        for at in 0..six.len().max(four.len()) {
            order.extend(six.get(at).into_iter().chain(four.get(at)));
        }
        order.extend(last.iter().map(|one| one.address));
        order
    }

    /// Notes that no connection to `address` could be opened, or that another one was quicker.
    pub fn failed(&mut self, now: Moment, address: IpAddr) {
        if let Some(known) = self.0.iter_mut().find(|one| one.address == address) {
            let wait = model::duration::back_off(LAST_FIRST, known.failures, LAST_MAX);
            known.last_until = now.plus(wait);
            known.failures += 1;
        }
    }

    /// Notes that a connection to `address` was opened.
    pub fn worked(&mut self, address: IpAddr) {
        if let Some(known) = self.0.iter_mut().find(|one| one.address == address) {
            (known.failures, known.last_until) = (0, Moment::START);
        }
    }
}

/// `family`, beginning at a place that `dice` chooses.
fn turned(mut family: Vec<IpAddr>, dice: u64) -> Vec<IpAddr> {
    if !family.is_empty() {
        let start = dice % family.len() as u64;
        family.rotate_left(usize::try_from(start).unwrap_or_default());
    }
    family
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(found: &[&str]) -> Addresses {
        let mut addresses = Addresses::default();
        addresses.renew(found.iter().map(|one| one.parse().unwrap()));
        addresses
    }

    fn at(seconds: u64) -> Moment {
        Moment::at(Duration::from_secs(seconds))
    }

    fn order(addresses: &Addresses, now: Moment, dice: u64) -> String {
        let order = addresses.order(now, dice);
        order.iter().map(IpAddr::to_string).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn families_take_turns_and_every_address_comes_first_sometimes() {
        let both = of(&["1.1.1.1", "2.2.2.2", "::1", "::2", "3.3.3.3", "1.1.1.1"]);
        for (dice, expect) in [
            (0, "::1 1.1.1.1 ::2 2.2.2.2 3.3.3.3"),
            (1, "::2 2.2.2.2 ::1 3.3.3.3 1.1.1.1"),
            (2, "::1 3.3.3.3 ::2 1.1.1.1 2.2.2.2"),
            (u64::MAX, "::2 1.1.1.1 ::1 2.2.2.2 3.3.3.3"),
        ] {
            assert_eq!(order(&both, at(9), dice), expect, "{dice}");
        }
        assert_eq!(order(&of(&[]), at(9), 7), "");
    }

    #[test]
    fn an_address_that_fails_is_last_for_longer_each_time_and_never_left_out() {
        let mut addresses = of(&["1.1.1.1", "2.2.2.2"]);
        let (first, second) = ("1.1.1.1".parse().unwrap(), "2.2.2.2".parse().unwrap());
        addresses.failed(at(10), first);
        assert_eq!(order(&addresses, at(10), 0), "2.2.2.2 1.1.1.1");
        assert_eq!(order(&addresses, at(11), 0), "1.1.1.1 2.2.2.2");
        addresses.failed(at(11), first);
        assert_eq!(order(&addresses, at(12), 0), "2.2.2.2 1.1.1.1");
        // All have failed: the one that has waited longest comes first.
        addresses.failed(at(12), second);
        assert_eq!(order(&addresses, at(12), 1), "1.1.1.1 2.2.2.2");
        for _ in 0..99 {
            addresses.failed(at(20), first);
        }
        assert_eq!(order(&addresses, at(79), 0), "2.2.2.2 1.1.1.1");
        assert_eq!(order(&addresses, at(80), 0), "1.1.1.1 2.2.2.2");
        addresses.failed(at(80), first);
        addresses.worked(first);
        assert_eq!(order(&addresses, at(80), 0), "1.1.1.1 2.2.2.2");
    }

    #[test]
    fn a_new_lookup_keeps_what_is_known_of_an_address() {
        let mut addresses = of(&["1.1.1.1", "2.2.2.2"]);
        addresses.failed(at(10), "1.1.1.1".parse().unwrap());
        addresses.renew(["1.1.1.1", "3.3.3.3"].map(|one| one.parse().unwrap()));
        assert_eq!(order(&addresses, at(10), 0), "3.3.3.3 1.1.1.1");
        addresses.renew((0..99).map(|last| IpAddr::from([9, 9, 9, last])));
        assert_eq!(addresses.order(at(10), 0).len(), ADDRESSES_MAX);
    }
}
