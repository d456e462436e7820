//! `--prune`: finds what the mesh has and the files do not, and shows it before it is deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{IsTerminal, stdin};

use anyhow::ensure;
use manage::view::{Resource, Resources};
use model::resource::{Document, Key, Kind, Version};
use sitefile::Site;
use terminal::output;

use super::DEADLINE;
use crate::client::Admin;

/// The resources of the kinds that files can have, but that these files do not.
#[derive(Default)]
pub(super) struct Pruned {
    /// Each with the version that was seen, so that a change in between is not lost.
    pub(super) deleted: BTreeMap<Key, Version>,
    /// Those that the files refer to, also indirectly.
    pub(super) kept: BTreeSet<Key>,
}

impl Pruned {
    pub(super) async fn read(site: &Site, admin: &Admin) -> anyhow::Result<Pruned> {
        let mut pruned = Pruned::default();
        let Resources { resources } = admin.get("/v1/resources", DEADLINE).await?;
        for one in resources.iter().filter(|one| one.kind.is_declarative()) {
            pruned.deleted.insert(Key::new(one.kind, &one.name)?, one.version);
        }
        // It is in use without any reference.
        pruned.deleted.remove(&Key::blocked());
        let sites = site.distribution.iter().cloned().map(Document::from);
        let mut open: Vec<_> = sites.chain(site.definitions.iter().cloned()).collect();
        open.iter().for_each(|document| _ = pruned.deleted.remove(&document.key()));
        while let Some(document) = open.pop() {
            for key in document.references().into_iter().map(|reference| reference.target) {
                if pruned.deleted.remove(&key).is_some() {
                    open.push(fetch(key.kind(), key.name(), admin).await?);
                    pruned.kept.insert(key);
                }
            }
        }
        Ok(pruned)
    }

    /// Shows what will be deleted, and asks if somebody is at the terminal.
    pub(super) fn confirm(&self, is_confirmed: bool) -> anyhow::Result<()> {
        if self.deleted.is_empty() {
            return Ok(());
        }
        output::note("not in the files, and to be deleted:");
        self.deleted.keys().for_each(|key| output::note(format!("  {key}")));
        ensure!(is_confirmed || ask("Delete these?")? != Some(false), "nothing was written");
        Ok(())
    }
}

/// The answer to `question`, if somebody is at the terminal.
pub(super) fn ask(question: &str) -> anyhow::Result<Option<bool>> {
    if !stdin().is_terminal() || !output::has_audience() {
        return Ok(None);
    }
    output::note(format!("{question} [y/N]"));
    let mut answer = String::new();
    stdin().read_line(&mut answer)?;
    Ok(Some(["y", "yes"].contains(&&*answer.trim().to_lowercase())))
}

async fn fetch(kind: Kind, name: &str, admin: &Admin) -> anyhow::Result<Document> {
    let found: Resource = admin.get(&format!("/v1/resources/{kind}/{name}"), DEADLINE).await?;
    Ok(control::document_from_json(kind, found.document.unwrap_or_default())?)
}
