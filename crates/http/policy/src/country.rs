//! Countries by address: a table of prefixes, of which the longest that contains an address wins.
//!
//! Any two rows are either nested or disjoint, as prefixes are. So the table is turned once into a sorted list of
//! the addresses at which the country changes; a look-up is a binary search in it and allocates
//! nothing. An IPv4 address in IPv6 form counts as IPv4.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use model::{Country, Prefix};

/// Maps addresses to countries.
#[derive(Debug, Default)]
pub struct CountryTable {
    v4: Steps<u32>,
    v6: Steps<u128>,
}

/// A row of a country table.
#[derive(Clone, Copy, Debug)]
pub struct CountryRow {
    /// Its first and last address, of one family.
    pub first: IpAddr,
    pub last: IpAddr,
    /// Their country.
    pub country: Country,
    /// Its line in the file.
    pub line: usize,
}

/// Two rows that give one prefix different countries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountryConflict {
    /// The line of the earlier row.
    pub first: usize,
    /// The line of the later row.
    pub second: usize,
}

impl CountryRow {
    /// The row for the addresses of `prefix`.
    pub fn of_prefix(prefix: Prefix, country: Country, line: usize) -> CountryRow {
        let last = *prefix.range().end();
        let last = match prefix.is_ipv4() {
            true => Ipv4Addr::from_bits(last as u32).into(),
            false => Ipv6Addr::from_bits(last).into(),
        };
        CountryRow { first: prefix.address(), last, country, line }
    }
}

impl CountryTable {
    /// The table of `rows`, which may be in any order.
    pub fn new(rows: Vec<CountryRow>) -> Result<CountryTable, CountryConflict> {
        let (mut v4, mut v6) = (Vec::new(), Vec::new());
        for CountryRow { first, last, country, line } in rows {
            let steps = if first.is_ipv4() { &mut v4 } else { &mut v6 };
            let [first, last] = [first, last].map(|address| match address {
                IpAddr::V4(address) => address.to_bits().into(),
                IpAddr::V6(address) => address.to_bits(),
            });
            steps.push(Entry { first, last, country, line });
        }
        Ok(CountryTable { v4: Steps::lay(v4)?, v6: Steps::lay(v6)? })
    }

    /// The country of `address`, if the table knows it.
    pub fn of(&self, address: IpAddr) -> Option<Country> {
        match address.to_canonical() {
            IpAddr::V4(address) => self.v4.at(address.to_bits()),
            IpAddr::V6(address) => self.v6.at(address.to_bits()),
        }
    }

    /// The length of the widest prefix around `address` whose addresses are all of one country.
    pub fn length_at(&self, address: IpAddr) -> u8 {
        let (address, bits, steps) = match address.to_canonical() {
            IpAddr::V4(address) => {
                (address.to_bits().into(), 32, self.v4.around(address.to_bits()))
            }
            IpAddr::V6(address) => (address.to_bits(), 128, self.v6.around(address.to_bits())),
        };
        let is_one = |length: &u8| {
            let rest = u128::MAX.checked_shr(128 - u32::from(bits - length)).unwrap_or(0);
            let first = address & !rest;
            steps.0 <= first && steps.1.is_none_or(|next| first | rest < next)
        };
        (0..bits).find(is_one).unwrap_or(bits)
    }
}

/// The addresses of one line.
struct Entry {
    first: u128,
    last: u128,
    country: Country,
    line: usize,
}

/// The addresses at which the country changes, each with the country from there on.
#[derive(Debug, Default)]
struct Steps<A> {
    from: Box<[A]>,
    country: Box<[Option<Country>]>,
}

