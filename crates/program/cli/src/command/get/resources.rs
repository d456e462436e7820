//! `shoal get resources` and `shoal get KIND`: resources with their versions.

use std::time::Duration;

use anyhow::ensure;
use clap::{Args, Command};
use manage::view::{Resource, Resources};
use model::resource::{Key, Kind};
use sitefile::{Mesh, Spelling, print};
use terminal::output;
use terminal::table::{Fit, Table};

use super::DEADLINE;
use crate::client::Globals;
use crate::command::per_kind::{KindArguments, hyphenated};
use crate::command::{warnings, when};

#[derive(clap::Args)]
pub(super) struct Filter {
    /// Show only this one.
    name: Option<String>,
}

impl KindArguments for Filter {
    fn command(kind: Kind) -> Option<Command> {
        if matches!(kind, Kind::Distribution | Kind::Certificate | Kind::Function) {
            return None;
        }
        let form = if kind.is_declarative() { ", as `shoal apply` reads it" } else { "" };
        let singular = (kind.name() != kind.plural()).then(|| hyphenated(kind.name()));
        let command = Command::new(hyphenated(kind.plural())).aliases(singular);
        let about = format!("Show each {} with its version{form}", kind.noun());
        Some(Filter::augment_args(command).about(about))
    }
}

/// Lists the resources of all kinds.
pub(super) async fn all(globals: &Globals) -> anyhow::Result<()> {
    let found: Resources = globals.admin.get("/v1/resources", DEADLINE).await?;
    if found.resources.is_empty() && !globals.json {
        output::note("no resources: create some with shoal apply -f FILE");
        return Ok(());
    }
    globals.show(&found, || table(&found.resources))
}

/// Prints the resources of one kind: as a site's file if they can stand in one.
pub(super) async fn of_kind(kind: Kind, filter: Filter, globals: &Globals) -> anyhow::Result<()> {
    let key = filter.name.map(|name| Key::new(kind, &name)).transpose()?;
    let query = key.as_ref().map(|key| format!("?names={}", key.name())).unwrap_or_default();
    let found: Resources =
        globals.admin.get(&format!("/v1/resources/{kind}{query}"), DEADLINE).await?;
    if let Some(key) = key {
        ensure!(!found.resources.is_empty(), "no {} is called {}", kind.noun(), key.name());
    }
    if found.resources.is_empty() && !globals.json {
        output::note(format!("the mesh has no {}", kind.noun()));
        return Ok(());
    }
    if !globals.json {
        let of_one = |one: &Resource| -> Vec<String> {
            one.warnings.iter().map(|warning| format!("{}: {warning}", one.name)).collect()
        };
        warnings::print(&found.resources.iter().flat_map(of_one).collect::<Vec<_>>());
    }
    if !kind.is_declarative() {
        return globals.show(&found, || table(&found.resources));
    }
    let tables = found.resources.iter().map(as_toml).collect::<Result<Vec<_>, _>>()?;
    globals.show_content(&found, tables.join("\n"))
}

fn as_toml(resource: &Resource) -> anyhow::Result<String> {
    let json = resource.document.clone().unwrap_or_default();
    let document = control::document_from_json(resource.kind, json)?;
    let tables = print(&document, Spelling::Site, &Mesh::default())?;
    let owned = resource.owner.as_ref().map(|_| format!("# owner {}\n", owner(resource)));
    Ok(format!("# version {}\n{}{tables}", resource.version, owned.unwrap_or_default()))
}

/// `(mesh)` is no name that a site can have.
fn owner(resource: &Resource) -> String {
    let Some(sites) = &resource.owner else { return "(mesh)".into() };
    let names: Vec<_> = sites.iter().map(ToString::to_string).collect();
    if names.is_empty() { "(others)".into() } else { names.join(",") }
}

fn table(resources: &[Resource]) -> Table<7> {
    let headings = ["KIND", "NAME", "VERSION", "CHANGED (UTC)", "BY", "OWNER", "TAGS"];
    let mut table = Table::new(headings.map(|heading| (heading, Fit)));
    for one in resources {
        let tags: Vec<_> = one.tags.iter().map(|(key, value)| format!("{key}={value}")).collect();
        table.row([
            one.kind.name().replace('_', "-"),
            one.name.clone(),
            one.version.to_string(),
            one.time.map_or_else(|| "-".into(), |at| when::date(Duration::from_secs(at))),
            one.author.clone().unwrap_or_else(|| "-".into()),
            owner(one),
            tags.join(", "),
        ]);
    }
    table
}
