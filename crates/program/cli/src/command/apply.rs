//! `shoal apply`: creates or replaces the distributions in files, as one change of the mesh.

mod authority;
mod definitions;
mod dns;
mod files;
mod guards;
mod https;
mod inherited;
mod limits;
mod mesh;
mod present;
mod prune;
mod report;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use futures_util::future::LocalBoxFuture;
use http::Method;
use manage::view::{Candidate, Change, ResourcesRequest};
use model::Distribution;
use model::resource::Key;
use serde_json::{Value, json};
use sitefile::Site;
use terminal::output;

use super::certificate_orders::{self, DefaultAuthority};
use super::staged::Staged;
use super::warnings::{self, Strict};
use crate::client::{
    self, Globals, Identity, LARGE_TIMEOUT, Retry, Unfinished, Writer, Written, from_value,
};
use definitions::Known;
use files::Files;
use prune::Pruned;
use report::Report;

const DEADLINE: Duration = Duration::from_secs(30);
/// With `--exit-code`. 1 and 2 are failures.
const WOULD_CHANGE: u8 = 3;
const OLD_CONTENT: &str = "serve old content";

/// Create or replace the sites in files: all of them, or none if one is wrong.
///
/// Prints what changes and which copies that purges, and warns of settings that have no effect. What is not in the files stays
/// as it is, unless --prune is given. For a site with https = true, it waits for the certificates, and
/// exits with 2 if one cannot be ordered. For a site with `dns`, it shows the records that would be
/// replaced, and exits with 2 unless you agree.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// TOML file with [[site]] tables, or a directory with *.toml files at any depth; `-` reads
    /// standard input. cluster/site.toml is an example.
    #[arg(value_name = "FILE", required_unless_present = "file")]
    paths: Vec<PathBuf>,
    /// The same as a flag; may be repeated.
    #[arg(short, long, value_name = "FILE", num_args = 1..)]
    file: Vec<PathBuf>,
    /// Only look for mistakes in the files, without a mesh and without their secrets. The exit status
    /// is 0 if there are none.
    #[arg(long, conflicts_with_all = ["dry_run", "idempotency_key", "prune", "purge"])]
    #[arg(conflicts_with = "staged")]
    check: bool,
    /// Show what would change, but write nothing.
    #[arg(long, conflicts_with_all = ["idempotency_key", "staged"])]
    dry_run: bool,
    /// With --dry-run: exit with 3 if anything would change.
    #[arg(long, requires = "dry_run")]
    exit_code: bool,
    /// Delete the sites, keys and policies that are not in the files. On a terminal it asks
    /// first.
    #[arg(long, conflicts_with = "rollout")]
    prune: bool,
    /// Do not ask before pruning, before removing a guard that was set in the console, or before a
    /// behavior inherits a guard that it did not have.
    #[arg(long, short)]
    yes: bool,
    /// Purge everything, or this path, of each site that changes, in the same step; may be
    /// repeated.
    #[arg(long, value_name = "PATH", num_args = 0..=1, default_missing_value = "/*")]
    #[arg(conflicts_with = "staged")]
    purge: Vec<String>,
    /// Agree that the DNS records are replaced for which an earlier run has printed this code.
    #[arg(long, value_name = "CODE", conflicts_with_all = ["check", "dry_run", "staged"])]
    replace_records: Option<String>,
    #[command(flatten)]
    authority: DefaultAuthority,
    #[command(flatten)]
    strict: Strict,
    #[command(flatten)]
    retry: Retry,
    #[command(flatten)]
    staged: Staged,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<ExitCode> {
    let files = Files::read(&[&arguments.paths[..], &arguments.file].concat(), !arguments.check)?;
    arguments.strict.check(&files.warnings)?;
    if arguments.check {
        return checked(&files.site, &files.warnings, globals).map(|()| ExitCode::SUCCESS);
    }
    let domains = https::domains(&files.site);
    let dns_domains = dns::domains(&files.site.distribution, &files.site.definitions);
    anyhow::ensure!(
        arguments.replace_records.is_none() || dns_domains.is_some(),
        "--replace-records has no effect, since no site in the files has `dns`"
    );
    let authority = match files.authority()? {
        None if !domains.is_empty() => https::authority(&arguments.authority, globals).await?,
        given => given,
    };
    let domains = https::added(domains, globals).await?;
    let mut writer = arguments.retry.writer(&globals.admin);
    if let Some(request) = authority.as_ref().filter(|_| arguments.staged.is_wanted()) {
        anyhow::ensure!(
            authority::apply(request, true, &mut writer, globals).await? == Change::Unchanged,
            "[acme] has no stages and no rehearsal: apply its change first, by itself"
        );
    }
    let authority = authority.filter(|_| !arguments.staged.is_wanted());
    let mut report = apply(files, authority.is_some(), &arguments, &mut writer, globals).await?;
    if let Some(request) = authority {
        let change = authority::apply(&request, arguments.dry_run, &mut writer, globals).await;
        let change = change.map_err(|error| writer.failed(error))?;
        report.authority = Some((request.authority.directory, change));
    }
    let follow_up = async {
        let new = match dns_domains {
            None => None,
            Some(domains) => {
                dns::take_over(domains, arguments.replace_records.as_deref(), globals).await?
            }
        };
        if !domains.is_empty() {
            certificate_orders::wait(&domains, &globals.admin, globals.json).await?;
        }
        if let Some(new) = new {
            dns::wait_until_served(&new, globals).await;
        }
        Ok(())
    };
    if arguments.dry_run || report.staged.is_some() {
        globals.show(&report, || &report)?;
    } else if !show_and_finish(&report, Box::pin(follow_up), globals).await? {
        return Ok(ExitCode::from(2));
    }
    if let Some(staged) = &report.staged {
        return Ok(staged.exit_code().into());
    }
    Ok(if arguments.exit_code && report.has_changes() { WOULD_CHANGE } else { 0 }.into())
}

