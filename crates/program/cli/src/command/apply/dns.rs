//! What `dns = "NAME"` asks of `shoal apply`: it shows records that are not the mesh's own, and the
//! domains that would become CNAMEs, and gets the operator's agreement to exactly these changes.
//!
//! That happens after the files are written, so a provider that fails delays no change.

use std::io::{IsTerminal, stdin};
use std::time::Duration;

use anyhow::{Context, ensure};
use manage::view::{DnsRefresh, DnsStatus, DomainRecords, Identity, NodeRole, Status};
use model::dns::{DelegationState, DnsReport, DomainReport, DomainState, RecordType};
use model::resource::Document;
use model::{CacheKey, Distribution, Host};
use terminal::output::{self, inline};
use tokio::time::Instant;

use super::DEADLINE;
use crate::client::{Admin, Globals};
use crate::command::dns::{TIMEOUT, delegation, list};

/// Voters that keep a quorum when one fails.
const VOTERS_MIN: usize = 3;
/// How long the command waits for a healthy edge, and in all for the name servers.
const ENTRY_WAIT: Duration = Duration::from_secs(10);
const PROPAGATION_WAIT: Duration = Duration::from_secs(75);
/// The addresses of a zone's name servers propagate first, and then its `NS` set.
const DELEGATION_WAIT: Duration = PROPAGATION_WAIT.saturating_mul(2);
/// Domains that one line names.
const NAMES_MAX: usize = 10;
const POLL: Duration = Duration::from_millis(500);

/// The domains that `sites` give to providers. `None` if the files have nothing to do with DNS.
pub(super) fn domains(sites: &[Distribution], definitions: &[Document]) -> Option<Vec<Host>> {
    let domains = Vec::from_iter(sites.iter().flat_map(Distribution::dns_domains).cloned());
    let has_provider = definitions.iter().any(|it| it.as_dns_provider().is_some());
    (has_provider || !domains.is_empty()).then_some(domains)
}

/// The providers whose credential the mesh lacks, as after a restore. They count as changed.
pub(super) async fn without_credential(definitions: &[Document], admin: &Admin) -> Vec<String> {
    if definitions.iter().all(|it| it.as_dns_provider().is_none()) {
        return Vec::new();
    }
    // Without a leader, the write fails anyway.
    admin.get::<DnsReport>("/v1/dns", TIMEOUT).await.unwrap_or_default().without_credential
}