impl<A: Copy + Ord + TryFrom<u128> + Into<u128>> Steps<A> {
    fn lay(mut prefixes: Vec<Entry>) -> Result<Steps<A>, CountryConflict> {
        // A prefix comes before those that it contains.
        prefixes.sort_by_key(|prefix| (prefix.first, u128::MAX - prefix.last, prefix.line));
        for pair in prefixes.windows(2) {
            if let [one, two] = pair
                && (one.first, one.last) == (two.first, two.last)
                && one.country != two.country
            {
                return Err(CountryConflict { first: one.line, second: two.line });
            }
        }
        let mut steps: Vec<(u128, Option<Country>)> = Vec::new();
        let mut around: Vec<&Entry> = Vec::new();
        for prefix in &prefixes {
            leave(&mut around, &mut steps, |ended| ended.last < prefix.first);
            step(&mut steps, prefix.first, Some(prefix.country));
            around.push(prefix);
        }
        leave(&mut around, &mut steps, |_| true);
        // A step beyond the last address is dropped.
        let within = |(from, country): (u128, _)| Some((A::try_from(from).ok()?, country));
        let (from, country): (Vec<A>, Vec<_>) = steps.into_iter().filter_map(within).unzip();
        Ok(Steps { from: from.into(), country: country.into() })
    }

    fn at(&self, address: A) -> Option<Country> {
        let after = self.from.partition_point(|from| *from <= address);
        *self.country.get(after.checked_sub(1)?)?
    }

    /// Where the country of `address` begins, and where the next one does.
    fn around(&self, address: A) -> (u128, Option<u128>) {
        let after = self.from.partition_point(|from| *from <= address);
        let first = after.checked_sub(1).map_or(0, |at| self.from[at].into());
        (first, self.from.get(after).map(|next| (*next).into()))
    }
}

/// Closes the innermost prefixes that have ended, and returns to the country around them.
fn leave(
    around: &mut Vec<&Entry>,
    steps: &mut Vec<(u128, Option<Country>)>,
    has_ended: impl Fn(&Entry) -> bool,
) {
    while let Some(ended) = around.pop_if(|prefix| has_ended(prefix)) {
        if let Some(next) = ended.last.checked_add(1) {
            step(steps, next, around.last().map(|prefix| prefix.country));
        }
    }
}

