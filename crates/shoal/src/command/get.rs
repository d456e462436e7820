//! `shoal get`: prints distributions and keys in the format that `shoal apply` reads, and the state
//! of certificates.

mod brief;
mod certificates;
mod changed;
mod functions;

use std::time::Duration;

use anyhow::{bail, ensure};
use clap::{Subcommand, ValueEnum};
use manage::view::Distributions;
use model::{Definitions, Distribution, DistributionName};
use terminal::output;
use toml::{Table, Value};

use super::warnings::{self, Strict};
use crate::client::Globals;
use crate::command::apply::definitions;

pub(super) use changed::changed_lines;

const DEADLINE: Duration = Duration::from_secs(10);

/// Show distributions, keys, functions or certificates.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Show all distributions, or one, as `shoal apply` reads them.
    #[command(alias = "distribution")]
    Distributions {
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
    },
    /// Show the certificates that the mesh distributes: until when they are valid, and which nodes
    /// lack them.
    #[command(alias = "certificate")]
    Certificates,
    /// Show public keys, key groups and field-level encryption, as `shoal apply` reads them.
    #[command(alias = "key")]
    Keys {
        #[command(flatten)]
        strict: Strict,
    },
    /// Show functions: their stages, who uses them, and what became of their calls.
    #[command(alias = "function")]
    Functions,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Toml,
    Json,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    match arguments.what {
        What::Distributions { name, all, secrets, output, strict } => {
            ensure!(
                !globals.json || output != Some(Format::Toml),
                "--json and --output toml contradict each other: give only one"
            );
            let target = format!("/v1/distributions?secrets={secrets}");
            distributions(name.as_ref(), all, output, &target, &strict, globals).await
        }
        What::Certificates => certificates::run(globals).await,
        What::Keys { strict } => keys(&strict, globals).await,
        What::Functions => functions::run(globals).await,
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
    let definitions = definitions::read(globals).await?;
    let found: Vec<_> = lint::definitions(&definitions).iter().map(ToString::to_string).collect();
    warn(&found, strict, globals)?;
    if globals.json {
        output::line(serde_json::to_string(&definitions)?);
    } else if definitions.is_empty() {
        output::note("no keys: docs/guides/access.md says how to restrict content");
    } else {
        let Definitions { public_keys, key_groups, field_level_encryption, .. } = definitions;
        let tables = [
            ("public_key", Value::try_from(public_keys)?),
            ("key_group", Value::try_from(key_groups)?),
            ("field_level_encryption", Value::try_from(field_level_encryption)?),
            ("real_time_log_config", Value::try_from(definitions.real_time_log_configs)?),
        ];
        let has_some =
            |table: &(&str, Value)| table.1.as_array().is_some_and(|all| !all.is_empty());
        let tables = tables.into_iter().filter(has_some);
        let file = Table::from_iter(tables.map(|(key, tables)| (key.to_owned(), tables)));
        output::text(toml::to_string(&file)?);
    }
    Ok(())
}

async fn distributions(
    name: Option<&DistributionName>,
    all: bool,
    format: Option<Format>,
    target: &str,
    strict: &Strict,
    globals: &Globals,
) -> anyhow::Result<()> {
    let Distributions { distributions: mut shown } = globals.admin.get(target, DEADLINE).await?;
    shown.retain(|one| name.is_none_or(|name| one.name == *name));
    match name {
        Some(name) if shown.is_empty() => bail!("no distribution is called {name}"),
        Some(_) | None => {}
    }
    let found: Vec<_> = shown.iter().flat_map(|one| stored_warnings(one)).collect();
    warn(&found, strict, globals)?;
    if format == Some(Format::Json) {
        output::line(serde_json::to_string_pretty(&shown)?);
        return Ok(());
    }
    if globals.json {
        output::line(serde_json::to_string(&shown)?);
        return Ok(());
    }
    if shown.is_empty() && format.is_none() {
        output::note("no distributions: create one with shoal apply -f FILE");
        return Ok(());
    }
    let form = |one: &Distribution| match all || format.is_some() {
        true => Ok(Value::try_from(one)?),
        false => brief::brief(one),
    };
    let tables = shown.iter().map(|one| form(one)).collect::<anyhow::Result<Vec<Value>>>()?;
    output::text(file(tables)?);
    Ok(())
}

/// The file with these distributions.
fn file(tables: Vec<Value>) -> anyhow::Result<String> {
    let file = Table::from_iter([("distribution".to_owned(), Value::Array(tables))]);
    Ok(toml::to_string(&file)?)
}
