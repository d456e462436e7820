//! `shoal dns`: the records that the mesh keeps at DNS providers.

use std::time::Duration;

use clap::Subcommand;
use manage::view::{DnsRestore, DnsStatus, DomainRecords};
use model::Host;
use model::dns::{DelegationReport, DelegationState, DnsRecord, DomainReport, DomainState};
use terminal::output::{BAD, BOLD, DIM, GOOD, inline, paint};

use crate::client::Globals;

pub(super) const TIMEOUT: Duration = Duration::from_secs(30);
const RESTORE_TIMEOUT: Duration = Duration::from_secs(90);
/// Domains that `shoal status` lists.
const SUMMARY_MAX: usize = 5;

/// Show the records at DNS providers, or put earlier ones back.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Show the wanted addresses of each domain, and those that its name servers give.
    Status,
    /// Put the records back that the mesh has replaced. First remove `dns` from the site.
    Restore {
        /// The domain.
        #[arg(value_parser = Host::parse)]
        domain: Host,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    match arguments.what {
        What::Status => {
            let status: DnsStatus = globals.admin.get("/v1/dns?check=true", TIMEOUT).await?;
            globals.show(&status, || match &status.records.domains[..] {
                [] => "no site has the key `dns`, which names a [[dns_provider]]\n".to_owned(),
                domains => {
                    let zone = status.delegation.iter().map(|it| delegation(it) + "\n");
                    Vec::from_iter(zone.chain(domains.iter().map(details))).join("\n")
                }
            })
        }
        What::Restore { domain } => {
            let request = DnsRestore { domain };
            let done: DomainRecords =
                globals.admin.post("/v1/dns/restore", &request, RESTORE_TIMEOUT).await?;
            globals.show(&done, || format!("{} has {} again\n", done.domain, list(&done.records)))
        }
    }
}

/// A line for each of the first domains, those that differ first. A mesh without a leader has none.
pub(super) async fn summary(globals: &Globals) -> String {
    let status: DnsStatus =
        globals.admin.get("/v1/dns", Duration::from_secs(2)).await.unwrap_or_default();
    let mut domains = status.records.domains;
    domains.retain(|it| !it.site.is_empty());
    domains.sort_by_key(|it| it.state == DomainState::InSync);
    let mut text =
        String::from_iter(status.delegation.iter().map(|it| format!("DNS: {}\n", delegation(it))));
    for domain in domains.iter().take(SUMMARY_MAX) {
        text += &format!("DNS {}: {}", domain.domain, state(domain));
        text += &match domain.state {
            DomainState::InSync => format!(" with {}\n", values(&domain.wanted)),
            _ => {
                let served = domain.name_servers.iter().flat_map(|it| it.values.iter().cloned());
                let served = values(&model::sort::distinct(served));
                format!("; wanted {}; name servers give {served}\n", values(&domain.wanted))
            }
        };
    }
    if domains.len() > SUMMARY_MAX {
        text += &format!("DNS: `shoal dns status` shows all {} domains\n", domains.len());
    }
    text
}

/// One sentence about the delegated zone.
pub(super) fn delegation(report: &DelegationReport) -> String {
    let DelegationReport { zone, reason, name_servers, .. } = report;
    let reason = reason.as_ref().map(|it| format!(": {}", inline(it))).unwrap_or_default();
    match report.state {
        DelegationState::Ready => format!("{zone} is delegated to {}", values(name_servers)),
        DelegationState::Starting => format!("the delegation of {zone} is starting"),
        DelegationState::Blocked => format!("no domain becomes a CNAME into {zone}{reason}"),
        DelegationState::Ending => format!("the delegation of {zone} is ending{reason}"),
    }
}

fn details(report: &DomainReport) -> String {
    let DomainReport { domain, site, provider, wanted, records, replaced, .. } = report;
    let owner = if site.is_empty() { "delegation".to_owned() } else { format!("site {site}") };
    let about = paint(DIM, format!("{owner}, provider {provider}"));
    let mut lines = vec![format!("{}   {}   {about}", paint(BOLD, domain), state(report))];
    lines.extend(report.reason.iter().map(|reason| format!("  {}", inline(reason))));
    let mut rows = vec![("wanted", values(wanted))];
    if report.state != DomainState::InSync {
        rows.push(("provider", list(records)));
    }
    for server in &report.name_servers {
        rows.push((
            &server.server,
            server.error.as_ref().map_or_else(|| values(&server.values), inline),
        ));
    }
    rows.extend((!replaced.is_empty()).then(|| ("replaced", list(replaced))));
    let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or_default();
    lines.extend(rows.iter().map(|(name, text)| format!("  {:width$}  {text}", inline(name))));
    lines.extend(report.notes.iter().map(|note| format!("  {}", paint(DIM, note))));
    lines.join("\n") + "\n"
}

fn state(domain: &DomainReport) -> String {
    let word = match domain.state {
        DomainState::InSync => return paint(GOOD, "in sync"),
        DomainState::Waiting => "waiting",
        DomainState::Propagating => "propagating",
        DomainState::Held => "held",
        DomainState::Foreign => "foreign records",
        DomainState::Failed => "failed",
    };
    paint(if domain.is_problem { BAD } else { DIM }, word)
}

fn values(all: &[String]) -> String {
    if all.is_empty() { "none".to_owned() } else { inline(all.join(", ")) }
}

pub(super) fn list(records: &[DnsRecord]) -> String {
    values(&Vec::from_iter(records.iter().map(DnsRecord::to_string)))
}
