//! What a node starts first: its data directory, identity, connections to peers, and the log on its
//! disk.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use adapters::{Applied, RaftGroup, succession};
use anyhow::bail;
use consensus::{Claim, Group, Options, Timings};
use follow::Replica;
use machine::Machine;
use model::test_switches::scaled;
use model::{Instance, LogPosition, Member};
use pki::renewal::{self, OwnCertificate};
use transport::{Credentials, Identity, Links, Local};
use wire::hello::Mesh;

use crate::cluster::first_address;
use crate::config::{Config, Distance};
use crate::data::member_file::MemberFile;
use crate::data::shelf::Shelf;
use crate::data::{directory, lost_log, migration};
use crate::mesh::directory::Directory;
use crate::mesh::dispatcher::Dispatcher;
use crate::mesh::raft::Messages;

/// The parts of a node that its services need.
pub(crate) struct Foundation {
    /// The roster entry of this node.
    pub(crate) me: Member,
    /// The address of its machine, if it advertises another one that a peer has seen.
    pub(crate) private_address: Option<SocketAddr>,
    /// The mesh that the certificate names.
    pub(crate) mesh: Mesh,
    /// Connections to peers.
    pub(crate) links: Links,
    /// The certificate of this node.
    pub(crate) papers: Arc<OwnCertificate>,
    /// The addresses of peers.
    pub(crate) directory: Arc<Directory>,
    /// Passes messages from peers to the part that handles them.
    pub(crate) dispatcher: Arc<Dispatcher>,
    /// The replicated state, as far as this disk has it.
    pub(crate) replica: Arc<Replica>,
    /// The Raft group.
    pub(crate) raft: Arc<RaftGroup>,
    /// The part of the log on this node's disk.
    pub(crate) shelf: Arc<Shelf>,
    /// What the data directory said of its mesh at the start, if the node was ever in one.
    pub(crate) member: Option<MemberFile>,
}

impl Foundation {
    /// Its roster entry, with the address for viewers. That a peer reaches the mesh's port through a
    /// NAT says nothing of other ports.
    pub(crate) fn me_for_viewers(&self) -> Member {
        Member { address: self.private_address.unwrap_or(self.me.address), ..self.me.clone() }
    }

    /// Opens the disk and the connections, and applies the log that is on the disk.
    pub(crate) async fn lay(config: &Config) -> anyhow::Result<Foundation> {
        let credentials = Arc::new(load_credentials(config)?);
        let identity = credentials.identity().clone();
        let papers = Arc::new(OwnCertificate::new(
            [&config.data_dir, &config.tls_dir],
            config.region.clone(),
            credentials.clone(),
        ));
        directory::create_marked(&config.data_dir)?;
        directory::hide_logs(&config.data_dir)?;
        for disk in &config.cache.disks {
            directory::mark(&disk.directory, folder::CACHE_MARKER);
        }
        for logs in config.access_logs.iter().filter(|it| !it.path.starts_with(&config.data_dir)) {
            directory::mark(&logs.path, folder::LOGS_MARKER);
        }
        let migrated = migration::run(&config.data_dir, &credentials).await;
        migrated.map_err(|error| lost_log::handle(config, error))?;
        let member = MemberFile::read(&config.data_dir)?;
        let replica = Arc::new(Replica::default());
        let network = Arc::new(Messages { links: OnceLock::new(), replica: replica.clone() });
        let claim = lost_log::claim(config, identity.tiers, member.as_ref());
        let opened = open_log(config, claim, &network).await;
        let (instance, group, shelf) = opened.map_err(|error| lost_log::handle(config, error))?;
        check_epoch(&config.data_dir, &group, &replica)?;
        let advertised = match &config.advertise {
            Some(advertise) => Some(advertise.resolve(config.listen).await?),
            None => None,
        };
        let directory = Arc::new(Directory::new(replica.clone()));
        let dispatcher = Arc::new(Dispatcher {
            replica: replica.clone(),
            directory: directory.clone(),
            group: group.clone(),
            parts: OnceLock::new(),
            session_keys: OnceLock::new(),
        });
        let wall = Arc::new(|| Machine.wall());
        let links = Links::bind(
            Local {
                credentials,
                instance,
                protocols: config.protocols,
                listen: config.listen,
                wall,
                window_bytes: config.cache.window_bytes(),
            },
            directory.clone(),
            dispatcher.clone(),
        )?;
        network.links.get_or_init(|| links.clone());
        let own = first_address::choose(config, advertised, &links, &directory).await;
        let address = own.advertised;
        let Identity { name, region, tiers, mesh } = identity;
        let capacity = config.capacity.unwrap_or(placement::CAPACITY_ORDINARY);
        let me = Member { name, instance, region, tiers, capacity, address };
        let (raft, shelf) = (Arc::new(RaftGroup::new(group)), Arc::new(shelf));
        Ok(Foundation {
            me,
            private_address: own.private(),
            mesh,
            links,
            papers,
            directory,
            dispatcher,
            replica,
            raft,
            shelf,
            member,
        })
    }
}