fn step(steps: &mut Vec<(u128, Option<Country>)>, from: u128, country: Option<Country>) {
    // Of several changes at one address, the last one counts.
    steps.pop_if(|(place, _)| *place == from);
    let before = steps.last().and_then(|(_, country)| *country);
    if before != country {
        steps.push((from, country));
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn rows(lines: &str) -> Vec<CountryRow> {
        let row = |(text, line): (&str, usize)| {
            let (prefix, country) = text.split_once(',').unwrap();
            CountryRow::of_prefix(
                Prefix::parse(prefix).unwrap(),
                Country::parse(country).unwrap(),
                line,
            )
        };
        lines.lines().zip(1..).map(row).collect()
    }

    fn table(lines: &str) -> CountryTable {
        CountryTable::new(rows(lines)).unwrap()
    }

    fn said(table: &CountryTable, address: &str) -> String {
        let country = table.of(address.parse().unwrap());
        country.map_or("-".into(), |country| country.as_str().to_owned())
    }

    #[test]
    fn the_longest_prefix_wins() {
        let table = table(
            "10.0.0.0/8,AA\n10.1.0.0/16,BB\n10.1.2.0/24,AA\n\
             10.1.2.3/32,CC\n10.2.0.0/16,AA\n255.255.255.0/24,DD\n2001:db8::/32,EE\n\
             2001:db8:1::/48,FF\n2001:db8:1::1/128,GG\nff00::/8,HH",
        );
        for (address, expect) in [
            ("9.255.255.255", "-"),
            ("10.0.0.0", "AA"),
            ("10.1.0.0", "BB"),
            ("10.1.2.2", "AA"),
            ("10.1.2.3", "CC"),
            ("10.1.2.4", "AA"),
            ("10.1.3.0", "BB"),
            ("10.1.255.255", "BB"),
            ("10.2.0.0", "AA"),
            ("10.255.255.255", "AA"),
            ("11.0.0.0", "-"),
            ("255.255.255.255", "DD"),
            ("::ffff:10.1.2.3", "CC"),
            ("::", "-"),
            ("2001:db8::", "EE"),
            ("2001:db8:1::", "FF"),
            ("2001:db8:1::1", "GG"),
            ("2001:db8:1::2", "FF"),
            ("2001:db8:2::", "EE"),
            ("2001:db9::", "-"),
            ("ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "HH"),
        ] {
            assert_eq!(said(&table, address), expect, "{address}");
        }
    }

    #[test]
    fn the_widest_prefix_of_one_country_is_found() {
        let table = table("10.0.0.0/8,AA\n10.1.0.0/16,BB\n2001:db8::/32,CC\n");
        for (address, expect) in [
            ("10.1.2.3", 16),
            ("10.0.2.3", 16),
            ("10.128.0.1", 9),
            ("11.0.0.1", 8),
            ("192.0.2.1", 1),
            ("2001:db8::1", 32),
            ("::1", 3),
        ] {
            assert_eq!(table.length_at(address.parse().unwrap()), expect, "{address}");
        }
        assert_eq!(CountryTable::default().length_at([10, 0, 0, 1].into()), 0);
    }

    #[test]
    fn a_prefix_may_cover_all_addresses_and_a_table_may_be_empty() {
        let everything = table("0.0.0.0/0,AA\n::/0,BB\n128.0.0.0/1,CC\n");
        let (low, high, six) = ("0.0.0.0", "255.255.255.255", "::1");
        assert_eq!([low, high, six].map(|it| said(&everything, it)), ["AA", "CC", "BB"]);
        let nothing = table("");
        assert_eq!([low, high, six].map(|it| said(&nothing, it)), ["-"; 3]);
    }

    #[test]
    fn a_prefix_may_be_repeated_only_with_the_same_country() {
        let same = table("10.0.0.0/8,CH\n10.1.0.0/16,DE\n10.0.0.0/8,CH");
        let addresses = ["10.0.0.1", "10.1.0.1", "10.2.0.1", "11.0.0.0"];
        assert_eq!(addresses.map(|it| said(&same, it)), ["CH", "DE", "CH", "-"]);
        let conflict = CountryTable::new(rows("10.0.0.0/8,CH\n::/0,CH\n10.0.0.0/8,DE"));
        assert_eq!(conflict.unwrap_err(), CountryConflict { first: 1, second: 3 });
    }

    /// The bits of a byte after its first `length` bits.
    fn low_bits(length: u32) -> u8 {
        u8::MAX.checked_shr(length).unwrap_or(0)
    }

    /// Addresses and lengths from a small range, so that many prefixes are nested.
    fn prefixes() -> impl Strategy<Value = Vec<(u8, u32, u8)>> {
        proptest::collection::vec((any::<u8>(), 0u32..=8, 0u8..4), 0..24)
    }

    proptest! {
        #[test]
        fn a_look_up_finds_the_same_as_a_search_of_all_prefixes(drawn in prefixes()) {
            let mut corner: Vec<(u8, u32, u8)> = Vec::new();
            for (address, length, country) in drawn {
                let first = address & !low_bits(length);
                if !corner.iter().any(|(one, other, _)| (*one, *other) == (first, length)) {
                    corner.push((first, length, country));
                }
            }
            let name = |country: u8| format!("X{}", char::from(b'A' + country));
            let line = |(first, length, country): &(u8, u32, u8)| {
                let name = name(*country);
                let (four, six) = (24 + length, 120 + length);
                format!("255.255.255.{first}/{four},{name}\nffff::{first:x}/{six},{name}\n")
            };
            let table = table(&corner.iter().map(line).collect::<String>());
            for address in 0..=u8::MAX {
                let holds = |(first, length, _): &&(u8, u32, u8)| {
                    address & !low_bits(*length) == *first
                };
                let longest = corner.iter().filter(holds).max_by_key(|(_, length, _)| *length);
                let expect = longest.map_or("-".into(), |(_, _, country)| name(*country));
                prop_assert_eq!(said(&table, &format!("255.255.255.{address}")), expect.clone());
                prop_assert_eq!(said(&table, &format!("ffff::{address:x}")), expect);
            }
        }
    }
}
