//! The distributions, and which of them answers for a host.

use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use imbl::OrdMap;
use model::origin::Server;
use model::{CacheShare, Distribution, DistributionName, Host, Origin};
use serde::{Deserialize, Serialize};

use crate::document;
use crate::state::State;

/// All distributions by name. Serialized as a list of documents.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<Written>", into = "Vec<Written>")]
pub(super) struct Distributions {
    named: OrdMap<DistributionName, Arc<Distribution>>,
    aliases: OrdMap<Host, DistributionName>,
    /// For each name that has aliases below it, how many.
    parents: OrdMap<String, usize>,
    shares: CacheShares,
    /// For each server behind sites that restrict viewers, how often they name it.
    guarded: OrdMap<Server, usize>,
    /// The same with the sites that have a function, which may check a password as in CloudFront.
    perhaps_guarded: OrdMap<Server, usize>,
    /// Whether the site of `shoal serve` would give everybody what such a server has.
    first_site_bypasses_guards: bool,
}

/// The name of the site that `shoal serve` makes.
const FIRST_SITE: &str = "site";

/// The distributions with a `cache_share`. Cloning and comparing are cheap while nothing changes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CacheShares(OrdMap<DistributionName, CacheShare>);

impl State {
    /// The shares of the distributions that have any.
    pub fn cache_shares(&self) -> &CacheShares {
        &self.distributions.shares
    }

    /// Whether the site that answers for all other hosts is that of `shoal serve`, and admits
    /// strangers, although another site guards its origin.
    #[inline]
    pub fn first_site_bypasses_guards(&self) -> bool {
        self.distributions.first_site_bypasses_guards
    }

    /// Whether `site` is that of `shoal serve`, answers for all other hosts, and admits strangers.
    pub fn is_open_first_site(&self, site: &str) -> bool {
        let first = self.distributions.with_alias("*");
        site == FIRST_SITE && first.is_some_and(|(_, it)| is_open_first_site(it))
    }

    /// Whether `site` may keep some viewers from its origins.
    pub fn has_guards(&self, site: &str) -> bool {
        let site = site.parse().ok().and_then(|name| self.distribution(&name));
        site.is_some_and(|it| perhaps_guarded_servers(it).next().is_some())
    }

    /// Whether a site that restricts its viewers has an origin at `server`.
    pub fn is_guarded(&self, server: &Server) -> bool {
        self.distributions.guarded.contains_key(server)
    }

    /// The same, or whether `server` is private, and behind a function that may check a password.
    pub fn is_guarded_or_behind_function(&self, server: &Server) -> bool {
        self.is_guarded(server)
            || server.is_private() && self.distributions.perhaps_guarded.contains_key(server)
    }

    /// Whether `server` is private, and has the port of such an origin, which has further names such
    /// as `127.1` and its machine's. Behind a function, only an origin on the loopback counts.
    pub fn may_be_other_name_of_guarded(&self, server: &Server) -> bool {
        let loopback = || Origin::at(&format!("http://localhost:{}", server.port())).ok();
        let is_closed = |it: Origin| it.servers().any(|it| self.is_guarded_or_behind_function(&it));
        server.is_private() && (self.may_be_guarded(server) || loopback().is_some_and(is_closed))
    }

    /// Whether `server` is guarded, or may be another name of such an origin with a private address.
    pub(super) fn may_be_guarded(&self, server: &Server) -> bool {
        let later = server.first_with_port().map(|first| self.distributions.guarded.range(first..));
        let mut alike = later.into_iter().flatten().take_while(|it| it.0.port() == server.port());
        self.is_guarded(server) || alike.any(|it| it.0.is_private())
    }

    /// Whether an alias is a subdomain of `name`, at any depth.
    pub fn has_alias_below(&self, name: &str) -> bool {
        self.distributions.parents.contains_key(name)
    }
}

impl CacheShares {
    /// All of them, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&DistributionName, &CacheShare)> {
        self.0.iter()
    }
}

