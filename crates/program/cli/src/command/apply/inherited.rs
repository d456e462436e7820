//! Compares what behaviors inherit with what the mesh has.

use std::collections::BTreeMap;

use anyhow::{Context, ensure};
use manage::view::Resource;
use model::Distribution;
use model::resource::{Document, Kind};
use sitefile::{Expansion, cache_policy};
use terminal::output;

use super::present::Present;
use super::{Arguments, DEADLINE, prune};
use crate::client::Admin;

/// Fails if a behavior would inherit a named policy that widens sharing. That policy is among the
/// `definitions`, or else in the mesh.
pub(super) async fn check_policies(
    sites: &[Distribution],
    expansions: &[Expansion],
    definitions: &[Document],
    admin: &Admin,
) -> anyhow::Result<()> {
    let given = definitions.iter().filter(|it| it.kind() == Kind::CachePolicy);
    let mut known = BTreeMap::from_iter(given.map(|it| (it.name().to_owned(), it.clone())));
    for (site, expansion) in sites.iter().zip(expansions) {
        let Some((_, name)) = expansion.inherited_policies(site).pop() else { continue };
        if !known.contains_key(name.as_str()) {
            let target = format!("/v1/resources/cache_policy/{name}");
            let Resource { kind, document, .. } = admin.get(&target, DEADLINE).await?;
            let document = control::document_from_json(kind, document.unwrap_or_default())?;
            known.insert(name.to_string(), document);
        }
        if let Some(policy) = cache_policy(&known[name.as_str()]) {
            expansion.check_policy(site, policy).with_context(|| site.name.to_string())?;
        }
    }
    Ok(())
}

/// A line for each path that is open in the mesh, and would inherit a guard.
pub(super) fn closed_paths(
    sites: &[Distribution],
    expansions: &[Expansion],
    present: &Present,
) -> Vec<String> {
    let of_site = |(site, expansion): (&Distribution, &Expansion)| {
        let closed = expansion.closed_paths(site, present.known.get(&site.name)?);
        Some(Vec::from_iter(closed.iter().map(|it| format!("  site {}: {it}", site.name))))
    };
    sites.iter().zip(expansions).filter_map(of_site).flatten().collect()
}

/// Fails if there are such lines, unless the operator agrees.
pub(super) fn confirm(closed: &[String], arguments: &Arguments) -> anyhow::Result<()> {
    if closed.is_empty() {
        return Ok(());
    }
    output::note("open now, and to be closed by the default behavior:");
    closed.iter().for_each(output::note);
    let is_preview = arguments.dry_run && arguments.strict.check(closed).is_ok();
    ensure!(
        is_preview || arguments.yes || prune::ask("Close these?")? == Some(true),
        "nothing was written: add that key to each behavior that should stay open, or add --yes"
    );
    Ok(())
}
