//! `shoal serve`: one command from nothing to a cached site, and one for each further machine.
//!
//! It prepares a data directory, runs the node that `shoal node` would run, and beside it writes
//! the site through the node's own API, as any operator does.

pub(crate) mod add_folder;
mod preflight;
mod setup;
pub(super) mod node_file;
mod flags;
mod record;
mod application;
mod site;
mod local_origin;
mod https;
mod domains;
mod hints;
mod other_nodes;
mod from_backup;

use std::future::pending;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use folder::{Allowance, LocalOrigin};
use model::{Host, Prefix, Region};
use sitefile::Preset;
use terminal::output;

use crate::client::Globals;
use crate::command::certificate_orders::DefaultAuthority;
use crate::command::run_node;
use from_backup::FromBackup;
use node::advertise::Advertise;
use node::config::Config;
use node::enrol::DEFAULT_REGION;
use node::logging::{self, LogLevel};
use node::restart;
pub(super) use other_nodes::{shell_word, state_directory};

/// The data directory unless --data-dir names another.
pub(super) const DEFAULT_DATA_DIR: &str = "shoal-data/node";
/// The data directory of the service of systemd.
pub(super) const SERVICE_DATA_DIR: &str = "/var/lib/shoal";

/// Cache a site: one command on the first machine, and one on each further machine.
///
/// The first start needs --origin, --restore, or --join to add this machine to a mesh. Flags are
/// saved in DIR/node.toml, so later starts need none but --data-dir. A flag that is the same as at
/// the last start does not undo an edit of that file, nor does the same --origin undo a change of
/// the site. The site is called `site`; `shoal apply` can change it and add others.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Arguments {
    /// The web server to cache, such as localhost:3000, https://www.example.org or unix:PATH; or a
    /// folder, such as ./dist.
    #[arg(long, value_name = "URL", conflicts_with = "join")]
    origin: Option<String>,
    /// What the folder serves besides: a name that begins with a dot, such as .net, or a path outside
    /// to which its links may lead; may be repeated.
    #[arg(long, value_name = "NAME|PATH", conflicts_with = "join")]
    allow: Vec<Allowance>,
    /// The site's domain; may be repeated. Orders a certificate, which accepts the CA's terms, and
    /// redirects to HTTPS. Also opens ports 80 and 443, and caches up to 10 GiB on disk.
    #[arg(long = "domain", value_name = "HOST", value_delimiter = ',', conflicts_with = "join")]
    #[arg(value_parser = domains::parse)]
    domains: Vec<Host>,
    #[command(flatten)]
    authority: DefaultAuthority,
    /// The application at the origin, whose settings the site gets.
    #[arg(long, value_enum, ignore_case = true, conflicts_with = "join")]
    preset: Option<Preset>,
    /// An address or prefix that may purge on the viewer port without a token; may be repeated.
    #[arg(long, value_name = "PREFIX", value_delimiter = ',', conflicts_with = "join")]
    #[arg(value_parser = Prefix::parse_or_address)]
    purge_from: Vec<Prefix>,
    /// Join a mesh: the token that `shoal invite` printed, a file that has it, or - for standard
    /// input.
    #[arg(long, value_name = "TOKEN")]
    join: Option<String>,
    /// Form a new mesh with the content of this file from `shoal backup`, after all nodes are lost.
    #[arg(long, value_name = "FILE", requires = "passphrase_file")]
    #[arg(conflicts_with_all = ["join", "domains", "preset", "purge_from"])]
    restore: Option<PathBuf>,
    /// File with the passphrase of that backup, on one line; `-` reads standard input.
    #[arg(long, value_name = "FILE", requires = "restore")]
    passphrase_file: Option<PathBuf>,
    /// Address for viewers [default: 127.0.0.1:8080, so only for this machine].
    #[arg(long, value_name = "ADDR")]
    http: Option<SocketAddr>,
    /// Address for viewers with HTTPS and HTTP/3 [default: 127.0.0.1:8443].
    #[arg(long, value_name = "ADDR")]
    https: Option<SocketAddr>,
    /// UDP address for other nodes [default: 7400].
    #[arg(long, value_name = "ADDR")]
    listen: Option<SocketAddr>,
    /// Address or DNS name under which other nodes reach this one [default: detected].
    #[arg(long, value_name = "HOST:PORT")]
    advertise: Option<Advertise>,
    /// Present address of another member, if all that this node knows have changed; may be repeated.
    #[arg(long = "seed", value_name = "HOST:PORT", value_delimiter = ',')]
    seeds: Vec<String>,
    /// Address for commands such as `shoal purge` [default: 127.0.0.1:7480].
    #[arg(long, value_name = "ADDR")]
    admin_listen: Option<SocketAddr>,
    /// Memory for the cache, in MiB [default: 256, or half of a container's limit if that is less].
    #[arg(long, visible_alias = "memory", value_name = "MIB")]
    memory_mib: Option<u64>,
    /// Disk space for the cache, in GiB, so that it is still there after a restart [default: none].
    #[arg(long, visible_alias = "disk", value_name = "GIB")]
    disk_gib: Option<f64>,
    /// What is logged; each level includes those before it [default: warn].
    #[arg(long, env = "SHOAL_LOG_LEVEL", value_enum)]
    log_level: Option<LogLevel>,
    /// Region of a new node, unless its token names one [default: home for the first; with --join,
    /// that of the nodes near it, or else a new one].
    #[arg(long)]
    region: Option<Region>,
    /// Directory for certificates and the log.
    #[arg(long, value_name = "DIR", default_value = DEFAULT_DATA_DIR)]
    data_dir: PathBuf,
}

