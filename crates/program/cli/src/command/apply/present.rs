//! Reads what the mesh has under the names in a file, at a cost that does not depend on how many
//! other distributions there are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manage::view::{DistributionNames, Distributions, Status};
use model::{Distribution, DistributionName, Need};

use super::DEADLINE;
use crate::client::{Admin, Globals};

/// Names in one request: the longest keep its target below 8 KiB.
pub(super) const NAMES_PER_REQUEST: usize = 60;
/// Other distributions that the text names: a few lines. JSON has all of them.
const OTHERS_SHOWN_MAX: usize = 20;

/// The distributions of the mesh, as far as a file concerns them.
pub(super) struct Present {
    /// Those that are in the file too, with their secrets.
    pub(super) known: BTreeMap<DistributionName, Arc<Distribution>>,
    /// The names of the others, or of the first of them.
    pub(super) others: Vec<DistributionName>,
    /// The number of the others.
    pub(super) others_total: usize,
}

impl Present {
    /// Replaces the references in `site` by their secrets. If the mesh's site has changed since it
    /// was read, the write is refused anyway.
    pub(super) async fn resolve_references(
        &self,
        site: &mut Distribution,
        admin: &Admin,
    ) -> anyhow::Result<()> {
        if let Some(known) = self.known.get(&site.name).filter(|_| site.has_references()) {
            let target = format!("/v1/distributions?names={}", site.name);
            let all = admin.get_documents::<Distributions>(&target, DEADLINE).await?.distributions;
            if let Some(shown) = all.iter().find(|it| it.name == known.name) {
                site.resolve_references(known, shown);
            }
        }
        Ok(())
    }
}

/// Replaces the keys that the mesh has for `stored` by their digests, so that they are no change.
pub(super) fn hide_known_keys(
    site: &mut Distribution,
    stored: Option<&Distribution>,
    status: &Status,
) {
    site.hide_keys(|access| {
        let need = Need::of(access).to_string();
        let mut stored = stored.into_iter().flat_map(Distribution::accesses);
        stored.any(|it| it.key_digest() == access.key_digest())
            && !status.nodes.iter().any(|node| node.alive && node.lacks.contains(&need))
    });
}

/// Asks the mesh about `sites`.
pub(super) async fn read(sites: &[Distribution], globals: &Globals) -> anyhow::Result<Present> {
    let admin = &globals.admin;
    let given: BTreeSet<&str> = sites.iter().map(|site| site.name.as_str()).collect();
    let others_max = if globals.json { usize::MAX } else { OTHERS_SHOWN_MAX };
    let target = match globals.json {
        true => "/v1/distribution-names".to_owned(),
        false => format!("/v1/distribution-names?limit={}", given.len() + others_max),
    };
    let DistributionNames { names, total } = admin.get(&target, DEADLINE).await?;
    let found = named(admin, &given).await?;
    let others = names.into_iter().filter(|name| !given.contains(name.as_str()));
    Ok(Present {
        others: others.take(others_max).collect(),
        others_total: total.saturating_sub(found.len()),
        known: found.into_iter().map(|one| (one.name.clone(), one)).collect(),
    })
}

/// The stored sites with these `names`.
pub(super) async fn named(
    admin: &Admin,
    names: &BTreeSet<&str>,
) -> anyhow::Result<Vec<Arc<Distribution>>> {
    let mut found = Vec::new();
    for names in Vec::from_iter(names.iter().copied()).chunks(NAMES_PER_REQUEST) {
        let target = format!("/v1/distributions?secrets=true&names={}", names.join(","));
        found.extend(admin.get_documents::<Distributions>(&target, DEADLINE).await?.distributions);
    }
    Ok(found)
}
