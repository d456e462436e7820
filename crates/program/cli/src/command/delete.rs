//! `shoal delete`: deletes a resource of any kind, or removes a node.

use std::time::Duration;

use clap::{Args, Command, Subcommand};
use http::Method;
use manage::view::{Certificates, Receipt, ResourceChange, ResourcesRequest};
use model::resource::{Key, Kind, Version};
use model::{CertificateOrigin, NodeName};
use serde_json::Value;

use crate::client::{Change, Globals, Retry, Writer, Written};
use crate::command::per_kind::{KindArguments, PerKind, hyphenated};

const DEADLINE: Duration = Duration::from_secs(30);

/// Delete a site, a key or another resource, or remove a node from the mesh.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    what: What,
    #[command(flatten)]
    retry: Retry,
}

#[derive(Subcommand)]
enum What {
    #[command(flatten)]
    Resource(PerKind<Target>),
    /// Remove a node: other nodes take over its objects. It can rejoin, unless it is revoked.
    Node {
        /// Its name.
        name: NodeName,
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

#[derive(clap::Args)]
struct Target {
    /// Its name.
    #[arg(value_parser = clap::builder::ValueParser::string())]
    name: Key,
    /// Delete it only if it still has this version, as `shoal get resources` shows it.
    #[arg(long, value_name = "VERSION")]
    if_version: Option<Version>,
}

impl KindArguments for Target {
    fn command(kind: Kind) -> Option<Command> {
        let about = match kind {
            Kind::Distribution => "Delete a site, and everything cached for it".into(),
            Kind::Certificate => "Delete a certificate with its private key".into(),
            Kind::Token => "Revoke a token, as `shoal token revoke` does".into(),
            Kind::MeshSettings => "Reset the settings of the mesh, which are called default".into(),
            Kind::PublicKey => {
                "Delete a public key: nothing that its owner has signed is accepted any more".into()
            }
            _ => format!("Delete one {}, unless it is in use", kind.noun()),
        };
        let command = match kind {
            Kind::Distribution => Command::new("site").visible_alias("distribution"),
            Kind::PublicKey => Command::new("key").alias("public-key"),
            _ => Command::new(hyphenated(kind.name())),
        };
        let key = move |name: &str| match kind {
            Kind::Distribution => Key::new(kind, &name.to_ascii_lowercase()),
            _ => Key::new(kind, name),
        };
        Some(Target::augment_args(command).about(about).mut_arg("name", |it| it.value_parser(key)))
    }
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let mut writer = arguments.retry.writer(&globals.admin);
    let (done, text) = match arguments.what {
        What::Resource(PerKind(Kind::Token, target)) => {
            let done = writer.send_fenced(&deletion(&target)?, "accept the token").await?.answer;
            (done, format!("{} revoked\n", target.name))
        }
        What::Resource(PerKind(kind, target)) => {
            let done = writer.send(&deletion(&target)?).await?.answer;
            let reach = if kind == Kind::PublicKey { reach(&done) } else { String::new() };
            (done, format!("{} deleted\n{reach}", target.name))
        }
        What::Node { name, revoke: true, .. } => {
            let done = revoke(&name, &mut writer, globals).await?;
            let fact =
                format!("node {name} removed from the roster, and its certificates revoked\n");
            let text = fact + &advice(&done);
            (done, text)
        }
        What::Node { name, force, revoke: false } => {
            let change = Change::new(Method::DELETE, &format!("/v1/nodes/{name}?force={force}"));
            (writer.send(&change).await?.answer, format!("node {name} removed from the roster\n"))
        }
    };
    for site in names(&done, "stranded_sites") {
        terminal::output::note(format!(
            "warning: the site {site} reached an origin only via this node: change that `via` with \
             `shoal apply`"
        ));
    }
    globals.show(&done, || text)
}

/// Uses the route of the kind where it has one, whose errors name it.
fn deletion(Target { name: key, if_version }: &Target) -> anyhow::Result<Change> {
    let (kind, name) = (key.kind(), key.name());
    if if_version.is_some() {
        let changes =
            vec![ResourceChange { if_version: *if_version, ..ResourceChange::new(key, None) }];
        return Change::new(Method::POST, "/v1/resources").json(&ResourcesRequest::from(changes));
    }
    let target = match kind {
        Kind::Distribution | Kind::Certificate => format!("/v1/{}/{name}", kind.plural()),
        _ if key.as_definition().is_some() => format!("/v1/definitions/{kind}/{name}"),
        _ => format!("/v1/resources/{kind}/{name}"),
    };
    Ok(Change::new(Method::DELETE, &target))
}

async fn revoke(
    name: &NodeName,
    writer: &mut Writer<'_>,
    globals: &Globals,
) -> anyhow::Result<Value> {
    let change = Change::new(Method::DELETE, &format!("/v1/nodes/{name}?revoke=true"));
    let written = writer.send(&change).await?;
    match written.is_earlier {
        true => with_all_certificates(&written, globals).await.map_err(|it| writer.failed(it)),
        false => Ok(written.answer),
    }
}

/// The receipt of an earlier revocation. The mesh no longer knows which private keys the node could
/// read, so it names all.
async fn with_all_certificates(written: &Written, globals: &Globals) -> anyhow::Result<Value> {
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
fn reach(done: &Value) -> String {
    let done = done.get("receipt").unwrap_or(done);
    let late = [names(done, "pending"), names(done, "silent")].concat();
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
fn advice(done: &Value) -> String {
    let [exposed, reissued] =
        ["exposed_certificates", "reissued_certificates"].map(|key| names(done, key).join(", "));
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
             CA.\n"
        );
    }
    advice
}

fn names<'a>(done: &'a Value, key: &str) -> Vec<&'a str> {
    done[key].as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}