const EXAMPLES: &str = "\
Examples:
  shoal serve --origin localhost:3000                   caches the site, for this machine
  shoal serve --origin ./dist                           serves a folder instead
  shoal serve --domain shop.example                     the same node, for everybody, with HTTPS
  shoal serve --preset drupal --purge-from 127.0.0.1    the same, for Drupal on this machine
  shoal service install                                 the same node, as a service of systemd
  shoal invite                                          on any node: prints the next command
  shoal serve --join TOKEN --http 80 --https 443        on another machine: joins the mesh
A second node on the same machine needs ports and a directory of its own:
  shoal serve --join TOKEN --data-dir b --http 127.0.0.1:8081 --https 127.0.0.1:8444 \\
              --listen 7401 --admin-listen 127.0.0.1:7481";

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    arguments.origin.as_deref().map(site::read).transpose()?;
    node::directory::ensure_not_moved(&arguments.data_dir)?;
    if std::env::args_os()
        .any(|it| it == "--admin" || it.as_encoded_bytes().starts_with(b"--admin="))
    {
        output::note(
            "warning: --admin has no effect here: --admin-listen sets the node's admin address",
        );
    }
    if let Some(local) = arguments.origin.as_deref().and_then(LocalOrigin::parse) {
        // A node must start again while a build replaces its folder.
        let is_saved = node_file::read(&arguments.data_dir)
            .is_ok_and(|text| text.contains(&toml::Value::from(local.to_string()).to_string()));
        ensure!(
            is_saved || !local.is_missing(),
            "--origin: there is no folder {local}; a socket is written unix:PATH"
        );
        local
            .limited(&arguments.allow, std::slice::from_ref(&arguments.data_dir))
            .context("--origin and --data-dir")?;
    }
    let data_dir = arguments.data_dir.clone();
    let files = arguments.restore.as_ref().zip(arguments.passphrase_file.as_ref());
    let backup = files.map(|(file, passphrase)| FromBackup::read(file, passphrase, &data_dir));
    let backup = backup.transpose()?.flatten();
    let setup = prepare(&arguments, globals).await?;
    other_nodes::remember(&data_dir);
    let last = record::Record::read(&data_dir)?;
    site::record(arguments.origin.as_deref(), &data_dir)?;
    application::record(arguments.preset, &arguments.purge_from, &arguments.domains, &data_dir)?;
    let save = || {
        let mut given = node_arguments(&arguments, globals);
        let is_first_domain = !arguments.domains.is_empty() && last.application.domains.is_empty();
        if is_first_domain || backup.as_ref().is_some_and(FromBackup::is_public) {
            domains::imply(&mut given, &data_dir)?;
        }
        let drops_folder = arguments.origin.is_some() && given.local_origin.is_none();
        flags::save(given, drops_folder, &data_dir)
    };
    let earlier = local_origin::saved(&data_dir);
    let saved = save().or_else(|error| last.restore(&data_dir).and(Err(error)))?;
    let has_moved =
        earlier.zip(local_origin::saved(&data_dir)).is_some_and(|(old, new)| old != new);
    let mut is_ready = false;
    let guide = |config: &Config| {
        setup::check_region(config, arguments.region.as_ref());
        site::Guide::of(config, setup, arguments.origin, arguments.authority)
    };
    let ended = run_guided(saved.arguments.clone(), guide, backup, has_moved, &mut is_ready).await;
    // A port that is taken, say, must not break the next start.
    if ended.as_ref().is_err_and(|error| !is_ready && !restart::is_asked(error))
        && let Err(error) = saved.undo(&data_dir).and_then(|()| last.restore(&data_dir))
    {
        output::error(&error.context("the flags of this start remain in node.toml"));
    }
    ended
}