pub(crate) fn load_credentials(config: &Config) -> anyhow::Result<Credentials> {
    let Config { name, tls_dir, .. } = config;
    let certificate = tls_dir.join(format!("{name}.pem"));
    if !certificate.exists() {
        bail!(
            "no certificate at {}: join a mesh with `shoal serve --join TOKEN`, or create one with \
             `shoal ca issue {name}` and give its directory with --tls-dir",
            certificate.display()
        );
    }
    let credentials = renewal::load(&config.data_dir, tls_dir, name)?;
    let identity = credentials.identity();
    if identity.name != *name {
        bail!("{}: belongs to the node {}, not to {name}", certificate.display(), identity.name);
    }
    let said = [
        ("region", config.region.as_ref().map(ToString::to_string), identity.region.to_string()),
        ("tiers", config.tiers.map(|tiers| tiers.to_string()), identity.tiers.to_string()),
    ];
    for (key, configured, certified) in said {
        if let Some(configured) = configured.filter(|configured| *configured != certified) {
            bail!(
                "{key} is {configured}, but the certificate says {certified}: \
                 issue another certificate, or change {key}"
            );
        }
    }
    Ok(credentials)
}

/// Opens the log under the instance of the data directory, with `claim`, or under a new one.
async fn open_log(
    config: &Config,
    claim: Claim,
    network: &Arc<Messages>,
) -> anyhow::Result<(Instance, Group, Shelf)> {
    let (me, claim) = match directory::read(&config.data_dir)? {
        Some(instance) => (instance, claim),
        None => (Instance(rand::random_range(1..u64::MAX)), Claim::New),
    };
    let timings = match config.distance {
        Distance::Lan => Timings::lan(),
        Distance::Wan => Timings::wan(),
    };
    let timings = Timings {
        election_min: scaled(timings.election_min),
        election_max: scaled(timings.election_max),
        snapshot_every_entries: config.snapshot_every_entries,
        ..timings
    };
    let place = config.data_dir.join("raft");
    let options = Options { directory: place.clone(), me, claim, timings };
    let machine = Arc::new(Applied(network.replica.clone()));
    let group = Group::open(options, machine, network.clone()).await?;
    if claim == Claim::New {
        if directory::read(&config.data_dir)?.is_none() {
            let text = "Ports without an address are open for IPv4 and IPv6.\n";
            directory::write(&config.data_dir, crate::config::families::MARK, text)?;
        }
        directory::record(&config.data_dir, me)?;
    }
    let shelf = Shelf::open(&place, group.journal(), &network.replica).await?;
    Ok((me, group, shelf))
}

/// Refuses to start a former voter whose epoch was ended by a forced recovery.
fn check_epoch(data_dir: &Path, group: &Group, replica: &Replica) -> anyhow::Result<()> {
    if succession::has_ended(group, replica) {
        bail!(
            "{}: the log in this directory is from mesh epoch {}, but a forced recovery has \
             begun epoch {}: move `raft` and `instance` out of the directory and start the node \
             again, so that it joins the mesh anew",
            data_dir.display(),
            group.log_end().map_or(0, |end| LogPosition::from_packed(end).epoch()),
            replica.epoch()
        );
    }
    Ok(())
}
