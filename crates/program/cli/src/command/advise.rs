//! `shoal advise`: which settings would let the caches answer more requests, and by how much.

mod shown;

use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::Duration;

use advice::{Change, Switch};
use anyhow::{bail, ensure};
use http::Method;
use manage::view::{
    AdviceReport, Advised, Distributions, DistributionsRequest, Resource, Resources,
};
use model::resource::Kind;
use model::{Distribution, DistributionName};
use serde_json::json;
use terminal::output::{self, BOLD, DIM, GOOD, paint};
use terminal::units::grouped;

use crate::client::{self, Globals, Identity, Retry};
use crate::command::explain;
use crate::command::get::changed_lines;

const DEADLINE: Duration = Duration::from_secs(30);

/// Show which settings would raise the hit ratio, and by how much.
///
/// Nodes keep a sample of recent requests, which is replayed under other settings. Only settings
/// that do not change what viewers get are tried. Each gain is in addition to those above it.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Apply the advice with these numbers in the list that was last shown, such as `1,3`, and print
    /// what changes.
    #[arg(long, value_name = "NUMBER", value_delimiter = ',')]
    apply: Vec<usize>,
    /// Only for this site. Give it with --apply too, since the numbers differ.
    #[arg(long, alias = "distribution", value_name = "NAME|DOMAIN")]
    site: Option<DistributionName>,
    #[command(flatten)]
    retry: Retry,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let is_key_unused = arguments.apply.is_empty() && arguments.retry.idempotency_key.is_some();
    ensure!(!is_key_unused, "--idempotency-key has no effect without --apply");
    let admin = &globals.admin;
    let site = arguments.site.as_ref();
    let query = site.map(|name| format!("?distribution={name}")).unwrap_or_default();
    let target = format!("/v1/advice{query}");
    let url = format!("{}{target}", admin.url());
    if !arguments.apply.is_empty() {
        // What is written must be whole.
        let all: Distributions =
            admin.get_documents("/v1/distributions?secrets=true", DEADLINE).await?;
        let known = resolved(all.distributions, globals).await?;
        return follow(&arguments, &shown::load(&url)?, known, globals).await;
    }
    let report: AdviceReport = admin.get_documents(&target, DEADLINE).await?;
    let Distributions { distributions, .. } =
        admin.get_documents("/v1/distributions", DEADLINE).await?;
    if let Err(error) = shown::save(&url, &report) {
        output::note(format!("--apply will not work, since the list is not saved: {error:#}"));
    }
    globals.show(&report, || Shown { report: &report, present: &distributions, site })
}

/// The sites with the values of the policies that they name.
async fn resolved(
    all: Vec<Arc<Distribution>>,
    globals: &Globals,
) -> anyhow::Result<Vec<Arc<Distribution>>> {
    if !all.iter().any(|one| one.names_policies()) {
        return Ok(all);
    }
    let mut policies = Vec::new();
    for kind in Kind::POLICIES {
        let found: Resources =
            globals.admin.get_documents(&format!("/v1/resources/{kind}"), DEADLINE).await?;
        for one in found.resources {
            policies.push(control::document_from_json(kind, one.document.unwrap_or_default())?);
        }
    }
    let find = |kind, name: &str| policies.iter().find(|it| (it.kind(), it.name()) == (kind, name));
    Ok(all.iter().map(|one| Arc::new(one.resolve(find))).collect())
}

