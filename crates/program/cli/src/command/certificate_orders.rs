//! HTTPS in one step, for `serve --domain` and `https = true`: chooses a CA if the mesh has none,
//! and follows the orders until they have succeeded or failed.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use machine::Machine;
use manage::view::{Authority, AuthorityRequest, CertificateStatus, Certificates};
use model::{CertificateAuthority, Host};
use terminal::output::{self, GOOD, inline, paint};

use crate::client::Admin;

pub(super) const AUTHORITY_PATH: &str = "/v1/certificate-authority";
const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
/// A CA usually takes less than half a minute.
const ORDER_TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The CA for a mesh that has none yet.
#[derive(Clone, clap::Args)]
pub(super) struct DefaultAuthority {
    /// The ACME directory to order from, if the mesh has none yet [default: Let's Encrypt].
    #[arg(long, env = "SHOAL_ACME_DIRECTORY", value_name = "URL")]
    acme_directory: Option<String>,
    /// PEM file with further CAs to trust for connections to that directory.
    #[arg(long, env = "SHOAL_ACME_CA_FILE", value_name = "FILE", requires = "acme_directory")]
    acme_ca_file: Option<PathBuf>,
}

impl DefaultAuthority {
    /// The request that makes it the mesh's CA; `None` if the mesh has one. Says whose terms that
    /// accepts.
    pub(super) async fn request(&self, admin: &Admin) -> anyhow::Result<Option<AuthorityRequest>> {
        let Authority { authority } = admin.get(AUTHORITY_PATH, REQUEST_TIMEOUT).await?;
        if let Some(present) = authority {
            if self.acme_directory.as_ref().is_some_and(|given| *given != present.directory) {
                output::note(format!(
                    "--acme-directory has no effect, since the mesh orders from {}: change that \
                     with an [acme] table",
                    inline(present.directory)
                ));
            }
            return Ok(None);
        }
        let authority = CertificateAuthority {
            directory: self.acme_directory.as_deref().unwrap_or(LETS_ENCRYPT).to_owned(),
            roots: self.acme_ca_file.as_ref().map(text::pem::read).transpose()?,
            contact: None,
            profile: None,
            eab_key_id: None,
            certificates_per_domain_per_week: None,
        };
        authority
            .check()
            .map_err(|misfit| anyhow::anyhow!("--acme-directory: {}", misfit.problem))?;
        output::note(match &self.acme_directory {
            Some(url) => format!("ordering certificates from {url} accepts the terms of that CA"),
            None => "ordering certificates from Let's Encrypt accepts its terms: \
                https://letsencrypt.org/repository/"
                .to_owned(),
        });
        Ok(Some(AuthorityRequest { authority, eab_key: None }))
    }
}

/// How far the certificate for a host is.
#[derive(Debug, PartialEq, Eq)]
enum Progress {
    Served,
    Pending,
    Failed(String),
}

/// Returns once all edges serve a certificate for each of `hosts`. Fails with the cause as soon as
/// an order does.
pub(super) async fn wait(hosts: &[Host], admin: &Admin, is_quiet: bool) -> anyhow::Result<()> {
    let start = Machine.now();
    let mut is_announced = false;
    loop {
        let Certificates { certificates } = admin.get("/v1/certificates", REQUEST_TIMEOUT).await?;
        let mut pending = Vec::new();
        for host in hosts {
            match progress(host, &certificates, Machine.since_1970().as_secs()) {
                Progress::Served => {}
                Progress::Pending => pending.push(host.as_str()),
                Progress::Failed(cause) => bail!(
                    "no certificate for {host}: {cause}\n  The name must point to an edge whose port \
                     80 or 443 is open. The mesh keeps trying; `shoal renew certificate {host}` \
                     tries at once"
                ),
            }
        }
        let pending = match pending.split_at_checked(5) {
            Some((first, more @ [_, ..])) => {
                format!("{} and {} more", first.join(", "), more.len())
            }
            _ => pending.join(", "),
        };
        if pending.is_empty() {
            if is_announced {
                output::note(paint(GOOD, "the certificates are ready"));
            }
            return Ok(());
        } else if Machine.now().since(start)
            > ORDER_TIMEOUT + Duration::from_secs(hosts.len() as u64)
        {
            bail!("no certificate for {pending} yet: `shoal get certificates` shows the orders");
        } else if !is_announced && !is_quiet {
            output::note(format!("waiting for the certificate of {pending}"));
            is_announced = true;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The error of an order, while no valid certificate covers the host.
fn progress(host: &Host, certificates: &[CertificateStatus], now: u64) -> Progress {
    let wildcard = host.as_str().split_once('.').map(|(_, parent)| format!("*.{parent}"));
    let covers = |name: &String| name == host.as_str() || Some(name) == wildcard.as_ref();
    let own: Vec<_> = certificates.iter().filter(|it| it.hosts.iter().any(covers)).collect();
    let mut valid = own.iter().filter(|it| it.expires.is_some_and(|at| at > now)).peekable();
    if valid.peek().is_some() {
        let is_served = valid.any(|it| it.missing_on.is_empty());
        return if is_served { Progress::Served } else { Progress::Pending };
    }
    own.iter().find_map(|it| it.last_error.clone()).map_or(Progress::Pending, Progress::Failed)
}

/// The hosts of a site for which a CA could issue a certificate.
pub(super) fn orderable(aliases: &[Host]) -> Vec<Host> {
    let is_name = |host: &&Host| {
        let name = host.as_str().trim_start_matches("*.");
        name.contains('.') && !name.starts_with('[') && name.parse::<std::net::IpAddr>().is_err()
    };
    aliases.iter().filter(is_name).cloned().collect()
}
