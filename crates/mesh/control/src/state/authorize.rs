//! Whether a token may send a command. The node that receives a request asks, and so does the
//! leader before the command enters the log. `apply` does not, so these rules may change.
//!
//! No denial names anything that the token cannot see.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::origin::{HostHeader, Server};
use model::resource::{Document, Key, Kind};
use model::{Distribution, Host, Invalidation, Origin, Right, Token, certificate_names};

use crate::acme;
use crate::command::{Batch, Change, Command};
use crate::dns::Update;
use crate::rollouts::{Step, Target};
use crate::state::State;
use crate::state::scope::reachable;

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
    /// It wants to create a resource whose name somebody else has.
    #[error(
        "the token is not for the {0}, which has another owner: choose another name, or use a \
         token for the whole mesh"
    )]
    NameTaken(Key),
    /// A distribution would begin to use what other sites own.
    #[error(
        "the {user} cannot use the {key}, which another site owns: choose another name, or delete \
         it first. `shoal get resources` shows its owner"
    )]
    Owned {
        /// The resource.
        key: Key,
        /// The distribution.
        user: Key,
    },
    /// A site's rollout would now change other distributions too.
    #[error(
        "another site has begun to use the {0}: instead of this rollout, apply the \
         change under another name, or with a token for the whole mesh"
    )]
    Shared(Key),
    /// Its sites would have more than their quota.
    #[error(
        "{what}: the token's sites would have {wanted}, and their quota is {quota}: delete \
         some, or use a token for the whole mesh"
    )]
    Quota {
        /// What is counted.
        what: String,
        /// How much they would have.
        wanted: usize,
        /// How much they may have.
        quota: usize,
    },
    /// What is left of a limit is reserved.
    #[error(
        "{0}: the mesh is near its limit, and the rest is reserved: delete some, or use a token \
         for the whole mesh"
    )]
    Reserve(String),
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
            Command::Rollout(Step::Move { id, to, .. }) => {
                require_right(token, Right::Write)?;
                let rollout = self.running_rollouts().find(|it| it.id == *id);
                let mut sites = rollout.iter().flat_map(|it| &it.distributions);
                let is_own = sites.all(|name| token.covers(name.as_str()));
                is_own.then_some(()).ok_or(Denial::MeshWide)?;
                if let Some(running) = self.rollouts.running.get(id).filter(|_| *to != Target::Back)
                {
                    self.check_unshared(token, running)?;
                }
                self.check_ownership(command)
            }
            // The whole batch is checked when it is committed.
            Command::Stage { .. } => require_right(token, Right::Write),
            Command::Acme(acme::Change::Renew { host }) => {
                require_right(token, Right::Write)?;
                let is_own = token.distributions.is_none() || self.is_host_of(token, host);
                is_own.then_some(()).ok_or_else(|| Denial::Host(host.clone()))
            }
            Command::Dns(_) | Command::DnsUpdate(Update::Agree(_)) => {
                require_mesh(token, Right::Write)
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
        if token.distributions.is_some() {
            self.authorize_in_scope(token, &others, batch)?;
        }
        self.check_references(&batch.changes)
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

    /// A token for some distributions writes these, and what they own or use, unless others use it
    /// too. They may refer to all that, and to what the same batch creates.
    fn authorize_in_scope(
        &self,
        token: &Token,
        changes: &[&Change],
        batch: &Batch,
    ) -> Result<(), Denial> {
        let written: BTreeMap<Key, Option<&Document>> =
            changes.iter().map(|change| (change.key(), change.document())).collect();
        let owned: BTreeSet<Key> = self.owned_by(token).collect();
        let before = &self.used_by(token, |key| self.table.get(key)) | &owned;
        // What others have written is not followed: its references would show in the denial.
        let lookup = |key: &Key| match written.get(key) {
            Some(document) => *document,
            None => self.table.get(key).filter(|_| before.contains(key)),
        };
        let mut after = self.used_by(token, lookup);
        after.extend(reachable(written.keys().filter(|key| owned.contains(key)).cloned(), lookup));
        let shared = LazyCell::new(|| self.used_by_others(token));
        let is_own = |key: &Key| before.contains(key) && !shared.contains(key);
        // The candidate of another site may have a policy that is not in the table yet.
        let is_new = |key: &Key| {
            self.table.get(key).is_none() && written.contains_key(key) && !shared.contains(key)
        };
        for change in changes {
            let (key, given) = (change.key(), change.document());
            let is_allowed = match key.kind() {
                Kind::Distribution => token.covers(key.name()),
                Kind::Certificate => self.may_write_certificate(token, &key, given),
                // Its records are signed with the nodes' key.
                Kind::RealTimeLogConfig => false,
                Kind::Notification | Kind::DnsProvider | Kind::Countries => false,
                Kind::AddressSet if key == Key::blocked() => false,
                _ if given.is_some() && after.contains(&key) && !before.contains(&key) => {
                    is_new(&key).then_some(true).ok_or_else(|| Denial::NameTaken(key.clone()))?
                }
                _ => is_own(&key),
            };
            is_allowed.then_some(()).ok_or(Denial::Resource(key))?;
        }
        let sites = changes.iter().filter_map(|change| change.document()?.as_distribution());
        sites.into_iter().try_for_each(|site| self.authorize_site(token, site))?;
        let foreign = after.difference(&before).filter(|key| !is_new(key)).cloned();
        let contents = batch.filled().filter(|key| !is_own(key) || *key == Key::blocked());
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
        let is_held = |document: &Document| match document {
            Document::Certificate(it) => self.holds(token, key, &it.certificate),
            _ => false,
        };
        !is_reserved
            && known.or(given).is_some()
            && known.is_none_or(is_held)
            && given.is_none_or(is_own)
    }

    /// Checks the settings by which one site could take something from another.
    fn authorize_site(&self, token: &Token, site: &Distribution) -> Result<(), Denial> {
        let old = self.distribution(&site.name).map(Arc::as_ref);
        if let Some(host) = site.new_hosts(old).into_iter().find(|it| self.is_taken(token, it)) {
            return Err(Denial::Host(host.clone()));
        }
        // The provider's credential may open the whole zone.
        let gives_domain = site.dns.is_some() && !site.new_hosts(old).is_empty();
        let changed = changed_grant(self, site).or_else(|| site.changed_mesh_setting(old));
        let changed = changed.or(gives_domain.then_some("a new domain, while the site has `dns`,"));
        let changed = changed.or_else(|| self.new_private_server(token, site));
        match changed.or_else(|| self.joined_limit(token, site)) {
            Some(key) => Err(Denial::Setting(format!("site {}: {key}", site.name))),
            None => Ok(()),
        }
    }

    /// Through a server that only nodes reach, a site could read what another one guards.
    fn new_private_server(&self, token: &Token, site: &Distribution) -> Option<&'static str> {
        let own = || self.distributions().filter(|it| token.covers(it.name.as_str()));
        let is_closed = |server: &Server| server.is_private() || self.may_be_guarded(server);
        let is_new = |server: &Server| own().all(|it| !it.contacted_servers().contains(server));
        // The loopback of another node is another server.
        let is_moved = |origin: &&Origin| {
            let mut known = own().flat_map(|it| &it.origins);
            let is_within = |it: &Origin| it.via == origin.via || it.via.is_empty();
            !known.any(|it| is_within(it) && it.servers().eq(origin.servers()))
        };
        let mut moved = site.origins.iter().filter(|it| it.has_address()).filter(is_moved);
        (site.contacted_servers().iter().any(|server| is_closed(server) && is_new(server))
            || moved.any(|origin| origin.servers().any(|server| server.is_private())))
        .then_some("a private address, or that of another site's guarded origin,")
    }

    /// Sites with equal limits for one server share them, so one could use up another's.
    fn joined_limit(&self, token: &Token, site: &Distribution) -> Option<&'static str> {
        let joins = |limit: fn(&model::Origin) -> Option<u32>| {
            let has = |other: &Distribution, origin: &model::Origin| {
                let mut equal = other.origins.iter().filter(|it| limit(it) == limit(origin));
                equal.any(|it| it.domain_name == origin.domain_name && shares_port(it, origin))
            };
            let old = self.distribution(&site.name);
            let limited = site.origins.iter().filter(|origin| limit(origin).is_some());
            let mut new = limited.filter(|origin| old.is_none_or(|old| !has(old, origin)));
            let others = || self.distributions().filter(|other| !token.covers(other.name.as_str()));
            new.any(|origin| others().any(|other| has(other, origin)))
        };
        if joins(|origin| origin.requests_max) {
            return Some("a `requests_max` that is shared with another site");
        }
        joins(model::Origin::websockets_max)
            .then_some("a `connections_max` that is shared with another site")
    }

    /// Whether another site answers for `alias`, or has a certificate that would serve it.
    fn is_taken(&self, token: &Token, alias: &Host) -> bool {
        let names: BTreeSet<_> = certificate_names(alias.as_str()).collect();
        let mut certificates = self.certificates().map(|(name, it)| (name, &it.certificate));
        let is_in_zone = self.zone().and_then(|zone| zone.distribution_at(alias));
        alias.as_str() == "*"
            || self.distribution_for(alias).is_some_and(|site| !token.covers(site.name.as_str()))
            || is_in_zone.is_some_and(|name| !token.covers(name.as_str()))
            || self.covers_other_sites(token, alias)
            || certificates.any(|(name, certificate)| {
                certificate.hosts.iter().any(|host| names.contains(host.as_str()))
                    && !self.holds(token, &name.into(), certificate)
            })
    }
}

