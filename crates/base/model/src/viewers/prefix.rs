//! A prefix of addresses, as in `10.0.0.0/8`: the addresses that begin with the same bits.
//!
//! An IPv4 prefix must be written as IPv4. Sockets may report an IPv4 peer in IPv6 form
//! (`::ffff:10.0.0.1`), so addresses are converted to IPv4 before they are compared.

use std::fmt;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Addresses that begin with the same bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub struct Prefix(IpNet);

/// Why a text is not a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoPrefix {
    /// It is not an address with a length.
    #[error("expected a prefix like 192.0.2.0/24 or 2001:db8::/32")]
    Form,
    /// The address has bits set beyond the length.
    #[error("expected an address without bits beyond its prefix")]
    Beyond,
    /// It is an IPv4 prefix in IPv6 form.
    #[error("expected an IPv4 prefix in IPv4 form")]
    Mapped,
}

impl Prefix {
    /// Parses an address and a prefix length, as in `10.0.0.0/8`.
    pub fn parse(given: &str) -> Result<Prefix, NoPrefix> {
        let (address, length) = given.trim().split_once('/').ok_or(NoPrefix::Form)?;
        let address: IpAddr = address.parse().map_err(|_| NoPrefix::Form)?;
        let is_number = length.bytes().all(|byte| byte.is_ascii_digit());
        let length = length.parse().ok().filter(|_| is_number).ok_or(NoPrefix::Form)?;
        let net = IpNet::new(address, length).map_err(|_| NoPrefix::Form)?;
        if net.network() != address {
            return Err(NoPrefix::Beyond);
        }
        // It lies in `::ffff:0:0/96` (RFC 4291 §2.5.5.2).
        if address.to_canonical() != address {
            return Err(NoPrefix::Mapped);
        }
        Ok(Prefix(net))
    }

    /// The same, or a single address without a length.
    pub fn parse_or_address(given: &str) -> Result<Prefix, NoPrefix> {
        match given.trim().parse::<IpAddr>() {
            Ok(address) => Ok(Prefix(address.to_canonical().into())),
            Err(_) => Prefix::parse(given),
        }
    }

    /// The fewest prefixes that cover the addresses from `first` to `last`; `None` if that is no range.
    pub fn covering(first: IpAddr, last: IpAddr) -> Option<impl Iterator<Item = Prefix>> {
        let subnets: ipnet::IpSubnets = match (first, last) {
            (IpAddr::V4(first), IpAddr::V4(last)) => ipnet::Ipv4Subnets::new(first, last, 0).into(),
            (IpAddr::V6(first), IpAddr::V6(last)) => ipnet::Ipv6Subnets::new(first, last, 0).into(),
            _ => return None,
        };
        (first <= last).then(|| subnets.map(Prefix))
    }

    /// Whether it is an IPv4 prefix.
    pub fn is_ipv4(self) -> bool {
        self.0.addr().is_ipv4()
    }

    /// The prefix of `address` with `length` bits, or with all that it has.
    pub fn around(address: IpAddr, length: u8) -> Prefix {
        Prefix(IpNet::new(address, length).map_or_else(|_| address.into(), |net| net.trunc()))
    }

    /// Its first address.
    pub fn address(self) -> IpAddr {
        self.0.addr()
    }

    /// The number of its bits.
    pub fn length(self) -> u8 {
        self.0.prefix_len()
    }

    /// Its addresses as numbers.
    pub fn range(self) -> RangeInclusive<u128> {
        bits(self.0.addr())..=bits(self.0.broadcast())
    }

    /// Whether `address` is in the prefix.
    pub fn holds(self, address: IpAddr) -> bool {
        self.0.contains(&address.to_canonical())
    }
}

impl TryFrom<String> for Prefix {
    type Error = NoPrefix;
    fn try_from(given: String) -> Result<Prefix, NoPrefix> {
        Prefix::parse(&given)
    }
}

impl Serialize for Prefix {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// Reads a list of prefixes and single addresses.
pub(crate) fn list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Prefix>, D::Error> {
    #[derive(Deserialize)]
    #[serde(try_from = "String")]
    struct Item(Prefix);

    impl TryFrom<String> for Item {
        type Error = NoPrefix;
        fn try_from(given: String) -> Result<Item, NoPrefix> {
            Prefix::parse_or_address(&given).map(Item)
        }
    }

    Ok(Vec::<Item>::deserialize(deserializer)?.into_iter().map(|item| item.0).collect())
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u128::from(address.to_bits()),
        IpAddr::V6(address) => address.to_bits(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_holds_the_addresses_that_begin_with_it() {
        for (prefix, inside, outside) in [
            ("10.0.0.0/8", "10.255.0.1", "11.0.0.0"),
            ("10.0.0.0/8", "::ffff:10.0.0.1", "::a00:1"),
            ("192.0.2.7/32", "192.0.2.7", "192.0.2.8"),
            ("0.0.0.0/0", "255.255.255.255", "::"),
            ("2001:db8::/32", "2001:db8:ffff::1", "2001:db9::"),
            ("::/0", "ffff::", "10.0.0.1"),
        ] {
            let prefix = Prefix::parse(prefix).unwrap();
            assert!(prefix.holds(inside.parse().unwrap()), "{prefix} {inside}");
            assert!(!prefix.holds(outside.parse().unwrap()), "{prefix} {outside}");
        }
    }

    #[test]
    fn an_invalid_prefix_is_refused_with_the_reason() {
        for (given, expect) in [
            ("", NoPrefix::Form),
            ("10.0.0.0", NoPrefix::Form),
            ("10.0.0.0/33", NoPrefix::Form),
            ("10.0.0.0/+8", NoPrefix::Form),
            ("10.0.0.0/", NoPrefix::Form),
            ("shop.example/8", NoPrefix::Form),
            ("::/129", NoPrefix::Form),
            ("10.0.0.1/8", NoPrefix::Beyond),
            ("2001:db8::1/64", NoPrefix::Beyond),
            ("::ffff:10.0.0.0/104", NoPrefix::Mapped),
        ] {
            assert_eq!(Prefix::parse(given), Err(expect), "{given:?}");
        }
    }
}
