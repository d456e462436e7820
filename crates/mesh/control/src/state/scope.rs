//! What belongs to the distributions of a token: their hosts, the certificates that have only those
//! hosts, the resources that they own, and those that they refer to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::resource::{Document, Key, Kind};
use model::{Certificate, DistributionName, Host, LogPosition, Token};

use crate::audit::{Entry, Event};
use crate::history::Revision;
use crate::owners::Sites;
use crate::state::State;

/// The events of the audit trail that a token for some distributions may read.
pub struct AuditFilter {
    /// Its resources, each with the position before which the name meant another resource.
    since: BTreeMap<Key, LogPosition>,
}

impl AuditFilter {
    /// Whether it may read `event` of `entry`.
    pub fn shows(&self, entry: &Entry, event: &Event) -> bool {
        let since = event.key.as_ref().and_then(|key| self.since.get(key));
        since.is_some_and(|since| entry.position >= *since)
    }
}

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
        keys.extend(self.owned_by(token));
        let certificates = self.certificates().map(|(name, it)| (Key::from(name), &it.certificate));
        let certificates = certificates.filter(|(key, it)| self.holds(token, key, it));
        keys.extend(certificates.map(|(key, _)| key));
        let tokens = self.tokens().filter(|other| token.covers_scope_of(other));
        keys.extend(tokens.map(|other| Document::Token(other.clone()).key()));
        keys
    }

    /// The versions of a resource that a token for some distributions may read: none from before
    /// its name was last deleted, since those may be another site's.
    pub fn revisions_for(&self, token: &Token, key: &Key) -> Vec<Arc<Revision>> {
        if !self.visible_to(token).contains(key) {
            return Vec::new();
        }
        let mut all = self.revisions(key);
        let deletion = all.iter().rposition(|revision| revision.document.is_none());
        if let Some(deletion) = deletion.filter(|_| key.kind() != Kind::Distribution) {
            all.drain(..=deletion);
        }
        all
    }

    /// The same for the audit trail.
    pub fn audit_filter(&self, token: &Token) -> AuditFilter {
        let is_named = |key: &Key| key.kind() == Kind::Distribution;
        let created = |key: Key| {
            let metadata = self.table.metadata.get(&key).filter(|_| !is_named(&key));
            let created = metadata.map(|metadata| metadata.created).unwrap_or_default();
            (key, created)
        };
        let mut since: BTreeMap<_, _> = self.visible_to(token).into_iter().map(created).collect();
        // A store or an address set that was created by filling it has no such position.
        for entry in self.audit(LogPosition::ZERO) {
            let next = LogPosition::new(entry.position.epoch(), entry.position.index() + 1);
            let deletions = entry.events.iter().filter(|event| event.action == "delete");
            for key in deletions.filter_map(|it| it.key.as_ref()).filter(|key| !is_named(key)) {
                since.entry(key.clone()).and_modify(|since| *since = next.max(*since));
            }
        }
        AuditFilter { since }
    }

    /// Whether only distributions of `token` answer for `host`, which may be a wildcard.
    pub fn is_host_of(&self, token: &Token, host: &Host) -> bool {
        self.distribution_for(host).is_some_and(|site| token.covers(site.name.as_str()))
            && !self.covers_other_sites(token, host)
    }

    /// `key`, and all resources that it refers to, also indirectly.
    pub fn referenced_by(&self, key: Key) -> BTreeSet<Key> {
        reachable([key], |key| self.table.get(key))
    }

    /// The distributions that are among `keys`, or refer to one of them, also indirectly.
    pub fn users_of<'a>(&'a self, keys: &'a BTreeSet<Key>) -> impl Iterator<Item = &'a Document> {
        self.documents(Kind::Distribution)
            .filter(|site| !self.referenced_by(site.key()).is_disjoint(keys))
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

    /// Whether the stored certificate `key` has only hosts of `token`, or is left from hosts that
    /// it had and that no other site has now.
    pub(super) fn holds(&self, token: &Token, key: &Key, certificate: &Certificate) -> bool {
        let is_free = |host: &Host| {
            self.distribution_for(host).is_none_or(|site| token.covers(site.name.as_str()))
                && !self.covers_other_sites(token, host)
        };
        let is_owner = || self.owner(key).is_some_and(|owner| covers_all(token, owner));
        self.owns(token, certificate) || (is_owner() && certificate.hosts.iter().all(is_free))
    }

    /// What the sites of `token` own, of the kinds that distributions refer to.
    pub(super) fn owned_by<'a>(&'a self, token: &'a Token) -> impl Iterator<Item = Key> + 'a {
        self.owned_definitions().filter(|(_, it)| covers_all(token, it)).map(|(key, _)| key.clone())
    }

    /// The distributions of `token` and all that they refer to, in the table that `lookup` reads.
    pub(super) fn used_by<'a>(
        &self,
        token: &Token,
        lookup: impl Fn(&Key) -> Option<&'a Document>,
    ) -> BTreeSet<Key> {
        reachable(token.distributions.iter().flatten().map(Key::from), lookup)
    }

    /// The same for all other distributions, with their candidates and what they own.
    pub(super) fn used_by_others(&self, token: &Token) -> BTreeSet<Key> {
        let others = self.documents(Kind::Distribution).filter(|site| !token.covers(site.name()));
        let is_other = |name: &DistributionName| !token.covers(name.as_str());
        let staged = self.running_rollouts().flat_map(|rollout| &rollout.distributions);
        let staged = staged.filter(|it| is_other(it)).flat_map(|it| self.named_by_candidate(it));
        let owned = self.owned_definitions().filter(|(_, owner)| owner.iter().all(is_other));
        let roots =
            others.map(Document::key).chain(staged).chain(owned.map(|(key, _)| key.clone()));
        reachable(roots, |key| self.table.get(key))
    }

    /// Rights to distributions, certificates and tokens follow from their names, hosts and scopes.
    fn owned_definitions(&self) -> impl Iterator<Item = (&Key, &Sites)> {
        self.table.owners.owned().filter(|(key, _)| {
            !matches!(key.kind(), Kind::Distribution | Kind::Certificate | Kind::Token)
                && self.table.get(key).is_some()
        })
    }

    fn copy_from(&mut self, whole: &State, key: &Key) {
        let Some(document) = whole.table.get(key) else { return };
        self.table.insert(document.clone());
        self.table.owners.copy_from(&whole.table.owners, key);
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

fn covers_all(token: &Token, sites: &Sites) -> bool {
    token.distributions.as_ref().is_none_or(|own| sites.is_subset(own))
}

/// `roots`, and everything that they refer to.
pub(super) fn reachable<'a>(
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
