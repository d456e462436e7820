//! A node: starts all its parts, runs until it is told to stop, and stops them in order.
//!
//! The order matters: no request is accepted before everything that is needed to answer it has
//! started.

use std::sync::Arc;

use anyhow::Context;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, LocalBoxFuture};
use gateway::{CertificateFiles, Shutdown, WatchedCertificate};
use model::Tier;
use offload::spawn_blocking;
use parking_lot::Mutex;
use pki::certificates::{Sources, Supply};
use pki::session_keys;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::admin_backend;
use crate::cluster::enrol;
use crate::cluster::foundation::{Foundation, load_credentials};
use crate::cluster::{join, leaving};
use crate::config::Config;
use crate::data::audit_file::AuditFile;
use crate::data::member_file;
use crate::lifecycle::check::Files;
use crate::lifecycle::control::{Control, Signals};
use crate::lifecycle::reload::Reloader;
use crate::lifecycle::stopping::{self, Running};
use crate::lifecycle::{background, restart};
use crate::listeners::ports::Ports;
use crate::listeners::sockets::Sockets;
use crate::listeners::{name_server, viewers};
use crate::services::Services;
use crate::system::systemd;

/// Runs a node until it is told to stop.
pub fn run(mut config: Config) -> LocalBoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move {
        let mut signals = Signals::install()?;
        tokio::select! {
            biased;
            () = signals.stop() => return Ok(()),
            enrolled = enrol::run(&config) => enrolled?,
        }
        let files = Files::read(&config)?;
        let access = admin::Access::at(config.admin.listen, files.admin_token.clone())?;
        let reset_key = load_credentials(&config)?.derive_secret("stateless resets");
        let (ports, sockets) = Ports::open(&config, access, &reset_key).await?;
        // A socket from systemd may have both families, whatever the file says.
        config.http = ports.viewers.http();
        config.https = ports.viewers.https().or(config.https);
        if let (Some(dns), Some(server)) = (&mut config.dns, &ports.name_server) {
            dns.listen = server.address();
        }
        let sockets = Arc::new(Mutex::new(sockets));
        let ended = match start(Arc::new(config), files, ports, sockets.clone()).await {
            Ok(running) => running.until_stopped(signals).await,
            Err(error) => Err(error),
        };
        let sockets = std::mem::take(&mut *sockets.lock());
        ended.map_err(|error| restart::with_sockets(error, sockets))
    })
}

async fn start(
    config: Arc<Config>,
    files: Files,
    ports: Ports,
    sockets: Arc<Mutex<Sockets>>,
) -> anyhow::Result<Running> {
    let Ports { viewers: doors, admin: door, name_server } = ports;
    let Files { countries, certificates, .. } = files;
    let (http, https, admin) = (doors.http(), doors.https(), door.address());
    let dns = name_server.as_ref().map(name_server::NameServer::address);

    let foundation = Foundation::lay(&config).await?;
    let entrance = join::Entrance::of(&config, &foundation).await?;
    let tls = doors.https_port().zip(doors.certificates.clone());
    let services = Services::begin(&config, &foundation, countries.clone(), admin, tls).await?;

    // All are boxed: tokio compiles its task again for each type of future.
    let mut tasks = JoinSet::new();
    stay_in_mesh(&mut tasks, &config, &foundation, entrance, &services.follow);
    tasks.spawn(countries.clone().keep().map(Ok).boxed());
    background::start(&mut tasks, &config, &foundation, &services, [http, admin]);
    let certificates = serve_tls(&mut tasks, &doors, certificates, &foundation, &services).await?;
    if let Some(name_server) = name_server {
        let served = name_server.serve(&services);
        tasks.spawn(served.map(Ok).boxed());
    }

    let me = &foundation.me;
    let reloader = Reloader {
        started: config.clone(),
        latest: Mutex::new(config.clone()),
        viewers: services.viewer_settings.clone(),
        admin_access: door.access(),
        certificates,
        countries,
        journal: services.journal.clone(),
        certificate_files: services.certificate_files.clone(),
        local_origins: services.relay.local_origins.clone(),
    };
    let control = Control::new(reloader, sockets);
    let closing = CancellationToken::new();
    let connections = Shutdown::from(closing.clone());
    tasks.spawn(leaving::keep(services.follow.clone(), connections.clone()).map(Ok).boxed());
    if let Some(path) = &config.admin.audit_file {
        let file = AuditFile::open(path, &config.data_dir)?;
        let written = crate::data::THREADS.run(file.run(services.follow.clone()).boxed());
        tasks.spawn(written.map(|it| Ok(it?)).boxed());
    }
    let services = Arc::new(services);
    let manager = admin_backend::manager(&config, &foundation, services.clone(), control.clone());
    services.manager.get_or_init(|| manager.clone());
    tasks.spawn(offload::run(manager.notify()).map(Ok).boxed());
    let protection = protection(&config, &foundation, &services)?;
    let operators =
        tokio::spawn(door.serve(manager, protection, closing.clone().cancelled_owned().boxed()));
    let (visit, settings) = (Arc::new(services.edge.clone()), services.viewer_settings.subscribe());
    let serving = gateway::serve(doors.listeners, visit, settings, connections.clone());
    let viewers = tokio::spawn(once_configured(&foundation, connections.clone(), serving.boxed()));
    tracing::info!(
        name = %me.name, region = %me.region, tiers = %me.tiers, peers = %me.address, %http,
        https = https.map(tracing::field::display), dns = dns.map(tracing::field::display), %admin,
        tcp = %config.tcp_congestion.name().unwrap_or("system"), "node started"
    );
    systemd::ready();
    let servers = stopping::Servers { viewers, operators, connections, closing };
    Ok(Running { config, foundation, services, tasks, control, servers })
}

