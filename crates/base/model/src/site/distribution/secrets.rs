//! Distributions without the secrets in them: the keys and header values for origins, and
//! what rules authenticate with.
//!
//! People read distributions, change them, and send them back. Each hidden secret carries a
//! reference, by which it is found again wherever it has moved. A bare placeholder means the secret
//! at the same place, if only one can be meant.

use std::collections::BTreeMap;

use crate::distribution::Distribution;
use crate::field::FieldValue;
use crate::misfit::Misfit;
use crate::origin::{OriginAccess, SecretValue};
use crate::redact::{NOT_SHOWN, REFERENCE_START};
use crate::rule::Rule;
use crate::secret::Secret;

/// The kind of key that has a secret. A reference holds for only one, so that the secret of a JWT
/// cannot be sent to an origin as a header.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Header,
    Password,
    Jwt,
    BucketKey,
}

/// Returns the new text for a secret, if it changes.
type Replace<'a> = &'a mut dyn FnMut(Kind, &str) -> Option<String>;

impl Distribution {
    /// The same with a bare placeholder for each secret.
    pub fn without_secrets(&self) -> Distribution {
        let mut shown = self.clone();
        shown.replace_secrets(&mut |_, _| Some(NOT_SHOWN.to_owned()));
        shown
    }

    /// The same with a reference for each secret. Equal secrets get different ones.
    pub fn with_references(&self, key: &Secret) -> Distribution {
        let mut counts = BTreeMap::<_, u32>::new();
        let mut shown = self.clone();
        shown.replace_secrets(&mut |kind, secret| {
            let count = counts.entry((kind, secret.to_owned())).or_default();
            *count += 1;
            let site = self.name.as_str().as_bytes();
            let parts = [site, &[kind as u8], &count.to_le_bytes(), secret.as_bytes()];
            let mac = u128::from_le_bytes(key.mac("secret reference 1", &parts)) as u64;
            Some(format!("{REFERENCE_START}{mac:016x})"))
        });
        shown
    }

    /// Whether it has a reference in place of a secret.
    pub fn has_references(&self) -> bool {
        self.secrets().iter().any(|(_, text)| text.starts_with(REFERENCE_START))
    }

    /// Whether it has a secret that `old` lacks, and lacks one that `old` has.
    pub fn replaces_a_secret_of(&self, old: &Distribution) -> bool {
        let [new, old] = [self, old].map(Distribution::secrets);
        new.iter().any(|it| !old.contains(it)) && old.iter().any(|it| !new.contains(it))
    }

    /// Replaces its references by the secrets of `known`, which is `shown` with references.
    pub fn resolve_references(&mut self, known: &Distribution, shown: &Distribution) {
        let secrets: BTreeMap<_, _> = shown.secrets().into_iter().zip(known.secrets()).collect();
        self.replace_secrets(&mut |kind, text| {
            let (own_kind, secret) = secrets.get(&(kind, text.to_owned()))?;
            (*own_kind == kind && text.starts_with(REFERENCE_START)).then(|| secret.clone())
        });
    }

    /// Replaces bare placeholders by the secrets in `known`, the present distribution of this name.
    /// A reference that is still there is an error.
    pub fn complete_from(&mut self, known: Option<&Distribution>) -> Result<(), Misfit> {
        let unknown = |key| Misfit {
            key,
            problem:
                "has a secret that is not shown, and the site has none or several that it may \
                stand for: read the site again, or write the secret itself"
                    .into(),
        };
        for (at, origin) in self.origins.iter_mut().enumerate() {
            let known = known.and_then(|known| known.origin_called(&origin.id));
            let key = origin.access.as_mut().and_then(|it| it.key.as_mut());
            if let Some(key) = key.filter(|it| !it.is_shown()) {
                let stored = known.into_iter().filter_map(|it| it.access.as_ref()?.key.as_ref());
                let stored = only(key.reveal().as_str(), stored);
                *key = stored.ok_or_else(|| unknown(format!("origins[{at}].access.key")))?;
            }
            let known = known.map_or(&[][..], |known| &known.custom_headers);
            let hidden = origin.custom_headers.iter_mut().enumerate();
            for (number, header) in hidden.filter(|(_, header)| !header.value.is_shown()) {
                let stored = known.iter().filter(|it| it.name == header.name).map(|it| &it.value);
                let key = format!("origins[{at}].custom_headers[{number}].value");
                let stored = only(header.value.reveal().as_str(), stored);
                header.value = stored.ok_or_else(|| unknown(key))?;
            }
        }
        let known = known.map_or(&[][..], |known| &known.rules[..]);
        let is_unchanged = self.rules.iter().cloned().eq(known.iter().map(hidden));
        let complete = |(at, rule): (usize, &mut Rule)| {
            let known = if is_unchanged { &known[at..=at] } else { known };
            complete_rule(rule, known).ok_or_else(|| unknown(format!("rules[{at}]")))
        };
        self.rules.edit(|rules| rules.iter_mut().enumerate().try_for_each(complete))
    }