/// Applies the advice with these numbers as one change of the mesh.
async fn follow(
    Arguments { apply: numbers, site, retry }: &Arguments,
    report: &AdviceReport,
    known: Vec<Arc<Distribution>>,
    globals: &Globals,
) -> anyhow::Result<()> {
    let command = site.as_ref().map_or("advise".to_owned(), |name| format!("advise {name}"));
    let identity = Identity::of(&(command, numbers))?;
    let mut writer = retry.writer(&globals.admin);
    if let Some(earlier) = writer.earlier(identity).await? {
        return globals.show(&json!({ "changes": {}, "receipt": earlier.answer }), || "");
    }
    let mut changed = known.clone();
    for number in model::sort::distinct(numbers.iter().copied()) {
        let advice = number.checked_sub(1).and_then(|at| report.advice.get(at));
        let Some(advice) = advice else {
            bail!("there is no advice {number}: shoal advise lists what there is");
        };
        if advice.settings.is_none() {
            let step = match advice.node_settings {
                Some(_) => "change [cache] in the file of each, and restart it",
                None => &advice.change,
            };
            bail!("advice {number} is for nodes: {step}");
        }
        if let Some((name, version)) = advice.distribution.as_ref().zip(advice.version) {
            let target = format!("/v1/resources/{}/{name}", Kind::Distribution);
            let present: Resource = globals.admin.get(&target, DEADLINE).await?;
            ensure!(
                present.version == version,
                "the site {name} has changed since advice {number} was shown: run `shoal advise` again"
            );
        }
        let details = || advice.details.clone();
        for one in &mut changed {
            let after = match control::from_json::<Switch>(details()) {
                Ok(switch) => switch.apply(one),
                Err(_) => control::from_json::<Change>(details())?.apply(one),
            };
            if let Some(after) = after {
                *one = Arc::new(after);
            }
        }
    }
    let mut lines = String::new();
    for (old, new) in known.iter().zip(&changed) {
        lines.push_str(&changed_lines(old, new)?);
    }
    let is_new = |(old, new): &(&Arc<Distribution>, &Arc<Distribution>)| old != new;
    let pairs = known.iter().zip(&changed).filter(is_new);
    let (known, distributions): (Vec<_>, Vec<_>) =
        pairs.map(|(old, new)| (old.clone(), new.as_ref().clone())).unzip();
    let (definitions, known_definitions) = Default::default();
    let request = DistributionsRequest { distributions, known, definitions, known_definitions };
    let change = client::Change::new(Method::POST, "/v1/distributions").json(&request)?;
    let written = writer.send(&change.identified_by(identity)).await?;
    match written.is_earlier {
        true => globals.show(&json!({ "changes": {}, "receipt": written.answer }), || "")?,
        false => globals.show(&written.answer, || Applied(&lines))?,
    }
    Ok(())
}

struct Shown<'a> {
    report: &'a AdviceReport,
    present: &'a [Arc<Distribution>],
    site: Option<&'a DistributionName>,
}

impl Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AdviceReport { requests, hit_ratio, advice, truncated, purges, silent } = self.report;
        let of = format!("of the last requests; {} were replayed", grouped(*requests as u64));
        writeln!(f, "hit ratio {} %  {}", hit_ratio.round(), paint(DIM, of))?;
        if advice.is_empty() && purges.is_empty() {
            writeln!(
                f,
                "{}",
                paint(GOOD, "No setting would raise the hit ratio by a percentage point.")
            )?;
        }
        let width = |of: fn(&Advised) -> &str| {
            advice.iter().map(|one| of(one).chars().count()).max().unwrap_or_default()
        };
        let [gains, paths] = [width(|one| &one.gain), width(|one| &one.paths)];
        let sites = width(|one| one.distribution.as_deref().unwrap_or_default());
        for (at, one) in advice.iter().enumerate() {
            let Advised { gain, paths: path, change, reason, .. } = one;
            let gain = paint(BOLD, format!("{gain:>gains$}"));
            let site = one.distribution.as_deref().unwrap_or_default();
            writeln!(
                f,
                "\n{}. {gain}  {site:<sites$}  {path:<paths$}  {change}  ({reason})",
                at + 1
            )?;
            write!(f, "{}", paint(DIM, lines(one, self.present)))?;
        }
        if *truncated {
            writeln!(f, "\nMore advice is not shown: follow this, then ask again.")?;
        }
        for purge in purges {
            let gain = paint(BOLD, format!("-{} purges", purge.saved));
            writeln!(f, "\n{gain}  {}  {}", purge.distribution, purge.advice)?;
        }
        if advice.iter().any(|one| one.settings.is_some()) {
            let site = self.site.map(|name| format!(" --site {name}")).unwrap_or_default();
            writeln!(f, "\nshoal advise{site} --apply 1 follows the first advice.")?;
        }
        explain::write_silent(f, silent)
    }
}

struct Applied<'a>(&'a str);

impl Display for Applied<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", paint(GOOD, "applied"))?;
        write!(f, "{}", indented(self.0))?;
        writeln!(f, "Write these lines into your site.toml too, or shoal apply undoes them.")
    }
}

/// The lines of the file to change, indented.
fn lines(advice: &Advised, present: &[Arc<Distribution>]) -> String {
    let text = match (&advice.settings, &advice.node_settings) {
        (Some(changed), _) => {
            let old = present.iter().find(|one| one.name == changed.name);
            old.and_then(|old| changed_lines(old, changed).ok()).unwrap_or_default()
        }
        (None, Some(node)) => {
            let memory = node
                .memory_mib
                .map(|mib| format!("[cache]   # of each node\nmemory_mib = {mib}\n"));
            let table = "[[cache.disk]]   # of the largest node; the others in proportion";
            let disk = node.disk_gib.map(|gib| format!("{table}\nsize_gib = {gib}\n"));
            memory.into_iter().chain(disk).collect()
        }
        (None, None) => String::new(),
    };
    indented(&text)
}

fn indented(text: &str) -> String {
    text.lines().map(|line| format!("      {line}\n")).collect()
}
