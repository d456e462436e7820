//! `shoal ca`: creates the certificate authority of a mesh, and certificates for its nodes.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Subcommand;
use clap::builder::RangedI64ValueParser;
use machine::Machine;
use model::{NodeName, Region, Tiers};
use serde_json::json;
use transport::{Authority, JoinRequest, JoinResponse, JoinSecret, Validity};
use wire::hello::Mesh;

use crate::client::Globals;
use node::enrol;
use terminal::output;

/// Create the mesh's CA, and certificates for its nodes.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Create the CA of a new mesh: ca.pem and ca.key. Never copy ca.key to a node.
    Init {
        /// Directory for the two files; created if missing.
        dir: PathBuf,
        /// Name of the mesh; nodes of other meshes are refused.
        #[arg(long, default_value = "shoal")]
        mesh: Mesh,
    },
    /// Create a node's certificate and key. Copy NAME.pem, NAME.key and ca.pem to the node.
    Issue {
        /// Name of the node: unique in the mesh, with the characters a-z, 0-9 and -.
        name: NodeName,
        /// Region of the node. Nodes of one region should be near each other.
        #[arg(long)]
        region: Region,
        /// Tiers of the node: edge, regional, shield, or several with commas.
        #[arg(long, default_value_t = Tiers::ALL)]
        tiers: Tiers,
        /// Directory of the CA.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
        /// Validity of the certificate, in days.
        #[arg(long, value_name = "DAYS", default_value_t = 365, value_parser = up_to_ten_years())]
        days: u32,
        /// Directory for the files [default: that of the CA].
        #[arg(long)]
        out: Option<PathBuf>,
    },
    /// Create another certificate for a node whose last one expires soon. Copy NAME.pem to the
    /// node, which notices it without a restart.
    Renew {
        /// The node's current certificate.
        certificate: PathBuf,
        /// Validity of the new certificate, in days.
        #[arg(long, value_name = "DAYS", default_value_t = 365, value_parser = up_to_ten_years())]
        days: u32,
        /// Directory of the CA.
        #[arg(long, default_value = ".")]
        dir: PathBuf,
    },
    /// Print the CA certificate of a running mesh, for --admin-ca. The node that sends it must
    /// prove that it knows the join secret.
    Fetch {
        /// Mesh address of any node.
        #[arg(long, value_name = "HOST:PORT")]
        seed: String,
        /// File with the mesh's join secret.
        #[arg(long, env = "SHOAL_JOIN_SECRET_FILE", value_name = "FILE")]
        join_secret_file: PathBuf,
    },
}

fn up_to_ten_years() -> RangedI64ValueParser<u32> {
    RangedI64ValueParser::new().range(1..=3_652)
}

fn lasting(days: u32) -> Duration {
    Duration::from_secs(u64::from(days) * 24 * 60 * 60)
}

/// Runs the command.
pub(crate) async fn run(arguments: &Arguments, globals: &Globals) -> anyhow::Result<()> {
    let now = Machine.wall();
    match &arguments.action {
        Action::Init { dir, mesh } => {
            Authority::create(mesh, Validity::of_authority(now))?.save(dir)?;
            globals.show(&json!({ "mesh": mesh.to_string(), "dir": dir }), || {
                format!("created the CA of mesh {mesh} in {}\n", dir.display())
            })?;
            output::note(format!(
                "next: shoal ca issue NAME --region REGION --tiers TIERS --dir {}",
                dir.display()
            ));
        }
        Action::Issue { name, region, tiers, dir, days, out } => {
            let authority = Authority::load(dir)?;
            let out = out.as_ref().unwrap_or(dir);
            let validity = Validity { from: now, lasts: lasting(*days) };
            authority.issue(name, region, *tiers, validity)?.save(out)?;
            let place = out.display();
            let files = [format!("{name}.pem"), format!("{name}.key"), "ca.pem".to_owned()];
            let files = files.map(|file| format!("{place}/{file}"));
            globals.show(&json!({ "files": files }), || files.join(", ") + "\n")?;
            output::note(format!(
                "next: copy them to the node, and there: shoal node --name {name} --tls-dir DIR"
            ));
        }
        Action::Renew { certificate, days, dir } => {
            let validity = Validity { from: now, lasts: lasting(*days) };
            let name = Authority::load(dir)?.renew(certificate, validity)?;
            globals.show(&json!({ "files": [certificate], "days": days }), || {
                format!("{} is valid for {days} days\n", certificate.display())
            })?;
            output::note(format!("next: copy it to {name}, in place of the old one"));
        }
        Action::Fetch { seed, join_secret_file } => {
            let pem = fetch(seed, &JoinSecret::read(join_secret_file)?).await?;
            globals.show(&json!({ "pem": pem }), || &pem)?;
        }
    }
    Ok(())
}

/// Asks the addresses of `seed` until one is a member of a mesh.
async fn fetch(seed: &str, secret: &JoinSecret) -> anyhow::Result<String> {
    let addresses = tokio::net::lookup_host(seed).await;
    let mut failures = Vec::new();
    for address in addresses.with_context(|| format!("--seed {seed}"))? {
        match secret.ask(address, JoinRequest::Probe).await {
            Ok(JoinResponse::Member { authorities }) => return Ok(authorities),
            other => failures.push(format!("{address}: {}", enrol::failure(other))),
        }
    }
    bail!("cannot fetch the CA certificate from {seed}: {}", failures.join("; "))
}
