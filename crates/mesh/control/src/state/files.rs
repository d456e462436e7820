//! The files of which the log has only the digest.

use std::collections::BTreeSet;

use model::origin::OriginAccess;
use model::purging::Digest;
use model::resource::{Document, Kind, SINGLETON_NAME};

use crate::state::State;

impl State {
    /// The database of countries, if the mesh has one.
    pub fn countries(&self) -> Option<Digest> {
        match self.document(Kind::Countries, SINGLETON_NAME)? {
            Document::Countries(file) => Some(file.blake3),
            _ => None,
        }
    }

    /// The keys of all buckets, also in the other versions that rollouts have of sites.
    pub fn bucket_keys(&self) -> BTreeSet<Digest> {
        let others = self.rollouts.sites.values().filter_map(|it| it.other.as_deref());
        let sites = self.distributions().chain(others.map(|it| &it.distribution));
        sites.flat_map(|site| site.accesses()).filter_map(OriginAccess::key_digest).collect()
    }
}
