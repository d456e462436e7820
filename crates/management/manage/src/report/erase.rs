//! Overwrites what the disks of all nodes have of a URL.

use std::collections::BTreeMap;

use futures_util::future::join;
use model::{Host, NodeName, Scope, Url};
use policy::rules::purges;
use wire::caches::{Erase, Urls};
use wire::report::Section;

use crate::error::Error;
use crate::purges::versions;
use crate::session::Session;
use crate::view::{Erased, ErasedOnNode};

const SILENT: &str = "it did not answer";

impl Session {
    /// Overwrites what all disks have of `url`, and of the other URLs that its purge covers.
    pub async fn erase(&self, url: &str) -> Result<Erased, Error> {
        let Url { authority, path, .. } = Url::parse(url)?;
        self.require_host(&authority.host)?;
        let all = &self.erased_urls(&authority.host, Scope::Url { host: None, path });
        let responses = self.nodes.for_each(|node| async move {
            let erased = follow::join_all(all.iter().map(|urls| self.erase_on(&node, urls))).await;
            Ok(erased.into_iter().try_fold(0, |sum: u64, it| Ok(sum.saturating_add(it?))))
        });
        let (responses, file_systems) =
            join(responses, self.section(Section::Cache, |it| it.is_copy_on_write)).await;
        let nodes = responses.into_iter().map(|(node, response)| {
            let sum = response.unwrap_or_else(|_| Err(SILENT.to_owned()));
            let records = *sum.as_ref().unwrap_or(&0);
            let copy_on_write = file_systems.get(&node) == Some(&Ok(true));
            ErasedOnNode { node: node.into(), records, copy_on_write, problem: sum.err() }
        });
        Ok(Erased { nodes: nodes.collect() })
    }

    /// The URLs under which the copies are stored that a purge of `scope` on `host` covers.
    fn erased_urls(&self, host: &Host, scope: Scope) -> Vec<Urls> {
        let state = self.state();
        let site = state.distribution_for(host);
        let versions = site.map(|site| versions(&state, &site.name)).unwrap_or_default();
        // A size is stored under the URL of its original.
        let originals = versions.iter().filter_map(|site| purges::original(site, &scope));
        let mut scopes: Vec<Scope> = originals.collect();
        let mut given = [scope];
        scopes.extend(crate::purges::expand(&mut given, &versions));
        let mut all = BTreeMap::new();
        for scope in scopes.into_iter().chain(given) {
            let has_any_query = matches!(scope, Scope::Path { .. });
            let (Scope::Url { path, .. } | Scope::Path { path, .. }) = scope else { continue };
            let urls = self.process.stored_as(host, path);
            if has_any_query {
                let path = format!("{}?", urls.path);
                all.insert(path.clone(), Urls { path, is_prefix: true, ..urls.clone() });
            }
            all.entry(urls.path.clone()).or_insert(urls);
        }
        all.into_values().collect()
    }

    /// Returns the number of records, or why some are left.
    async fn erase_on(&self, node: &NodeName, urls: &Urls) -> Result<u64, String> {
        self.nodes.ask(node, &Erase(urls.clone())).await.or(Err(SILENT))?
    }
}
