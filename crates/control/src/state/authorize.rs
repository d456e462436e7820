//! Whether a token may send a command. The node that receives a request asks, and so does the
//! leader before the command enters the log. `apply` does not, so these rules may change.
//!
//! No denial names anything that the token cannot see.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use model::resource::{Document, Key, Kind};
use model::{
    CacheShare, Distribution, Host, Invalidation, Origin, Right, Token, certificate_names,
};

use crate::acme;
use crate::command::{Batch, Change, Command};
use crate::rollouts::Step;
use crate::state::State;

/// Why a token may not do something.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// It lacks a right.
    #[error("this needs a token with the right {0}")]
    Right(Right),
    /// It is for some distributions, and this concerns all.
    #[error("this needs a token for the whole mesh")]
    MeshWide,
    /// It is for other distributions, which do not use the resource, or not alone.
    #[error("the token is not for the {0}: use a token for the whole mesh")]
    Resource(Key),
    /// None of its distributions answers for the host, or may begin to.
    #[error("the token is not for the host {0}: use a token for the whole mesh")]
    Host(Host),
    /// The setting uses what all sites share.
    #[error("{0} can only be set with a token for the whole mesh")]
    Setting(String),
    /// A new token would outlive the one that creates it.
    #[error("a token cannot create one that expires later than itself: set an earlier expiry")]
    Expiry,
}

impl State {
    /// Checks that `token` may send `command`.
    pub fn authorize(&self, token: &Token, command: &Command) -> Result<(), Denial> {
        match command {
            Command::Invalidate(purge) | Command::CreateInvalidation { purge, .. } => {
                authorize_purge(token, purge)
            }
            Command::Apply(batch) => self.authorize_batch(token, batch),
            Command::Rollout(Step::Start { changes, .. }) => {
                self.authorize_batch(token, &changes.clone().into())
            }
            Command::Rollout(Step::Move { id, .. }) => {
                require_right(token, Right::Write)?;
                let rollout = self.running_rollouts().find(|it| it.id == *id);
                let mut sites = rollout.iter().flat_map(|it| &it.distributions);
                let is_own = sites.all(|name| token.covers(name.as_str()));
                is_own.then_some(()).ok_or(Denial::MeshWide)
            }
            // The whole batch is checked when it is committed.
            Command::Stage { .. } => require_right(token, Right::Write),
            Command::Acme(acme::Change::Renew { host }) => {
                require_right(token, Right::Write)?;
                let is_own = token.distributions.is_none() || self.is_host_of(token, host);
                is_own.then_some(()).ok_or_else(|| Denial::Host(host.clone()))
            }
            _ => require_mesh(token, Right::Admin),
        }
    }

    /// The same for a batch.
    pub fn authorize_batch(&self, token: &Token, batch: &Batch) -> Result<(), Denial> {
        require_right(token, Right::Write)?;
        if batch.restore.is_some() {
            return require_mesh(token, Right::Admin);
        }
        batch.purges.iter().try_for_each(|purge| authorize_purge(token, purge))?;
        let (access, others): (Vec<_>, Vec<_>) =
            batch.changes.iter().partition(|change| change.kind().controls_access());
        access.iter().try_for_each(|change| self.authorize_access(token, change))?;
        match token.distributions {
            None => Ok(()),
            Some(_) => self.authorize_in_scope(token, &others, batch),
        }
    }

    /// An administrator hands on no more than it has.
    fn authorize_access(&self, token: &Token, change: &Change) -> Result<(), Denial> {
        let key = change.key();
        if key.kind() == Kind::MeshSettings {
            return require_mesh(token, Right::Admin);
        }
        require_right(token, Right::Admin)?;
        let is_foreign =
            |it: &Document| matches!(it, Document::Token(other) if !token.covers_scope_of(other));
        let known = self.table.get(&key);
        // It learns nothing about the tokens that it cannot see, not even that they are missing.
        let is_missing = token.distributions.is_some() && known.or(change.document()).is_none();
        if is_missing || known.is_some_and(is_foreign) {
            return Err(Denial::Resource(key));
        }
        match change.document() {
            Some(given) if is_foreign(given) => Err(Denial::MeshWide),
            Some(Document::Token(given))
                if given.expires.unwrap_or(u64::MAX) > token.expires.unwrap_or(u64::MAX) =>
            {
                Err(Denial::Expiry)
            }
            _ => Ok(()),
        }
    }

