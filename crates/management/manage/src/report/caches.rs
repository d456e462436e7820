//! The caches of all nodes: how full they are, and what they have of a URL.

use futures_util::future::{join, try_join_all};
use model::{NodeName, Path, Url};
use wire::caches::{ENTRIES_MAX, Eviction, Explain, Find, Tagged, Urls};
use wire::query::QueryError;
use wire::report::Section;

use crate::error::Error;
use crate::session::Session;
use crate::view::{Cache, CacheDisk, CachedEntries, CachedEntry, Caches, EvictedEntry, silent};

/// How many entries one node lists. It is asked for one more, which shows that the list is cut.
const LISTED_MAX: usize = ENTRIES_MAX - 1;

impl Session {
    /// The caches of all nodes.
    pub async fn caches(&self) -> Caches {
        let caches = self.section(Section::Cache, |it| it.cache).await;
        let nodes = caches.into_iter().map(|(node, cache)| {
            cache.unwrap_or_else(|_| Cache { node: node.into(), ..Cache::default() })
        });
        Caches { nodes: nodes.collect() }
    }

    /// What the caches have of `url`, or of all URLs that begin with it.
    pub async fn cached(&self, url: &str, is_prefix: bool) -> Result<CachedEntries, Error> {
        let urls = self.urls(url, is_prefix)?;
        let found = self.nodes.for_each(|node| self.find_cached(node, &urls));
        let eviction = (!is_prefix).then(|| Section::Eviction(urls[0].clone()));
        let sections = Vec::from_iter(eviction.into_iter().chain([Section::Cache]));
        let (found, reports) = join(found, self.reports(&sections)).await;
        let mut all = CachedEntries { silent: silent(&found), ..CachedEntries::default() };
        for (node, found) in found {
            let found = found.unwrap_or_default();
            let report = reports.get(&node).and_then(|it| it.as_ref().ok());
            if let Some(Eviction { seconds, hits }) = report.and_then(|it| it.eviction)
                && found.is_empty()
            {
                all.evicted.push(EvictedEntry { node: node.to_string(), seconds, hits });
            }
            let is_unready = |disk: &CacheDisk| disk.loading || disk.problem.is_some();
            if report.is_some_and(|it| it.cache.disks.iter().any(is_unready)) {
                all.disks_not_searched.push(node.to_string());
            }
            all.truncated.extend((found.len() > LISTED_MAX).then(|| node.to_string()));
            let listed = found.into_iter().take(LISTED_MAX);
            let listed = listed.map(|one| CachedEntry::of(node.as_str(), one));
            all.entries.extend(listed.filter(|entry| self.may_see(&entry.url)));
        }
        Ok(all)
    }

    async fn find_cached(&self, node: NodeName, all: &[Urls]) -> Result<Vec<Tagged>, QueryError> {
        let (node, max) = (&node, ENTRIES_MAX as u32);
        let found = all.iter().cloned().map(|urls| async move {
            if !urls.is_prefix {
                return self.nodes.ask(node, &Explain { urls, max }).await;
            }
            let found = self.nodes.ask(node, &Find { urls, max }).await?;
            Ok(found.into_iter().map(|held| (held, Vec::new())).collect())
        });
        Ok(try_join_all(found).await?.concat())
    }

    /// What is stored under `url`, or all that begins with it: first as a browser sends it, then
    /// as it was typed if that differs.
    fn urls(&self, url: &str, is_prefix: bool) -> Result<Vec<Urls>, Error> {
        if url.is_empty() && is_prefix {
            return Ok(vec![Urls { host: None, path: String::new(), is_prefix }]);
        }
        let Url { authority, path, target, .. } = Url::parse(url)?;
        self.require_host(&authority.host)?;
        // At the end of a prefix, a dot starts a name.
        let dot = if url.ends_with("/.") && path.query().is_none() { "." } else { "" };
        let mut all = Vec::from([Path::parse(&target)?, path].map(|path| match is_prefix {
            true => {
                Urls { host: Some(authority.host.clone()), path: format!("{path}{dot}"), is_prefix }
            }
            false => self.process.stored_as(&authority.host, path),
        }));
        all.dedup();
        Ok(all)
    }
}