#[derive(Serialize, Deserialize)]
struct Written(#[serde(with = "document")] Arc<Distribution>);

impl From<Vec<Written>> for Distributions {
    fn from(written: Vec<Written>) -> Distributions {
        let mut distributions = Distributions::default();
        written.into_iter().for_each(|Written(distribution)| distributions.insert(distribution));
        distributions
    }
}

impl From<Distributions> for Vec<Written> {
    fn from(distributions: Distributions) -> Vec<Written> {
        distributions.iter().cloned().map(Written).collect()
    }
}

impl Distributions {
    /// All of them, by name.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Arc<Distribution>> {
        self.named.values()
    }

    /// How many there are.
    pub(super) fn count(&self) -> usize {
        self.named.len()
    }

    /// The one of that name.
    pub(super) fn get(&self, name: &DistributionName) -> Option<&Arc<Distribution>> {
        self.named.get(name)
    }

    /// The one with this alias, and the alias.
    pub(super) fn with_alias(&self, host: &str) -> Option<(&Host, &Arc<Distribution>)> {
        let (alias, name) = self.aliases.get_key_value(host)?;
        Some((alias, self.named.get(name)?))
    }

    /// The one whose alias covers `host`, and the alias: the most specific `*.suffix`, else `*`.
    pub(super) fn covering(&self, host: &Host) -> Option<(&Host, &Arc<Distribution>)> {
        let host = host.as_str();
        let first = self.aliases.range::<_, str>((Included("*."), Unbounded)).next();
        let has_suffixes = first.is_some_and(|(alias, _)| alias.as_str().starts_with("*."));
        let suffixes = host.match_indices('.').filter(|_| has_suffixes);
        let mut suffixes = suffixes.map(|(dot, _)| format!("*{}", &host[dot..]));
        suffixes.find_map(|suffix| self.with_alias(&suffix)).or_else(|| self.with_alias("*"))
    }

    pub(super) fn shares(&self) -> &CacheShares {
        &self.shares
    }

    /// Adds one that is not there, and whose aliases are free.
    pub(super) fn insert(&mut self, distribution: Arc<Distribution>) {
        for host in &distribution.aliases {
            self.aliases.insert(host.clone(), distribution.name.clone());
            for parent in parents(host) {
                *self.parents.entry(parent.to_owned()).or_default() += 1;
            }
        }
        if !distribution.cache_share.is_default() {
            self.shares.0.insert(distribution.name.clone(), distribution.cache_share);
        }
        for server in guarded_servers(&distribution) {
            *self.guarded.entry(server).or_default() += 1;
        }
        for server in perhaps_guarded_servers(&distribution) {
            *self.perhaps_guarded.entry(server).or_default() += 1;
        }
        self.named.insert(distribution.name.clone(), distribution);
        self.judge_first_site();
    }

    /// Removes one with its aliases.
    pub(super) fn remove(&mut self, name: &DistributionName) {
        let Some(old) = self.named.remove(name) else { return };
        for host in &old.aliases {
            self.aliases.remove(host);
            for parent in parents(host) {
                if let Some((parent, count @ 2..)) = self.parents.remove_with_key(parent) {
                    self.parents.insert(parent, count - 1);
                }
            }
        }
        if !old.cache_share.is_default() {
            self.shares.0.remove(name);
        }
        guarded_servers(&old).for_each(|server| count_down(&mut self.guarded, &server));
        perhaps_guarded_servers(&old).for_each(|it| count_down(&mut self.perhaps_guarded, &it));
        self.judge_first_site();
    }

    fn judge_first_site(&mut self) {
        self.first_site_bypasses_guards = self.with_alias("*").is_some_and(|(_, site)| {
            let own =
                |server: &Server| perhaps_guarded_servers(site).filter(|it| it == server).count();
            let is_guarded = |server| self.perhaps_guarded.get(&server) > Some(&own(&server));
            is_open_first_site(site)
                && site.origins.iter().flat_map(Origin::servers).any(is_guarded)
        });
    }
}

fn is_open_first_site(site: &Distribution) -> bool {
    site.name.as_str() == FIRST_SITE && !site.admits_no_stranger()
}

fn count_down(counts: &mut OrdMap<Server, usize>, server: &Server) {
    if let Some((server, count @ 2..)) = counts.remove_with_key(server) {
        counts.insert(server, count - 1);
    }
}

fn guarded_servers(site: &Distribution) -> impl Iterator<Item = Server> {
    perhaps_guarded_servers(site).filter(|_| site.restricts_viewers())
}

fn perhaps_guarded_servers(site: &Distribution) -> impl Iterator<Item = Server> {
    let has_function = site.behaviors().any(|(_, it)| it.request_function().is_some());
    let origins = if site.restricts_viewers() || has_function { &site.origins[..] } else { &[] };
    origins.iter().flat_map(Origin::servers)
}

/// The names above `host`: `b.c` and `c` for `a.b.c`.
fn parents(host: &Host) -> impl Iterator<Item = &str> {
    host.as_str().match_indices('.').map(|(dot, _)| &host.as_str()[dot + 1..])
}
