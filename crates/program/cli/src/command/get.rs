//! `shoal get`: prints resources in the format that `shoal apply` reads, their versions, and the
//! state of certificates and functions.

mod certificates;
mod changed;
mod functions;
mod resources;

use std::time::Duration;

use anyhow::ensure;
use clap::{Subcommand, ValueEnum};
use manage::view::{Capabilities, Distributions};
use model::resource::{Document, Kind};
use model::{Definitions, Distribution, DistributionName};
use sitefile::{Spelling, print, print_all};
use terminal::output;

use super::warnings::{self, Strict};
use crate::client::Globals;
use crate::command::per_kind::PerKind;

pub(super) use changed::changed_lines;

const DEADLINE: Duration = Duration::from_secs(10);

/// Show sites, policies, keys, functions, certificates or other resources.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Show all sites, or one, as `shoal apply` reads them.
    #[command(alias = "site")]
    Sites(Sites),
    /// The same in CloudFront's words: [[distribution]] with aliases.
    #[command(alias = "distribution")]
    Distributions(Sites),
    /// Show the certificates that the mesh distributes: when they expire, and which nodes lack
    /// them.
    #[command(alias = "certificate")]
    Certificates {
        /// Show only this one.
        name: Option<String>,
    },
    /// Show public keys, key groups and field-level encryption, as `shoal apply` reads them.
    #[command(alias = "key")]
    Keys {
        #[command(flatten)]
        strict: Strict,
    },
    /// Show functions: their stages, the sites that use them, and their calls and failures.
    #[command(alias = "function")]
    Functions {
        /// Show only this one.
        name: Option<String>,
    },
    /// List the resources of all kinds: their versions, and who changed them when.
    Resources,
    #[command(flatten)]
    Kind(PerKind<resources::Filter>),
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Toml,
    Json,
}

#[derive(clap::Args)]
struct Sites {
    /// Show only this one.
    name: Option<DistributionName>,
    /// Show all keys, also those with their default. JSON always has them.
    #[arg(long)]
    all: bool,
    /// Show the values of `custom_headers`, which may be passwords.
    #[arg(long)]
    secrets: bool,
    /// Show all keys in this format. Unlike with --json, JSON is indented.
    #[arg(short, long, value_enum, value_name = "FORMAT")]
    output: Option<Format>,
    #[command(flatten)]
    strict: Strict,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    match arguments.what {
        What::Sites(given) => sites(given, Spelling::Site, globals).await,
        What::Distributions(given) => sites(given, Spelling::Distribution, globals).await,
        What::Certificates { name } => certificates::run(name, globals).await,
        What::Keys { strict } => keys(&strict, globals).await,
        What::Functions { name } => functions::run(name, globals).await,
        What::Resources => resources::all(globals).await,
        What::Kind(PerKind(kind, filter)) => resources::of_kind(kind, filter, globals).await,
    }
}

/// Standard output is what `apply` and the API read back, so warnings go to standard error even
/// with `--json`.
fn warn(found: &[String], strict: &Strict, globals: &Globals) -> anyhow::Result<()> {
    strict.check(found)?;
    match globals.json && !found.is_empty() {
        true => output::note(serde_json::json!({ "warnings": found })),
        false => warnings::print(found),
    }
    Ok(())
}

fn stored_warnings(site: &Distribution) -> impl Iterator<Item = String> {
    lint::inspect(site).into_iter().map(|warning| format!("{}: {warning}", site.name))
}

async fn keys(strict: &Strict, globals: &Globals) -> anyhow::Result<()> {
    let definitions: Definitions = globals.admin.get_documents("/v1/definitions", DEADLINE).await?;
    let found: Vec<_> = lint::definitions(&definitions).iter().map(ToString::to_string).collect();
    warn(&found, strict, globals)?;
    if globals.json {
        output::json(serde_json::to_string(&definitions)?);
    } else if definitions.is_empty() {
        output::note("no keys: docs/guides/access.md says how to restrict content");
    } else {
        let sections = definitions.documents().map(|one| print_all(&one, Spelling::Site));
        output::content(sections.collect::<Result<Vec<_>, _>>()?.join("\n"));
    }
    Ok(())
}

async fn sites(given: Sites, spelling: Spelling, globals: &Globals) -> anyhow::Result<()> {
    let Sites { name, all, secrets, output: format, strict } = given;
    ensure!(
        !globals.json || format != Some(Format::Toml),
        "--json and --output toml contradict each other: give only one"
    );
    let target = format!("/v1/distributions?secrets={secrets}");
    let Distributions { distributions: mut shown, warnings } =
        globals.admin.get_documents(&target, DEADLINE).await?;
    let name = name.as_ref().map(DistributionName::as_str);
    retain_named(&mut shown, Kind::Distribution, name, |it| it.name.as_str())?;
    let of_site = |site: &Distribution| -> Vec<String> {
        let recorded = warnings.get(site.name.as_str()).into_iter().flatten();
        stored_warnings(site).chain(recorded.map(|it| format!("{}: {it}", site.name))).collect()
    };
    let found: Vec<_> = shown.iter().flat_map(|one| of_site(one)).collect();
    warn(&found, &strict, globals)?;
    if format == Some(Format::Json) {
        output::json(serde_json::to_string_pretty(&shown)?);
        return Ok(());
    }
    if globals.json {
        output::json(serde_json::to_string(&shown)?);
        return Ok(());
    }
    if shown.is_empty() && format.is_none() {
        output::note("no sites: create one with shoal apply -f FILE");
        return Ok(());
    }
    if shown.is_empty() {
        output::line(if spelling == Spelling::Site { "site = []" } else { "distribution = []" });
    }
    let mut mesh = globals.admin.mesh(&globals.admin.get("/v1/status", DEADLINE).await?);
    if shown.iter().any(|it| it.orders_certificates()) {
        let has: Capabilities = globals.admin.get("/v1/capabilities", DEADLINE).await?;
        mesh.lacks_authority = !has.has_certificate_authority;
    }
    let section = |one: Document| match all || format.is_some() {
        true => print_all(&one, spelling),
        false => print(&one, spelling, &mesh),
    };
    let sections = shown.into_iter().map(Document::Distribution).map(section);
    output::content(sections.collect::<Result<Vec<_>, _>>()?.join("\n"));
    Ok(())
}

/// Keeps the one that is called `wanted`, or all if no name was given.
fn retain_named<T>(
    all: &mut Vec<T>,
    kind: Kind,
    wanted: Option<&str>,
    name: fn(&T) -> &str,
) -> anyhow::Result<()> {
    let Some(wanted) = wanted else { return Ok(()) };
    all.retain(|one| name(one) == wanted);
    ensure!(!all.is_empty(), "no {} is called {wanted}", kind.noun());
    Ok(())
}