/// Whether requests to both origins can go to the same port.
fn shares_port(one: &model::Origin, other: &model::Origin) -> bool {
    let ports = |it: &model::Origin| {
        [false, true].map(|tls| if it.uses_tls(tls) { it.https_port } else { it.http_port })
    };
    ports(one).iter().any(|port| ports(other).contains(port))
}

/// The setting by which `site` would have the node's AWS key sign for more than it does now.
fn changed_grant(state: &State, site: &Distribution) -> Option<&'static str> {
    if site.origins.iter().all(|origin| origin.access.is_none()) {
        return None;
    }
    let address = "the address of an origin with `access`";
    let Some(known) = state.distribution(&site.name) else { return Some(address) };
    let mut whole = Document::from(site.clone());
    // A secret that is missing is an error of the write, which names its key.
    drop(state.complete(&mut whole));
    let site = whole.as_distribution()?;
    let has_new_alias = !site.new_hosts(Some(known)).is_empty();
    site.origins.iter().filter(|origin| origin.access.is_some()).find_map(|origin| {
        let granted: Vec<_> = known.origins.iter().filter(|it| it.signs_alike(origin)).collect();
        let Some(first) = granted.first() else { return Some(address) };
        if granted.iter().all(|it| origin.changed_signed_part(it).is_some()) {
            origin.changed_signed_part(first)
        } else if has_new_alias && matches!(origin.host, None | Some(HostHeader::Viewer)) {
            // The viewer's `Host` names the bucket.
            Some("a new domain, while an origin with `access` has no `host`,")
        } else {
            None
        }
    })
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
