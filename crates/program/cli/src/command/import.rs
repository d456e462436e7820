//! `shoal import`: gives the mesh a certificate with its private key, which all edges then serve,
//! or a database of countries; or turns CloudFront's configuration into a site file.

mod exports;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, anyhow};
use clap::Subcommand;
use gateway::Certificate;
use http::Method;
use machine::Machine;
use manage::view::{
    Capabilities, CertificateReceipt, CertificateRequest, CertificateStatus, Certificates,
};
use model::CertificateName;
use terminal::output;

use crate::client::{Change, Globals, Identity, Refused, Retry, Writer, Written};
use crate::command::when;

const DEADLINE: Duration = Duration::from_secs(30);
/// How long to wait until all edges serve it.
const DELIVERY: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How often an import is tried while edges draw a new vault.
const ATTEMPTS_MAX: u32 = 20;

const EXAMPLES: &str = "\
Examples:
  shoal import certificate shop --chain fullchain.pem --key privkey.pem
  shoal get certificates                               which edges serve it, and its expiry";

/// Import a certificate, a database of countries, or distributions from CloudFront.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
    #[command(flatten)]
    retry: Retry,
}

#[derive(Subcommand)]
enum What {
    /// Import a certificate, or replace it, without a restart.
    ///
    /// The mesh stores the private key encrypted, and only edges can read it. The command sends the
    /// key to the node as it is, so use loopback, https:// or an SSH tunnel.
    #[command(after_help = EXAMPLES)]
    Certificate {
        /// Your name for it, such as `shop`.
        name: CertificateName,
        /// File with the certificate and those of its issuers, in PEM.
        #[arg(long, value_name = "FILE")]
        chain: PathBuf,
        /// File with its private key in PEM.
        #[arg(long, value_name = "FILE")]
        key: PathBuf,
    },
    /// Import the database in which all edges look up the countries of viewers, or replace it.
    ///
    /// Nodes fetch it from each other. A node with http.countries_file keeps using its own.
    Countries {
        /// A MaxMind database (.mmdb) of countries or cities, or a table of prefixes.
        file: PathBuf,
    },
    Cloudfront(exports::Arguments),
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let (name, chain, key) = match arguments.what {
        What::Certificate { name, chain, key } => (name, chain, key),
        What::Countries { file } => return countries(&file, &arguments.retry, globals).await,
        What::Cloudfront(arguments) => return exports::run(&arguments, globals),
    };
    let mut writer = arguments.retry.writer(&globals.admin);
    let receipt = import(&mut writer, &name, &read(&chain, &key)?).await?.receipt()?;
    let certificate = delivered(globals, &name).await.map_err(|error| writer.failed(error))?;
    let receipt = CertificateReceipt { certificate: Some(certificate.clone()), receipt };
    globals.show(&receipt, || text(&certificate))
}

async fn countries(file: &Path, retry: &Retry, globals: &Globals) -> anyhow::Result<()> {
    output::progress(format!("checking {}", file.display()));
    let checked = node::countries::check(file);
    output::progress("");
    checked.with_context(|| file.display().to_string())?;
    let content = std::fs::read(file).with_context(|| file.display().to_string())?;
    let change = Change::new(Method::PUT, "/v1/countries").bytes(content.into());
    let receipt = retry.writer(&globals.admin).send(&change).await?.receipt()?;
    let text = match &edges_without_countries(globals).await[..] {
        [] => "imported the database of countries\n".to_owned(),
        edges => {
            format!("imported the database of countries; still fetching it: {}\n", edges.join(", "))
        }
    };
    globals.show(&receipt, || text)
}

/// Waits a while until all edges have a database. Only advice is missing if this fails.
async fn edges_without_countries(globals: &Globals) -> Vec<String> {
    let mut looks = DELIVERY.as_millis() / LOOK_EVERY.as_millis();
    loop {
        let has = globals.admin.get::<Capabilities>("/v1/capabilities", DEADLINE).await;
        let edges = has.map(|it| it.edges_without_countries).unwrap_or_default();
        if edges.is_empty() || looks == 0 {
            return edges;
        }
        looks -= 1;
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// The log remembers a refusal under its id, so each attempt is a change of its own. A retry of the
/// command goes through the same attempts, up to the one that took effect.
async fn import(
    writer: &mut Writer<'_>,
    name: &CertificateName,
    request: &CertificateRequest,
) -> anyhow::Result<Written> {
    let target = format!("/v1/certificates/{name}");
    let mut attempt = 1;
    loop {
        let identity = Identity::of(&(&target, request, attempt))?;
        let change = Change::new(Method::PUT, &target).json(request)?.identified_by(identity);
        let written = writer.send(&change).await;
        let code = written.as_ref().err().and_then(Refused::code_of);
        if code != Some("vault-changed") || attempt == ATTEMPTS_MAX {
            return written;
        }
        attempt += 1;
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Reads both files, and checks them as the node will, so that a mistake names its file.
fn read(chain_file: &Path, key_file: &Path) -> anyhow::Result<CertificateRequest> {
    let (chain, key) = (text::pem::read(chain_file)?, text::pem::read(key_file)?);
    let certificate =
        Certificate::read(chain.as_bytes(), key.as_bytes(), Machine.wall()).map_err(|error| {
            let file = if error.is_about_key() { key_file } else { chain_file };
            anyhow!("{}: {error}", file.display())
        })?;
    if let Some(warning) = certificate.warning() {
        output::note(format!("warning: {}: {warning}", chain_file.display()));
    }
    Ok(CertificateRequest { chain, key })
}

/// The certificate once all live edges serve it, or after a while.
async fn delivered(globals: &Globals, name: &CertificateName) -> anyhow::Result<CertificateStatus> {
    let mut looks = DELIVERY.as_millis() / LOOK_EVERY.as_millis();
    loop {
        let Certificates { certificates } = globals.admin.get("/v1/certificates", DEADLINE).await?;
        let found = certificates.into_iter().find(|one| one.name == name.as_str());
        let found = found.with_context(|| format!("{name} was deleted in the meantime"))?;
        if found.missing_on.is_empty() || looks == 0 {
            return Ok(found);
        }
        looks -= 1;
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

fn text(certificate: &CertificateStatus) -> String {
    let CertificateStatus { name, hosts, expires, missing_on, .. } = certificate;
    let until = when::date(Duration::from_secs(expires.unwrap_or_default()));
    let served = match missing_on.as_slice() {
        [] => "all edges with HTTPS serve it".to_owned(),
        missing => {
            format!("not yet served by {}: see `shoal get certificates`", missing.join(", "))
        }
    };
    format!(
        "certificate {name} imported for {}, valid until {until} UTC\n{served}\n",
        hosts.join(", ")
    )
}