/// Begins `serving` once this node has the last configuration that it ever applied (R32).
fn once_configured(
    foundation: &Foundation,
    shutdown: Shutdown,
    serving: BoxFuture<'static, ()>,
) -> impl Future<Output = ()> + use<> {
    let position = foundation.shelf.unstored();
    let replica = foundation.replica.clone();
    if replica.applied() < position {
        tracing::warn!(
            "the disk could not store the last change of the configuration: viewers are served \
             once another node has sent it again"
        );
    }
    async move {
        tokio::select! {
            biased;
            () = replica.reach(position) => serving.await,
            () = shutdown.requested() => {}
        }
    }
}

/// Starts the tasks that make this node a member, and keep it one when its log or address changes.
fn stay_in_mesh(
    tasks: &mut JoinSet<anyhow::Result<()>>,
    config: &Config,
    foundation: &Foundation,
    entrance: join::Entrance,
    follow: &Arc<follow::Follow>,
) {
    let (me, group) = (foundation.me.clone(), foundation.raft.group.clone());
    tasks.spawn(entrance.seeds.clone().reconnect(follow.clone()).map(Ok).boxed());
    tasks.spawn(join::enter(entrance, follow.clone()).boxed());
    if let Some(advertise) = config.advertise.clone() {
        tasks.spawn(advertise.watch(config.listen, me.address).boxed());
    }
    let (data_dir, replica) = (config.data_dir.clone(), foundation.replica.clone());
    tasks.spawn(member_file::keep(data_dir, me, group.clone(), replica).map(Ok).boxed());
    let lost = async move { group.lost().map(|()| Err(crate::system::exit::Restart.into())).await };
    tasks.spawn(lost.boxed());
}

/// How operators' connections are protected.
fn protection(
    config: &Config,
    foundation: &Foundation,
    services: &Services,
) -> anyhow::Result<admin::Protection> {
    let papers = foundation.papers.clone();
    let given = config.admin.certificate.clone().map(WatchedCertificate::read).transpose();
    let given = given.context("[admin] certificate")?;
    let tls = gateway::accept_operators(given, services.certificates.get().cloned(), move || {
        papers.credentials().to_show()
    });
    Ok(admin::Protection { tls, is_optional: config.admin.allows_http })
}

/// Gets certificates for viewers with TLS, if there is a port for them, and the keys with which
/// they come back.
async fn serve_tls(
    tasks: &mut JoinSet<anyhow::Result<()>>,
    doors: &viewers::Doors,
    files: CertificateFiles,
    foundation: &Foundation,
    services: &Services,
) -> anyhow::Result<Option<Arc<tokio::sync::Mutex<Supply>>>> {
    if foundation.me.tiers.contains(Tier::Edge) || doors.certificates.is_some() {
        let session_keys = doors.session_keys.clone();
        foundation.dispatcher.session_keys.get_or_init(|| session_keys.clone());
        let links = foundation.links.clone();
        let name = foundation.me.name.clone();
        let keys = session_keys::keep(session_keys, links, services.neighbours.clone(), name);
        tasks.spawn(keys.map(Ok).boxed());
    }
    let Some(certificates) = doors.certificates.clone() else { return Ok(None) };
    services.certificates.get_or_init(|| certificates.clone());
    let (follow, world) = (services.follow.clone(), services.world.clone());
    let sources = Sources { files, follow: follow.clone(), vault: services.vault.clone() };
    let (published, delivery) = (certificates.clone(), services.delivery.clone());
    // Thousands of keys take seconds.
    let open = move || Supply::open(sources, published, delivery);
    let supply = Arc::new(tokio::sync::Mutex::new(spawn_blocking(open).await?));
    tasks.spawn(viewers::keep_certificates(supply.clone(), certificates, world, follow).boxed());
    Ok(Some(supply))
}
