//! Finds the settings of a distribution that cannot do what they say.
//!
//! One that has a single meaning is rewritten, one that leaves protected content open is refused,
//! and the others get a warning. All this happens before a distribution enters the log, so the
//! rules may change between versions: stored distributions load whatever they say.

mod normalize;
mod pattern;
mod behavior_guards;
mod precedence;
mod behavior;
mod cache_policy;
mod names;
mod response_headers;
mod origins;
mod site;
mod site_rules;
mod guards;
mod rewrites;
mod placeholders;
mod texts;
mod pages;
mod crls;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine};
use model::address_set::BLOCKED;
use model::distribution::Misfit;
use model::resource::{Document, Key, Kind};
use model::{CacheBehavior, Definitions, Distribution};

pub use behavior_guards::{Guard, HiddenGuard, hidden_guards, pattern};
pub use crls::{certificate_expiries, crl_expiries, expired_crls, issuer_of};
pub use pattern::{covers, overlap};
pub use texts::invisible_character;

/// Rows of one list that get a warning.
const REDIRECT_WARNINGS_MAX: usize = 20;

/// A setting that does not do what it says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// Its path in the distribution: `cache_behaviors[1].path_pattern`.
    pub key: String,
    /// The reason, and what to write instead.
    pub message: String,
    /// Whether it leaves protected content open. Only a stored distribution can have such a one.
    pub is_exposure: bool,
}

/// Normalizes and checks a distribution that is about to be written.
pub fn prepare(site: &mut Distribution) -> Result<Vec<Warning>, Misfit> {
    normalize::distribution(site, &mut Warnings::default())?;
    site.check_new()?;
    site_rules::check_passwords(site)?;
    crls::check(site)?;
    let mut warnings = Warnings::default();
    rules(site, &mut warnings);
    warnings.unless_exposed()
}

/// The warnings for a stored distribution, which an earlier version may have accepted.
pub fn inspect(stored: &Distribution) -> Vec<Warning> {
    let (mut site, mut warnings) = (stored.clone(), Warnings::default());
    if let Err(Misfit { key, problem }) = normalize::distribution(&mut site, &mut warnings) {
        warnings.add(key, problem);
    }
    rules(&site, &mut warnings);
    warnings.0
}

/// The guards and cache keys of a stored distribution that do not work. This costs far less than
/// [`inspect`].
pub fn exposures(stored: &Distribution) -> Vec<Warning> {
    let mut warnings = Warnings::default();
    precedence::check(stored, &mut warnings);
    site_rules::check(stored, &mut warnings);
    guards::check(stored, &mut warnings);
    rewrites::check(stored, &mut warnings);
    stored.behaviors().for_each(|(at, it)| names::check_lists(&at, it, &mut warnings));
    warnings.0.retain(|warning| warning.is_exposure);
    warnings.0
}

/// The warnings for what distributions refer to.
pub fn definitions(given: &Definitions) -> Vec<Warning> {
    let mut warnings = Warnings::default();
    for (at, log) in given.real_time_log_configs.iter().enumerate() {
        for (index, end_point) in log.end_points.iter().enumerate() {
            let at =
                format!("real_time_log_config[{at}].end_points[{index}].kinesis_stream_config");
            let has_role = end_point.kinesis_stream_config.role_arn.is_some();
            let message = "has no effect, since nodes sign with their own AWS credentials: give \
                those access to the stream, and remove it";
            warnings.add_each(&at, &[("role_arn", has_role)], message);
        }
    }
    warnings.0
}

/// A warning for each list in `definitions` that none of `sites` uses.
pub fn unused_lists(definitions: &[Document], sites: &[Document]) -> Vec<String> {
    let used: BTreeSet<Key> =
        sites.iter().flat_map(Document::references).map(|it| it.target).collect();
    let warning = |list: &Document| {
        let name = list.name();
        let rule = match list.kind() {
            Kind::RedirectList => format!("redirect_list = \"{name}\""),
            Kind::AddressSet if name != BLOCKED => format!("when.address_set = \"{name}\""),
            _ => return None,
        };
        let key = list.key();
        (!used.contains(&key)).then(|| {
            format!("the {key} has no effect, since no site uses it: add a rule with {rule}")
        })
    };
    definitions.iter().filter_map(warning).collect()
}