    /// How its origins are signed for.
    pub fn accesses(&self) -> impl Iterator<Item = &OriginAccess> {
        self.origins.iter().filter_map(|origin| origin.access.as_ref())
    }

    /// Replaces the keys of its buckets by their digests, where `is_wanted` says so.
    pub fn hide_keys(&mut self, is_wanted: impl Fn(&OriginAccess) -> bool) {
        let all = self.origins.iter_mut().filter_map(|origin| origin.access.as_mut());
        all.filter(|it| is_wanted(it)).for_each(OriginAccess::hide_key);
    }

    fn secrets(&self) -> Vec<(Kind, String)> {
        let mut all = Vec::new();
        self.clone().replace_secrets(&mut |kind, text| {
            all.push((kind, text.to_owned()));
            None
        });
        all
    }

    fn replace_secrets(&mut self, replace: Replace<'_>) {
        for header in self.origins.iter_mut().flat_map(|origin| &mut origin.custom_headers) {
            replace_value(Kind::Header, &mut header.value, replace);
        }
        for key in self.origins.iter_mut().filter_map(|it| it.access.as_mut()?.key.as_mut()) {
            replace_value(Kind::BucketKey, key, replace);
        }
        self.rules.edit(|rules| rules.iter_mut().for_each(|rule| replace_in_rule(rule, replace)));
    }
}

fn replace_in_rule(rule: &mut Rule, replace: Replace<'_>) {
    for hash in rule.basic_auth.iter_mut().flat_map(|basic| basic.users.values_mut()) {
        if let Some(text) = replace(Kind::Password, hash.reveal()) {
            *hash = text.try_into().expect("a placeholder, or another hash");
        }
    }
    for secret in rule.jwt.iter_mut().flat_map(|jwt| &mut jwt.secret) {
        replace_value(Kind::Jwt, secret, replace);
    }
}

fn replace_value(kind: Kind, value: &mut SecretValue, replace: Replace<'_>) {
    if let Some(text) = replace(kind, value.reveal().as_str()) {
        *value =
            SecretValue::new(FieldValue::parse(&text).expect("a placeholder, or another value"));
    }
}

fn hidden(rule: &Rule) -> Rule {
    let mut shown = rule.clone();
    replace_in_rule(&mut shown, &mut |_, _| Some(NOT_SHOWN.to_owned()));
    shown
}

/// Rules may have moved, so one is recognized by its name, by all its keys, or by its conditions.
fn complete_rule(rule: &mut Rule, known: &[Rule]) -> Option<()> {
    if rule.basic_auth.is_none() && rule.jwt.is_none() {
        return Some(());
    }
    let shown = hidden(rule);
    let signs: [&dyn Fn(&&Rule) -> bool; 3] = [
        &|it| it.name.is_some() && it.name == shown.name,
        &|it| it.when == shown.when && hidden(it) == shown,
        &|it| it.when == shown.when,
    ];
    let mut found = signs.into_iter().map(|sign| known.iter().filter(sign).collect::<Vec<_>>());
    let found = found.find(|rules| !rules.is_empty()).unwrap_or_default();
    let users = rule.basic_auth.iter_mut().flat_map(|basic| &mut basic.users);
    for (name, hash) in users.filter(|(_, hash)| !hash.is_shown()) {
        let stored = found.iter().filter_map(|it| it.basic_auth.as_ref()?.users.get(name));
        *hash = only(hash.reveal(), stored)?;
    }
    let secrets = rule.jwt.iter_mut().flat_map(|jwt| &mut jwt.secret);
    for secret in secrets.filter(|secret| !secret.is_shown()) {
        let stored = found.iter().filter_map(|it| it.jwt.as_ref()?.secret.as_ref());
        *secret = only(secret.reveal().as_str(), stored)?;
    }
    Some(())
}

