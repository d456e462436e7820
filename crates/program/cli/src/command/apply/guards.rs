//! Asks before a file removes a guard that was set in the console, and that its author may not know.

use anyhow::ensure;
use manage::manual_guards::{guards, is_manual};
use manage::view::Resource;
use model::Distribution;
use model::resource::Document;
use terminal::output::{self, inline};

use super::definitions::Known;
use super::present::Present;
use super::{Arguments, DEADLINE, prune};
use crate::client::Admin;

/// Fails if one of `sites` or `definitions` lacks such a guard, unless the operator agrees.
pub(super) async fn confirm(
    (sites, present): (&[Distribution], &Present),
    (definitions, defined): (&[Document], &Known),
    arguments: &Arguments,
    admin: &Admin,
) -> anyhow::Result<()> {
    let sites = sites.iter().filter_map(|site| {
        let old = present.known.get(&site.name)?.clone();
        Some((Document::Distribution(old), site.clone().into()))
    });
    let others = definitions
        .iter()
        .filter_map(|new| Some((defined.documents.get(&new.key())?.clone(), new.clone())));
    let mut lines = Vec::new();
    for (old, new) in sites.chain(others) {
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
