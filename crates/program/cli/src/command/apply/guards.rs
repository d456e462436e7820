//! Asks before a file removes a guard that was set in the console, and that its author may not know.

use std::collections::BTreeMap;

use anyhow::ensure;
use manage::manual_guards::{guards, is_manual};
use manage::view::Resource;
use model::Distribution;
use model::resource::{Document, Key, Kind};
use terminal::output::{self, inline};

use super::definitions::Known;
use super::present::{self, Present};
use super::{Arguments, DEADLINE, prune};
use crate::client::Admin;

/// Fails if one of `sites` or `definitions` lacks such a guard, unless the operator agrees.
pub(super) async fn confirm(
    (sites, present): (&[Distribution], &Present),
    (definitions, defined): (&[Document], &Known),
    pruned: &prune::Pruned,
    arguments: &Arguments,
    admin: &Admin,
) -> anyhow::Result<()> {
    let deleted = pruned.deleted.keys().filter(|key| key.kind() == Kind::Distribution);
    let deleted = present::named(admin, &deleted.map(Key::name).collect()).await?;
    let stored = || present.known.values().chain(&deleted);
    let owners: BTreeMap<_, _> =
        stored().flat_map(|old| old.aliases.iter().map(move |host| (host, old))).collect();
    // A domain that moves to another site loses the guards of the first.
    let sites = sites.iter().flat_map(|site| {
        let former = site.aliases.iter().filter_map(|host| owners.get(host).copied());
        let former = former.chain(present.known.get(&site.name)).map(|old| (&old.name, old));
        let former = BTreeMap::from_iter(former).into_values();
        former.map(|old| (Document::Distribution(old.clone()), site.clone().into()))
    });
    let others = definitions
        .iter()
        .filter_map(|new| Some((defined.documents.get(&new.key())?.clone(), new.clone())));
    let mut lines = Vec::new();
    for (old, new) in Vec::from_iter(sites.chain(others)) {
        let lost = &guards(&old) - &guards(&new);
        if lost.is_empty() {
            continue;
        }
        let target = format!("/v1/resources/{}/{}", old.kind(), old.name());
        let Resource { tags, .. } = admin.get(&target, DEADLINE).await?;
        let manual = lost.iter().filter(|guard| is_manual(&tags, guard));
        lines.extend(manual.map(|guard| format!("  {}: {}", old.key(), inline(guard))));
    }
    if lines.is_empty() {
        return Ok(());
    }
    output::note("set in the console or the API, but not in the files, and to be removed:");
    lines.iter().for_each(output::note);
    let is_preview = arguments.dry_run && arguments.strict.check(&lines).is_ok();
    ensure!(
        is_preview || arguments.yes || prune::ask("Remove these?")? == Some(true),
        "nothing was written: copy them from `shoal get sites` into the files, or add --yes"
    );
    Ok(())
}
