//! The resources in a site's file that distributions refer to by name: what the mesh has of them,
//! and the request that writes them with the distributions.

use std::collections::BTreeMap;
use std::sync::Arc;

use manage::view::{
    DistributionsRequest, ResourceChange, ResourceRequest, Resources, ResourcesRequest,
};
use model::resource::{Document, Key, Kind, Version};
use model::{Definitions, Distribution};
use serde_json::Value;
use sitefile::Site;

use super::DEADLINE;
use super::present::{NAMES_PER_REQUEST, Present};
use super::prune::Pruned;
use crate::client::Admin;

/// What the mesh has of them.
pub(super) struct Known {
    pub(super) documents: BTreeMap<Key, Document>,
    /// The versions of all resources in the file. `None` if it has only kinds that nodes of earlier
    /// releases know: then their routes are used, which compare whole documents.
    versions: Option<BTreeMap<Key, Version>>,
}

impl Known {
    /// Asks the mesh. Call it before the distributions are read, so that a change in between fails
    /// the condition of the write. Deletions and purges need `versions`.
    pub(super) async fn read(site: &Site, versions: bool, admin: &Admin) -> anyhow::Result<Known> {
        if !versions && site.definitions.iter().all(|one| Definitions::KINDS.contains(&one.kind()))
        {
            let all: Definitions = admin.get_documents("/v1/definitions", DEADLINE).await?;
            let documents = all.documents().map(|one| (one.key(), one)).collect();
            return Ok(Known { documents, versions: None });
        }
        let mut names = BTreeMap::new();
        names.insert(Kind::Distribution, site.distribution_names());
        site.definitions.iter().for_each(|it| names.entry(it.kind()).or_default().push(it.name()));
        let (mut documents, mut versions) = (BTreeMap::new(), BTreeMap::new());
        for (kind, names) in names {
            for names in names.chunks(NAMES_PER_REQUEST) {
                let target = format!("/v1/resources/{kind}?names={}", names.join(","));
                for one in admin.get::<Resources>(&target, DEADLINE).await?.resources {
                    let document =
                        control::document_from_json(kind, one.document.unwrap_or_default())?;
                    versions.insert(document.key(), one.version);
                    documents.insert(document.key(), document);
                }
            }
        }
        // The mesh shows only hashes of their secrets.
        let lacking = super::dns::without_credential(&site.definitions, admin).await;
        for own in &site.definitions {
            let is_lacking =
                own.kind() == Kind::DnsProvider && lacking.iter().any(|it| it == own.name());
            if !is_lacking
                && own.with_hashes().is_some_and(|it| documents.get(&own.key()) == Some(&it))
            {
                documents.insert(own.key(), own.clone());
            }
        }
        Ok(Known { documents, versions: Some(versions) })
    }

    /// The path and body of a request that writes `definitions` and `distributions`, unless one of
    /// them has changed since it was read.
    pub(super) fn request(
        &self,
        definitions: &[Document],
        distributions: Vec<Distribution>,
        present: &Present,
        (pruned, purge): (&Pruned, &[String]),
    ) -> serde_json::Result<(&'static str, Value)> {
        let Some(versions) = &self.versions else {
            let known = distributions.iter().filter_map(|one| present.known.get(&one.name));
            let request = DistributionsRequest {
                known: known.map(Arc::clone).collect(),
                distributions,
                definitions: definitions.iter().collect(),
                known_definitions: self.documents.values().collect(),
            };
            return Ok(("/v1/distributions", serde_json::to_value(request)?));
        };
        let documents =
            definitions.iter().cloned().chain(distributions.into_iter().map(Into::into));
        let put = |document: Document| {
            let version = versions.get(&document.key()).copied();
            let request =
                ResourceRequest { document: serde_json::to_value(&document)?, tags: None };
            let change = ResourceChange::new(&document.key(), Some(request));
            Ok(ResourceChange { if_version: version, if_absent: version.is_none(), ..change })
        };
        let deletions = pruned.deleted.iter().map(|(key, version)| {
            Ok(ResourceChange { if_version: Some(*version), ..ResourceChange::new(key, None) })
        });
        let changes = documents.map(put).chain(deletions).collect::<serde_json::Result<_>>()?;
        let request = ResourcesRequest { changes, purge: purge.to_vec() };
        Ok(("/v1/resources", serde_json::to_value(request)?))
    }
}
