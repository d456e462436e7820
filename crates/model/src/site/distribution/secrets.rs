//! Distributions without the secrets in them: the values of header fields for origins, and
//! what rules authenticate with.
//!
//! People read distributions, change them, and send them back. A value that was not shown then
//! means the one that the mesh has.

use crate::distribution::Distribution;
use crate::misfit::Misfit;
use crate::origin::SecretValue;
use crate::rule::{PasswordHash, Rule};

impl Distribution {
    /// The same without secrets.
    pub fn without_secrets(&self) -> Distribution {
        let mut shown = self.clone();
        let headers = shown.origins.iter_mut().flat_map(|origin| &mut origin.custom_headers);
        headers.for_each(|header| header.value = SecretValue::not_shown());
        shown.rules.edit(|rules| rules.iter_mut().for_each(hide));
        shown
    }

    /// Replaces the secrets that were not shown by those in `known`, the present distribution of
    /// this name.
    pub fn complete_from(&mut self, known: Option<&Distribution>) -> Result<(), Misfit> {
        for (at, origin) in self.origins.iter_mut().enumerate() {
            let known = known.and_then(|known| known.origin_called(&origin.id));
            let known = known.map_or(&[][..], |known| &known.custom_headers);
            let hidden = origin.custom_headers.iter_mut().enumerate();
            for (number, header) in hidden.filter(|(_, header)| !header.value.is_shown()) {
                let stored = known.iter().find(|known| known.name == header.name);
                let Some(stored) = stored else {
                    let key = format!("origins[{at}].custom_headers[{number}].value");
                    let problem = "this stands for a value that is not shown, but the mesh has \
                        none for this header: write the value itself";
                    return Err(Misfit { key, problem: problem.into() });
                };
                header.value = stored.value.clone();
            }
        }
        let known = known.map_or(&[][..], |known| &known.rules[..]);
        let complete = |(at, rule): (usize, &mut Rule)| {
            complete_rule(rule, known).ok_or_else(|| Misfit {
                key: format!("rules[{at}]"),
                problem: "has a secret that is not shown, and the mesh has none for a rule with \
                    this name, or these conditions: write the secret itself"
                    .into(),
            })
        };
        self.rules.edit(|rules| rules.iter_mut().enumerate().try_for_each(complete))
    }
}

fn hide(rule: &mut Rule) {
    let hashes = rule.basic_auth.iter_mut().flat_map(|basic| basic.users.values_mut());
    hashes.for_each(|hash| *hash = PasswordHash::not_shown());
    let secrets = rule.jwt.iter_mut().flat_map(|jwt| &mut jwt.secret);
    secrets.for_each(|secret| *secret = SecretValue::not_shown());
}

/// A rule is recognized by its name, or else by its conditions, since rules may have moved.
fn complete_rule(rule: &mut Rule, known: &[Rule]) -> Option<()> {
    let has_secret = |it: &&Rule| {
        (it.basic_auth.is_some(), it.jwt.is_some())
            == (rule.basic_auth.is_some(), rule.jwt.is_some())
    };
    let mut candidates = known.iter().filter(has_secret);
    let named = candidates.clone().find(|it| it.name.is_some() && it.name == rule.name);
    let stored = named.or_else(|| candidates.find(|it| it.when == rule.when));
    let users = rule.basic_auth.iter_mut().flat_map(|basic| &mut basic.users);
    for (name, hash) in users.filter(|(_, hash)| !hash.is_shown()) {
        *hash = stored?.basic_auth.as_ref()?.users.get(name)?.clone();
    }
    let secrets = rule.jwt.iter_mut().flat_map(|jwt| &mut jwt.secret);
    for secret in secrets.filter(|secret| !secret.is_shown()) {
        *secret = stored?.jwt.as_ref()?.secret.clone()?;
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::field::{FieldName, FieldValue};
    use crate::origin::OriginHeader;

    fn shop(id: &str, headers: &[(&str, &str)]) -> Distribution {
        let mut shop = Distribution::of_origin("shop".parse().unwrap(), "http://app").unwrap();
        let header = |(name, value): &(&str, &str)| OriginHeader {
            name: FieldName::parse(name).unwrap(),
            value: SecretValue::new(FieldValue::parse(value).unwrap()),
        };
        shop.origins[0].id = id.into();
        shop.origins[0].custom_headers = headers.iter().map(header).collect();
        shop
    }

    #[test]
    fn what_was_not_shown_stays_as_it_is() {
        let known = shop("web", &[("x-key", "secret"), ("x-shop", "1")]);
        let shown = known.without_secrets();
        assert_ne!(shown, known);
        let mut back = shown.clone();
        back.complete_from(Some(&known)).unwrap();
        assert_eq!(back, known);
        let new = shop("web", &[("x-key", "other")]);
        let mut same = new.clone();
        same.complete_from(Some(&known)).unwrap();
        assert_eq!(same, new);
    }

    #[test]
    fn a_value_that_nobody_knows_is_refused() {
        let shown = shop("web", &[("x-key", "secret")]).without_secrets();
        let others = [shop("web", &[("x-shop", "1")]), shop("other", &[("x-key", "1")])];
        for known in others.iter().map(Some).chain([None]) {
            let misfit = shown.clone().complete_from(known).unwrap_err();
            assert_eq!(misfit.key, "origins[0].custom_headers[0].value");
        }
    }
}
