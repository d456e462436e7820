//! Asks before a file removes a guard that was set in the console, and that its author may not know.

use anyhow::ensure;
use manage::manual_guards::is_manual;
use manage::view::Resource;
use model::Distribution;
use model::resource::Kind;
use terminal::output::{self, inline};

use super::present::Present;
use super::{Arguments, DEADLINE, prune};
use crate::client::Admin;

/// Fails if one of `sites` lacks such a guard, unless the operator agrees.
pub(super) async fn confirm(
    sites: &[Distribution],
    present: &Present,
    arguments: &Arguments,
    admin: &Admin,
) -> anyhow::Result<()> {
    let mut lines = Vec::new();
    for site in sites {
        let Some(old) = present.known.get(&site.name) else { continue };
        let lost = &old.guards() - &site.guards();
        if lost.is_empty() {
            continue;
        }
        let target = format!("/v1/resources/{}/{}", Kind::Distribution, site.name);
        let Resource { tags, .. } = admin.get(&target, DEADLINE).await?;
        let manual = lost.iter().filter(|guard| is_manual(&tags, guard));
        lines.extend(manual.map(|guard| format!("  site {}: {}", site.name, inline(guard))));
    }
    if lines.is_empty() {
        return Ok(());
    }
    output::note("set in the console or the API, but not in the files, and to be removed:");
    lines.into_iter().for_each(output::note);
    ensure!(
        arguments.dry_run || arguments.yes || prune::ask("Remove these?")? == Some(true),
        "nothing was written: copy them from `shoal get sites` into the files, or add --yes"
    );
    Ok(())
}
