//! Overwrites what this node's disks have of a URL, and of those that it was rewritten to.

use std::sync::Arc;
use std::time::Duration;

use model::CacheBehavior;
use offload::spawn_blocking;
use ports::Entry;
use wire::caches::Urls;

use crate::queries::Sources;
use crate::system::host::Machine;

/// How long the disks are searched for rewritten copies. They have no index by the viewer's URL.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns the number of records.
pub(super) async fn url(node: Arc<Sources>, urls: Urls) -> Result<u64, String> {
    let search = {
        let node = node.clone();
        let urls = urls.clone();
        move || forget(&node, &urls)
    };
    let (targets, is_complete) = spawn_blocking(search).await.map_err(|error| error.to_string())?;
    let mut records = 0;
    for target in [&urls].into_iter().chain(&targets) {
        records += node.store.erase(target).await.map_err(|error| error.to_string())?;
    }
    // The node that asks knows where rules lead, but not where a function does.
    if !is_complete && has_function(&node, &urls) {
        let reason = "its disks were not searched in time for copies that a function has \
            rewritten: erase the URL that the function leads to";
        return Err(reason.to_owned());
    }
    Ok(records)
}

/// Frees the memory of what is purged or to be erased. Returns the URLs that `urls` was rewritten
/// to, and whether these are all.
fn forget(node: &Sources, urls: &Urls) -> (Vec<Urls>, bool) {
    let mut targets: Vec<Urls> = Vec::new();
    let mut note = |entry: &Entry| {
        let target = serve::rewritten_to(urls, entry).filter(|it| !targets.contains(it));
        targets.extend(target);
        false
    };
    serve::delete_if(&node.world, &mut note);
    let deadline = Machine.now().plus(SEARCH_TIMEOUT);
    let is_complete = node.store.visit_disks(|| Machine.now() >= deadline, &mut note);
    serve::delete_if(&node.world, |entry| {
        serve::is_purged(&node.world, entry)
            || entry.attributes().is_some_and(|url| targets.iter().any(|it| it.include(url)))
    });
    (targets, is_complete)
}

fn has_function(node: &Sources, urls: &Urls) -> bool {
    let rewrites = |behavior: &CacheBehavior| {
        behavior.functions.as_ref().is_some_and(|functions| functions.viewer_request.is_some())
    };
    let state = node.world.ledger.state();
    let site = urls.host.as_ref().and_then(|host| state.distribution_for(host));
    site.is_some_and(|site| site.behaviors().any(|(_, behavior)| rewrites(behavior)))
}