/// Prints the report, and runs what follows the write. Returns whether that has succeeded.
async fn show_and_finish(
    report: &Report,
    follow_up: LocalBoxFuture<'_, anyhow::Result<()>>,
    globals: &Globals,
) -> anyhow::Result<bool> {
    if !globals.json {
        output::text(report);
    }
    let finished = follow_up.await;
    let mut json = serde_json::to_value(report)?;
    match &finished {
        Err(error) if globals.json => {
            json["error"] = format!("{error:#}").into();
            json["code"] = "partly-applied".into();
        }
        Err(error) => output::error(&anyhow::anyhow!("the files are applied, but {error:#}")),
        Ok(()) => {}
    }
    if globals.json {
        output::json(json);
    }
    Ok(finished.is_ok())
}

/// Compares the sites and definitions with the mesh's, and writes those that differ.
async fn apply(
    mut files: Files,
    sets_authority: bool,
    arguments: &Arguments,
    writer: &mut Writer<'_>,
    globals: &Globals,
) -> anyhow::Result<Report> {
    let Arguments { dry_run, prune, purge, staged, .. } = arguments;
    let identity =
        Identity::of(&(&files.site.distribution, &files.site.definitions, prune, purge))?;
    let needs_versions = *prune || !purge.is_empty() || staged.is_wanted();
    let defined = Known::read(&files.site, needs_versions, &globals.admin).await?;
    let pruned =
        if *prune { Pruned::read(&files.site, &globals.admin).await? } else { Pruned::default() };
    let Site { distribution: mut sites, mut definitions, expansions, .. } =
        std::mem::take(&mut files.site);
    let present = present::read(&sites, globals).await?;
    let known = &present.known;
    let status = globals.admin.get("/v1/status", DEADLINE).await?;
    let mesh = globals.admin.mesh(&status);
    for (site, expansion) in sites.iter_mut().zip(&expansions) {
        present.resolve_references(site, &globals.admin).await?;
        let stored = known.get(&site.name).map(|known| &**known);
        let completed =
            site.complete_from(stored).and_then(|()| expansion.settle(site, stored, &mesh));
        completed.with_context(|| {
            format!("{}: {}", files.source_of(&Key::from(&site.name)), site.name)
        })?;
        present::hide_known_keys(site, stored, &status);
    }
    inherited::check_policies(&sites, &expansions, &definitions, &globals.admin).await?;
    let closed = inherited::closed_paths(&sites, &expansions, &present);
    let mut report = Report::of(&present, &sites, *dry_run);
    definitions
        .iter()
        .for_each(|one| report.add_definition(one, defined.documents.get(&one.key())));
    report.add_pruned(&pruned);
    let of_mesh = mesh::warnings(&sites, &definitions, sets_authority, globals).await?;
    report.warnings = [files.warnings, limits::warnings(&sites, &status), of_mesh].concat();
    arguments.strict.check(&report.warnings)?;
    if !globals.json {
        warnings::print(&report.warnings);
    }
    definitions.retain(|one| defined.documents.get(&one.key()) != Some(one));
    let differs = |one: &Distribution| known.get(&one.name).is_none_or(|known| **known != *one);
    let distributions: Vec<_> = sites.into_iter().filter(differs).collect();
    if !globals.json {
        note_stale_if_error(&distributions);
    }
    let (sites, others) = ((&*distributions, &present), (&*definitions, &defined));
    guards::confirm(sites, others, &pruned, arguments, &globals.admin).await?;
    inherited::confirm(&closed, arguments)?;
    if writer.earlier(identity).await?.is_some() {
        report.leave_unchanged();
        if !purge.is_empty() {
            writer.fence_earlier(identity, OLD_CONTENT).await?;
        }
    } else if report.has_changes() && staged.is_wanted() {
        let (_, request) =
            defined.request(&definitions, distributions, &present, (&pruned, &[]))?;
        let ResourcesRequest { changes, .. } = from_value(&request)?;
        let candidate = Candidate { changes, ..Candidate::default() };
        report.staged = Some(staged.run(candidate, writer, globals).await?);
    } else if report.has_changes() {
        if !dry_run {
            pruned.confirm(arguments.yes)?;
        }
        let request = defined.request(&definitions, distributions, &present, (&pruned, purge))?;
        let written = write(&request, identity, arguments, writer, globals).await;
        let written = written.map_err(|error| match error.is::<Unfinished>() {
            true => error,
            false => error.context(format!("{}: nothing was written", files.name)),
        })?;
        match written.is_earlier {
            true => report.leave_unchanged(),
            false => {
                // The answers of both routes have these keys, unless they are empty.
                report.purged = from_value(&written.answer["purged"]).unwrap_or_default();
                report.outdated = from_value(&written.answer["outdated"]).unwrap_or_default();
            }
        }
    } else if !purge.is_empty() {
        output::note("no site changes, so nothing is purged");
    }
    Ok(report)
}

