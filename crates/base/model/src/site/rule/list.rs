//! The rules of a distribution, with a filter that excludes most of them in a few instructions.
//!
//! The start of a request's path, host and address are packed into one number. For each rule, a
//! mask says which of its bits all matching requests have in common.

use std::fmt;
use std::net::IpAddr;
use std::ops::Deref;

use serde::{Deserialize, Serialize, Serializer};

use super::{Conditions, Mode, Rule, Variable};
use crate::field::FieldName;
use crate::prefix::Prefix;
use crate::url::Host;

/// Rules in their order.
#[derive(Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Vec<Rule>")]
pub struct RuleList {
    rules: Vec<Rule>,
    filters: Vec<Bits>,
    variables: Vec<Variable>,
    unkeyed_headers: Vec<FieldName>,
    reserved_headers: Vec<FieldName>,
    token_parameters: Vec<String>,
}

/// A number of which only the bits in `mask` are known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Bits {
    value: u128,
    mask: u128,
}

impl RuleList {
    /// The indexes of all rules that a request may meet. `path` has no query, and is only given if
    /// it has no other spellings but for case and a final slash.
    pub fn candidates(&self, host: &Host, path: Option<&str>, address: IpAddr) -> Vec<usize> {
        let path = path.map_or(Bits::default(), |path| Bits::of_path(path.as_bytes()));
        let request = path.and(Bits::of_host(host)).and(Bits::of_address(address, 32));
        let mut found = Vec::new();
        for (index, filter) in self.filters.iter().enumerate() {
            if (filter.value ^ request.value) & filter.mask & request.mask == 0 {
                found.push(index);
            }
        }
        found
    }

    /// Whether there is no rule.
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// The variables that any rule inserts.
    #[inline]
    pub fn variables(&self) -> &[Variable] {
        &self.variables
    }

    /// The request headers that a rule sets to a value which is not in the cache key.
    #[inline]
    pub fn unkeyed_headers(&self) -> &[FieldName] {
        &self.unkeyed_headers
    }

    /// The request headers that only rules may set.
    #[inline]
    pub fn reserved_headers(&self) -> &[FieldName] {
        &self.reserved_headers
    }

    /// The query parameters in which any rule looks for a token.
    #[inline]
    pub fn token_parameters(&self) -> &[String] {
        &self.token_parameters
    }

    /// Changes the rules.
    pub fn edit<T>(&mut self, edit: impl FnOnce(&mut Vec<Rule>) -> T) -> T {
        let result = edit(&mut self.rules);
        self.filters = self.rules.iter().map(|rule| Bits::of_rule(&rule.when)).collect();
        let is_used =
            |it: &Variable| self.rules.iter().flat_map(Rule::variables).any(|own| own == *it);
        self.variables = Variable::ALL.into_iter().filter(is_used).collect();
        let enforced = self.rules.iter().filter(|rule| rule.mode == Mode::Enforce);
        let set = enforced.flat_map(|rule| &rule.request_headers).flat_map(|changes| &changes.set);
        let unkeyed =
            set.clone().filter(|(_, it)| !Variable::all_in(it.as_str()).all(Variable::is_keyed));
        self.unkeyed_headers = unkeyed.map(|(name, _)| name.clone()).collect();
        let is_reserved =
            |name: &&FieldName| !is_standard(name) || self.unkeyed_headers.contains(name);
        self.reserved_headers = set.map(|(name, _)| name).filter(is_reserved).cloned().collect();
        let tokens = self.rules.iter().filter_map(|rule| rule.jwt.as_ref());
        self.token_parameters = tokens.filter_map(|jwt| jwt.query.clone()).collect();
        result
    }
}

/// Whether clients send this header by themselves, so that no origin takes it for the edge's word.
fn is_standard(name: &FieldName) -> bool {
    let standard = "accept accept-encoding accept-language authorization cache-control \
        content-type cookie if-match if-modified-since if-none-match if-range if-unmodified-since \
        origin pragma range referer save-data user-agent x-requested-with";
    standard.split(' ').any(|it| it == name.as_str())
        || ["sec-ch-", "sec-fetch-", "sec-websocket-"]
            .iter()
            .any(|it| name.as_str().starts_with(it))
}

impl Bits {
    fn of_rule(when: &Conditions) -> Bits {
        let host = |host: &Host| match host.as_str().contains('*') {
            true => Bits::default(),
            false => Bits::of_host(host),
        };
        let address = |prefix: &Prefix| Bits::of_address(prefix.address(), prefix.length());
        let path = match when.path.is_empty() {
            true => Bits::any(when.path_regex.iter().map(|it| Bits::of_path(it.literal_start()))),
            false => Bits::any(when.path.iter().map(|it| Bits::of_path(it.literal_start()))),
        };
        path.and(Bits::any(when.host.iter().map(host)))
            .and(Bits::any(when.address.iter().map(address)))
    }

