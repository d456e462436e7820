//! What belongs to the distributions of a token: their hosts, the certificates that have only those
//! hosts, and the resources that they refer to.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::resource::{Document, Key, Kind};
use model::{Certificate, Host, Token};

use crate::state::State;

impl State {
    /// The state as a token for some distributions may see it: with nothing of the others. It is
    /// only for reading.
    pub fn restricted_to(&self, token: &Token) -> State {
        let purges = self.invalidations.iter().filter(|it| token.covers(it.distribution.as_str()));
        let mut view = State {
            applied: self.applied,
            mesh: self.mesh.clone(),
            secret: self.secret,
            times: self.times,
            roster: self.roster.clone(),
            draining: self.draining.clone(),
            zone: self.zone.clone(),
            outcomes: self.outcomes.clone(),
            vault: self.vault.clone(),
            acme: self.acme.clone(),
            invalidations: purges.cloned().collect(),
            ..State::default()
        };
        self.visible_to(token).iter().for_each(|key| view.copy_from(self, key));
        view
    }

    /// The resources that a token for some distributions may read.
    pub fn visible_to(&self, token: &Token) -> BTreeSet<Key> {
        let mut keys = self.used_by(token, |key| self.table.get(key));
        let used = keys.iter().filter_map(|key| self.record_of(key)).flat_map(|it| it.uses.clone());
        keys.extend(used.collect::<Vec<_>>());
        let certificates = self.certificates().filter(|(_, it)| self.owns(token, &it.certificate));
        keys.extend(certificates.map(|(name, _)| Key::from(name)));
        let tokens = self.tokens().filter(|other| token.covers_scope_of(other));
        keys.extend(tokens.map(|other| Document::Token(other.clone()).key()));
        keys
    }

    /// Whether only distributions of `token` answer for `host`, which may be a wildcard.
    pub fn is_host_of(&self, token: &Token, host: &Host) -> bool {
        self.distribution_for(host).is_some_and(|site| token.covers(site.name.as_str()))
            && !self.covers_other_sites(token, host)
    }

    /// The distributions that are among `keys`, or refer to one of them, also indirectly.
    pub fn users_of<'a>(&'a self, keys: &'a BTreeSet<Key>) -> impl Iterator<Item = &'a Document> {
        self.documents(Kind::Distribution)
            .filter(|site| !reachable([site.key()], |key| self.table.get(key)).is_disjoint(keys))
    }

    /// Whether the wildcard `host` covers an alias of a distribution that `token` is not for.
    pub(super) fn covers_other_sites(&self, token: &Token, host: &Host) -> bool {
        let Some(suffix) = host.as_str().strip_prefix('*') else { return false };
        let others = self.distributions().filter(|site| !token.covers(site.name.as_str()));
        others.flat_map(|site| &site.aliases).any(|alias| alias.as_str().ends_with(suffix))
    }

    pub(super) fn owns(&self, token: &Token, certificate: &Certificate) -> bool {
        let hosts = &certificate.hosts;
        !hosts.is_empty() && hosts.iter().all(|host| self.is_host_of(token, host))
    }

    /// The distributions of `token` and all that they refer to, in the table that `lookup` reads.
    pub(super) fn used_by<'a>(
        &self,
        token: &Token,
        lookup: impl Fn(&Key) -> Option<&'a Document>,
    ) -> BTreeSet<Key> {
        reachable(token.distributions.iter().flatten().map(Key::from), lookup)
    }

    /// The same for all other distributions.
    pub(super) fn used_by_others(&self, token: &Token) -> BTreeSet<Key> {
        let others = self.documents(Kind::Distribution).filter(|site| !token.covers(site.name()));
        reachable(others.map(Document::key), |key| self.table.get(key))
    }

    fn copy_from(&mut self, whole: &State, key: &Key) {
        let Some(document) = whole.table.get(key) else { return };
        self.table.insert(document.clone());
        self.table
            .metadata
            .extend(whole.table.metadata.get(key).map(|it| (key.clone(), it.clone())));
        match document {
            Document::Distribution(site) => {
                self.invalidation_batches.copy_from(&whole.invalidation_batches, &site.name);
                self.distributions
                    .insert(Arc::clone(whole.distribution(&site.name).unwrap_or(site)));
            }
            Document::Function(function) => {
                let name = &function.name;
                self.functions.extend(whole.function(name).map(|it| (name.clone(), it.clone())));
            }
            Document::Store(store) => {
                let name = &store.name;
                self.stores.extend(whole.store(name).map(|it| (name.clone(), it.clone())));
            }
            Document::AddressSet(set) => {
                let entries = whole.address_entries(set.name.as_str());
                self.addresses.extend(entries.map(|it| (set.name.to_string(), it.clone())));
            }
            Document::Certificate(certificate) => {
                let name = &certificate.name;
                self.certificates
                    .extend(whole.certificate(name).map(|it| (name.clone(), it.clone())));
            }
            _ => {}
        }
    }
}

/// `roots`, and everything that they refer to.
fn reachable<'a>(
    roots: impl IntoIterator<Item = Key>,
    lookup: impl Fn(&Key) -> Option<&'a Document>,
) -> BTreeSet<Key> {
    let (mut found, mut open) = (BTreeSet::new(), Vec::from_iter(roots));
    while let Some(key) = open.pop() {
        if found.insert(key.clone()) {
            let references = lookup(&key).map(Document::references).unwrap_or_default();
            open.extend(references.into_iter().map(|reference| reference.target));
        }
    }
    found
}