/// Points to `when_fenced` if a site that changes wants its copies served while the origin fails.
fn note_stale_if_error(sites: &[Distribution]) {
    let is_affected = |site: &&Distribution| {
        site.purging.when_fenced == model::WhenFenced::Revalidate
            && site.behaviors().any(|(_, it)| it.cache_policy.stale_if_error_seconds > 0)
    };
    if let Some(site) = sites.iter().find(is_affected) {
        output::note(format!(
            "{}: stale_if_error_seconds only holds while the mesh has a quorum. To serve copies \
             without one too, set purging.when_fenced = \"stale-if-error\"; purges then wait for \
             stopped nodes",
            site.name
        ));
    }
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

/// Sends the request, or has it checked in a dry run.
async fn write(
    (path, request): &(&str, Value),
    identity: Identity,
    arguments: &Arguments,
    writer: &mut Writer<'_>,
    globals: &Globals,
) -> anyhow::Result<Written> {
    if arguments.dry_run {
        let target = format!("{path}?dry_run=true");
        let answer = globals.admin.post(&target, request, LARGE_TIMEOUT).await?;
        return Ok(Written { answer, is_earlier: false });
    }
    let change = client::Change::new(Method::POST, path).json(request)?.identified_by(identity);
    match arguments.purge.is_empty() {
        true => writer.send(&change).await,
        false => writer.send_fenced(&change, OLD_CONTENT).await,
    }
}
