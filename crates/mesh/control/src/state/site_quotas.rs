//! The quotas of tokens for some distributions: a part of everything that is limited in the mesh.
//!
//! Like rights, they are checked before a command enters the log. Only growth is refused, so a site
//! that has more than its quota can still change and delete what it has.

use std::collections::BTreeSet;

use model::SecretName;
use model::limits::SNAPSHOT_BYTES_MAX;
use model::limits::functions::STORES_BYTES_MAX;
use model::limits::management::PARTS_MAX;
use model::limits::rollouts::ROLLOUTS_MAX;
use model::limits::rules::{ALL_ADDRESS_ENTRIES_MAX, REDIRECT_LISTS_BYTES_MAX};
use model::limits::secrets::SECRETS_BYTES_MAX;
use model::resource::{Document, Key, Kind};

use crate::command::{Actor, Command, Refusal};
use crate::document::any::VersionedDocument;
use crate::owners::{Sites, token_for};
use crate::rollouts::{Rollout, Step, Target};
use crate::state::ordered_hosts::{certificate, ordered_hosts};
use crate::state::table::Source;
use crate::state::{Denial, State};
use crate::vault;

/// Percent of each limit of the mesh that a token for some distributions may use.
const SITE_QUOTA_PERCENT: usize = 10;
/// Percent of each limit of the mesh that only tokens for the whole mesh can fill.
const MESH_RESERVE_PERCENT: usize = 10;
/// Parts of a site's large changes that are not committed yet: enough for its other quotas.
pub(super) const SITE_PARTS_MAX: usize = 24;

/// How much of one limit is used.
struct Usage {
    what: String,
    own: usize,
    total: usize,
    quota: usize,
    limit: usize,
}

impl State {
    /// Checks that `command` stays within the quotas, if a token for some distributions sends it or
    /// has started the rollout that it promotes.
    pub fn check_quotas(&self, actor: Option<&Actor>, command: &Command) -> Result<(), Denial> {
        let writer = match command {
            Command::Rollout(Step::Move { id, to: Target::Next | Target::All, .. }) => {
                self.rollouts.running.get(id).and_then(|running| self.starter_of(running))
            }
            Command::Apply(_) | Command::Stage { .. } | Command::Rollout(Step::Start { .. }) => {
                self.writer_of(actor)
            }
            _ => None,
        };
        let Some(account) = writer.map(|writer| writer.account) else { return Ok(()) };
        let mut before = self.clone();
        actor.iter().for_each(|actor| before.expire_parts(actor.time));
        // What the log refuses takes no room.
        let Ok(after) = before.after(actor, command) else { return Ok(()) };
        let keys = &before.charged_to(&account) | &after.charged_to(&account);
        let usages = before.usages(&keys, &account).into_iter().zip(after.usages(&keys, &account));
        for (before, after) in usages.filter(|(before, after)| after.own > before.own) {
            let Usage { what, own, quota, limit, .. } = after;
            if own > quota {
                return Err(Denial::Quota { what, wanted: own, quota });
            }
            if before.total + (own - before.own) > limit - limit * MESH_RESERVE_PERCENT / 100 {
                return Err(Denial::Reserve(what));
            }
        }
        Ok(())
    }

    fn after(&self, actor: Option<&Actor>, command: &Command) -> Result<State, Refusal> {
        let mut after = self.clone();
        match command {
            Command::Apply(batch) => {
                let by = Source { at: self.applied, batch: Some(batch), actor, writer: None };
                after = self.written(&batch.changes, by)?;
            }
            Command::Stage { batch, part } => after.stage(*batch, part, actor)?,
            Command::Rollout(step) => after.change_rollout(self.applied, step, actor)?,
            _ => {}
        }
        Ok(after)
    }

    /// What the tokens of `account` have written, and what else they can change.
    fn charged_to(&self, account: &Sites) -> BTreeSet<Key> {
        let token = token_for(account);
        let mut keys = &self.visible_to(&token) - &self.used_by_others(&token);
        keys.extend(self.table.owners.charged_to(account).cloned());
        keys
    }

