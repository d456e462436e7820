//! `shoal apply`: creates or replaces the distributions in a file, as one change of the mesh.

pub(crate) mod site;
mod authority;
mod contents;
pub(crate) mod definitions;
mod difference;
mod limits;
mod signed;
#[cfg(test)]
mod mistakes;

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use admin::view::{Change, Distributions, DistributionsRequest};
use anyhow::Context;
use bytes::Bytes;
use http::Method;
use local::output::{BAD, DIM, paint};
use model::{Definitions, Distribution, DistributionName};
use serde::Serialize;
use serde_json::json;

use crate::client::Globals;
use site::Site;

const DEADLINE: Duration = Duration::from_secs(30);

/// Create or replace the distributions in a file: all of them, or none if one is wrong.
///
/// Prints what changes. What is not in the file stays as it is.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// TOML file with [[distribution]] tables; `-` reads standard input. cluster/site.toml has
    /// every key.
    #[arg(short, long, value_name = "FILE")]
    file: PathBuf,
    /// Only look for mistakes in the file, without a mesh. The exit status is 0 if there are none.
    #[arg(long, conflicts_with = "dry_run")]
    check: bool,
    /// Show what would change, but write nothing.
    #[arg(long)]
    dry_run: bool,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let site = Site::read(&arguments.file)?;
    let definitions = site.definitions();
    let Site { acme, distribution: mut sites, .. } = site;
    if arguments.check {
        let names: Vec<&str> = sites.iter().map(|one| one.name.as_str()).collect();
        let text = || format!("no mistakes found in {}\n", names.join(", "));
        globals.show(&json!({ "good": names }), text)?;
        return Ok(ExitCode::SUCCESS);
    }
    let admin = &globals.admin;
    let target = "/v1/distributions?secrets=true";
    let answer = admin.expect(Method::GET, target, Bytes::new(), DEADLINE).await?;
    let Distributions { distributions: known } = admin.read(&answer)?;
    for site in &mut sites {
        let present = known.iter().find(|known| known.name == site.name);
        let completed = site.complete_from(present.map(|present| &**present));
        completed.with_context(|| format!("{}: {}", arguments.file.display(), site.name))?;
    }
    let known_definitions = definitions::read(globals).await?;
    let mut report = Report::of(&known, &sites, arguments.dry_run)?;
    report.definitions = definitions::changes(&definitions, &known_definitions);
    report.warnings = limits::warnings(&sites, globals).await?;
    report.warnings.extend(sites.iter().flat_map(signed::warnings));
    let is_new = |change: &Change| *change != Change::Unchanged;
    let is_defined_anew = report.definitions.values().any(is_new);
    let differs = |one: &Distribution| !known.iter().any(|known| **known == *one);
    let distributions: Vec<_> = sites.into_iter().filter(differs).collect();
    if !distributions.is_empty() || is_defined_anew {
        let is_replaced =
            |known: &Arc<Distribution>| distributions.iter().any(|one| one.name == known.name);
        let known = known.into_iter().filter(is_replaced).collect();
        let definitions = if is_defined_anew { definitions } else { Definitions::default() };
        let request = DistributionsRequest { known, distributions, definitions, known_definitions };
        let body = serde_json::to_vec(&request)?;
        let target = format!("/v1/distributions?dry_run={}", arguments.dry_run);
        let written = admin.expect(Method::POST, &target, body.into(), DEADLINE).await;
        let unwritten = || format!("{}: nothing was written", arguments.file.display());
        written.with_context(unwritten)?;
    }
    if let Some(acme) = acme {
        let is_dry = arguments.dry_run;
        let change = authority::apply(&acme, &arguments.file, is_dry, globals).await?;
        report.authority = Some((acme.directory, change));
    }
    globals.show(&report, || &report)?;
    Ok(ExitCode::SUCCESS)
}

/// What the file changes, and what it leaves alone.
#[derive(Serialize)]
struct Report {
    /// The certificate authority, by its directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    authority: Option<(String, Change)>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    definitions: BTreeMap<String, Change>,
    distributions: BTreeMap<DistributionName, Changed>,
    /// Those that are not in the file.
    others: Vec<DistributionName>,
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
    fn of(
        known: &[Arc<Distribution>],
        sites: &[Distribution],
        dry_run: bool,
    ) -> anyhow::Result<Report> {
        let changed = |one: &Distribution| {
            let (change, differences) = match known.iter().find(|known| known.name == one.name) {
                None => (Change::Created, Vec::new()),
                Some(old) if **old == *one => (Change::Unchanged, Vec::new()),
                Some(old) => (Change::Changed, difference::shown(old, one)?),
            };
            Ok((one.name.clone(), Changed { change, differences }))
        };
        let distributions: BTreeMap<_, _> =
            sites.iter().map(changed).collect::<anyhow::Result<_>>()?;
        let names = known.iter().map(|known| known.name.clone());
        let others = names.filter(|name| !distributions.contains_key(name)).collect();
        let (definitions, warnings) = Default::default();
        Ok(Report { authority: None, definitions, distributions, others, warnings, dry_run })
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
        }
        for (name, Changed { change, differences }) in &self.distributions {
            writeln!(f, "distribution {name} {}", word(change))?;
            differences.iter().try_for_each(|difference| writeln!(f, "  {difference}"))?;
        }
        if !self.others.is_empty() {
            let names: Vec<&str> = self.others.iter().map(DistributionName::as_str).collect();
            let text = format!("not in the file, and left as they are: {}", names.join(", "));
            writeln!(f, "{}", paint(DIM, text))?;
        }
        self.warnings.iter().try_for_each(|warning| writeln!(f, "{}", paint(BAD, warning)))?;
        match self.dry_run {
            true => writeln!(f, "dry run: nothing was written"),
            false => Ok(()),
        }
    }
}
