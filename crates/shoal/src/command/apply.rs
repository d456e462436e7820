//! `shoal apply`: creates or replaces the distributions in a file, as one change of the mesh.

pub(crate) mod site;
mod aliases;
mod authority;
mod contents;
mod definitions;
mod difference;
mod limits;
mod present;
mod spelling;
#[cfg(test)]
mod mistakes;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use http::Method;
use manage::view::Change;
use model::resource::Document;
use model::{Definitions, Distribution, DistributionName};
use serde::Serialize;
use serde_json::{Value, json};
use terminal::output::{DIM, paint};

use super::warnings::{self, Strict};
use crate::client::{self, Globals, Identity, Retry, Unfinished, Writer};
use definitions::Known;
use present::Present;
use site::Site;

const DEADLINE: Duration = Duration::from_secs(30);

/// Create or replace the distributions in a file: all of them, or none if one is wrong.
///
/// Prints what changes, and warns of settings that have no effect. What is not in the file stays
/// as it is.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// TOML file with [[distribution]] tables; `-` reads standard input. cluster/site.toml has
    /// every key.
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
    /// Only look for mistakes in the file, without a mesh. The exit status is 0 if there are none.
    #[arg(long, conflicts_with_all = ["dry_run", "idempotency_key"])]
    check: bool,
    /// Show what would change, but write nothing.
    #[arg(long, conflicts_with = "idempotency_key")]
    dry_run: bool,
    #[command(flatten)]
    strict: Strict,
    #[command(flatten)]
    retry: Retry,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let site = Site::read(&arguments.file)?;
    let identity = Identity::of(&(&site.distribution, &site.definitions))?;
    let mut warnings = site.warnings_in(&arguments.file);
    arguments.strict.check(&warnings)?;
    if arguments.check {
        return checked(&site, &warnings, globals);
    }
    let authority = site.acme.as_ref().map(|acme| acme.request(&arguments.file)).transpose()?;
    let mut writer = arguments.retry.writer(&globals.admin);
    let defined = Known::read(&site, &globals.admin).await?;
    let Site { distribution: mut sites, mut definitions, .. } = site;
    let present = present::read(&sites, globals).await?;
    let known = &present.known;
    for site in &mut sites {
        let completed = site.complete_from(known.get(&site.name).map(|known| &**known));
        completed.with_context(|| format!("{}: {}", arguments.file.display(), site.name))?;
    }
    let mut report = Report::of(&present, &sites, arguments.dry_run)?;
    for one in &definitions {
        report.add_definition(one, defined.documents.get(&one.key()))?;
    }
    warnings.extend(limits::warnings(&sites, globals).await?);
    arguments.strict.check(&warnings)?;
    if !globals.json {
        warnings::print(&warnings);
    }
    report.warnings = warnings;
    definitions.retain(|one| defined.documents.get(&one.key()) != Some(one));
    let differs = |one: &Distribution| known.get(&one.name).is_none_or(|known| **known != *one);
    let distributions: Vec<_> = sites.into_iter().filter(differs).collect();
    if writer.earlier(identity).await?.is_some() {
        report.leave_unchanged();
    } else if !distributions.is_empty() || !definitions.is_empty() {
        let request = defined.request(&definitions, distributions, &present)?;
        if write(&request, identity, &arguments, &mut writer, globals).await? {
            report.leave_unchanged();
        }
    }
    if let Some(request) = authority {
        let change = authority::apply(&request, arguments.dry_run, &mut writer, globals).await;
        let change = change.map_err(|error| writer.failed(error))?;
        report.authority = Some((request.authority.directory, change));
    }
    globals.show(&report, || &report)
}

/// Prints the result of `--check`.
fn checked(site: &Site, warnings: &[String], globals: &Globals) -> anyhow::Result<()> {
    let names = site.distribution_names();
    let mut result = json!({ "good": names });
    let mut found = "no mistakes";
    if !warnings.is_empty() {
        (result["warnings"], found) = (json!(warnings), "warnings, but no errors");
    }
    if !globals.json {
        warnings::print(warnings);
    }
    let checked = if names.is_empty() { "the file".to_owned() } else { names.join(", ") };
    globals.show(&result, || format!("{found} found in {checked}\n"))
}

