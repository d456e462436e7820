//! `--restore` of `shoal serve`: a new mesh with the content of a backup.

use std::path::Path;

use anyhow::{Context, ensure};
use manage::view::{Backup, Capabilities, ResourcesReceipt, RestoreRequest};
use model::Distribution;
use model::resource::Kind;
use terminal::output;

use super::record::Record;
use super::setup;
use crate::client::{Admin, LARGE_TIMEOUT};
use crate::command::backup::{self, Passphrase};
use crate::command::{restore, warnings};

/// A backup that is to be restored once the node is ready.
pub(super) struct FromBackup {
    backup: Backup,
    sites: Vec<Distribution>,
}

impl FromBackup {
    /// Reads the backup before anything is created. `None` if the node has restored one: a service
    /// or container always starts with the same flags.
    pub(super) fn read(
        file: &Path,
        passphrase_file: &Path,
        data_dir: &Path,
    ) -> anyhow::Result<Option<FromBackup>> {
        if setup::known(data_dir)?.is_some() {
            match Record::read(data_dir)?.is_restored {
                Some(true) => return Ok(None),
                known => ensure!(
                    known.is_some(),
                    "--restore forms a new mesh, and {} has a node: choose another --data-dir, or \
                     start that node and run `shoal restore`",
                    data_dir.display()
                ),
            }
        }
        let passphrase = Passphrase { passphrase_file: passphrase_file.to_owned() }.read()?;
        let backup = restore::read(file, &passphrase)?;
        let sites = backup.resources.iter().filter(|it| it.kind == Kind::Distribution);
        // The node reports a document that it cannot read.
        let sites = sites.filter_map(|it| {
            let text = it.document.get().into();
            let stored = control::VersionedDocument { kind: it.kind, version: it.format, text };
            Some(Distribution::clone(stored.parse().ok()?.as_distribution()?))
        });
        Ok(Some(FromBackup { sites: sites.collect(), backup }))
    }

    /// Whether the backup has a site for everybody, as `--domain` makes it.
    pub(super) fn is_public(&self) -> bool {
        self.sites.iter().any(Distribution::orders_certificates)
    }

    /// Writes it into the mesh, and names what it does not hold.
    pub(super) async fn write(self, admin: &Admin, data_dir: &Path) -> anyhow::Result<()> {
        let FromBackup { backup, sites } = self;
        let mesh = backup.mesh.clone();
        let request = RestoreRequest { backup, tokens: false, overwrite: false };
        let done = admin.post::<ResourcesReceipt>("/v1/restore", &request, LARGE_TIMEOUT).await;
        let done = done.context("the backup is not restored; the same command tries again")?;
        Record::update(data_dir, |record| record.is_restored = Some(true))?;
        let counts = backup::lines(&backup::count(done.changes.iter().map(|it| it.kind)));
        output::text(format!("restored the backup of {mesh}\n{counts}"));
        warnings::print(&done.warnings);
        let has: Capabilities = admin.get("/v1/capabilities", LARGE_TIMEOUT).await?;
        output::line("A backup does not hold:");
        sites
            .iter()
            .flat_map(|site| missing(site, &has))
            .for_each(|it| output::line(format!("  {it}")));
        output::line(
            "  the other nodes: `shoal invite` adds machines\n  \
             the settings of node.toml, such as ports, cache disks and the file of countries\n  \
             the cache, the access logs, and the history of traffic and changes",
        );
        Ok(())
    }
}

/// What the origins of `site` need besides the backup.
fn missing(site: &Distribution, has: &Capabilities) -> Vec<String> {
    let name = &site.name;
    let mut found = Vec::new();
    for origin in &site.origins {
        let gone = origin.via.iter().find(|it| !has.nodes_and_regions.contains(&it.to_string()));
        found.extend(gone.map(|node| {
            format!("{node}, the `via` of the site {name}: change that with `shoal apply`")
        }));
        let mut folders = has.local_origins.iter().flat_map(|it| it.sites.iter().flatten());
        if origin.local().is_some() && !folders.any(|it| it == name.as_str()) {
            found.push(format!(
                "the folder of the site {name}: bring it back, and run `shoal folder {name} PATH`"
            ));
        }
    }
    let tunnels = manage::view::Tunnels::named_by(site);
    found.extend(tunnels.map(|tunnel| {
        format!("the tunnel {tunnel}: run `shoal tunnel create {tunnel} --site {name}`, and give its connector the token")
    }));
    model::sort::distinct(found)
}
