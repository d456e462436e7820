//! Overwrites what this node's disks have of some URLs, and of those that they were rewritten to.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use machine::Machine;
use model::{Attributes, CacheBehavior};
use offload::spawn_blocking;
use ports::Entry;
use wire::caches::Urls;

use crate::queries::Sources;

/// How long the disks are searched. They have no index by the viewer's URL, or by a prefix.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the number of records.
pub(super) async fn url(node: Arc<Sources>, urls: Urls) -> Result<u64, String> {
    let search = {
        let node = node.clone();
        let urls = urls.clone();
        move || forget(&node, &urls)
    };
    let (targets, is_complete) = spawn_blocking(search).await.map_err(|error| error.to_string())?;
    let records = node.store.erase(&targets).await.map_err(|error| error.to_string())?;
    if !is_complete && urls.is_prefix {
        let reason = "its disks were not searched in time for the other queries of this path: \
            erase those URLs one by one";
        return Err(reason.to_owned());
    }
    // The node that asks knows where rules lead, but not where a function does.
    if !is_complete && has_function(&node, &urls) {
        let reason = "its disks were not searched in time for copies that a function has \
            rewritten: erase the URL that the function leads to";
        return Err(reason.to_owned());
    }
    Ok(records)
}

/// Frees the memory of what is purged or to be erased. Returns the single URLs under which `urls`
/// are stored, and whether these are all.
fn forget(node: &Sources, urls: &Urls) -> (Vec<Urls>, bool) {
    let mut targets = BTreeSet::new();
    let mut note = |entry: &Entry| {
        let own = entry.attributes().filter(|url| urls.include(url));
        let own = own.map(|url| (Some(url.host.clone()), url.path.to_string()));
        targets
            .extend(own.or_else(|| serve::rewritten_to(urls, entry).map(|it| (it.host, it.path))));
    };
    serve::delete_if(&node.world, |entry| {
        note(entry);
        false
    });
    let deadline = Machine.now().plus(SEARCH_TIMEOUT);
    let is_complete = node.store.visit_all_records(|| Machine.now() >= deadline, &mut note);
    let is_target =
        |url: &Attributes| targets.contains(&(Some(url.host.clone()), url.path.to_string()));
    serve::delete_if(&node.world, |entry| {
        serve::is_purged(&node.world.ledger.state(), entry)
            || entry.attributes().is_some_and(is_target)
    });
    targets.extend((!urls.is_prefix).then(|| (urls.host.clone(), urls.path.clone())));
    let targets = targets.into_iter().map(|(host, path)| Urls { host, path, is_prefix: false });
    (targets.collect(), is_complete)
}

fn has_function(node: &Sources, urls: &Urls) -> bool {
    let rewrites = |behavior: &CacheBehavior| {
        behavior.functions.as_ref().is_some_and(|functions| functions.viewer_request.is_some())
    };
    let state = node.world.ledger.state();
    let site = urls.host.as_ref().and_then(|host| state.distribution_for(host));
    site.is_some_and(|site| site.behaviors().any(|(_, behavior)| rewrites(behavior)))
}