/// Reads `domains` at their providers, and asks about foreign records and CNAMEs unless `agreed` is
/// their code. Fails without the agreement. Returns the domains whose records are about to change, if
/// there is anything to wait for.
pub(super) async fn take_over(
    domains: Vec<Host>,
    agreed: Option<&str>,
    globals: &Globals,
) -> anyhow::Result<Option<Vec<Host>>> {
    let admin = &globals.admin;
    let caller: Identity = admin.get("/v1/caller", DEADLINE).await?;
    if caller.distributions.is_some() {
        ensure!(agreed.is_none(), "--replace-records needs a token for the whole mesh");
        return Ok(None);
    }
    output::progress("reading the DNS records");
    let refresh = DnsRefresh { domains, ..DnsRefresh::default() };
    let mut status: DnsStatus = admin.post("/v1/dns", &refresh, TIMEOUT).await?;
    while status
        .delegation
        .as_ref()
        .is_some_and(|it| it.state == DelegationState::Starting && it.name_servers.is_empty())
    {
        output::progress("probing port 53 of the edges");
        tokio::time::sleep(POLL).await;
        status = admin.get("/v1/dns", TIMEOUT).await?;
    }
    output::clear_progress();
    let DnsStatus { records: DnsReport { domains: mut own, .. }, delegation: zone } = status;
    let has_zone = zone.is_some();
    let ending = zone.iter().filter(|it| it.state == DelegationState::Ending);
    let returning = Vec::from_iter(ending.flat_map(|it| it.aliased.clone()));
    let zone = zone.filter(|it| it.state != DelegationState::Ending && it.name_servers.len() > 1);
    let alias = zone.as_ref().map(|it| it.proposed.clone()).unwrap_or_default();
    own.retain(|it| {
        refresh.domains.contains(&it.domain)
            || alias.contains(&it.domain)
            || it.site.is_empty() && zone.is_some()
    });
    if !own.is_empty()
        && let Ok(status) = admin.get::<Status>("/v1/status", DEADLINE).await
    {
        failover_note(&status).into_iter().for_each(output::note);
    }
    for domain in &own {
        let reason = domain.reason.iter().filter(|_| domain.state == DomainState::Failed);
        for line in
            reason.chain(domain.notes.iter().filter(|it| !it.ends_with("no certificate yet")))
        {
            output::note(format!("DNS {}: {}", domain.domain, inline(line)));
        }
    }
    let is_new = |it: &&DomainReport| {
        use DomainState::{Foreign, Propagating, Waiting};
        let changes = matches!(it.state, Waiting | Foreign) || has_zone && it.state == Propagating;
        !it.site.is_empty() && (changes || alias.contains(&it.domain))
    };
    let new =
        Vec::from_iter(own.iter().filter(is_new).map(|it| it.domain.clone()).chain(returning));
    let cnames = zone.iter().flat_map(|zone| {
        let proposed = own.iter().filter(|it| alias.contains(&it.domain));
        proposed.map(|it| format!("{}: CNAME {}.{}", it.domain, it.site, zone.zone))
    });
    let cnames = Vec::from_iter(cnames);
    let foreign = own.into_iter().filter(|it| it.state == DomainState::Foreign);
    let replace =
        Vec::from_iter(foreign.map(|it| DomainRecords { domain: it.domain, records: it.records }));
    if !replace.is_empty() || !alias.is_empty() {
        confirm(&replace, &cnames, agreed)?;
        let refresh = DnsRefresh { domains: Vec::new(), replace, alias };
        admin
            .post::<DnsStatus>("/v1/dns", &refresh, TIMEOUT)
            .await
            .context("no DNS record is replaced")?;
        if !refresh.replace.is_empty() {
            output::note(
                "They are replaced as soon as an edge is healthy. To put them back, remove `dns` from \
                 the site, and run `shoal dns restore DOMAIN`.",
            );
        }
    }
    Ok((has_zone || !new.is_empty()).then_some(new))
}

/// Follows the first records of `domains` to the name servers: whoever asks for a name before that
/// gets an empty answer, which resolvers keep for up to an hour.
pub(super) async fn wait_until_served(domains: &[Host], globals: &Globals) {
    let started = Instant::now();
    let mut began = started;
    while let Ok(status) = globals.admin.get::<DnsStatus>("/v1/dns", TIMEOUT).await {
        let limit = |state| match state {
            DomainState::Waiting => ENTRY_WAIT,
            DomainState::Held if status.delegation.is_some() => ENTRY_WAIT,
            DomainState::Propagating => PROPAGATION_WAIT,
            DomainState::InSync
            | DomainState::Held
            | DomainState::Foreign
            | DomainState::Failed => Duration::ZERO,
        };
        let starting =
            status.delegation.as_ref().filter(|it| it.state == DelegationState::Starting);
        let ending = status.delegation.as_ref().filter(|it| it.state == DelegationState::Ending);
        let returning = ending.and_then(|it| it.aliased.first());
        let mut own = status.records.domains.iter().filter(|it| domains.contains(&it.domain));
        if let Some(starting) = starting.filter(|_| started.elapsed() < DELEGATION_WAIT) {
            output::progress(format!("waiting for the delegation of {}", starting.zone));
            began = Instant::now();
        } else if let Some(alias) = returning.filter(|_| started.elapsed() < ENTRY_WAIT) {
            output::progress(format!("waiting for the addresses of {alias}"));
        } else if let Some(open) = own.find(|it| began.elapsed() < limit(it.state)) {
            output::progress(format!("waiting for the DNS records of {}", open.domain));
        } else {
            output::clear_progress();
            return outcome(domains, &status).into_iter().for_each(output::note);
        }
        tokio::time::sleep(POLL).await;
    }
}