/// [`prepare`] or [`definitions`] for a document of any kind. Keys are relative to the document.
pub fn prepare_document(document: &mut Document) -> Result<Vec<Warning>, Misfit> {
    if let Document::Distribution(site) = document {
        return prepare(std::sync::Arc::make_mut(site));
    }
    if Kind::POLICIES.contains(&document.kind()) {
        return named_policy(document);
    }
    document.check()?;
    let mut warnings = definitions(&[&*document].into_iter().collect());
    for warning in &mut warnings {
        warning.key = warning.key.split_once('.').map_or("", |(_, key)| key).to_owned();
    }
    warnings.extend(document.as_notification().and_then(webhook_secret));
    if let Document::RedirectList(list) = document {
        let found = list.redirects.iter().filter_map(texts::invisible_in_redirect);
        let warning = |message| Warning { key: "redirects".into(), message, is_exposure: false };
        warnings.extend(found.take(REDIRECT_WARNINGS_MAX).map(warning));
    }
    Ok(warnings)
}

/// The libraries of Standard Webhooks decode every secret as Base64, and Shoal only this form.
fn webhook_secret(notification: &model::Notification) -> Option<Warning> {
    let secret = notification.secret.as_ref().filter(|it| it.is_shown())?;
    let encoded = secret.reveal().as_str().strip_prefix("whsec_");
    let message = "libraries for Standard Webhooks cannot verify signatures with it, since it is \
        not whsec_ and padded Base64: make one with `echo whsec_$(openssl rand -base64 32)`";
    let warning = Warning { key: "secret".into(), message: message.into(), is_exposure: false };
    encoded.is_none_or(|it| BASE64_STANDARD.decode(it).is_err()).then_some(warning)
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.key, self.message)
    }
}

/// Has the rules that need no other policy or key of a behavior.
fn named_policy(document: &mut Document) -> Result<Vec<Warning>, Misfit> {
    let (mut behavior, mut warnings) = (CacheBehavior::default(), Warnings::default());
    behavior.set_policy(document);
    normalize::behavior("", &mut behavior, &mut Warnings::default());
    cache_policy::check("", &behavior.cache_policy, &mut warnings);
    names::check_lists("", &behavior, &mut warnings);
    response_headers::check("", &behavior.response_headers_policy, &mut warnings);
    for warning in &mut warnings.0 {
        warning.key = warning.key.replacen(&format!(".{}.", document.kind()), "", 1);
    }
    document.set_policy_from(behavior);
    document.check().and_then(|()| warnings.unless_exposed())
}

fn rules(site: &Distribution, warnings: &mut Warnings) {
    precedence::check(site, warnings);
    site::check(site, warnings);
    origins::check(site, warnings);
    site_rules::check(site, warnings);
    guards::check(site, warnings);
    rewrites::check(site, warnings);
    placeholders::check(site, warnings);
    texts::check(site, warnings);
    pages::check(site, warnings);
    for (at, behavior) in site.behaviors() {
        behavior::check(&at, site, behavior, warnings);
        cache_policy::check(&at, &behavior.cache_policy, warnings);
        names::check(&at, behavior, warnings);
        response_headers::check(&at, &behavior.response_headers_policy, warnings);
    }
}

#[derive(Default)]
struct Warnings(Vec<Warning>);

impl Warnings {
    fn add(&mut self, key: impl Into<String>, message: impl Into<String>) {
        self.add_as(false, key, message);
    }

    fn add_exposure(&mut self, key: String, message: String) {
        self.add_as(true, key, message);
    }

    fn add_as(&mut self, is_exposure: bool, key: impl Into<String>, message: impl Into<String>) {
        self.0.push(Warning { key: key.into(), message: message.into(), is_exposure });
    }

    fn unless_exposed(self) -> Result<Vec<Warning>, Misfit> {
        match self.0.iter().find(|warning| warning.is_exposure).cloned() {
            Some(Warning { key, message, .. }) => Err(Misfit { key, problem: message }),
            None => Ok(self.0),
        }
    }

    /// Adds `message` for each of the `keys` of the table `at` that is marked as set.
    fn add_each(&mut self, at: &str, keys: &[(&str, bool)], message: &str) {
        for (key, _) in keys.iter().filter(|(_, is_set)| *is_set) {
            self.add(format!("{at}.{key}"), message);
        }
    }
}

/// The indexes of the items that equal an earlier one.
fn repeated<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<usize> {
    let items: Vec<T> = items.collect();
    (0..items.len()).filter(|at| items[..*at].contains(&items[*at])).collect()
}
