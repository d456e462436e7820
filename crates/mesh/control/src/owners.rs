//! Who owns each resource, and whose quota it counts against.
//!
//! The mesh owns what has no entry. The entry of a deleted resource stays as long as its history,
//! so that a new resource of that name is known to have another owner.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use imbl::OrdMap;
use model::resource::Key;
use model::{DistributionName, Right, Token};
use serde::{Deserialize, Serialize};

/// The distributions of a token that is not for the whole mesh.
pub type Sites = Arc<BTreeSet<DistributionName>>;

/// Resources that a restore is about to create for one owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// `None` for the mesh.
    pub owner: Option<Sites>,
    /// The resources. Those that exist keep their owner.
    pub keys: Vec<Key>,
}

/// A token for some distributions, as the author of a write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Writer {
    /// They own what it creates.
    pub(crate) sites: Sites,
    /// Whose quota it uses: that of its creator if that was a site's token too, so that more tokens
    /// give no more quota.
    pub(crate) account: Sites,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub(crate) struct Owners(OrdMap<Key, Ownership<Sites>>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Ownership<S> {
    owner: Option<S>,
    /// That of the last site's token that wrote it, even if the mesh owns it.
    account: Option<S>,
    /// Earlier versions in the history were another owner's.
    first_version: u64,
}

/// A token may name 1,000 distributions, so each set is stored once, and named by its index.
#[derive(Serialize, Deserialize)]
struct Stored {
    sets: Vec<Sites>,
    resources: Vec<(Key, Ownership<u32>)>,
}

impl Writer {
    pub(crate) fn of(sites: Sites) -> Writer {
        Writer { account: sites.clone(), sites }
    }
}

impl Owners {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Also of a deleted resource.
    pub(crate) fn owner(&self, key: &Key) -> Option<&Sites> {
        self.0.get(key)?.owner.as_ref()
    }

    pub(crate) fn account(&self, key: &Key) -> Option<&Sites> {
        self.0.get(key)?.account.as_ref()
    }

    pub(crate) fn first_version(&self, key: &Key) -> u64 {
        self.0.get(key).map_or(1, |known| known.first_version)
    }

    /// What sites own, including deleted resources.
    pub(crate) fn owned(&self) -> impl Iterator<Item = (&Key, &Sites)> {
        self.0.iter().filter_map(|(key, known)| Some((key, known.owner.as_ref()?)))
    }

    /// What counts against the quota of `account`, including deleted resources.
    pub(crate) fn charged_to<'a>(&'a self, account: &'a Sites) -> impl Iterator<Item = &'a Key> {
        let is_charged = |known: &Ownership<Sites>| {
            known.account.as_ref().is_some_and(|own| own.is_subset(account))
        };
        self.0.iter().filter(move |(_, known)| is_charged(known)).map(|(key, _)| key)
    }

    /// Notes that `writer`, or else the mesh, creates `key` as the version `number`.
    pub(crate) fn create(&mut self, key: &Key, number: u64, writer: Option<&Writer>) {
        let owner = writer.map(|writer| writer.sites.clone());
        let is_same = owner.as_ref() == self.owner(key);
        let first_version = if is_same { self.first_version(key) } else { number };
        if writer.is_none() && first_version == 1 {
            return self.forget(key);
        }
        let account = writer.map(|writer| writer.account.clone());
        self.0.insert(key.clone(), Ownership { owner, account, first_version });
    }

    /// Notes that `writer` has changed `key`. A write by the mesh changes no account.
    pub(crate) fn charge(&mut self, key: &Key, writer: Option<&Writer>) {
        let Some(writer) = writer else { return };
        let of_mesh = || Ownership { owner: None, account: None, first_version: 1 };
        self.0.entry(key.clone()).or_insert_with(of_mesh).account = Some(writer.account.clone());
    }

    pub(crate) fn forget(&mut self, key: &Key) {
        self.0.remove(key);
    }

    pub(crate) fn copy_from(&mut self, other: &Owners, key: &Key) {
        self.0.extend(other.0.get(key).map(|known| (key.clone(), known.clone())));
    }
}

/// Stands for any token that may write `sites`.
pub(crate) fn token_for(sites: &Sites) -> Token {
    Token {
        name: model::token::TOKEN_FILE.parse().expect("it is a name"),
        can: [Right::Write].into(),
        distributions: Some(BTreeSet::clone(sites)),
        expires: None,
        digest: None,
        access_key_id: None,
    }
}

impl<S> Ownership<S> {
    fn map<T>(self, mut convert: impl FnMut(S) -> Option<T>) -> Ownership<T> {
        let Ownership { owner, account, first_version } = self;
        let owner = owner.and_then(&mut convert);
        Ownership { owner, account: account.and_then(convert), first_version }
    }
}

impl From<Stored> for Owners {
    fn from(Stored { sets, resources }: Stored) -> Owners {
        let set = |index: u32| sets.get(index as usize).cloned();
        Owners(resources.into_iter().map(|(key, stored)| (key, stored.map(set))).collect())
    }
}

impl From<Owners> for Stored {
    fn from(owners: Owners) -> Stored {
        let mut sets = Vec::new();
        let mut indexes = BTreeMap::new();
        let mut index = |sites: Sites| {
            Some(*indexes.entry(sites).or_insert_with_key(|sites: &Sites| {
                sets.push(sites.clone());
                sets.len() as u32 - 1
            }))
        };
        let resources = owners.0.into_iter().map(|(key, known)| (key, known.map(&mut index)));
        let resources = resources.collect();
        Stored { sets, resources }
    }
}