/// The secret for a `placeholder`, if that is bare and all `candidates` are equal.
fn only<'a, T: Clone + Eq + 'a>(
    placeholder: &str,
    mut candidates: impl Iterator<Item = &'a T>,
) -> Option<T> {
    let first = candidates.next().filter(|_| placeholder == NOT_SHOWN)?;
    candidates.all(|other| other == first).then(|| first.clone())
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use serde_json::json;

    use super::*;
    use crate::field::FieldName;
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

    const KEY: Secret = Secret::new(7);

    /// Few conditions, users and secrets, so that rules are often alike.
    fn rule() -> impl Strategy<Value = Rule> {
        (0..3, 0..2, 0..2, 0..4).prop_map(|(action, path, user, secret)| {
            let hash = format!("{{SHA}}{secret}WuXg/ylF+7L0dBk2i0WUxCxl1k=");
            let mut rule = match action {
                0 => json!({ "jwt": { "algorithm": "HS256", "secret": format!("{secret:032}") } }),
                1 => json!({ "basic_auth": { "users": { format!("user{user}"): hash } } }),
                _ => json!({ "block": true }),
            };
            rule["when"] = json!({ "path": format!("/{path}") });
            serde_json::from_value(rule).unwrap()
        })
    }

    fn with_rules(site: &Distribution, rules: Vec<Rule>) -> Distribution {
        Distribution { rules: serde_json::from_value(json!(rules)).unwrap(), ..site.clone() }
    }

    fn written(mut site: Distribution, known: &Distribution) -> Option<Distribution> {
        site.resolve_references(known, &known.with_references(&KEY));
        site.complete_from(Some(known)).ok().map(|()| site)
    }

    proptest! {
        #[test]
        fn every_rule_keeps_its_secret_when_rules_are_added_moved_and_removed(
            rules in vec(rule(), 1..6),
            picks in vec((any::<Index>(), proptest::option::weighted(0.2, rule())), 0..7),
        ) {
            let known = with_rules(&shop("web", &[("x-a", "same"), ("x-b", "same")]), rules);
            let edit = |site: &Distribution| {
                let pick = |(old, new): &(Index, Option<Rule>)| {
                    new.as_ref().unwrap_or(old.get(&site.rules[..])).clone()
                };
                with_rules(site, picks.iter().map(pick).collect())
            };
            let shown = known.with_references(&KEY);
            let references = std::collections::BTreeSet::from_iter(shown.secrets());
            prop_assert_eq!(references.len(), known.secrets().len());
            prop_assert_eq!(written(edit(&shown), &known), Some(edit(&known)));
            // With bare placeholders, an edit may be refused, or not show at all.
            let bare = known.without_secrets();
            prop_assert_eq!(written(bare.clone(), &known), Some(known.clone()));
            let result = written(edit(&bare), &known);
            prop_assert!(edit(&bare) == bare || result.is_none_or(|it| it == edit(&known)));
        }
    }

    #[test]
    fn reference_holds_only_for_its_site_kind_and_value() {
        let known = shop("web", &[("x-key", "secret")]);
        let shown = known.with_references(&KEY);
        let reference = &shown.secrets()[0].1;
        let moved = written(shop("new", &[("x-new", reference)]), &known);
        assert_eq!(moved, Some(shop("new", &[("x-new", "secret")])));
        let jwt = json!([{ "jwt": { "algorithm": "HS256", "secret": reference } }]);
        assert_eq!(written(with_rules(&known, serde_json::from_value(jwt).unwrap()), &known), None);
        assert_eq!(written(shown.clone(), &shop("web", &[("x-key", "rotated")])), None);
        assert_eq!(written(shown, &Distribution { name: "blog".parse().unwrap(), ..known }), None);
    }
}