    fn usages(&self, keys: &BTreeSet<Key>, account: &Sites) -> Vec<Usage> {
        let own: Vec<&Document> = keys.iter().filter_map(|key| self.table.get(key)).collect();
        let own_of = |kind| own.iter().copied().filter(move |document| document.kind() == kind);
        let kinds = Kind::ALL.iter().copied().filter(|kind| *kind != Kind::Certificate);
        let count = |kind: Kind| {
            let what = kind.plural().replace('_', " ");
            Usage::of(&what, own_of(kind).count(), self.count(kind), kind.limit())
        };
        let mut all: Vec<Usage> = kinds.map(count).collect();
        all.push(self.certificate_usage(own_of(Kind::Certificate).count(), account));
        for (kind, what, limit) in [
            (Kind::AddressSet, "entries of address sets", ALL_ADDRESS_ENTRIES_MAX),
            (Kind::Store, "bytes in key-value stores", STORES_BYTES_MAX),
            (Kind::RedirectList, "bytes of redirect lists", REDIRECT_LISTS_BYTES_MAX),
            (Kind::Certificate, "bytes of private keys", SECRETS_BYTES_MAX),
        ] {
            let own = own_of(kind).map(|document| self.content_size(document)).sum();
            let total = self.documents(kind).map(|document| self.content_size(document)).sum();
            all.push(Usage::of(what, own, total, limit));
        }
        // The total is not known without encoding all distributions.
        let bytes = own_of(Kind::Distribution).map(|it| VersionedDocument::of(it).text.len()).sum();
        all.push(Usage::of("bytes of sites", bytes, 0, SNAPSHOT_BYTES_MAX));
        let is_own = |rollout: &&Rollout| rollout.distributions.is_subset(account);
        let rollouts = self.running_rollouts().filter(is_own).count();
        all.push(Usage::of(
            "running rollouts",
            rollouts,
            self.rollouts.running.len(),
            ROLLOUTS_MAX,
        ));
        all.push(self.part_usage(account));
        all
    }

    /// A certificate that is yet to be ordered counts too: the order cannot be refused later.
    fn certificate_usage(&self, held: usize, account: &Sites) -> Usage {
        let mut missing = ordered_hosts(self);
        missing.retain(|host| certificate(self, host).is_none());
        let sites = missing.iter().filter_map(|host| self.distribution_for(host));
        let own = held + sites.filter(|site| account.contains(&site.name)).count();
        let total = self.count(Kind::Certificate) + missing.len();
        Usage::of("certificates", own, total, Kind::Certificate.limit())
    }

    fn part_usage(&self, account: &Sites) -> Usage {
        let is_own = |actor: &Actor| {
            let token = Key::new(Kind::Token, actor.name.as_str());
            token.is_ok_and(|token| self.table.is_token_of(&token, account))
        };
        let own = self.staged_parts(is_own);
        let what = "parts of large changes that are not committed";
        Usage {
            quota: SITE_PARTS_MAX,
            ..Usage::of(what, own, self.staged_parts(|_| true), PARTS_MAX)
        }
    }

    /// What a resource counts against the limit on the content of its kind.
    fn content_size(&self, document: &Document) -> usize {
        match document {
            Document::AddressSet(set) => {
                self.address_entries(set.name.as_str()).map_or(0, |entries| entries.stored())
            }
            Document::Store(store) => self.store(&store.name).map_or(0, |it| it.bytes as usize),
            Document::RedirectList(list) => list.bytes(),
            Document::Certificate(certificate) => {
                let name = SecretName::of_certificate(&certificate.name);
                self.vault.secret(&name).map_or(0, |sealed| vault::size((&name, sealed)))
            }
            _ => 0,
        }
    }
}

impl Usage {
    fn of(what: &str, own: usize, total: usize, limit: usize) -> Usage {
        Usage { what: what.to_owned(), own, total, quota: site_quota(limit), limit }
    }
}

/// A site's part of `limit`.
pub(super) const fn site_quota(limit: usize) -> usize {
    limit * SITE_QUOTA_PERCENT / 100
}