/// Sends the distributions and definitions. Returns whether an earlier run has written them.
async fn write(
    (path, request): &(&str, Value),
    identity: Identity,
    arguments: &Arguments,
    writer: &mut Writer<'_>,
    globals: &Globals,
) -> anyhow::Result<bool> {
    let written = if arguments.dry_run {
        let (target, body) = (format!("{path}?dry_run=true"), serde_json::to_vec(request)?);
        globals.admin.expect(Method::POST, &target, body.into(), DEADLINE).await.map(|_| false)
    } else {
        let change = client::Change::new(Method::POST, path).json(request)?;
        writer.send(&change.identified_by(identity)).await.map(|written| written.is_earlier)
    };
    written.map_err(|error| match error.is::<Unfinished>() {
        true => error,
        false => error.context(format!("{}: nothing was written", arguments.file.display())),
    })
}

/// What the file changes, and what it leaves alone.
#[derive(Default, Serialize)]
struct Report {
    /// The certificate authority, by its directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    authority: Option<(String, Change)>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    definitions: BTreeMap<String, Change>,
    /// What changes in each of the named policies.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    differences: BTreeMap<String, Vec<String>>,
    distributions: BTreeMap<DistributionName, Changed>,
    /// Those that are not in the file.
    others: Vec<DistributionName>,
    /// Their number: the text names only the first.
    #[serde(skip)]
    others_total: usize,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    dry_run: bool,
}

#[derive(Serialize)]
struct Changed {
    change: Change,
    differences: Vec<String>,
}

impl Report {
    fn of(present: &Present, sites: &[Distribution], dry_run: bool) -> anyhow::Result<Report> {
        let changed = |one: &Distribution| {
            let (change, differences) = match present.known.get(&one.name) {
                None => (Change::Created, Vec::new()),
                Some(old) if **old == *one => (Change::Unchanged, Vec::new()),
                Some(old) => (Change::Changed, difference::shown(old, one)?),
            };
            Ok((one.name.clone(), Changed { change, differences }))
        };
        let distributions: BTreeMap<_, _> =
            sites.iter().map(changed).collect::<anyhow::Result<_>>()?;
        let (others, others_total) = (present.others.clone(), present.others_total);
        Ok(Report { distributions, others, others_total, dry_run, ..Report::default() })
    }

    fn add_definition(&mut self, new: &Document, old: Option<&Document>) -> anyhow::Result<()> {
        let name = new.key().to_string();
        let change = match old {
            None => Change::Created,
            Some(old) if old == new => Change::Unchanged,
            Some(_) if Definitions::KINDS.contains(&new.kind()) => Change::Changed,
            Some(old) => {
                self.differences.insert(name.clone(), difference::between(old, new)?);
                Change::Changed
            }
        };
        self.definitions.insert(name, change);
        Ok(())
    }

    /// For a retry that writes nothing, whatever others have changed since the first attempt.
    fn leave_unchanged(&mut self) {
        self.definitions.values_mut().for_each(|change| *change = Change::Unchanged);
        self.differences.clear();
        for changed in self.distributions.values_mut() {
            *changed = Changed { change: Change::Unchanged, differences: Vec::new() };
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |change: &Change| match change {
            Change::Created => "created",
            Change::Changed => "changed",
            Change::Unchanged => "unchanged",
            Change::Deleted => "deleted",
        };
        if let Some((directory, change)) = &self.authority {
            writeln!(f, "certificate authority {directory} {}", word(change))?;
        }
        for (definition, change) in &self.definitions {
            writeln!(f, "{definition} {}", word(change))?;
            let mut differences = self.differences.get(definition).into_iter().flatten();
            differences.try_for_each(|difference| writeln!(f, "  {difference}"))?;
        }
        for (name, Changed { change, differences }) in &self.distributions {
            writeln!(f, "distribution {name} {}", word(change))?;
            differences.iter().try_for_each(|difference| writeln!(f, "  {difference}"))?;
        }
        if !self.others.is_empty() {
            let names: Vec<&str> = self.others.iter().map(DistributionName::as_str).collect();
            let mut text = format!("not in the file, and left as they are: {}", names.join(", "));
            if self.others_total > names.len() {
                text += &format!(" and {} more", self.others_total - names.len());
            }
            writeln!(f, "{}", paint(DIM, text))?;
        }
        match self.dry_run {
            true => writeln!(f, "dry run: nothing was written"),
            false => Ok(()),
        }
    }
}
