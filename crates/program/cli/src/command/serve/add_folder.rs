//! `shoal folder`: gives the running node of this machine a further folder, and the mesh its site.
//!
//! The path goes into the node's file, since no request to the API may name one.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use folder::{Allowance, LocalOrigin};
use http::{Method, StatusCode};
use manage::view::{DistributionReceipt, Process, Reloaded};
use model::{Distribution, DistributionName, Host, NodeName};
use node::config::FILE_BYTES_MAX;
use serde_json::json;
use terminal::output;
use toml_edit::{DocumentMut, Value};

use super::domains;
use super::node_file::{self, Key};
use crate::client::{Admin, Globals};
use crate::command::certificate_orders::{self, AUTHORITY_PATH, DefaultAuthority};
use crate::command::warnings;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Serve a further folder of this machine as a site, without a restart.
///
/// The folder is saved in the settings file of this machine's node. A new site needs --domain. If the
/// site has its folder on another node already, this node serves a copy, and either may fail.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    /// The name of the site.
    site: DistributionName,
    /// The folder, or unix:PATH for a socket.
    path: String,
    /// A domain of the new site; may be repeated.
    #[arg(long = "domain", value_name = "HOST", value_delimiter = ',')]
    #[arg(value_parser = |given: &str| Host::from_input(given))]
    domains: Vec<Host>,
    /// Order a certificate for the new site, which accepts the CA's terms, and redirect to HTTPS.
    #[arg(long, requires = "domains")]
    https: bool,
    #[command(flatten)]
    authority: DefaultAuthority,
    /// What the folder serves besides: a name that begins with a dot, such as .net, or a path outside
    /// to which its links may lead; may be repeated.
    #[arg(long, value_name = "NAME|PATH")]
    allow: Vec<Allowance>,
}

const EXAMPLES: &str = "\
Examples:
  shoal folder blog ./public --domain blog.example --https    a new site
  shoal folder blog /srv/blog                                 on a second machine: a copy of it";

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { site: name, path, .. } = &arguments;
    let admin = &globals.admin;
    let local = LocalOrigin::parse(path).or_else(|| LocalOrigin::parse(&format!("./{path}")));
    let local = local.filter(|it| !it.is_missing() && !path.is_empty());
    let local = local.with_context(|| format!("there is no folder {path}"))?;
    let process: Process = admin.get("/v1/process", TIMEOUT).await?;
    let target = format!("/v1/distributions/{name}");
    let present = read_site(admin, &target).await?;
    let mut site = with_folder(present.clone(), &arguments, &process.node.parse()?)?;
    let mesh = admin.mesh(&admin.get("/v1/status", TIMEOUT).await?);
    mesh.postpone_new_defaults(&mut site, present.as_ref());
    let body = Bytes::from(serde_json::to_vec(&site)?);
    let is_changed = present.as_ref() != Some(&site);
    if is_changed {
        admin.expect(Method::PUT, &format!("{target}?dry_run=true"), body.clone(), TIMEOUT).await?;
    }

    save(&arguments, &local, &process, admin).await?;
    // A service sees only the homes that it was given.
    let root = PathBuf::from(format!("/proc/{}/root", process.pid));
    let inside = root.join(local.to_string().trim_start_matches('/'));
    if root.exists() && Path::new(path).is_dir() && !inside.exists() {
        output::note(format!(
            "warning: {} cannot see {local} yet: run `shoal service install`",
            process.node
        ));
    }
    if arguments.https
        && let Some(request) = arguments.authority.request(admin).await?
    {
        let request = serde_json::to_vec(&request)?.into();
        admin.expect(Method::PUT, AUTHORITY_PATH, request, TIMEOUT).await?;
    }
    if is_changed {
        let answer = admin.expect(Method::PUT, &target, body, TIMEOUT).await?;
        warnings::print(&admin.read::<DistributionReceipt>(&answer)?.warnings);
    }
    if arguments.https {
        let domains = certificate_orders::orderable(&site.aliases);
        certificate_orders::wait(&domains, admin, false).await?;
    }
    let node = &process.node;
    let shown =
        json!({ "site": name, "node": node, "path": local.to_string(), "domains": site.aliases });
    let domains = Vec::from_iter(site.aliases.iter().map(Host::as_str)).join(", ");
    globals.show(&shown, || format!("{node} serves {local} as the site {name}, for {domains}\n"))
}