    /// A token for some distributions writes these, and what only they use. They may refer to what
    /// they did before, and to what the same batch creates.
    fn authorize_in_scope(
        &self,
        token: &Token,
        changes: &[&Change],
        batch: &Batch,
    ) -> Result<(), Denial> {
        let written: BTreeMap<Key, Option<&Document>> =
            changes.iter().map(|change| (change.key(), change.document())).collect();
        let before = self.used_by(token, |key| self.table.get(key));
        // What others have written is not followed: its references would show in the denial.
        let lookup = |key: &Key| match written.get(key) {
            Some(document) => *document,
            None => self.table.get(key).filter(|_| before.contains(key)),
        };
        let after = self.used_by(token, lookup);
        let shared = LazyCell::new(|| self.used_by_others(token));
        let is_own = |key: &Key| before.contains(key) && !shared.contains(key);
        let is_new = |key: &Key| self.table.get(key).is_none() && written.contains_key(key);
        for change in changes {
            let (key, given) = (change.key(), change.document());
            let is_allowed = match key.kind() {
                Kind::Distribution => token.covers(key.name()),
                Kind::Certificate => self.may_write_certificate(token, &key, given),
                // Its records are signed with the nodes' key.
                Kind::RealTimeLogConfig => false,
                Kind::AddressSet if key == Key::blocked() => false,
                _ => is_own(&key) || (is_new(&key) && after.contains(&key)),
            };
            is_allowed.then_some(()).ok_or(Denial::Resource(key))?;
        }
        let sites = changes.iter().filter_map(|change| change.document()?.as_distribution());
        sites.into_iter().try_for_each(|site| self.authorize_site(token, site))?;
        let stores = batch.values.keys().filter_map(|it| Key::new(Kind::Store, it.as_str()).ok());
        let foreign = after.difference(&before).filter(|key| !is_new(key)).cloned();
        let sets = batch.addresses.keys();
        let sets = sets.filter_map(|it| Key::new(Kind::AddressSet, it.as_str()).ok());
        let contents = stores.chain(sets).filter(|key| !is_own(key) || *key == Key::blocked());
        let mut denied = foreign.chain(contents);
        denied.next().map_or(Ok(()), |key| Err(Denial::Resource(key)))
    }

    fn may_write_certificate(&self, token: &Token, key: &Key, given: Option<&Document>) -> bool {
        let known = self.table.get(key);
        let is_own = |document: &Document| matches!(document, Document::Certificate(it) if self.owns(token, &it.certificate));
        // The name of an ordered certificate is its host.
        let is_reserved = Host::parse(key.name()).is_ok_and(|host| {
            host.as_str().contains('.') && !self.is_host_of(token, &host) && known.is_none()
        });
        !is_reserved && known.or(given).is_some() && known.into_iter().chain(given).all(is_own)
    }

    /// Checks the settings by which one site could take something from another.
    fn authorize_site(&self, token: &Token, site: &Distribution) -> Result<(), Denial> {
        let known = self.distribution(&site.name);
        let is_new = |alias: &&Host| known.is_none_or(|known| !known.aliases.contains(alias));
        if let Some(alias) = site.aliases.iter().filter(is_new).find(|it| self.is_taken(token, it))
        {
            return Err(Denial::Host(alias.clone()));
        }
        let setting =
            |key: &str| Err(Denial::Setting(format!("distribution {}: {key}", site.name)));
        let origins = known.map_or(&[][..], |known| &known.origins);
        let is_known = |origin: &Origin| origins.iter().any(|it| signs_alike(it, origin));
        if site.origins.iter().any(|origin| origin.access.is_some() && !is_known(origin)) {
            return setting("the address of an origin with `access`");
        }
        if site.cache_share != known.map_or_else(CacheShare::default, |it| it.cache_share) {
            return setting("cache_share");
        }
        let prefix = |site: &Distribution| {
            site.logging.as_ref().map(|it| it.prefix.clone()).unwrap_or_default()
        };
        if site.logging.is_some() && prefix(site) != known.map(|it| prefix(it)).unwrap_or_default()
        {
            return setting("logging.prefix");
        }
        Ok(())
    }

    /// Whether another site answers for `alias`, or has a certificate that would serve it.
    fn is_taken(&self, token: &Token, alias: &Host) -> bool {
        let names: BTreeSet<_> = certificate_names(alias.as_str()).collect();
        let mut certificates = self.certificates().map(|(_, held)| &held.certificate);
        let is_in_zone = self.zone().and_then(|zone| zone.distribution_at(alias));
        alias.as_str() == "*"
            || self.distribution_for(alias).is_some_and(|site| !token.covers(site.name.as_str()))
            || is_in_zone.is_some_and(|name| !token.covers(name.as_str()))
            || self.covers_other_sites(token, alias)
            || certificates.any(|certificate| {
                certificate.hosts.iter().any(|host| names.contains(host.as_str()))
                    && !self.owns(token, certificate)
            })
    }
}

/// Whether requests to both origins are signed for the same objects.
fn signs_alike(one: &Origin, other: &Origin) -> bool {
    let address = |origin: &Origin| {
        let Origin { domain_name, http_port, https_port, origin_path, host, access, .. } =
            origin.clone();
        (domain_name, http_port, https_port, origin_path, host, access)
    };
    address(one) == address(other)
}

fn authorize_purge(token: &Token, purge: &Invalidation) -> Result<(), Denial> {
    require_right(token, Right::Purge)?;
    let name = &purge.distribution;
    token.covers(name.as_str()).then_some(()).ok_or_else(|| Denial::Resource(name.into()))
}

/// Checks that `token` has `right`, at least for some distributions.
pub fn require_right(token: &Token, right: Right) -> Result<(), Denial> {
    token.has(right).then_some(()).ok_or(Denial::Right(right))
}

/// Checks that `token` has `right` for the whole mesh.
pub fn require_mesh(token: &Token, right: Right) -> Result<(), Denial> {
    require_right(token, right)?;
    token.distributions.is_none().then_some(()).ok_or(Denial::MeshWide)
}