    /// Up to eight bytes after the slash, but for the bit of their case.
    fn of_path(path: &[u8]) -> Bits {
        let (mut bytes, start) = ([0; 8], path.get(1..path.len().min(9)).unwrap_or_default());
        bytes[..start.len()].copy_from_slice(start);
        let mask = ((1 << (8 * start.len())) - 1) & 0xdfdf_dfdf_dfdf_dfdf;
        Bits { value: u64::from_le_bytes(bytes).into(), mask }
    }

    /// Its length, and its first three bytes.
    fn of_host(host: &Host) -> Bits {
        let name = host.as_str().as_bytes();
        let &[one, two, three, ..] = name else { return Bits::default() };
        let value = u128::from(u32::from_le_bytes([name.len() as u8, one, two, three]));
        Bits { value: value << 64, mask: 0xffff_ffff << 64 }
    }

    /// Its first bits, at most 32.
    fn of_address(address: IpAddr, length: u8) -> Bits {
        let value = match address {
            IpAddr::V4(address) => u128::from(address.to_bits()) << 96,
            IpAddr::V6(address) => address.to_bits() >> 96 << 96,
        };
        Bits { value, mask: !(u128::MAX >> length.min(32)) }
    }

    /// Both, which are about different bits.
    fn and(self, other: Bits) -> Bits {
        Bits { value: self.value | other.value, mask: self.mask | other.mask }
    }

    /// What all `choices` have in common.
    fn any(choices: impl Iterator<Item = Bits>) -> Bits {
        let common = |one: Bits, other: Bits| Bits {
            value: one.value,
            mask: one.mask & other.mask & !(one.value ^ other.value),
        };
        choices.reduce(common).unwrap_or_default()
    }
}

impl From<Vec<Rule>> for RuleList {
    fn from(rules: Vec<Rule>) -> RuleList {
        let mut list = RuleList::default();
        list.edit(|own| *own = rules);
        list
    }
}

impl Deref for RuleList {
    type Target = [Rule];
    fn deref(&self) -> &[Rule] {
        &self.rules
    }
}

impl Serialize for RuleList {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.rules.serialize(serializer)
    }
}

impl fmt::Debug for RuleList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rules.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::super::values::Value;
    use super::*;

    fn read<T: Value>(all: &[impl AsRef<str>]) -> Vec<T> {
        all.iter().filter_map(|given| T::read(given.as_ref()).ok()).collect()
    }

    fn list(when: Conditions) -> RuleList {
        vec![Rule { when, ..Rule::default() }].into()
    }

    fn is_candidate(list: &RuleList, host: &str, path: &str, address: IpAddr) -> bool {
        !list.candidates(&Host::parse(host).unwrap(), Some(path), address).is_empty()
    }

    #[test]
    fn rules_for_other_paths_hosts_and_addresses_are_excluded() {
        for when in [
            Conditions { path: read(&["/admin/*", "/adm"]), ..Default::default() },
            Conditions { path_regex: read(&["^/api/(.*)"]), ..Default::default() },
            Conditions { host: read(&["www.shop.example"]), ..Default::default() },
            Conditions { address: read(&["192.0.3.0/24"]), ..Default::default() },
        ] {
            assert!(!is_candidate(&list(when), "shop.example", "/assets/a", [192, 0, 2, 1].into()));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn no_rule_for_a_path_is_excluded(
            wildcards in vec("[/*][aAb/*]{0,4}", 1..3),
            regex in r"\^?/[aAb/|?*+.]{0,4}(\{0\}|\$)?",
            path in "(/[aAb]{1,2}){1,2}/?",
        ) {
            let by_wildcard = Conditions { path: read(&wildcards), ..Default::default() };
            let by_regex = Conditions { path_regex: read(&[regex]), ..Default::default() };
            for list in [by_wildcard, by_regex].map(list) {
                let (when, bytes) = (&list[0].when, path.as_bytes());
                let matches = when.path.iter().any(|it| it.matches_loosely(bytes))
                    || when.path_regex.iter().any(|it| it.matches_loosely(bytes));
                prop_assert!(!matches || is_candidate(&list, "a.example", &path, [0; 4].into()));
            }
        }

        #[test]
        fn no_rule_for_a_host_and_address_is_excluded(
            hosts in ["[ab]{1,4}", "[ab]{1,4}|\\*"],
            addresses in any::<[IpAddr; 2]>(),
            lengths in any::<[u8; 2]>(),
        ) {
            let addresses = addresses.map(|it| it.to_canonical());
            let address = [0, 1].map(|at| Prefix::around(addresses[at], lengths[at])).into();
            let list = list(Conditions { host: read(&hosts), address, ..Default::default() });
            let host = hosts[1].replace('*', "other.example");
            prop_assert!(addresses.iter().all(|it| is_candidate(&list, &host, "/", *it)));
        }
    }
}
