//! The handlers of all queries, from peers and from this node, with one file for each topic.

pub(crate) mod caches;
mod dns;
mod explain;
mod history;
mod incidents;
mod keys;
mod members;
mod origins;
mod regions;
mod report;
mod rollouts;

use std::sync::{Arc, OnceLock};

use adapters::secrets::VoterSecret;
use edge::Edge;
use follow::Follow;
use follow::nodes::Handlers;
use machine::Machine;
use manage::Manager;
use pki::certify::Certifier;
use pki::renewal::OwnCertificate;
use pki::vault::Vault;
use relay::Relay;
use serve::World;
use storage::Store;
use tokio::sync::Mutex;
use wire::cloudfront::{KeepRegisteredKeys, KeepSecrets, SignedRequest};
use wire::limits::LimitMessage;
use wire::query::QueryError;
use wire::routing::{GetDistances, GetRoute};
use wire::traffic::{GetEndedOfSites, GetEvidence, SAMPLES_MAX};

use crate::cluster::clock::Skew;
use crate::config::expiring_files::ExpiringFiles;
use crate::data::credentials::{AccessKey, Credentials};
use crate::data::incidents_file::IncidentsFile;
use crate::data::mesh_files::MeshFiles;
use crate::mesh::peer_drain::PeerDrain;
use crate::routing::Routing;
use crate::serving::history::HistoryService;
use crate::serving::journal::Journal;
use crate::serving::needs;

/// What the handlers read.
pub(crate) struct Sources {
    pub(crate) member: adapters::Node,
    pub(crate) voter_secrets: [Arc<dyn VoterSecret>; 3],
    pub(crate) clock_skew: Arc<parking_lot::Mutex<Option<Skew>>>,
    pub(crate) peer_drain: Arc<PeerDrain>,
    pub(crate) world: Arc<World>,
    pub(crate) edge: Arc<Edge>,
    pub(crate) follow: Arc<Follow>,
    pub(crate) store: Arc<Store>,
    pub(crate) journal: Arc<Journal>,
    pub(crate) history: Arc<HistoryService>,
    pub(crate) incidents: IncidentsFile,
    pub(crate) files: Arc<MeshFiles>,
    pub(crate) certificate_files: Arc<ExpiringFiles>,
    pub(crate) routing: Routing,
    /// The vault, if this node may export its secrets.
    pub(crate) exportable: Option<Arc<Vault>>,
    /// Held while the disks are read for a purge, so that only one count reads them.
    pub(crate) counting: Arc<Mutex<()>>,
    pub(crate) certifier: Arc<Certifier>,
    pub(crate) certificates: Arc<OnceLock<Arc<gateway::Certificates>>>,
    pub(crate) papers: Arc<OwnCertificate>,
    pub(crate) access_keys: Arc<Credentials<AccessKey>>,
    pub(crate) manager: Arc<OnceLock<Manager>>,
    pub(crate) relay: Arc<Relay>,
    pub(crate) origins: ::origins::Outbound,
}

pub(crate) fn handlers(sources: Sources) -> Handlers {
    let (mut handlers, node) = (Handlers::default(), Arc::new(sources));
    caches::register(&mut handlers, &node);
    dns::register(&mut handlers, &node);
    explain::register(&mut handlers, &node);
    history::register(&mut handlers, &node.history);
    incidents::register(&mut handlers, &node);
    keys::register(&mut handlers, &node);
    members::register(&mut handlers, &node);
    origins::register(&mut handlers, &node);
    regions::register(&mut handlers, &node);
    rollouts::register(&mut handlers, &node);
    report::register(&mut handlers, &node);
    needs::register(&mut handlers, &node.files);
    handlers.add(&node.journal, |journal, query: GetEndedOfSites| async move {
        journal.access_logs.traffic().ended(query, Machine.since_1970()).ok_or(QueryError::Busy)
    });
    handlers.add(&node.journal, |journal, GetEvidence { after, all_max }| async move {
        Ok(journal.access_logs.samples().evidence(after, SAMPLES_MAX, all_max as usize))
    });
    handlers.add(&node.access_keys, |keys, KeepSecrets(secrets)| async move {
        Ok(keys.accept(secrets.into_iter().map(AccessKey::new).collect()).await)
    });
    handlers.add(&node.access_keys, |keys, KeepRegisteredKeys(secrets)| async move {
        Ok(keys.accept(secrets.into_iter().map(AccessKey::new).collect()).await)
    });
    handlers.add(&node, |node, request: SignedRequest| async move {
        let Some(manager) = node.manager.get() else { return Ok(None) };
        Ok(cloudfront::answer_forwarded(manager, request).await)
    });
    handlers.add(&node, |node, message: LimitMessage| async move {
        Ok(serve::receive_limits(&node.world, message))
    });
    handlers.add(&node, |node, GetDistances { since, paths }| async move {
        let state = node.follow.replica.state();
        let edges = state.roster().filter(|it| it.tiers.contains(model::Tier::Edge));
        let rtt_ms = |name| Some(node.world.peers.rtt(name)?.as_secs_f32() * 1_000.0);
        let edges = edges.filter_map(|it| Some((it.name.clone(), rtt_ms(&it.name)?)));
        Ok(node.routing.measurements.distances(since, paths, edges.collect()))
    });
    handlers.add(&node, |node, GetRoute { viewer, distribution }| async move {
        Ok(node.routing.guide.explain(viewer, &distribution))
    });
    handlers
}