async fn read_site(admin: &Admin, target: &str) -> anyhow::Result<Option<Distribution>> {
    let answer = admin.call(Method::GET, target, Bytes::new(), TIMEOUT).await?;
    match answer.status {
        StatusCode::OK => Ok(Some(control::from_json(admin.read(&answer)?)?)),
        StatusCode::NOT_FOUND => Ok(None),
        _ => Err(admin.refused(&answer).into()),
    }
}

/// The `present` site, or else a new one, whose folder is on `node` too.
fn with_folder(
    present: Option<Distribution>,
    Arguments { site: name, domains, https, .. }: &Arguments,
    node: &NodeName,
) -> anyhow::Result<Distribution> {
    let Some(mut site) = present else {
        ensure!(!domains.is_empty(), "there is no site {name}: give the new one a --domain");
        let plain = Distribution::of_origin(name.clone(), &format!("local://{name}"))?;
        let mut site = sitefile::with_defaults(plain, None)?;
        site.aliases.clone_from(domains);
        site.origins[0].via = vec![node.clone()];
        if *https {
            domains.iter().try_for_each(|it| domains::parse(it.as_str()).map(drop))?;
            domains::apply(domains, &mut site);
        }
        return Ok(site);
    };
    let is_same = domains.iter().all(|it| site.aliases.contains(it));
    ensure!(
        is_same && (!https || site.orders_certificates()),
        "the site {name} exists: leave out --domain and --https, and change it with `shoal apply`"
    );
    let mut origins = site.origins.iter_mut().filter(|it| it.local().is_some()).peekable();
    ensure!(
        origins.peek().is_some(),
        "the site {name} has another origin: first apply origin = \"local://{name} via={node}\""
    );
    // Without `via`, every node is meant.
    for origin in origins.filter(|it| !it.via.is_empty() && !it.via.contains(node)) {
        origin.via.push(node.clone());
    }
    Ok(site)
}

/// Edits the node's file, and has it reloaded. If that fails, the file is as it was.
async fn save(
    Arguments { site, allow, .. }: &Arguments,
    local: &LocalOrigin,
    process: &Process,
    admin: &Admin,
) -> anyhow::Result<()> {
    let elsewhere = || {
        format!(
            "run this on the machine of {}, as the user who may edit its file: with sudo for a service",
            process.node
        )
    };
    let file = file_of(process, reload(admin).await?)?;
    let before = text::read(&file, FILE_BYTES_MAX).with_context(elsewhere)?;
    // First, since the errors of toml_edit quote their line.
    let name = node::config::parse_table(&before)?.remove("name");
    ensure!(name.is_none_or(|it| it.as_str() == Some(&process.node)), elsewhere());
    let mut document: DocumentMut = before.parse()?;
    let old = node_file::get(&document, Key::In("local_origins", site.as_str()));
    if let Some(old) = old.and_then(Value::as_str).filter(|it| *it != local.to_string()) {
        output::note(format!("{site} had {old} on this node, which is replaced"));
    }
    node_file::set(
        &mut document,
        Key::In("local_origins", site.as_str()),
        local.to_string().into(),
    )?;
    if !allow.is_empty() {
        let allowed = Value::from_iter(allow.iter().map(Allowance::to_string));
        node_file::set(&mut document, Key::In("local_origins_allow", site.as_str()), allowed)?;
    }
    let after = document.to_string();
    if after == before {
        return Ok(());
    }
    node_file::replace(&file, &after).with_context(elsewhere)?;
    let applied = reload(admin).await.and_then(|Reloaded { applied, needs_restart, .. }| {
        let has_folder = |keys: &[String]| keys.iter().any(|it| it.starts_with("local_origins"));
        ensure!(!has_folder(&needs_restart), "{} is too old for this: upgrade it", process.node);
        ensure!(has_folder(&applied), elsewhere());
        Ok(())
    });
    if applied.is_err() {
        node_file::replace(&file, &before)?;
    }
    applied
}

async fn reload(admin: &Admin) -> anyhow::Result<Reloaded> {
    Ok(admin.read(&admin.expect(Method::POST, "/v1/reload", Bytes::new(), TIMEOUT).await?)?)
}

/// A relative path is one from the node's working directory.
fn file_of(process: &Process, Reloaded { node, file, .. }: Reloaded) -> anyhow::Result<PathBuf> {
    let file =
        file.with_context(|| format!("{node} has no settings file: start it with --config"))?;
    Ok(Path::new(&format!("/proc/{}/cwd", process.pid)).join(file))
}