/// Runs the node, and beside it the guide once it is ready. `has_moved` says that the site has
/// another folder or socket.
async fn run_guided(
    arguments: run_node::Arguments,
    guide: impl FnOnce(&Config) -> site::Guide,
    backup: Option<FromBackup>,
    has_moved: bool,
    is_ready: &mut bool,
) -> anyhow::Result<()> {
    let config = Config::load(arguments)?;
    let _log = logging::start(config.log);
    let guide = guide(&config);
    let guided = async {
        guide.wait_until_ready().await;
        *is_ready = true;
        if has_moved {
            local_origin::purge(&guide.client).await;
        }
        guide.run(backup).await?;
        pending().await
    };
    // The node comes first: if another one has its admin port, it fails before that one is asked.
    tokio::select! {
        biased;
        ended = node::run(config) => ended,
        failed = guided => failed,
    }
}

fn node_arguments(arguments: &Arguments, globals: &Globals) -> run_node::Arguments {
    let local = arguments.origin.as_deref().and_then(LocalOrigin::parse);
    let resolve = |address| node::families::resolve(address, &arguments.data_dir);
    run_node::Arguments {
        local_origin: local.map(|it| (site::NAME.into(), it.to_string())),
        local_origin_allow: Some(Vec::from_iter(arguments.allow.iter().map(Allowance::to_string)))
            .filter(|all| !all.is_empty())
            .map(|all| (site::NAME.into(), all)),
        config: Some(node_file::path(&arguments.data_dir)),
        data_dir: Some(arguments.data_dir.clone()),
        http: arguments.http.map(resolve),
        https: arguments.https.map(resolve),
        listen: arguments.listen.map(resolve),
        advertise: arguments.advertise.clone(),
        seeds: arguments.seeds.clone(),
        admin_listen: arguments.admin_listen,
        admin_token_file: globals.admin.token_file().map(Path::to_owned),
        memory_mib: arguments.memory_mib,
        disk_gib: arguments.disk_gib,
        log_level: arguments.log_level,
        ..run_node::Arguments::default()
    }
}

async fn prepare(arguments: &Arguments, globals: &Globals) -> anyhow::Result<setup::Setup> {
    let Arguments { origin, join, region, data_dir, restore, .. } = arguments;
    if let Some(token) = join.as_ref().filter(|_| !restart::has_happened()) {
        let config = || preflight::config(node_arguments(arguments, globals), data_dir);
        return setup::join(data_dir, &setup::read_token(token)?, region.clone(), config).await;
    }
    if setup::known(data_dir)?.is_some() {
        ensure!(
            restore.is_some() || record::Record::read(data_dir)?.is_restored != Some(false),
            "the backup is not restored yet: repeat the command with --restore, or delete {}",
            data_dir.display()
        );
        return Ok(setup::Setup::Known);
    }
    ensure!(
        arguments.seeds.is_empty(),
        "--seed is for a node that is in a mesh, and {} has none: join with --join TOKEN",
        data_dir.display()
    );
    if origin.is_none() && restore.is_none() {
        other_nodes::print(data_dir);
        bail!(
            "nothing to serve yet: give the site with --origin localhost:3000 or a folder, or join \
             a mesh with --join TOKEN (`shoal invite` on one of its nodes prints the token)"
        );
    }
    if restore.is_some() {
        node::directory::create_marked(data_dir)?;
        record::Record::update(data_dir, |record| record.is_restored = Some(false))?;
    }
    setup::form(data_dir, &region.clone().map_or_else(|| DEFAULT_REGION.parse(), Ok)?)?;
    output::note(format!("formed a new mesh in {}", data_dir.canonicalize()?.display()));
    other_nodes::print(data_dir);
    Ok(setup::Setup::Formed)
}