/// What `domains` have now, and which names reach the nearest edge.
fn outcome(domains: &[Host], DnsStatus { records, delegation: zone }: &DnsStatus) -> Vec<String> {
    let own = records.domains.iter().filter(|it| domains.contains(&it.domain));
    let mut lines = Vec::from_iter(own.map(|DomainReport { domain, reason, wanted, .. }| {
        let text = reason
            .clone()
            .unwrap_or_else(|| format!("its name servers give {}", wanted.join(", ")));
        format!("DNS {domain}: {}", inline(text))
    }));
    let Some(zone) = zone else { return lines };
    lines.push(format!("DNS: {}", delegation(zone)));
    let all = records.domains.iter().filter(|it| !it.site.is_empty()).map(|it| &it.domain);
    let (nearest, others): (Vec<_>, Vec<_>) = all.partition(|it| zone.aliased.contains(it));
    for (names, what) in [(nearest, "reach the nearest edge"), (others, "keep plain addresses")] {
        let more = names.len().saturating_sub(NAMES_MAX);
        let shown = Vec::from_iter(names.iter().take(NAMES_MAX).map(|it| it.as_str())).join(", ");
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        lines.extend((!names.is_empty()).then(|| format!("DNS: these {what}: {shown}{more}")));
    }
    lines
}

fn confirm(shown: &[DomainRecords], cnames: &[String], agreed: Option<&str>) -> anyhow::Result<()> {
    if !shown.is_empty() {
        output::note("these DNS records are not the ones that the mesh has written:");
    }
    for DomainRecords { domain, records } in shown {
        output::note(format!("  {domain}: {}", list(records)));
    }
    if shown.iter().flat_map(|it| &it.records).any(|it| it.kind == RecordType::Cname) {
        output::note(
            "Without its CNAME, a domain no longer has the CAA, MX and TXT records of the target.",
        );
    }
    if !cnames.is_empty() {
        output::note(
            "these domains would become CNAMEs, and then depend on the mesh's name servers:",
        );
    }
    cnames.iter().for_each(|it| output::note(format!("  {it}")));
    let hash = CacheKey::of(&[&serde_json::to_vec(&(shown, cnames))?]).ring_point();
    let code = format!("{:012x}", hash >> 16);
    let mut is_agreed = agreed == Some(&code);
    if agreed.is_none() && stdin().is_terminal() && output::has_audience() {
        output::note(match cnames {
            [] => "Replace them by the addresses of the edges? [y/N]",
            _ => "Change these records? [y/N]",
        });
        let mut answer = String::new();
        stdin().read_line(&mut answer)?;
        is_agreed = ["y", "yes"].contains(&&*answer.trim().to_lowercase());
    }
    let what = if shown.is_empty() { "make these CNAMEs" } else { "write these domains" };
    let why = if agreed.is_some() { ", since the given code is for other values" } else { "" };
    ensure!(
        is_agreed,
        "the mesh does not {what}{why}: to agree, repeat the command with --replace-records {code}"
    );
    Ok(())
}

/// Says what fails over in a mesh whose quorum does not outlast a voter.
fn failover_note(status: &Status) -> Option<String> {
    let voters = status.nodes.iter().filter(|it| it.role != NodeRole::Follower);
    let voters = Vec::from_iter(voters.map(|it| it.name.as_str()));
    // The third regional or shield gets its vote within seconds.
    let able = status.nodes.iter().filter(|it| it.tiers != ["edge"]).count();
    let others = match status.nodes.len() > voters.len() {
        true => "The other nodes leave the records when they fail. ",
        false => "",
    };
    (able < VOTERS_MIN && !voters.is_empty()).then(|| {
        format!(
            "DNS: if {} fails, its address stays in the records, since no other node can lead. \
             {others}With three regionals or shields, every node fails over.",
            voters.join(" or ")
        )
    })
}
