//! `shoal delete`: deletes a distribution and everything cached for it, a certificate or a key, or
//! removes a node.

use std::time::Duration;

use clap::Subcommand;
use http::Method;
use manage::view::{Certificates, Receipt};
use model::{CertificateName, CertificateOrigin, DefinitionName, DistributionName};

use crate::client::{Change, Globals, Retry, Written};

const DEADLINE: Duration = Duration::from_secs(30);

/// Delete a distribution, a certificate or a key, or remove a node from the mesh.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
    #[command(flatten)]
    retry: Retry,
}

#[derive(Subcommand)]
enum What {
    /// Delete a distribution, and everything cached for it.
    Distribution {
        /// Its name.
        name: DistributionName,
    },
    /// Delete a certificate with its private key.
    Certificate {
        /// Its name, as in `shoal get certificates`.
        name: CertificateName,
    },
    /// Delete a public key: nothing that its owner has signed is accepted any more.
    Key {
        /// Its name, as in `shoal get keys`.
        name: DefinitionName,
    },
    /// Delete a key group that no distribution uses.
    KeyGroup {
        /// Its name.
        name: DefinitionName,
    },
    /// Delete a field-level encryption that no distribution uses.
    FieldLevelEncryption {
        /// Its name.
        name: DefinitionName,
    },
    /// Delete a real-time log that no distribution uses.
    RealTimeLogConfig {
        /// Its name.
        name: DefinitionName,
    },
    /// Delete a function that no distribution uses.
    Function {
        /// Its name.
        name: DefinitionName,
    },
    /// Delete a key-value store that no function reads.
    Store {
        /// Its name.
        name: DefinitionName,
    },
    /// Remove a node for good: other nodes take over its objects.
    Node {
        /// Its name.
        name: model::NodeName,
        /// Remove it even if it seems alive.
        #[arg(long)]
        force: bool,
        /// Also revoke all certificates that this name has had until now, so that all nodes refuse
        /// them. The node may be alive, or removed already. Names the imported certificates whose
        /// private keys it could read.
        #[arg(long)]
        revoke: bool,
    },
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let target = match &arguments.what {
        What::Distribution { name } => format!("/v1/distributions/{name}"),
        What::Certificate { name } => format!("/v1/certificates/{name}"),
        What::Key { name } => format!("/v1/definitions/public_key/{name}"),
        What::KeyGroup { name } => format!("/v1/definitions/key_group/{name}"),
        What::FieldLevelEncryption { name } => {
            format!("/v1/definitions/field_level_encryption/{name}")
        }
        What::RealTimeLogConfig { name } => format!("/v1/definitions/real_time_log_config/{name}"),
        What::Function { name } => format!("/v1/definitions/function/{name}"),
        What::Store { name } => format!("/v1/definitions/store/{name}"),
        What::Node { name, revoke: true, .. } => format!("/v1/nodes/{name}?revoke=true"),
        What::Node { name, force, revoke: false } => format!("/v1/nodes/{name}?force={force}"),
    };
    let mut writer = arguments.retry.writer(&globals.admin);
    let written = writer.send(&Change::new(Method::DELETE, &target)).await?;
    let done = match arguments.what {
        What::Node { revoke: true, .. } if written.is_earlier => {
            with_all_certificates(&written, globals).await.map_err(|error| writer.failed(error))?
        }
        _ => written.answer,
    };
    globals.show(&done, || match &arguments.what {
        What::Certificate { name } => format!("certificate {name} deleted\n"),
        What::Distribution { name } => format!("distribution {name} deleted\n"),
        What::Key { name } => format!("public key {name} deleted\n{}", reach(&done)),
        What::KeyGroup { name } => format!("key group {name} deleted\n"),
        What::FieldLevelEncryption { name } => format!("field-level encryption {name} deleted\n"),
        What::RealTimeLogConfig { name } => format!("real-time log {name} deleted\n"),
        What::Function { name } => format!("function {name} deleted\n"),
        What::Store { name } => format!("key-value store {name} deleted\n"),
        What::Node { name, revoke: true, .. } => {
            let fact =
                format!("node {name} removed from the roster, and its certificates revoked\n");
            fact + &advice(&done)
        }
        What::Node { name, .. } => format!("node {name} removed from the roster\n"),
    })
}

/// The receipt of an earlier revocation. The mesh no longer knows which private keys the node could
/// read, so it names all.
async fn with_all_certificates(
    written: &Written,
    globals: &Globals,
) -> anyhow::Result<serde_json::Value> {
    let Certificates { certificates } = globals.admin.get("/v1/certificates", DEADLINE).await?;
    let names = |origin: CertificateOrigin| {
        let held = certificates.iter().filter(|one| one.issued.is_some());
        held.filter(|one| one.origin == origin.as_str()).map(|one| one.name.clone()).collect()
    };
    Ok(serde_json::to_value(Receipt {
        exposed_certificates: names(CertificateOrigin::Imported),
        reissued_certificates: names(CertificateOrigin::Ordered),
        ..written.receipt()?
    })?)
}

/// Who may still accept signatures of a deleted key.
fn reach(done: &serde_json::Value) -> String {
    let names = |key: &str| {
        let names = done[key].as_array().into_iter().flatten();
        names.filter_map(serde_json::Value::as_str).collect::<Vec<&str>>()
    };
    let late = [names("pending"), names("silent")].concat();
    match done["level"].as_str() {
        Some("fenced") => "no node accepts its signatures any more\n".to_owned(),
        Some("applied") if late.is_empty() => {
            "no node of the mesh accepts its signatures any more. One that loses touch with the \
             mesh goes on with the keys that it knows, unless the site has when_fenced = \
             \"refuse\".\n"
                .to_owned()
        }
        _ => format!("these nodes may still accept its signatures: {}\n", late.join(", ")),
    }
}

/// What happens to the certificates whose private keys a revoked node could read, and what is left
/// to do about them.
fn advice(done: &serde_json::Value) -> String {
    let names = |key: &str| {
        let names = done[key].as_array().into_iter().flatten();
        names.filter_map(serde_json::Value::as_str).collect::<Vec<&str>>().join(", ")
    };
    let (exposed, reissued) = (names("exposed_certificates"), names("reissued_certificates"));
    let mut advice = String::new();
    if !reissued.is_empty() {
        advice = format!(
            "The mesh orders new certificates in place of these, and then has the old ones \
             revoked: {reissued}\n"
        );
    }
    if !exposed.is_empty() {
        advice += &format!(
            "It could read the private keys of these certificates: {exposed}\nGet new ones with \
             new keys, import them under the same names, and have the old ones revoked by their \
             authority.\n"
        );
    }
    advice
}
