//! What `dns = "NAME"` asks of `shoal apply`: it shows records that are not the mesh's own, and gets
//! the operator's agreement to replace exactly these.
//!
//! That happens after the files are written, so a provider that fails delays no change.

use std::io::{IsTerminal, stdin};
use std::time::Duration;

use anyhow::{Context, ensure};
use manage::view::{DnsRefresh, DomainRecords, Identity, NodeRole, Status};
use model::dns::{DnsReport, DomainReport, DomainState, RecordType};
use model::resource::Document;
use model::{CacheKey, Distribution, Host};
use terminal::output::{self, inline};
use tokio::time::Instant;

use super::DEADLINE;
use crate::client::{Admin, Globals};
use crate::command::dns::{TIMEOUT, list};

/// Voters that keep a quorum when one fails.
const VOTERS_MIN: usize = 3;
/// How long the command waits for a healthy edge, and in all for the name servers.
const ENTRY_WAIT: Duration = Duration::from_secs(10);
const PROPAGATION_WAIT: Duration = Duration::from_secs(75);
const POLL: Duration = Duration::from_millis(500);

/// The domains that `sites` give to providers.
pub(super) fn domains(sites: &[Distribution]) -> Vec<Host> {
    sites.iter().flat_map(Distribution::dns_domains).cloned().collect()
}

/// The providers whose credential the mesh lacks, as after a restore. They count as changed.
pub(super) async fn without_credential(definitions: &[Document], admin: &Admin) -> Vec<String> {
    if definitions.iter().all(|it| it.as_dns_provider().is_none()) {
        return Vec::new();
    }
    // Without a leader, the write fails anyway.
    admin.get::<DnsReport>("/v1/dns", TIMEOUT).await.unwrap_or_default().without_credential
}

/// Reads `domains` at their providers, and asks about foreign records unless `agreed` is their
/// code. Fails if such records stay. Returns the domains that have no records of the mesh yet.
pub(super) async fn take_over(
    domains: Vec<Host>,
    agreed: Option<&str>,
    globals: &Globals,
) -> anyhow::Result<Vec<Host>> {
    let admin = &globals.admin;
    let caller: Identity = admin.get("/v1/caller", DEADLINE).await?;
    if caller.distributions.is_some() {
        ensure!(agreed.is_none(), "--replace-records needs a token for the whole mesh");
        return Ok(Vec::new());
    }
    output::progress("reading the DNS records");
    let refresh = DnsRefresh { domains, replace: Vec::new() };
    let report: DnsReport = admin.post("/v1/dns", &refresh, TIMEOUT).await?;
    output::clear_progress();
    let own = Vec::from_iter(
        report.domains.into_iter().filter(|it| refresh.domains.contains(&it.domain)),
    );
    if let Ok(status) = admin.get::<Status>("/v1/status", DEADLINE).await {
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
    let new =
        own.iter().filter(|it| matches!(it.state, DomainState::Waiting | DomainState::Foreign));
    let new = new.map(|it| it.domain.clone()).collect();
    let foreign = own.into_iter().filter(|it| it.state == DomainState::Foreign);
    let replace =
        Vec::from_iter(foreign.map(|it| DomainRecords { domain: it.domain, records: it.records }));
    if replace.is_empty() {
        return Ok(new);
    }
    confirm(&replace, agreed)?;
    let refresh = DnsRefresh { domains: Vec::new(), replace };
    admin
        .post::<DnsReport>("/v1/dns", &refresh, TIMEOUT)
        .await
        .context("no DNS record is replaced")?;
    output::note(
        "They are replaced as soon as an edge is healthy. To put them back, remove `dns` from the \
         site, and run `shoal dns restore DOMAIN`.",
    );
    Ok(new)
}

/// Follows the first records of `domains` to the name servers: whoever asks for a name before that
/// gets an empty answer, which resolvers keep for up to an hour.
pub(super) async fn wait_until_served(domains: &[Host], globals: &Globals) {
    let began = Instant::now();
    while let Ok(DnsReport { domains: mut all, .. }) = globals.admin.get("/v1/dns", TIMEOUT).await {
        all.retain(|it| domains.contains(&it.domain));
        let limit = |state| match state {
            DomainState::Waiting => ENTRY_WAIT,
            DomainState::Propagating => PROPAGATION_WAIT,
            DomainState::InSync
            | DomainState::Held
            | DomainState::Foreign
            | DomainState::Failed => Duration::ZERO,
        };
        let Some(open) = all.iter().find(|it| began.elapsed() < limit(it.state)) else {
            output::clear_progress();
            for DomainReport { domain, reason, wanted, .. } in all {
                let text = reason
                    .unwrap_or_else(|| format!("its name servers give {}", wanted.join(", ")));
                output::note(format!("DNS {domain}: {}", inline(text)));
            }
            return;
        };
        output::progress(format!("waiting for the DNS records of {}", open.domain));
        tokio::time::sleep(POLL).await;
    }
}

fn confirm(shown: &[DomainRecords], agreed: Option<&str>) -> anyhow::Result<()> {
    output::note("these DNS records are not the ones that the mesh has written:");
    for DomainRecords { domain, records } in shown {
        output::note(format!("  {domain}: {}", list(records)));
    }
    if shown.iter().flat_map(|it| &it.records).any(|it| it.kind == RecordType::Cname) {
        output::note(
            "Without its CNAME, a domain no longer has the CAA, MX and TXT records of the target.",
        );
    }
    let hash = CacheKey::of(&[&serde_json::to_vec(shown)?]).ring_point();
    let code = format!("{:012x}", hash >> 16);
    let mut is_agreed = agreed == Some(&code);
    if agreed.is_none() && stdin().is_terminal() && output::has_audience() {
        output::note("Replace them by the addresses of the edges? [y/N]");
        let mut answer = String::new();
        stdin().read_line(&mut answer)?;
        is_agreed = ["y", "yes"].contains(&&*answer.trim().to_lowercase());
    }
    let why = if agreed.is_some() { ", since the given code is for other values" } else { "" };
    ensure!(
        is_agreed,
        "the mesh does not write these domains{why}: to agree, repeat the command with --replace-records {code}"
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
